import TenonCore
import TenonWire

/// The membership list: the rows by which gateways tell the active one about themselves.
struct Roster {
    /// The time between two announcements of a gateway.
    static let interval = Duration.seconds(5)
    private static let memberLifetime = TimeSpan.seconds(60)
    private static let noticeLifetime = TimeSpan.seconds(5)
    private static let rowsMax = 128

    private let rows: any RowStore
    private let url: String

    init(_ rows: any RowStore, url: String) { (self.rows, self.url) = (rows, url) }

    /// Shows that this gateway runs.
    func announce() async throws { try await put(.member, RowKey.present, Self.memberLifetime) }

    /// Asks the active gateway to drain the connections from these addresses; all for none.
    func requestDrain(of peers: [String]) async throws {
        try await put(.notice, Bytes(peers.joined(separator: " ") + " "), Self.noticeLifetime)
    }

    /// Returns the URLs of all gateways, and the addresses of each request for a drain.
    func read() async throws -> (urls: [String], drains: [Bytes: Set<String>]) {
        let page = try await rows.scan(
            from: RowKey.member.prefix, to: RowKey.notice.end, limit: Self.rowsMax, at: nil)
        var (urls, drains): (Set<String>, [Bytes: Set<String>]) = ([url], [:])
        for (key, value) in page.rows {
            if RowKey.notice.matches(key) {
                drains[key] = value.text.map { Set($0.split(separator: " ").map(String.init)) }
            } else if let other = key.dropping(RowKey.prefixBytes).text {
                urls.insert(other)
            }
        }
        return (urls.sorted(), drains)
    }

    private func put(_ kind: RowKey, _ value: Bytes, _ lifetime: TimeSpan) async throws {
        let key = kind.key(name: Bytes(url))
        _ = try await rows.write(
            [.putExpiring(key: key, value: value, lifetime: lifetime), QuotaReserve.request], if: []
        )
    }
}
