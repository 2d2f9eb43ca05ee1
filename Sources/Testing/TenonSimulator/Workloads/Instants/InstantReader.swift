internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// One read over tablets. ``CutSearch`` and ``ScanStep`` decide, as they do in TenonClient.
///
/// The client sends the requests of a round one after the other, in a random order. It gives up at
/// the first failure, and leaves its pauses behind.
struct InstantReader {
    enum Way: String, CaseIterable {
        /// Searches for a cut, and reads pages at its versions.
        case scan
        /// Reads the newest values, and searches only if their check fails.
        case getMany, page
        /// Searches for one version of all tablets, and reads the keys at this version.
        case snapshot
    }

    enum Progress { case underWay, complete, failed }

    private enum Phase {
        case firstReads
        case checks(since: [Timestamp])
        case search(CutSearch)
        case lastReads(at: [Timestamp])
        case pages(Cut, ScanPlace?)
    }

    private static let failuresMax = 6

    private(set) var sight: InstantBooks.Sight
    private let way: Way
    /// The keys of all rooms, and the keys between them.
    private let scan: ScanRequest
    private let tablets: [TabletDescriptor]
    /// A tablet has a part for each of its rooms, so merged tablets have several parts.
    private let parts: [CutSearch.Part]
    private let id: UInt64
    private var phase = Phase.firstReads
    /// The answers of the present round, by the index of the part.
    private var answers: [Int: Answer] = [:]
    private var roundBeganAt: Instant
    /// The part or the page of the call under way.
    private var asked = 0
    private var step: ScanStep?

    /// - Parameter rooms: at least one, in the order of keys.
    init(
        _ way: Way, of rooms: [KeyRoom], staleness: Staleness, in tablets: [TabletDescriptor],
        now: Instant, _ generator: inout SeededGenerator
    ) {
        let ranges = rooms.map { KeyInterval(lower: $0.prefix, upper: $0.end) }
        let keys = rooms.map { $0.keys(InstantWorkload.keysPerRoom) }
        var scan = ScanRequest(
            from: ranges[0].lower, to: ranges[ranges.count - 1].upper,
            limit: generator.pick([2, 5, 64]), staleness: staleness)
        scan.isReversed = generator.happens(percent: 50)
        self.way = way
        self.scan = scan
        self.tablets = tablets
        id = generator.next()
        parts =
            way == .page
            ? ranges.flatMap { CutSearch.Part.parts(of: [$0], in: tablets) }
            : keys.flatMap { Self.parts(of: $0, in: tablets) }
        roundBeganAt = now
        sight = InstantBooks.Sight(
            reader: "\(way.rawValue) with staleness \(staleness)", keys: keys.flatMap(\.self),
            beganAt: now, ageMax: Self.ageMax(of: staleness))
        switch way {
        case .scan:
            let range = KeyInterval(lower: scan.from, upper: scan.to)
            let goal = CutSearch.Goal.scan(isReversed: scan.isReversed)
            phase = .search(search(CutSearch.Part.parts(of: [range], in: tablets), for: goal))
        case .snapshot:
            let all = CutSearch.Part.parts(of: [.everything], in: tablets)
            phase = .search(search(all, for: .snapshot))
        case .getMany, .page:
            if staleness != .none, parts.count > 1 { phase = .search(search(parts, for: .read)) }
        }
    }

    private static func parts(of keys: [Bytes], in tablets: [TabletDescriptor]) -> [CutSearch.Part]
    {
        tablets.compactMap { tablet in
            let inside = keys.filter(tablet.keys.contains)
            return inside.isEmpty ? nil : CutSearch.Part(tablet, keys: inside)
        }
    }

    private static func ageMax(of staleness: Staleness) -> TimeSpan? {
        switch staleness {
        case .none: .zero
        case .within(let milliseconds): .milliseconds(Int(milliseconds))
        case .any: nil
        }
    }

    private func search(_ parts: [CutSearch.Part], for goal: CutSearch.Goal) -> CutSearch {
        CutSearch(of: parts, for: goal, staleness: scan.staleness, among: tablets, id: id)
    }

    private var partsOfRound: [CutSearch.Part] {
        if case .search(let search) = phase { search.parts } else { parts }
    }

    // MARK: Calls

    /// Returns the next request.
    ///
    /// - Parameter present: the tablets that the client knows now.
    mutating func call(among present: [TabletDescriptor], _ generator: inout SeededGenerator)
        -> WorkloadCall
    {
        asked = generator.pick(partsOfRound.indices.filter { answers[$0] == nil })
        var tablet = partsOfRound[asked].tablet
        let body: RequestBody
        switch phase {
        case .firstReads: body = read(parts[asked], at: nil)
        case .checks(let versions): body = .cut(parts[asked].check(since: versions[asked]))
        case .search(let search): body = .cut(search.requests[asked])
        case .lastReads(let versions): body = read(parts[asked], at: versions[asked])
        case .pages(let cut, let place):
            guard let next = try? ScanStep(of: scan, at: place, in: present, cut: cut) else {
                preconditionFailure("the scan \(scan) cannot continue at its own position")
            }
            step = next
            tablet = next.tablet
            body = .scan(next.request)
        }
        var call = WorkloadCall(
            body, tablet: tablet.id, timeout: .seconds(1),
            rank: scan.staleness == .none ? nil : Int(generator.below(8)))
        call.generation = tablet.generation
        return call
    }

    private func read(_ part: CutSearch.Part, at version: Timestamp?) -> RequestBody {
        guard let range = part.probe.ranges.first else {
            return .getMany(keys: part.probe.keys, at: version, staleness: scan.staleness)
        }
        var page = scan
        page.from = range.lower
        page.to = range.upper
        page.limit = 64
        (page.at, page.holdsHistory) = (version, false)
        return .scan(page)
    }

    // MARK: Results

    /// Takes the result of the last request.
    mutating func ended(_ result: CallResult, now: Instant) -> Progress {
        if case .pages(let cut, _) = phase { return endedPage(result, of: cut) }
        guard case .answer(let answer) = result else { return .failed }
        answers[asked] = answer
        guard answers.count == partsOfRound.count else { return .underWay }
        let round = partsOfRound.indices.compactMap { answers[$0] }
        let time = now.since(exchange(&roundBeganAt, with: now))
        answers = [:]
        switch phase {
        case .firstReads:
            guard let versions = takeValues(round) else { return .failed }
            phase = .checks(since: versions)
            return parts.count == 1 ? .complete : .underWay
        case .checks:
            if round.map(Self.cutAnswer).allSatisfy(\.isSteady) { return .complete }
            var search = search(parts, for: .read)
            search.fail(after: time)
            return follow(search)
        case .search(var search):
            search.take(round.map(Self.cutAnswer), after: time)
            return follow(search)
        case .lastReads, .pages: return takeValues(round) == nil ? .failed : .complete
        }
    }

    private mutating func follow(_ search: CutSearch) -> Progress {
        guard let versions = search.versions, let cut = search.cut else {
            phase = .search(search)
            return search.failures > Self.failuresMax ? .failed : .underWay
        }
        switch way {
        case .scan: phase = .pages(cut, nil)
        case .getMany, .page: phase = .lastReads(at: versions)
        case .snapshot: phase = .lastReads(at: parts.map { _ in versions[0] })
        }
        return .underWay
    }

    private mutating func endedPage(_ result: CallResult, of cut: Cut) -> Progress {
        guard case .answer(.page(let items, let next, _)) = result else {
            return result.hasMoved ? .underWay : .failed
        }
        take(items)
        guard let place = step?.place(after: next) else { return .complete }
        phase = .pages(cut, place)
        return .underWay
    }

    /// Replaces the values, and returns the version of each part; nil if an answer is incomplete.
    private mutating func takeValues(_ round: [Answer]) -> [Timestamp]? {
        sight.values = [:]
        var versions: [Timestamp] = []
        for (part, answer) in zip(parts, round) {
            switch answer {
            case .values(let values, let point) where values.count == part.probe.keys.count:
                for (key, value) in zip(part.probe.keys, values) { sight.values[key] = value }
                versions.append(point.version)
            case .page(let items, nil, let point):
                take(items)
                versions.append(point.version)
            default: return nil
            }
        }
        return versions
    }

    private mutating func take(_ items: [ScanItem]) {
        for item in items where sight.keys.contains(item.key) {
            sight.values[item.key] = item.value
        }
    }

    private static func cutAnswer(_ answer: Answer) -> CutAnswer {
        guard case .document(let bytes) = answer else {
            preconditionFailure("a cut has the answer \(answer)")
        }
        return decoded("the answer to a cut") { try CutAnswer(decoding: bytes) }
    }
}
