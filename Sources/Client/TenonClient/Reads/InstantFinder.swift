internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Sends the requests with which a read finds one instant of several tablets (Rule S16).
///
/// All calls throw `moved` if a tablet has changed. The read then begins again.
struct InstantFinder: Sendable {
    typealias Part = CutSearch.Part

    /// The version of each part, and the age of the data at these versions.
    typealias Versions = (ofParts: [Version], age: ReadAge)

    /// The number of tablets that are asked at the same time.
    private static let width = 128
    private static let pauses = PausePolicy(shortest: .milliseconds(1), longest: .milliseconds(100))

    /// Whether the nodes know the search. Until an upgrade is finished, a read takes the highest
    /// version of its tablets instead, and a stale read the version of each replica (Rule U1).
    let canSearch: Bool
    private let keyspace: Keyspace
    private let tablets: [TabletDescriptor]
    private let staleness: Staleness
    private let deadline: Instant

    init(in keyspace: Keyspace, staleness: Staleness = .none, _ deadline: Instant)
        async throws(TenonError)
    {
        let directory = try await keyspace.client.directory(deadline: deadline)
        canSearch = directory.logic.inForce >= .safeDefaults
        tablets = directory.tablets
        self.keyspace = keyspace
        self.staleness = staleness
        self.deadline = deadline
    }

    /// Returns whether the values that were read at the versions `seen` are known to be from one
    /// instant.
    func confirm(_ parts: [Part], readAt seen: [Version]) async throws(TenonError) -> Bool {
        guard canSearch else { return staleness != .none || seen.allSatisfy { $0 == seen[0] } }
        guard staleness == .none else { return false }
        let checks = zip(parts, seen).map { $0.check(since: $1) }
        return try await answers(to: checks, of: parts, until: deadline).allSatisfy(\.isSteady)
    }

    /// Returns the versions for a second read, after ``confirm(_:readAt:)`` has refused the first.
    ///
    /// - Parameter start: the start of the first read.
    func versions(of parts: [Part], insteadOf seen: [Version], readFrom start: Instant)
        async throws(TenonError) -> Versions
    {
        guard canSearch else { return (parts.map { _ in seen.max() ?? .zero }, .newest) }
        var search = search(of: parts, for: .read)
        if staleness == .none { search.fail(after: keyspace.now.since(start)) }
        return (try await finish(&search), search.age)
    }

    /// Returns one version for all parts; zero without parts.
    func snapshotVersion(of parts: [Part]) async throws(TenonError) -> Version {
        guard !parts.isEmpty else { return .zero }
        var search = search(of: parts, for: .snapshot)
        return try await finish(&search)[0]
    }

    /// Returns the versions of a scan, which its tablets keep for it.
    ///
    /// The scan may stop early, so a later tablet that is down does not fail it yet. The cut has
    /// the version `newest` from that tablet on.
    func cut(of range: ScanRange, in tablets: [TabletDescriptor]) async throws(TenonError)
        -> (cut: Cut, age: ReadAge)
    {
        var parts = Part.parts(of: [range.keys], in: tablets)
        let goal = CutSearch.Goal.scan(isReversed: range.isReversed)
        var search = search(of: parts, for: goal)
        let start = keyspace.now
        let patience = start.halfway(to: deadline)
        let order = range.isReversed ? Array(parts.indices.reversed()) : Array(parts.indices)
        let probes = try await send(order.map { (parts[$0], search.requests[$0]) }, until: patience)
        let answered = try Self.answersBeforeAnOutage(probes)
        guard !answered.isEmpty else {
            // No page can do without the first tablet.
            let first = order[0]
            _ = try await answers(to: [search.requests[first]], of: [parts[first]], until: deadline)
            return try await cut(of: range, in: tablets)
        }
        if answered.count == parts.count {
            let inOrder = range.isReversed ? answered.reversed() : answered
            search.take(inOrder, after: keyspace.now.since(start))
        } else {
            let count = answered.count
            parts = Array(range.isReversed ? parts.suffix(count) : parts.prefix(count))
            search = self.search(of: parts, for: goal)
        }
        let versions = try await finish(&search)
        return (Cut(of: parts.map(\.tablet.keys), at: versions).clipped(to: range.keys), search.age)
    }

    /// Lets the later tablets of a scan keep the version that its caller has named. As in
    /// ``cut(of:in:)``, a tablet that is down does not fail the scan yet.
    func hold(_ version: Version, for range: ScanRange, in tablets: [TabletDescriptor])
        async throws(TenonError)
    {
        let parts = Part.parts(of: [range.keys], in: tablets)
        let later = range.isReversed ? parts.dropLast() : parts.dropFirst()
        let holds = later.map { ($0, $0.hold(at: version, isReversed: range.isReversed)) }
        _ = try await send(holds, until: keyspace.now.halfway(to: deadline))
    }

    private static func answersBeforeAnOutage(_ results: [Result<CutAnswer, TenonError>])
        throws(TenonError) -> [CutAnswer]
    {
        var answers: [CutAnswer] = []
        for result in results {
            if case .failure(let error) = result, error.kind == .unavailable { break }
            answers.append(try result.get())
        }
        return answers
    }

    private func search(of parts: [Part], for goal: CutSearch.Goal) -> CutSearch {
        CutSearch(
            of: parts, for: goal, staleness: staleness, among: tablets,
            id: keyspace.client.surroundings.next())
    }

    /// Runs the remaining rounds of a search, and returns its versions.
    private func finish(_ search: inout CutSearch) async throws(TenonError) -> [Version] {
        var random = SeededGenerator(seed: keyspace.client.surroundings.next())
        while true {
            if let versions = search.versions { return versions }
            let start = keyspace.now
            let failures = search.failures
            let answers = try await answers(to: search.requests, of: search.parts, until: deadline)
            search.take(answers, after: keyspace.now.since(start))
            // The first failure is usual, because only the later attempts pause the writes.
            guard search.failures > failures, failures > 0 else { continue }
            let pause = Self.pauses.pause(after: failures, &random)
            guard keyspace.now + pause * 2 < deadline else {
                throw TenonError(
                    .conflict, .notApplied,
                    "other clients changed the keys of the read until the deadline: read fewer "
                        + "keys, or allow more time")
            }
            try await keyspace.client.surroundings.pause(pause)
        }
    }

    private func answers(to requests: [CutRequest], of parts: [Part], until end: Instant)
        async throws(TenonError) -> [CutAnswer]
    {
        try await send(Array(zip(parts, requests)), until: end).map { result throws(TenonError) in
            try result.get()
        }
    }

    private func send(_ requests: [(Part, CutRequest)], until end: Instant)
        async throws(TenonError) -> [Result<CutAnswer, TenonError>]
    {
        try await requests.mapCalls(width: Self.width) { [keyspace] call async throws(TenonError) in
            let (tablet, request) = (call.0.tablet, call.1)
            do throws(TenonError) {
                let answer = try await keyspace.perform(
                    .ask(.cut(request)), .clipped(to: tablet, of: keyspace.name),
                    deadline: end)
                guard case .document(let bytes) = answer, let cut = try? CutAnswer(decoding: bytes)
                else { throw answer.unexpectedAnswer }
                return .success(cut)
            } catch {
                guard error.kind == .unavailable else { throw error }
                return .failure(error)
            }
        }
    }
}

extension Cut {
    /// Creates the cut of neighbouring ranges. All other keys have the version `newest`, which
    /// stands for no version.
    init(of ranges: [KeyInterval], at versions: [Version]) {
        let before = ranges[0].lower.isEmpty ? [] : [Section(lower: Bytes(), version: .newest)]
        let after = ranges.last?.upper.map { [Section(lower: $0, version: .newest)] } ?? []
        self.init(
            before + zip(ranges, versions).map { Section(lower: $0.lower, version: $1) } + after)
    }
}

extension Instant {
    func halfway(to end: Instant) -> Instant {
        self + end.since(self) / 2
    }
}
