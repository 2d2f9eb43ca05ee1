import TenonCore
import TenonKV
import TenonWire

/// The requests of watches that wait for a change in their range.
///
/// All keys of a range begin with the range's *anchor*. So a changed key finds its watches with one
/// look-up for each length of anchors.
struct WaitingWatches {
    private typealias Waiting = (read: PendingRead, interval: KeyInterval, anchor: Bytes)

    private var waiting: [UInt64: Waiting] = [:]
    private var byAnchor: [Bytes: Set<UInt64>] = [:]
    /// The number of anchors of each length.
    private var anchorLengths: [Int: Int] = [:]
    private var nextNumber: UInt64 = 0

    var isEmpty: Bool { waiting.isEmpty }

    mutating func add(_ read: PendingRead, for interval: KeyInterval) {
        let anchor = interval.anchor
        if byAnchor[anchor] == nil { anchorLengths[anchor.count, default: 0] += 1 }
        byAnchor[anchor, default: []].insert(nextNumber)
        waiting[nextNumber] = (read, interval, anchor)
        nextNumber += 1
    }

    /// Removes and returns the requests whose range has one of `changes`.
    mutating func take(touchedBy changes: [VersionedChange]) -> [PendingRead] {
        var touched: Set<UInt64> = []
        for change in changes where touched.count < waiting.count {
            for number in candidates(for: change.change) where !touched.contains(number) {
                guard let interval = waiting[number]?.interval else { continue }
                if change.clipped(to: interval) != nil { touched.insert(number) }
            }
        }
        return remove(touched.sorted())
    }

    private func candidates(for change: Change) -> [UInt64] {
        if case .deleteRange = change { return Array(waiting.keys) }
        let key = change.key
        // Tidy: the caller sorts the numbers.
        return anchorLengths.keys.flatMap { $0 <= key.count ? byAnchor[key[0..<$0]] ?? [] : [] }
    }

    /// Removes and returns the requests for which `isDue` holds, in the order of their arrival.
    mutating func take(where isDue: (PendingRead) -> Bool) -> [PendingRead] {
        remove(waiting.compactMap { isDue($0.value.read) ? $0.key : nil }.sorted())
    }

    private mutating func remove(_ numbers: [UInt64]) -> [PendingRead] {
        numbers.compactMap { number in
            guard let (read, _, anchor) = waiting.removeValue(forKey: number) else { return nil }
            byAnchor[anchor]?.remove(number)
            if byAnchor[anchor]?.isEmpty == true {
                byAnchor[anchor] = nil
                let count = anchorLengths[anchor.count, default: 0] - 1
                precondition(count >= 0, "an anchor of \(anchor.count) B was not counted")
                anchorLengths[anchor.count] = count == 0 ? nil : count
            }
            return read
        }
    }
}

extension KeyInterval {
    /// A prefix of all keys in the interval.
    fileprivate var anchor: Bytes {
        guard let upper else { return Bytes() }
        if upper == lower.prefixSuccessor { return lower }
        let shared = (0..<min(lower.count, upper.count)).prefix { lower[$0] == upper[$0] }
        return lower[0..<shared.count]
    }
}
