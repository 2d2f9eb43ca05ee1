internal import TenonChecker
package import TenonCore
internal import TenonDispatch
internal import TenonNode
internal import TenonNodeLoop
package import TenonWire

/// The result of a call of a ``SimulatedClient``.
package enum CallResult: Sendable {
    case answer(Answer)
    /// The request certainly did not run. A node refused the request, or the client never sent it.
    case notApplied(Refusal?)
    /// The request may have run. The deadline passed, or a node refused a later attempt.
    case unknown(Refusal?)

    /// Stands for ``CallError/Kind/moved``, which no node sends.
    fileprivate static let moved = Refusal(.staleDescriptor, "the client knows another generation")

    /// Whether a call has failed because its tablet has changed since the call was made.
    var hasMoved: Bool {
        switch self {
        case .answer: false
        case .notApplied(let refusal), .unknown(let refusal): refusal == CallResult.moved
        }
    }
}

/// A program that makes one call at a time to a simulated cluster.
///
/// ``Dispatch`` decides all routes and retries, as it does in TenonClient. This class adds the
/// ``ClientManners``, and gives the results the form that the checks need.
package final class SimulatedClient {
    private unowned let cluster: SimulatedCluster
    package let number: Int
    private let loop: SimulatedClientLoop
    /// Makes the calls that can join a batch; nil if this client makes all its calls.
    var shared: SharedClient?
    private var awaitsShared = false
    /// The client of the sessions that ``write(_:)`` makes.
    private let id: ClientID
    private var nextSequence: UInt64 = 1
    /// The newest version that the client has seen. If the clocks of the cluster are ahead of the
    /// simulation's time, later writes start from this version.
    private var newestSeen = Timestamp.zero
    /// The directory for ``ClientManners/oldRoutes``.
    private var firstDirectory: Directory?
    /// The last refusal during the present call.
    private var lastRefusal: Refusal?
    /// The keys of the present write, with ``ClientManners/expectsBorders``.
    private var writtenKeys: KeyInterval?
    /// The last answer which stated that a session had expired, even if a retry has succeeded.
    private(set) var lastExpiry: Answer?
    private let manners: ClientManners
    /// The padding of this client's keys and values. The initial value comes from the cluster's
    /// ``ClientManners``.
    package var stretch: Stretch
    /// Random numbers for the manners only. Clients without special manners therefore leave the
    /// other random numbers unchanged.
    private var draws: SeededGenerator

    init(_ cluster: SimulatedCluster, number: Int, id: ClientID, _ manners: ClientManners) {
        self.cluster = cluster
        self.number = number
        self.id = id
        self.manners = manners
        stretch = manners.stretch
        draws = SeededGenerator(seed: cluster.options.seed ^ UInt64(number) << 32)
        loop = SimulatedClientLoop(
            cluster, isEager: manners.isEager, hasBalancer: manners.hasBalancer && number % 2 == 1,
            seed: draws.next())
        loop.intercept = { [weak self] in self?.intercept($0, from: $1) }
    }

    /// Whether no call is under way.
    package var isIdle: Bool { loop.callID == nil && !awaitsShared }

    /// The directory by which the client routes; nil before its first call.
    var knownDirectory: Directory? { loop.directory }

    /// The identity of all later connections.
    package var credential: Credential {
        get { loop.credential }
        set { loop.credential = newValue }
    }

    /// Makes the request body of `operation`, with a new session. With
    /// ``ClientManners/takesWelcomedTime``, ``Dispatch`` replaces the session by its own.
    package func write(_ operation: Operation) -> RequestBody {
        let sequence = SequenceNumber(nextSequence)
        nextSequence += 1
        let session = Session(
            client: id, sequence: sequence,
            firstIssue: max(Timestamp(cluster.wallTime), newestSeen),
            lowWaterMark: sequence)
        return .write(
            command: Bytes(Command(operation: operation, session: session).encoded()))
    }

    /// Starts a call. `completion` receives the result, at the latest at the deadline.
    ///
    /// - Parameter rank: the host to ask first; nil for the choice of ``Dispatch``.
    package func start(
        _ body: RequestBody, tablet: TabletID, within timeout: TimeSpan, at rank: Int? = nil,
        generation: Generation? = nil, _ completion: @escaping (CallResult) -> Void
    ) {
        precondition(isIdle, "client \(number) is in a call already")
        if case .direct(let order) = body { cluster.chronicle.note(order) }
        lastRefusal = nil
        let deadline = cluster.now + timeout
        // Behind a balancer, a client cannot choose a host. It must fetch its first directory,
        // because only a welcome tells it of tunnels.
        let firstLink = loop.hasBalancer ? nil : rank.map { $0 % cluster.hosts.count }
        let isRepeated =
            !draws.happens(percent: UInt64(manners.singleAttempts)) || cluster.areClientsPatient
        if generation == nil, let directory = imposedDirectory(firstRank: firstLink) {
            loop.adopt(directory)
        }
        let part =
            manners.expectsBorders && generation == nil
            ? TabletPart(of: body, in: loop.directory, founding: tablet) : nil
        var call =
            generation.map { Self.call(body, route: .part(tablet, $0), deadline: deadline) }
            ?? part?.call(deadline: deadline) ?? makeCall(body, tablet: tablet, deadline: deadline)
        (call.firstLink, call.isRepeated) = (firstLink, isRepeated)
        let finish: (CallEnd) -> Void = { [weak self] end in
            guard let self else { return }
            (writtenKeys, awaitsShared) = (nil, false)
            if part != nil, case .failure(let error) = end, error.kind == .moved,
                cluster.now < deadline
            {
                return start(
                    body, tablet: tablet, within: deadline.since(cluster.now), at: rank, completion)
            }
            completion(result(of: part?.widened(end) ?? end, tablet: tablet))
        }
        guard let shared, credential == .insecure, shared.takes(call, within: timeout) else {
            return loop.submit(call, finish)
        }
        awaitsShared = true
        shared.submit(call, finish)
    }

    /// The tablets of the default keyspace, as the client knows them or would learn them.
    var tabletMap: TabletMap? {
        loop.directory.flatMap { TabletMap(of: .default, in: $0) }
            ?? cluster.hosts.lazy.compactMap { $0.node?.cluster.directory }
            .compactMap { TabletMap(of: .default, in: $0) }.first
    }

    // MARK: Requests

    /// Returns the call for a request that has its padding and its session already.
    private static func call(_ body: RequestBody, route: Call.Route, deadline: Instant) -> Call {
        guard case .write(let bytes) = body else {
            return Call(work: .ask(body), route: route, deadline: deadline)
        }
        let command = command(in: bytes)
        return Call(
            work: .write(command.operation), route: route, deadline: deadline,
            context: command.session.map { .replacingSession(of: nil, by: $0) })
    }

    /// Returns the call for a request, with padded keys and values.
    private func makeCall(_ body: RequestBody, tablet: TabletID, deadline: Instant) -> Call {
        guard case .write(let bytes) = body else {
            let long = stretch.isNone ? body : stretch.body(body)
            return Call(work: .ask(long), route: route(long.firstKey, tablet), deadline: deadline)
        }
        let command = SimulatedClient.command(in: bytes)
        let long = stretch.isNone ? command.operation : stretch.operation(command.operation)
        if manners.expectsBorders { writtenKeys = long.keySpan }
        let isReplaced = manners.takesWelcomedTime && command.session?.client == id
        return Call(
            work: .write(long), route: route(long.firstKey, tablet), deadline: deadline,
            context: isReplaced ? nil : command.session.map { .replacingSession(of: nil, by: $0) })
    }

    /// Returns the route to `key` in the keyspace of `tablet`, or to `tablet` without a key.
    private func route(_ key: Bytes?, _ tablet: TabletID) -> Call.Route {
        guard let key, tablet != .directory else { return .tablet(tablet) }
        let keyspace = cluster.keyspaces[tablet] ?? .default
        guard keyspace != .default else { return .key(keyspace: "default", key) }
        let known = cluster.hosts.lazy.flatMap { $0.node?.cluster.directory.keyspaces ?? [] }
        return known.first { $0.id == keyspace }.map { .key(keyspace: $0.name, key) }
            ?? .tablet(tablet)
    }

    /// Returns the directory by which the next call must be routed; nil for the client's own.
    private func imposedDirectory(firstRank: Int?) -> Directory? {
        guard let present = loop.directory else {
            // A request for the directory would get the welcome of another node first.
            return firstRank.flatMap { cluster.hosts[$0].node?.describe() }
        }
        guard manners.oldRoutes > 0 else { return nil }
        firstDirectory = firstDirectory ?? present
        let isDrawn = draws.happens(percent: UInt64(manners.oldRoutes))
        guard isDrawn, var old = firstDirectory, old.version != present.version else { return nil }
        old.nodes = present.nodes
        return old
    }

    // MARK: Answers

    /// Notes the answers that ``Dispatch`` hides by a retry, and replaces a clipped directory by
    /// the whole one. A client without rights would otherwise not test the checks of the nodes.
    private func intercept(_ frame: Frame, from host: SimulatedHost) -> Answer? {
        guard frame.id == loop.callID || credential != .insecure,
            let answer = try? Answer(from: frame.body)
        else { return nil }
        cluster.chronicle.note(answer)
        switch answer {
        case .refusal(var refusal) where frame.id == loop.callID:
            defer { lastRefusal = refusal }
            guard refusal.reason == .staleDescriptor, isWriteDivided(at: host) else { break }
            // No tablet takes this write, so retries would only keep the client from other calls.
            refusal.reason = .invalid
            return .refusal(refusal)
        case .outcome(.sessionExpired, _): lastExpiry = answer
        case .directory(let directory) where directory.isClipped && frame.id != loop.callID:
            return host.node.map { .directory($0.describe()) }
        default: break
        }
        return nil
    }

    /// Whether both the client and the host know a border between the keys of the present write.
    private func isWriteDivided(at host: SimulatedHost) -> Bool {
        guard let writtenKeys else { return false }
        return [loop.directory, host.node?.cluster.directory].allSatisfy {
            $0?.divides(writtenKeys) == true
        }
    }

    private func result(of end: CallEnd, tablet: TabletID) -> CallResult {
        switch end {
        case .success(let answer):
            if case .outcome(_, let point) = answer { newestSeen = max(newestSeen, point.version) }
            // After a split, the answer still names the tablet of the call. The checks therefore
            // see a single history for each key.
            return .answer((stretch.isNone ? answer : stretch.short(answer)).standing(in: tablet))
        case .failure(let error):
            if error.kind == .moved { lastRefusal = CallResult.moved }
            // A node can already deny the request for the directory.
            let refusal = error.kind == .denied ? Refusal(.denied, error.message) : lastRefusal
            return error.outcome == .unknown ? .unknown(refusal) : .notApplied(refusal)
        }
    }

    private static func command(in bytes: Bytes) -> Command {
        var reader = ByteReader(bytes)
        return decoded("a client's own command") { try Command(from: &reader) }
    }
}

extension RequestBody {
    /// The key that selects the tablet of a read; nil for other requests.
    fileprivate var firstKey: Bytes? {
        switch self {
        case .get(let key, _, _), .lifetime(let key, _): key
        case .getMany(let keys, _, _): keys.first
        case .scan(let scan): scan.from
        case .watch(let watch): watch.from
        case .backup(let backup): backup.keys.lower
        default: nil
        }
    }
}

extension Operation {
    /// The key that selects the tablet; nil if the operation has no key.
    var firstKey: Bytes? {
        if case .deleteRange(let from, _) = self { return from }
        guard let steps else { return key }
        return steps.conditions.first?.key ?? steps.scanned.first?.lower
            ?? (steps.then + steps.else).lazy.compactMap(\.firstKey).first
    }
}

extension Answer {
    /// The same answer, with `tablet` as its source.
    fileprivate func standing(in tablet: TabletID) -> Answer {
        switch self {
        case .outcome(let outcome, let point):
            .outcome(outcome, at: point.standing(in: tablet))
        case .value(let value, let point):
            .value(value, at: point.standing(in: tablet))
        case .values(let values, let point):
            .values(values, at: point.standing(in: tablet))
        case .page(let items, let next, let point):
            .page(items, next: next, at: point.standing(in: tablet))
        case .directory, .status, .done, .refusal, .document, .changes: self
        }
    }
}

extension ReadPoint {
    fileprivate func standing(in tablet: TabletID) -> ReadPoint {
        ReadPoint(tablet: tablet, version: version, age: age)
    }
}
