package import TenonCore

/// The ranges between all borders that tablets have had during a history, numbered from zero.
///
/// A section is always in a single tablet, and splits and merges never lower its versions. So the
/// versions of two operations can be compared if both operations concern the same section.
package struct KeySections: Sendable {
    private let borders: [Bytes]

    /// Without borders, a single section has all keys.
    package init(borders: Set<Bytes> = []) { self.borders = borders.sorted() }

    var count: Int { borders.count + 1 }

    func section(of key: Bytes) -> Int { borders.firstPlace { $0 > key } }

    /// Returns the sections from the lowest to the highest key of an operation. The tablet that has
    /// run the operation had all of them.
    package func sections(of operation: HistoryOperation) -> Range<Int> {
        guard !borders.isEmpty else { return 0..<1 }
        guard let keys = operation.keySpan, !keys.isEmpty else { return 0..<0 }
        let last = keys.upper.map { upper in borders.firstPlace { $0 >= upper } } ?? borders.count
        return section(of: keys.lower)..<last + 1
    }
}

extension HistoryOperation {
    /// The smallest range with all keys of the operation. A page of a scan ends at ``rest``.
    fileprivate var keySpan: KeyInterval? {
        switch action {
        case .getMany(let keys): KeyInterval(covering: keys.map(KeyInterval.init(only:)))
        case .scan(let from, let to, _, false): KeyInterval(lower: from, upper: rest ?? to)
        case .scan(let from, let to, _, true): KeyInterval(lower: rest ?? from, upper: to)
        case .deleteRange(let from, let to): KeyInterval(lower: from, upper: to)
        case .transaction(let transaction): Operation.transaction(transaction).keySpan
        case .get, .put, .delete, .compareAndSet, .compareAndDelete, .other:
            key.map(KeyInterval.init(only:))
        }
    }
}

extension Operation {
    /// The smallest range with all keys that the operation names; nil if it names none.
    package var keySpan: KeyInterval? {
        if case .deleteRange(let from, let to) = self { return KeyInterval(lower: from, upper: to) }
        guard let steps else { return key.map(KeyInterval.init(only:)) }
        let conditions = steps.conditions.map { KeyInterval(only: $0.key) }
        return KeyInterval(
            covering: conditions + steps.scanned + steps.allSteps.compactMap(\.keySpan))
    }
}

extension KeyInterval {
    fileprivate init(only key: Bytes) { self.init(lower: key, upper: key.successor) }

    fileprivate init?(covering parts: [KeyInterval]) {
        let parts = parts.filter { !$0.isEmpty }
        guard let lower = parts.map(\.lower).min() else { return nil }
        let uppers = parts.compactMap(\.upper)
        self.init(lower: lower, upper: uppers.count == parts.count ? uppers.max() : nil)
    }
}
