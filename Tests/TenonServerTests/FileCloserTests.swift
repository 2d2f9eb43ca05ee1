import Foundation
import Testing

@testable import TenonServer

@Suite("Closing a large file")
final class FileCloserTests {
    private static let size = 2 * FileCloser.stepBytes + 100
    private let path = NSTemporaryDirectory() + "tenon-closer-\(UUID().uuidString)"

    init() throws {
        try Data(repeating: 7, count: Self.size).write(to: URL(fileURLWithPath: path))
    }

    deinit { for name in [path, path + ".link"] { _ = unsafe unlink(name) } }

    /// Opens, removes and closes the file. Returns the bytes of each step that freed space.
    private func removeAndClose(openedWith flags: Int32 = O_RDONLY) throws -> [Int] {
        let descriptor = unsafe open(path, flags | O_CLOEXEC)
        try #require(descriptor >= 0)
        try FileManager.default.removeItem(atPath: path)
        var steps: [Int] = []
        FileCloser.close(descriptor) { steps.append($0) }
        return steps
    }

    /// Runs in its own process: a starting child of another test would count as a second reader.
    @Test func `a removed table frees its space in steps`() async {
        await #expect(processExitsWith: .success) {
            let steps = try FileCloserTests().removeAndClose()
            #expect(steps == [FileCloser.stepBytes, FileCloser.stepBytes, 100])
        }
    }

    @Test func `a removed table keeps its bytes while another store reads it`() throws {
        let reader = try #require(FileHandle(forReadingAtPath: path))
        _ = try removeAndClose()
        #expect(try reader.readToEnd()?.count == Self.size)
    }

    @Test func `a table keeps its bytes while it has a name in another store`() throws {
        try FileManager.default.linkItem(atPath: path, toPath: path + ".link")
        #expect(try removeAndClose().isEmpty)
        #expect(FileManager.default.contents(atPath: path + ".link")?.count == Self.size)
    }

    @Test func `a removed segment of the log is never shortened`() throws {
        #expect(try removeAndClose(openedWith: O_RDWR) == [Self.size])
    }
}
