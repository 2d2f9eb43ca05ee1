import TenonCore

/// The splits by load that the directory allows for a tablet (Rule D1).
package enum LoadSplitRight: Hashable, Sendable {
    case denied
    /// A split that buys much processor time. Load has made no border of the tablet yet.
    case first
    /// A split that buys processor time. Load has already made a border of the tablet.
    case further
    /// Any split that evens out the requests of the nodes.
    case unconditional
}

/// The decision whether a split by load buys more processor time than it costs (Rule D1).
struct LoadSplitGain {
    /// The time for which the leader must be full before a first split.
    private static let firstPatience = TimeSpan.seconds(10)
    /// The time for which a node must be full before a split that no merge can undo.
    private static let finalPatience = TimeSpan.seconds(600)
    /// The throughput that a first split must promise, in percent of the present throughput.
    private static let firstGainPercent = 150
    /// The share of the requests that each part of a first split needs. A cut near the edge is
    /// cheap even where the load cannot be divided.
    private static let firstPartPercent = 25

    /// The largest ``LoadReport/Cut/extraPercent`` that the idle nodes make up for; negative if the
    /// tablet must stay whole.
    private let extraPercentMax: Int
    private let partPercentMin: Int
    private let isUnconditional: Bool

    /// - Parameter peers: the nodes that may lead the tablet, including `leader`.
    init(of tablet: Placement.Tablet, leader: NodeID, peers: [NodeID], _ book: ProcessorBook) {
        let right = tablet.loadSplits
        isUnconditional =
            right == .unconditional || right != .denied && isPlanted(.loadSplitsWithoutGain)
        partPercentMin = right == .first ? Self.firstPartPercent : 0
        let isFinal = tablet.bytes ?? 0 > Int(TabletMerge.undoBytesMax)
        switch right {
        case .first
        where book.isFull(leader, for: isFinal ? Self.finalPatience : Self.firstPatience):
            // Followers work, too. At best, all peers end with the mean of their present work.
            let sum = peers.reduce(0) { $0 + book.busyPercent(of: $1) }
            let gainPercent = book.busyPercent(of: leader) * peers.count * 100 / max(1, sum)
            extraPercentMax = gainPercent * 100 / Self.firstGainPercent - 100
        case .further:
            // A node that follows many tablets can be full before their leaders are.
            let patience = isFinal ? Self.finalPatience : .zero
            let isShort = tablet.voters.contains { book.isFull($0.node, for: patience) }
            extraPercentMax = isShort ? .max : -1
        case .first, .denied, .unconditional: extraPercentMax = -1
        }
    }

    /// Whether a split at this cut pays. It must add no more work than it takes from the leader.
    func pays(_ cut: LoadReport.Cut) -> Bool {
        if isUnconditional { return true }
        return cut.smallerPercent >= partPercentMin
            && cut.extraPercent <= min(extraPercentMax, cut.smallerPercent)
    }
}
