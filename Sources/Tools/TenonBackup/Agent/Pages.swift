import TenonClient
import TenonCore
import TenonWire

/// The pages of a request in their order, at the pace of a round.
///
/// Each page names the start of the next, so a single walk needs a round trip for each page.
/// A long walk therefore asks for borders, and reads the ranges between them at the same time.
/// The ranges cover all keys whatever the borders are, so poor borders cost only time.
struct Pages {
    /// A range of keys with its own walk.
    private struct Walk {
        /// The request for the next page; nil after the last page.
        var request: BackupRequest?
        /// The pages that the caller has not taken yet.
        var pages: [BackupPage] = []
    }

    /// The largest number of requests in flight.
    private static let widthMax = 16
    /// The largest number of pages that wait in a walk. A section of a table fits into them.
    private static let waitingMax = 8
    /// If a flight takes this much longer than the fastest, fewer requests follow. Their answers
    /// would otherwise fill the buffers of a narrow line, and delay the heartbeats of nodes.
    private static let queueingMax = Duration.milliseconds(150)
    /// The pages that are read one by one after a replica has found no border.
    private static let pagesWithoutBorders = 8

    private let round: Round
    private let keyspace: KeyspaceID
    private let whole: BackupRequest
    /// The unfinished walks, in the order of keys.
    private var walks: [Walk]
    private var width = 2
    private var fastestFlight: Duration?
    /// The dense pages until the next question for borders.
    private var pagesUntilBorders = 1
    private var beginsWalks: Bool

    init(round: Round, keyspace: KeyspaceID, request: BackupRequest) {
        (self.round, self.keyspace, whole) = (round, keyspace, request)
        walks = [Walk(request: request)]
        beginsWalks = !request.subject.isOrderedByTime
    }

    /// Whether pages wait, which a caller that stops now would have to read again.
    var hasReadAhead: Bool { walks.contains { !$0.pages.isEmpty } }

    /// Reads ahead in no further range, so that ``hasReadAhead`` soon becomes false.
    mutating func windDown() { beginsWalks = false }

    /// Returns the next page; nil after the last page.
    mutating func next() async throws -> BackupPage? {
        guard !walks.isEmpty else { return nil }
        if walks[0].pages.isEmpty {
            if beginsWalks, walks.count == 1, pagesUntilBorders <= 0 { try await divide() }
            try await read()
        }
        let page = walks[0].pages.removeFirst()
        if walks[0].pages.isEmpty, walks[0].request == nil { walks.removeFirst() }
        let bytes = page.items.reduce(page.digest.bytes) { $0 &+ UInt64($1.byteCount) }
        if walks.count == 1, bytes >= round.settings.densePageBytes { pagesUntilBorders -= 1 }
        // Changes that are late must catch up, even if clients write faster than the rate.
        if whole.after == nil || .now < round.deadline {
            // Two replicas read each value, so each read pays for one half.
            try await round.pace.pay(bytes / 2)
        }
        return page
    }

    /// Divides the only walk at the borders that a replica names.
    private mutating func divide() async throws {
        guard var rest = walks[0].request else { return }
        let question = BackupRequest(
            .borders, of: rest.keys, after: rest.after, through: rest.through)
        let borders = try await round.source.backupPage(question, of: keyspace).items.map(\.key)
        walks = []
        for border in borders where border > rest.keys.lower && rest.keys.contains(border) {
            var part = rest
            part.keys.upper = border
            walks.append(Walk(request: part))
            (rest.keys.lower, rest.position) = (border, nil)
        }
        pagesUntilBorders = walks.isEmpty ? Self.pagesWithoutBorders : 1
        walks.append(Walk(request: rest))
    }

    /// Reads a page of the first walk, and of the next walks that have space.
    private mutating func read() async throws {
        let due = walks.prefix(width).enumerated().compactMap {
            place, walk -> (Int, BackupRequest)? in
            let isWanted = place == 0 || beginsWalks || !walk.pages.isEmpty
            guard isWanted, walk.pages.count < Self.waitingMax else { return nil }
            return walk.request.map { (place, $0) }
        }
        let start = ContinuousClock.now
        let pages = try await due.map(width: width) { [round, keyspace] in
            try await round.page($0.1, of: keyspace)
        }
        let flight = start.duration(to: .now)
        let fastest = min(fastestFlight ?? flight, flight)
        fastestFlight = fastest
        let isSlow = flight > fastest + Self.queueingMax
        width = isSlow ? max(1, width / 2) : min(Self.widthMax, max(width, due.count + 2))
        for ((place, asked), page) in zip(due, pages) { take(page, for: asked, at: place) }
    }

    private mutating func take(_ page: BackupPage, for asked: BackupRequest, at place: Int) {
        var page = page
        walks[place].request = asked.following(page)
        if walks[place].request == nil, asked.keys.upper != whole.keys.upper {
            (page.next, page.position) = (asked.keys.upper, nil)
        }
        walks[place].pages.append(page)
    }
}

extension Round {
    /// Requests a page. A page with values waits for a place in the window of all lanes.
    fileprivate func page(_ request: BackupRequest, of keyspace: KeyspaceID) async throws
        -> BackupPage
    {
        guard request.subject == .values else {
            return try await source.backupPage(request, of: keyspace)
        }
        return try await pace.window.read(
            from: directory.tablet(of: keyspace, holding: request.keys.lower),
            bytes: { (page: BackupPage) in page.items.reduce(0) { $0 + $1.byteCount } },
            { try await source.backupPage(request, of: keyspace) })
    }
}

extension BackupRequest {
    /// Returns the request for the next page; nil if `page` is the last one.
    func following(_ page: BackupPage) -> BackupRequest? {
        guard let key = page.next else { return nil }
        var rest = self
        rest.keys.lower = key
        rest.position = page.position
        return rest.keys.isEmpty ? nil : rest
    }
}
