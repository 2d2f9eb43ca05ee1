import TenonCore
import TenonNodeLoop
import TenonWaiting
import TenonWire

/// The requests of watches that wait for a change in their range.
struct WaitingWatches {
    private static let slotSpan = TimeSpan.milliseconds(50)

    private var waiting: [UInt64: (read: PendingRead, interval: KeyInterval)] = [:]
    private let ranges = IntervalTree()
    private var nextNumber: UInt64 = 0

    /// The requests by the slot of time in which their wait ends. The longest wait has 100 slots.
    private var slots: [UInt64: Set<UInt64>] = [:]

    /// The longest wait of a request.
    var waitMax = WatchRequest.waitMax {
        didSet {
            guard waitMax != oldValue else { return }
            slots = [:]
            // Tidy: the sets are the same in every order.
            for (number, kept) in waiting { slots[slot(of: kept.read), default: []].insert(number) }
        }
    }

    var isEmpty: Bool { waiting.isEmpty }

    mutating func add(_ read: PendingRead, for interval: KeyInterval) {
        if !interval.isEmpty { ranges.insert(interval, as: nextNumber) }
        waiting[nextNumber] = (read, interval)
        slots[slot(of: read), default: []].insert(nextNumber)
        nextNumber += 1
    }

    /// Removes and returns the requests whose range has one of `changes`, in the order of their
    /// arrival.
    ///
    /// - Complexity: O(log requests) for each change, and for each returned request.
    mutating func take(touchedBy changes: [VersionedChange]) -> [PendingRead] {
        var touched: [(number: UInt64, read: PendingRead)] = []
        for change in changes where !waiting.isEmpty {
            while let number = first(touchedBy: change.change), let read = remove(number) {
                touched.append((number, read))
            }
        }
        return touched.sorted { $0.number < $1.number }.map(\.read)
    }

    /// Removes and returns the requests whose wait is over and for which `isDue` holds, in the order
    /// of their arrival. Does not visit requests whose wait ends much later.
    mutating func take(dueAt now: Instant, where isDue: (PendingRead) -> Bool) -> [PendingRead] {
        guard !isEmpty else { return [] }
        let last = Self.slot(at: now)
        let numbers = slots.flatMap { $0.key <= last ? Array($0.value) : [] }.sorted()
        let due = numbers.filter { waiting[$0].map { isDue($0.read) } == true }
        return due.compactMap { remove($0) }
    }

    /// Removes and returns all requests, in the order of their arrival.
    mutating func removeAll() -> [PendingRead] { waiting.keys.sorted().compactMap { remove($0) } }

    private static func slot(at time: Instant) -> UInt64 {
        time.nanoseconds / UInt64(slotSpan.nanoseconds)
    }

    private func slot(of read: PendingRead) -> UInt64 {
        Self.slot(at: read.endOfWait(atMost: waitMax))
    }

    private func first(touchedBy change: Change) -> UInt64? {
        guard case .deleteRange(let lower, let upper) = change else {
            return ranges.first(containing: change.key)
        }
        return ranges.first(overlapping: KeyInterval(lower: lower, upper: upper))
    }

    private mutating func remove(_ number: UInt64) -> PendingRead? {
        guard let (read, interval) = waiting.removeValue(forKey: number) else { return nil }
        ranges.remove(interval, as: number)
        let slot = slot(of: read)
        slots[slot]?.remove(number)
        if slots[slot]?.isEmpty == true { slots[slot] = nil }
        return read
    }
}

extension PendingRead {
    /// Returns the time at which a silent watch is answered: well before its deadline.
    func endOfWait(atMost span: TimeSpan) -> Instant {
        let margin = UInt64((TurnSchedule.upkeepInterval * 2).nanoseconds)
        let latest = Instant(nanoseconds: max(deadline.nanoseconds, margin) - margin)
        return min(waiter.arrivedAt + span, latest)
    }
}
