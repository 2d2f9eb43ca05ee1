import FoundationEssentials
import TenonEtcdMessages

/// One watch of a stream.
final class Watcher {
    let id: Int64
    let caller: any EtcdCaller
    let filter: EventFilter
    let wantsProgress: Bool
    private let wantsFragments: Bool
    /// No earlier revision is due. It is exact only while the watch is behind.
    var next: Int64
    /// The revision that the client has asked for; 0 for the next one.
    let start: Int64
    /// The revision from which the client would resume the watch, without progress reports.
    private(set) var resumesAt: Int64
    /// No event of this revision or a later one was sent or left out.
    var quietFrom: Int64
    /// Whether the next events have to come from the ``CatchUpReader``.
    var needsRead = false
    /// The number of the last such read that has served the watch.
    var lastRead = 0
    /// Whether the watch has got no event since the last round of progress reports.
    var isQuiet = true

    init(_ request: EtcdWatchCreateRequest, id: Int64, of caller: any EtcdCaller, revision: Int64) {
        (self.id, self.caller) = (id, caller)
        filter = EventFilter(
            span: KeySpan(request.key.isEmpty ? Data([0]) : request.key, request.rangeEnd),
            wantsPuts: !request.filters.contains(.noput),
            wantsDeletions: !request.filters.contains(.nodelete), wantsPrevious: request.prevKv)
        (wantsProgress, wantsFragments) = (request.progressNotify, request.fragment)
        next = request.startRevision == 0 ? revision + 1 : request.startRevision
        (start, quietFrom) = (request.startRevision, next)
        // Without an event, Go's client resumes at the revision of the first answer.
        resumesAt = start == 0 ? revision : start
    }

    var cursor: LogSection.Cursor { LogSection.Cursor(filter: filter, next: next) }

    /// An estimate of the memory of the watch.
    var footprint: Int { 512 + filter.span.byteCount }

    /// Sends a message about this watch.
    func send(_ header: EtcdResponseHeader, _ fill: (inout EtcdWatchResponse) -> Void = { _ in }) {
        var response = EtcdWatchResponse()
        (response.header, response.watchID) = (header, id)
        fill(&response)
        caller.send(response)
    }

    /// Sends the events of whole revisions, in fragments if the client has allowed that.
    func send(_ events: [EtcdEvent], _ header: EtcdResponseHeader) {
        if let last = events.last?.kv.modRevision { (resumesAt, quietFrom) = (last + 1, last + 1) }
        var rest = events[...]
        while !rest.isEmpty {
            var bytes = 0
            let fitting = rest.prefix { event in
                guard wantsFragments else { return true }
                bytes += 2 * event.kv.key.count + event.kv.value.count + event.prevKv.value.count
                bytes += 128
                return bytes <= EventFilter.messageBytes
            }
            let part = rest.prefix(max(1, fitting.count))
            rest = rest.dropFirst(part.count)
            send(header) { ($0.events, $0.fragment) = (Array(part), !rest.isEmpty) }
            isQuiet = false
        }
    }
}

extension Watcher: Hashable {
    static func == (left: Watcher, right: Watcher) -> Bool { left === right }
    func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(self)) }
}
