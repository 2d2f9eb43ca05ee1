import TenonCore
import TenonEtcdMessages

/// The memory that one answer takes while it is prepared.
final class AnswerMeter {
    /// The bound of all meters with the same `total`.
    private static let totalBytesMax = EtcdLimits.answerBytesMax * 3 / 2

    private(set) var bytes = 0
    private let total: Locked<Int>?

    init(total: Locked<Int>? = nil) { self.total = total }

    deinit { total?.withLock { [bytes] in $0 -= bytes } }

    /// Counts memory, or its release if `count` is negative.
    /// With a typed error, asynchronous callers crash the optimiser of Swift 6.3.1.
    func add(_ count: Int) throws {
        bytes += count
        let all = total?.withLock { total in
            total += count
            return total
        }
        guard bytes <= EtcdLimits.answerBytesMax else { throw EtcdError.answerTooLarge }
        guard all ?? 0 <= Self.totalBytesMax else { throw EtcdError.tooManyRequests }
    }

    /// Returns the memory of keys in an answer.
    static func size(of states: [KeyState], withValues: Bool = true) -> Int {
        states.reduce(0) {
            $0 + $1.key.count + max($1.record.footprint, withValues ? $1.record.valueBytes : 0)
        }
    }
}

/// The call `Range`.
struct RangeRead {
    let request: EtcdRangeRequest
    let store: RevisionStore
    let meter: AnswerMeter
    /// Nil if `store` may contain writes that are not committed.
    let counts: RangeCounts?

    private var limit: Int { request.limit > 0 ? Int(min(request.limit, .max - 1)) : .max - 1 }
    private var needsValues: Bool { !request.keysOnly || request.sortTarget == .value }
    private var isInKeyOrder: Bool { request.sortTarget == .key && request.sortOrder != .descend }

    private var isFiltered: Bool {
        request.minModRevision != 0 || request.maxModRevision != 0
            || request.minCreateRevision != 0 || request.maxCreateRevision != 0
    }

    func answer() async throws -> EtcdRangeResponse {
        if request.revision > 0 { try store.head.requireReadable(request.revision) }
        let revision = request.revision > 0 ? request.revision : store.head.revision
        var span = KeySpan(request.key, request.rangeEnd)
        var response = EtcdRangeResponse()
        var kept: [KeyState]
        (kept, response.count) = try await select(span, at: revision)
        if !isInKeyOrder { kept = try await sorted(kept) }
        if kept.count > limit {
            kept.removeLast(kept.count - limit)
            response.more = true
        }
        response.kvs = try await store.messages(of: kept, withValues: !request.keysOnly)
        response.header.revision = store.head.revision
        if response.more, isInKeyOrder, !isFiltered, let last = kept.last {
            span.lower = last.key.successor
            counts?.remember(rest: response.count - Int64(kept.count), in: span, at: revision)
        }
        return response
    }

    /// Returns the candidates for the answer, and the number of all keys in the range.
    private func select(_ span: KeySpan, at revision: Int64) async throws -> ([KeyState], Int64) {
        // Without an order and a filter, etcd sorts only the first keys.
        let takesFirst = isInKeyOrder || request.sortOrder == .none && !isFiltered
        let wanted = request.countOnly ? 0 : takesFirst ? limit + 1 : .max
        let (knownCount, deleted) = span.isSingle ? (nil, nil) : recall(span, at: revision)
        if let knownCount, wanted == 0 { return ([], knownCount) }
        let pageRows = knownCount == nil || isFiltered ? 2_000 : min(max(wanted, 8), 2_000)
        var (kept, count): ([KeyState], Int64) = ([], 0)
        try await store.visit(span, at: revision, deleted: deleted, pageRows: pageRows) { states in
            count += Int64(states.count)
            var new = isFiltered ? states.filter { passes($0.record) } : states
            if new.count > wanted - kept.count { new = Array(new[..<(wanted - kept.count)]) }
            kept += span.isSingle ? new : new.map(\.compacted)
            try meter.add(AnswerMeter.size(of: new, withValues: false))
            if kept.count / 2 > limit, request.sortTarget != .value {
                let all = try await sorted(kept)
                kept = Array(all[...limit])
                try meter.add(-AnswerMeter.size(of: Array(all[(limit + 1)...]), withValues: false))
            }
            return knownCount == nil || kept.count < wanted
        }
        if needsValues {
            try meter.add(
                AnswerMeter.size(of: kept) - AnswerMeter.size(of: kept, withValues: false))
        }
        return (kept, knownCount ?? count)
    }

    /// Returns the count of a range and its later deletions, as far as the memory has them.
    private func recall(_ span: KeySpan, at revision: Int64) -> (count: Int64?, deleted: [Bytes]?) {
        let (rest, newest) = (counts?.takeRest(in: span, at: revision), store.head.revision)
        let shifts =
            revision == newest
            ? (growth: 0, deleted: []) : counts?.shifts(in: span, after: revision, upTo: newest)
        guard let shifts else { return (rest, nil) }
        return (
            rest ?? store.index.count(in: span).map { Int64($0) - shifts.growth }, shifts.deleted
        )
    }

    private func passes(_ record: KeyRecord) -> Bool {
        record.modified >= request.minModRevision && record.created >= request.minCreateRevision
            && (request.maxModRevision == 0 || record.modified <= request.maxModRevision)
            && (request.maxCreateRevision == 0 || record.created <= request.maxCreateRevision)
    }

    /// Equal keys stay in their order.
    private func sorted(_ states: [KeyState]) async throws -> [KeyState] {
        func sorted(by fields: [some Comparable]) -> [KeyState] {
            let descends = request.sortOrder == .descend
            return states.indices
                .sorted { descends ? fields[$1] < fields[$0] : fields[$0] < fields[$1] }
                .map { states[$0] }
        }
        switch request.sortTarget {
        case .key, .UNRECOGNIZED: return sorted(by: states.map(\.key))
        case .version: return sorted(by: states.map(\.record.version))
        case .create: return sorted(by: states.map(\.record.created))
        case .mod: return sorted(by: states.map(\.record.modified))
        case .value: return sorted(by: try await store.values(of: states))
        }
    }
}

extension HeadRow {
    /// Throws unless the keys can be read at a revision.
    func requireReadable(_ wanted: Int64) throws(EtcdError) {
        guard wanted <= revision else { throw .future }
        guard wanted >= compacted else { throw .compacted }
    }
}
