package import TenonCore
internal import TenonStore

/// The knowledge with which a replica avoids needless reads of its expiries (Rule S12).
///
/// Replicas may differ in these hints. No outcome depends on them.
package struct ExpiryHints {
    /// False only if the store has no expiry.
    private(set) var mayExist = false
    /// A time before which no value expires; nil if no value expires.
    package internal(set) var next: Timestamp?
    /// Whether the last search has ended before it saw a value that is not due.
    package internal(set) var isSearchCut = false
    /// A row before which all expiries are deleted or skipped; nil if none is known.
    var searchStart: StoreKey?
    /// The earliest due time of the locked values that a search has skipped; nil if there are none.
    private var skipped: Timestamp?
    /// The first row that may lack its ``LifetimeRow``, or belong to another tablet.
    private(set) var reviewStart: StoreKey?
    /// False only if each expiry has its ``LifetimeRow``.
    package private(set) var isAdopting = false
    /// A version from which each value with an expiry had its ``LifetimeRow``, unless
    /// ``isAdopting``.
    var adoptedAt = Timestamp.zero
    /// Whether the flush record from which the replica started states the end of the adoption.
    var wasAdopted = false

    /// Whether ``StateMachine/strayExpiries(blocks:)`` may find an expiry.
    package var needsReview: Bool { reviewStart != nil }

    /// Notes that a restored store has expiries. The leader's first search finds the earliest.
    mutating func noteUnknownRows() {
        (mayExist, next) = (true, .zero)
        isAdopting = !wasAdopted && !isPlanted(.restartEndsAdoption)
        restartReview()
    }

    mutating func noteRecorded(_ expiry: Expiry, in row: StoreKey) {
        mayExist = true
        next = min(next ?? .newest, expiry.due)
        searchStart = searchStart.map { min($0, row) }
    }

    mutating func noteSkipped(_ expiry: Expiry) { skipped = min(skipped ?? .newest, expiry.due) }

    /// Lets the next search visit the skipped expiries again, because a transaction has ended.
    mutating func revisitSkipped() {
        guard let due = skipped else { return }
        (next, searchStart, skipped) = (min(next ?? due, due), nil, nil)
    }

    /// Notes an expiry that was recorded without a ``LifetimeRow``.
    mutating func noteOlderRow() {
        isAdopting = true
        restartReview()
    }

    /// Whether a flush record may state the end of the adoption.
    func isAdopted(under rules: ApplyRules) -> Bool {
        mayExist && !isAdopting && (wasAdopted || rules.storesAdoption)
    }

    /// Moves the review on to `row`, or ends it if `row` is nil.
    mutating func continueReview(at row: StoreKey?) {
        reviewStart = row
        if row == nil { isAdopting = false }
    }

    mutating func restartReview() {
        if mayExist { reviewStart = .system([StateMachine.expiryTag]) }
    }
}
