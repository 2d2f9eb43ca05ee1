import TenonDrillSuite
import TenonLocalCluster
import Testing

struct DrillFolderTests {
    @Test(.enabled(if: LocalFile.isVolatile("/dev/shm") && !LocalFile.isVolatile("/var/tmp")))
    func `a temporary folder in memory gives way to one on a disk`() {
        #expect(DrillFolder.onDisk(among: ["/dev/shm", "/var/tmp"]) == "/var/tmp")
        #expect(DrillFolder.onDisk(among: ["/var/tmp", "/dev/shm"]) == "/var/tmp")
        #expect(DrillFolder.onDisk(among: ["/dev/shm", "/nowhere"]) == nil)
    }
}
