package import TenonCore

/// The facts about one request that decide how a border would change its cost.
///
/// The factors are rounded from `Benchmarks/growth`.
package struct RequestSample: Sendable {
    /// The kind of a request, with its usual work as a multiple of a read's work.
    package enum Kind: Int, Sendable {
        case read = 1
        case write = 3
        case transaction = 5
    }

    /// The work of a request over a border, as a multiple of its work within one tablet.
    static let crossingFactor = 4

    /// The lowest and the highest key.
    package var span: ClosedRange<Bytes>
    /// The ``span`` with both ends of all ranges that the request scans or deletes.
    package var reach: ClosedRange<Bytes>
    package var kind: Kind
    /// The number of requests in the same frame, including this one.
    package var batchCount = 1
    /// One of the other tablets, if the request is a part of a transaction over tablets.
    package var partner: TabletID?

    package init(_ span: ClosedRange<Bytes>, kind: Kind = .read) {
        self.span = span
        reach = span
        self.kind = kind
    }

    /// The work, in hundredths of a read.
    var work: Int { 100 * kind.rawValue }

    /// The added work if a border lies within ``reach``.
    var crossingWork: Int { work * (RequestSample.crossingFactor - 1) }

    /// The request's share of the added work if a border divides its batch. The second frame costs
    /// about as much as one more request.
    var dividingWork: Int { batchCount > 1 ? work / (batchCount + 1) : 0 }
}
