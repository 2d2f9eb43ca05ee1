package import TenonCore

/// Errors and delays that a network adds to its normal delay.
///
/// Loss, repetition and reordering affect only the consensus stream, because its senders repeat
/// important frames. Bulk streams and client connections only get slower: TCP repairs their losses.
package struct Disturbance: Hashable, Sendable {
    /// The number of lost, repeated and overtaken frames per thousand.
    package var lostPerMille = 0
    package var repeatedPerMille = 0
    package var overtakenPerMille = 0
    /// The longest additional delay of a frame.
    package var delayMax = TimeSpan.zero
    /// The bandwidth of each direction, in bytes per second; 0 for no limit.
    package var bytesPerSecond = 0
    /// The node whose links are affected; nil for all nodes.
    package var node: NodeID?
    /// If set, the disturbance affects only frames from other nodes to this node.
    package var receiver: NodeID?

    package init() {}

    func strikes(_ way: Way) -> Bool {
        if let receiver { return way.to == receiver && way.from != Way.clients }
        guard let node else { return true }
        return way.from == node || way.to == node
    }
}

extension SimulatedCluster {
    /// Begins a disturbance, and returns the number for ``endDisturbance(_:)``.
    package func begin(_ disturbance: Disturbance) -> Int {
        disturbanceCount += 1
        disturbances.append((disturbanceCount, disturbance))
        return disturbanceCount
    }

    package func endDisturbance(_ number: Int) { disturbances.removeAll { $0.number == number } }

    /// Draws the number of copies of a frame that arrive (0, 1 or 2), and whether later frames may
    /// overtake this frame.
    func fate(of way: Way) -> (copies: Int, isOvertaken: Bool) {
        guard !disturbances.isEmpty else { return (1, false) }
        var fate = (copies: 1, isOvertaken: false)
        for (_, disturbance) in disturbances where disturbance.strikes(way) {
            let chance = Int(generator.below(1_000))
            if chance < disturbance.lostPerMille {
                fate.copies = 0
            } else if chance < disturbance.lostPerMille + disturbance.repeatedPerMille {
                fate.copies = 2
            }
            if Int(generator.below(1_000)) < disturbance.overtakenPerMille {
                fate.isOvertaken = true
            }
        }
        return fate
    }

    /// Draws the time that a frame of `bytes` bytes is under way.
    func passage(of bytes: Int, on way: Way) -> TimeSpan {
        var span = draw(options.networkDelay) + distance(of: way)
        guard !disturbances.isEmpty else { return span }
        for (_, disturbance) in disturbances where disturbance.strikes(way) {
            if disturbance.delayMax > .zero {
                span = span + draw(.zero...disturbance.delayMax)
            }
            if disturbance.bytesPerSecond > 0 {
                span = span + sendingTime(of: bytes, perSecond: disturbance.bytesPerSecond)
            }
        }
        return span
    }

    /// Returns the time that a narrow link needs for a frame, but at most the time until
    /// ``faultsEnd``. Otherwise, one large frame could block its link for minutes after the fault.
    private func sendingTime(of bytes: Int, perSecond bytesPerSecond: Int) -> TimeSpan {
        let span = TimeSpan(nanoseconds: UInt64(bytes * 1_000_000 / bytesPerSecond * 1_000))
        guard let faultsEnd else { return span }
        return min(span, faultsEnd.since(now))
    }
}
