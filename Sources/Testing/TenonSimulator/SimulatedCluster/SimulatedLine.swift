package import TenonCore

/// The line on which the frames of a city leave it. All links from the city share the line.
///
/// As with TCP, the links take turns to fill the line's buffer, and keep their other bytes in order.
/// So a frame waits for the buffer, and for all earlier frames of its own link.
package final class SimulatedLine {
    private struct Sender {
        let link: SimulatedLink
        let generation: UInt64
        var frames: ArraySlice<[UInt8]>
        var offset = 0
    }

    /// The bytes of a link's turn.
    private static let segmentBytes = 4 << 10

    package var bytesPerSecond: Int
    /// The time that the line needs for a full buffer.
    private let buffer: TimeSpan
    /// The bytes that have entered the buffer so far.
    package private(set) var carriedBytes = 0
    private unowned let cluster: SimulatedCluster
    private var senders: [Sender] = []
    private var busyUntil = Instant.zero
    private var isWaiting = false

    /// Puts the machines with the numbers in `city` behind a new line.
    @discardableResult
    package init(from city: [Int], in cluster: SimulatedCluster, kilobits: Int, buffer: TimeSpan) {
        self.cluster = cluster
        self.buffer = buffer
        bytesPerSecond = kilobits * 125
        for node in city { cluster.lines[cluster.host(node).id] = self }
    }

    func send(_ frame: [UInt8], on link: SimulatedLink) {
        if let place = senders.firstIndex(where: {
            $0.link === link && $0.generation == link.generation
        }) {
            senders[place].frames.append(frame)
        } else {
            senders.append(Sender(link: link, generation: link.generation, frames: [frame]))
        }
        if !isWaiting { fillBuffer() }
    }

    private func fillBuffer() {
        while !senders.isEmpty, busyUntil <= cluster.now + buffer {
            var sender = senders.removeFirst()
            let (link, generation) = (sender.link, sender.generation)
            guard link.generation == generation, let frame = sender.frames.first else { continue }
            let bytes = min(Self.segmentBytes, frame.count - sender.offset)
            busyUntil = max(busyUntil, cluster.now) + TimeSpan.seconds(bytes) / bytesPerSecond
            carriedBytes += bytes
            sender.offset += bytes
            if sender.offset == frame.count {
                sender.frames.removeFirst()
                sender.offset = 0
                cluster.schedule(after: busyUntil.since(cluster.now)) { [unowned cluster] in
                    if link.generation == generation { cluster.pass(frame, link) }
                }
            }
            if !sender.frames.isEmpty { senders.append(sender) }
        }
        isWaiting = !senders.isEmpty
        guard isWaiting else { return }
        cluster.schedule(after: busyUntil.since(cluster.now + buffer)) { self.fillBuffer() }
    }
}
