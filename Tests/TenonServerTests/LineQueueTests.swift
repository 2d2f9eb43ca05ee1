import Foundation
import TenonCore
import Testing

@testable import TenonServer

@Suite(.timeLimit(.minutes(10))) struct LineQueueTests {
    @Test(arguments: [0, O_NONBLOCK])
    func `a stalled reader delays no caller, and a notice marks each gap`(flags: Int32) throws {
        let pipe = Pipe()
        let descriptor = pipe.fileHandleForWriting.fileDescriptor
        try #require(fcntl(descriptor, F_SETFL, flags) == 0)
        let queue = LineQueue(to: descriptor, bytesMax: 2 << 20) { "dropped \($0)" }
        let (count, padding) = (600, String(repeating: "x", count: 10_000))
        for number in 0..<count { queue.append("\(number) \(padding)") }
        #expect(queue.droppedLines > 0)
        #expect(!queue.flush(within: .milliseconds(1)))

        Thread.detachNewThread {
            _ = queue.flush(within: .seconds(60))
            queue.append("\(count) \(padding)")
            _ = queue.flush(within: .seconds(60))
            try? pipe.fileHandleForWriting.close()
        }
        let text = String(decoding: pipe.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        var (next, dropped) = (0, 0)
        for line in text.components(separatedBy: "\n").dropLast() {
            if line.hasPrefix("dropped "), let gap = Int(line.dropFirst(8)) {
                (next, dropped) = (next + gap, dropped + gap)
            } else {
                try #require(line == "\(next) \(padding)")
                next += 1
            }
        }
        #expect(next == count + 1 && dropped == queue.droppedLines)
    }

    @Test func `a line that cannot be written counts as dropped`() {
        let queue = LineQueue(to: -1) { "dropped \($0)" }
        queue.append("lost")
        #expect(queue.flush(within: .seconds(60)) && queue.droppedLines == 1)
    }
}
