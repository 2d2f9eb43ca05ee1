internal import TenonCore

extension [Change] {
    /// Returns the changes of one version as a single tablet would report them: first the deleted
    /// ranges, joined across borders, then the keys as in a scan (Rules S11, D5).
    ///
    /// A replica has the transactions of one version in the order of their commits.
    func arrangedAsEvent() -> [Change] {
        guard count > 1, !isPlanted(.watchKeepsWriteOrder) else { return self }
        var event: [Change] = []
        event.reserveCapacity(count)
        for change in sorted(by: { $0.precedes($1) }) {
            if case .deleteRange(let border, let end) = change,
                case .deleteRange(let start, let last)? = event.last, last == border
            {
                event[event.count - 1] = .deleteRange(from: start, to: end)
            } else {
                event.append(change)
            }
        }
        return event
    }
}

extension Change {
    fileprivate func precedes(_ other: Change) -> Bool {
        isOfRange == other.isOfRange ? key < other.key : isOfRange
    }

    private var isOfRange: Bool { if case .deleteRange = self { true } else { false } }
}
