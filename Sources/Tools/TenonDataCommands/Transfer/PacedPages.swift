import TenonClient
import TenonCore

/// The pages of an export, each as large as the line carries in a moment.
///
/// Nodes do not pace their answers. A full page would wait in the buffer of a narrow line, and the
/// heartbeats of the nodes behind it.
struct PacedPages {
    /// The time that a page may take longer than the fastest one of its tablet.
    private static let waitGoal = Duration.milliseconds(100)
    /// The bytes that a page may have on any line.
    private static let bytesMin = 64 << 10

    private let keyspace: Keyspace
    private let range: ScanRange
    private let version: Version
    private var token: ScanToken?
    private var isAtEnd = false
    private var limit = 16
    private var fastest: [TabletID: Duration] = [:]

    init(of range: ScanRange, at version: Version, in keyspace: Keyspace) {
        (self.range, self.version, self.keyspace) = (range, version, keyspace)
    }

    /// Returns the next page; nil at the end.
    mutating func next() async throws -> ScanPage? {
        guard !isAtEnd else { return nil }
        let start = ContinuousClock.now
        let page = try await keyspace.scanPage(range, limit: limit, at: version, page: token)
        adapt(to: page, after: max(ContinuousClock.now - start, .microseconds(1)))
        (token, isAtEnd) = (page.next, page.next == nil)
        return page
    }

    private mutating func adapt(to page: ScanPage, after time: Duration) {
        let distance = min(fastest[page.at.tablet] ?? time, time)
        fastest[page.at.tablet] = distance
        let count = page.items.count
        let bytes = page.items.reduce(0) { $0 + $1.key.count + $1.value.bytes.count }
        guard bytes > 0 else { return }
        let fitting = Int(Double(count) * min(2, (distance + Self.waitGoal) / time))
        limit = min(max(1, fitting, count * Self.bytesMin / bytes), Keyspace.pageLimit)
    }
}
