import TenonCore
import Testing

@testable import TenonStore

@Suite("How tables are written")
struct WritingTableTests {
    @Test func `after a few vain trials one block in sixteen is compressed`() {
        var trials = CompressionTrials()
        var tried = 0
        for _ in 0..<164 {
            if trials.isWorthTrying { tried += 1 }
            trials.note(bytes: 1_000, stored: 1_020)
        }
        #expect(tried == 4 + 10)
        while !trials.isWorthTrying { trials.note(bytes: 1_000, stored: 1_020) }
        trials.note(bytes: 1_000, stored: 500)
        #expect(trials.isWorthTrying, "blocks that get smaller are compressed again")
    }

    @Test func `the disk lacks two steps of a file at most`() throws {
        let file = RecordingFile()
        var writeback = Writeback()
        for end in stride(from: 100_000, through: 2_000_000, by: 100_000) {
            try writeback.wrote(upTo: end, of: file)
            file.written = end
            #expect(file.missingBytes <= 2 * (256 << 10) + 200_000)
        }
        #expect(file.waits > 4)
    }
}

/// A file without content that counts the bytes which its disk has not written.
private final class RecordingFile: File {
    private let state = Locked((written: 0, awaited: 0, waits: 0))
    let path = "/f"

    var written: Int {
        get { state.withLock { $0.written } }
        set { state.withLock { $0.written = newValue } }
    }
    var missingBytes: Int { state.withLock { $0.written - $0.awaited } }
    var waits: Int { state.withLock { $0.waits } }

    func beginWriteback(_ part: Range<Int>) throws(FileError) {}
    func awaitWriteback(_ part: Range<Int>) throws(FileError) {
        state.withLock {
            $0.awaited = part.upperBound
            $0.waits += 1
        }
    }

    func read(at offset: Int, count: Int) throws(FileError) -> [UInt8] { [] }
    func readWithoutWaiting(at offset: Int, count: Int) -> [UInt8]? { nil }
    func write(_ bytes: [UInt8], at offset: Int) throws(FileError) {}
    func sync() throws(FileError) {}
    func dropFromCache(_ part: Range<Int>) throws(FileError) {}
    func size() throws(FileError) -> Int { 0 }
    func truncate(to size: Int) throws(FileError) {}
}
