internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The pages of a long scan in the order of keys, read ahead of the caller.
///
/// A *flight* requests one page of each of the next tablets. It carries as much as the line does
/// in a moment, because nodes do not pace their answers. Full pages would wait in the buffer of a
/// narrow line, and the heartbeats of the nodes behind them.
///
/// Call ``close()`` if you stop before the end.
package struct PacedPages {
    /// The scan of the keys that one tablet had.
    private struct Walk {
        let range: ScanRange
        var token: ScanToken?
        var isAtEnd = false
        /// Whether a request has failed, so that the next one waits until the caller needs it.
        var hasFailed = false
        /// The pages that the caller has not taken yet.
        var pages: [(page: ScanPage, bytes: Int)] = []

        var hasSpace: Bool {
            pages.count < PacedPages.waitingMax
                && pages.reduce(0) { $0 + $1.bytes } < PacedPages.waitingBytesMax
        }
    }

    private struct Answer: Sendable {
        /// The number of the walk, from the start of the scan.
        let walk: Int
        let leader: NodeID?
        let page: Result<ScanPage, TenonError>
        let time: Duration
    }

    /// The time that a flight may take longer than the fastest answers of its nodes.
    private static let waitGoal = Duration.milliseconds(100)
    /// The bytes that a flight may have on any line.
    private static let bytesMin = 64 << 10
    /// The largest number of tablets that are read at the same time.
    private static let walksMax = 8
    /// The number and the bytes of the waiting pages at which a walk pauses.
    private static let waitingMax = 32
    private static let waitingBytesMax = 4 << 20

    private let keyspace: Keyspace
    private let version: Version?
    /// The keys behind the last walk; nil if there are none.
    private var rest: ScanRange?
    /// The keyspace that the name has meant at the start.
    private var origin: TokenOrigin?
    private var walks: [Walk] = []
    private var endedWalks = 0
    private var flight: Task<[Answer], Never>?
    /// The number of keys in a flight.
    private var limit = 16
    private var fastest: [NodeID?: Duration] = [:]

    /// - Parameter version: a version that the caller holds. With nil, each tablet chooses its
    ///   own. It keeps such a version only for minutes, so no tablet is begun early.
    package init(of range: ScanRange, at version: Version?, in keyspace: Keyspace) {
        precondition(!range.isReversed, "paced pages of the reversed range \(range)")
        (rest, self.version, self.keyspace) = (range, version, keyspace)
    }

    /// Returns the next page; nil at the end.
    package mutating func next() async throws(TenonError) -> ScanPage? {
        while walks.first?.pages.isEmpty ?? (rest != nil) {
            try await beginFlight()
            try await endFlight()
        }
        guard !walks.isEmpty else { return nil }
        let page = walks[0].pages.removeFirst().page
        if walks[0].pages.isEmpty, walks[0].isAtEnd {
            walks.removeFirst()
            endedWalks += 1
        }
        try await beginFlight()
        return page
    }

    /// Ends the requests under way.
    package mutating func close() async {
        flight?.cancel()
        _ = await flight.take()?.value
    }

    /// Returns the tablets, unless the name now means another keyspace. A new walk has no token
    /// that would show this.
    private mutating func tabletsOfOrigin() async throws(TenonError) -> [TabletDescriptor] {
        let deadline = keyspace.endOfCall(after: nil)
        let lineage = try await keyspace.lineage(continuing: origin, of: "the scan", deadline)
        origin = lineage.origin
        return lineage.tablets
    }

    private mutating func beginFlight() async throws(TenonError) {
        guard flight == nil, rest != nil || !walks.isEmpty else { return }
        let tablets = try await tabletsOfOrigin()
        func tablet(holding key: Bytes) -> TabletDescriptor? {
            tablets.first.flatMap { tablets.index(in: $0.keyspace, holding: key) }
                .map { tablets[$0] }
        }
        while walks.count < (version == nil ? 1 : Self.walksMax), let keys = rest {
            let border = tablet(holding: keys.from)?.upper.flatMap { end in
                KeyInterval(lower: keys.from, upper: keys.to).contains(end) ? end : nil
            }
            walks.append(Walk(range: ScanRange(from: keys.from, to: border ?? keys.to)))
            rest = border.map { ScanRange(from: $0, to: keys.to) }
        }
        let due = walks.enumerated()
            .filter { !$1.isAtEnd && $1.hasSpace && ($0 == 0 || !$1.hasFailed) }.prefix(limit)
            .map { (endedWalks + $0, $1.range, $1.token, tablet(holding: $1.range.from)?.leader) }
        guard !due.isEmpty else { return }
        let share = min(limit / due.count, Keyspace.pageLimit)
        flight = keyspace.client.surroundings.startTask { [keyspace, version] in
            let answers = try? await due.map(width: due.count) { walk, range, token, leader in
                let start = keyspace.now
                let page: Result<ScanPage, TenonError>
                do throws(TenonError) {
                    page = .success(
                        try await keyspace.readPage(
                            range, limit: share, at: version, page: token,
                            sharesInstant: version == nil))
                } catch {
                    page = .failure(error)
                }
                let time = Duration.nanoseconds(keyspace.now.since(start).nanoseconds)
                return Answer(walk: walk, leader: leader, page: page, time: time)
            }
            return answers ?? []
        }
    }

    private mutating func endFlight() async throws(TenonError) {
        guard let flight = flight.take() else { return }
        let answers = await withTaskCancellationHandler {
            await flight.value
        } onCancel: {
            flight.cancel()
        }
        _ = try await tabletsOfOrigin()
        var (count, bytes, growth) = (0, 0, 2.0)
        for answer in answers {
            let place = answer.walk - endedWalks
            switch answer.page {
            case .success(let page):
                let size = page.items.reduce(0) { $0 + $1.key.count + $1.value.bytes.count }
                walks[place].pages.append((page, size))
                (walks[place].token, walks[place].isAtEnd) = (page.next, page.next == nil)
                let time = max(answer.time, .microseconds(1))
                let distance = min(fastest[answer.leader] ?? time, time)
                fastest[answer.leader] = distance
                growth = min(growth, (distance + Self.waitGoal) / time)
                (count, bytes) = (count + page.items.count, bytes + size)
            case .failure(let error):
                // A later tablet may serve again before its turn, but no history returns.
                guard place > 0, error.kind != .historyGone else { throw error }
                walks[place].hasFailed = true
            }
        }
        guard bytes > 0 else { return }
        limit = max(1, Int(Double(count) * growth), count * Self.bytesMin / bytes)
    }
}
