internal import TenonCore

/// The shares of a transaction in one tablet.
///
/// A transfer has a single share in each tablet, which needs no allocation.
struct ShareList: RandomAccessCollection, ExpressibleByArrayLiteral, Hashable, Sendable {
    /// The share of a list with exactly one.
    private var only: Share?
    private var several: [Share] = []

    init(arrayLiteral shares: Share...) {
        for share in shares { append(share) }
    }

    var startIndex: Int { 0 }
    var endIndex: Int { only == nil ? several.count : 1 }

    subscript(place: Int) -> Share { place == 0 ? only ?? several[0] : several[place] }

    mutating func append(_ share: consuming Share) {
        if isEmpty { return only = share }
        if let first = only.take() {
            several.reserveCapacity(2)
            several.append(first)
        }
        several.append(share)
    }

    /// Leaves one share for each key, in the order of the keys.
    mutating func join() {
        guard !several.isEmpty else { return }
        Share.join(&several)
        if several.count == 1 { only = several.removeLast() }
    }

    /// Whether a joined list has a share of `key`.
    func contains(key: Bytes) -> Bool {
        if let only { return only.key == key }
        let place = several.firstPlace { $0.key >= key }
        return place < several.count && several[place].key == key
    }
}
