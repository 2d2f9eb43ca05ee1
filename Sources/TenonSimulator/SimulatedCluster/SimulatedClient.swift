package import TenonCore
internal import TenonNode
package import TenonWire

/// The result of a call of a ``SimulatedClient``.
package enum CallResult: Sendable {
    case answer(Answer)
    /// The request certainly did not run. A node refused the request, or the client never sent it.
    case notApplied(Refusal?)
    /// The request may have run. The deadline passed, or a node refused a later attempt.
    case unknown(Refusal?)
}

/// A simple, correct client of a simulated cluster.
///
/// The client tries one node after the other until its deadline, and follows the nodes' hints to
/// the leader. Its session makes retries safe (Rule S3).
///
/// Only one call is under way at a time, so the session's low-water mark is the sequence number of
/// this call.
package final class SimulatedClient {
    private unowned let cluster: SimulatedCluster
    package let number: Int
    private let id: ClientID
    private var nextSequence: UInt64 = 1
    private var nextRequest: UInt64 = 1
    /// The open connections, by rank of the host.
    private var links: [ClientLink?]
    /// The rank of the host to ask next.
    private var target: Int
    private var call: Call?
    /// The newest version that the client has seen. If the clocks of the cluster are ahead of the
    /// simulation's time, later writes start from this version.
    private var newestSeen = Timestamp.zero
    /// The directory that the client uses to find tablets. Nil until a node refuses a request as
    /// `staleDescriptor`; until then, the client assumes the founders' tablets.
    private var directory: Directory?
    private let manners: ClientManners
    /// The padding of this client's keys and values. The initial value comes from the cluster's
    /// ``ClientManners``.
    package var stretch: Stretch
    /// The identity of all later connections.
    package var credential = Credential.insecure
    /// Random numbers for the manners only. Clients without special manners therefore leave the
    /// other random numbers unchanged.
    private var draws: SeededGenerator
    private var clock = ClientClock()
    /// Whether the node has sent its welcome on the present connection, by rank of the host.
    private var isWelcomed: [Bool]

    /// The longest time for an attempt. Afterwards, the client asks the next node.
    private static let attemptTimeout = TimeSpan.milliseconds(800)
    private static let pause = TimeSpan.milliseconds(20)

    private struct Call {
        let number: UInt64
        var body: RequestBody
        let tablet: TabletID
        let deadline: Instant
        let isWrite: Bool
        let completion: (CallResult) -> Void
        var mayBeApplied = false
        var request = RequestID(0)
        var attempt = 0
        var lastRefusal: Refusal?
        /// Whether the first refusal or lost connection ends the call.
        var isSingle = false
        /// Whether the present attempt waits for the node's welcome.
        var isHeld = false
        /// The first-issue time of a write that was sent. Set only if clients take the time from
        /// welcomes.
        var firstIssue: Timestamp?
    }

    init(
        _ cluster: SimulatedCluster, number: Int, id: ClientID, _ manners: ClientManners
    ) {
        self.cluster = cluster
        self.number = number
        self.id = id
        self.manners = manners
        stretch = manners.stretch
        draws = SeededGenerator(seed: cluster.options.seed ^ UInt64(number) << 32)
        links = Array(repeating: nil, count: cluster.hosts.count)
        isWelcomed = Array(repeating: false, count: cluster.hosts.count)
        target = number % cluster.hosts.count
    }

    package var isIdle: Bool { call == nil }

    /// Makes the request body of `operation`, with the next sequence number of the session.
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
    /// - Parameter rank: the host to ask first; nil for the host that answered last.
    package func start(
        _ body: RequestBody, tablet: TabletID, within timeout: TimeSpan, at rank: Int? = nil,
        _ completion: @escaping (CallResult) -> Void
    ) {
        precondition(call == nil, "client \(number) is in a call already")
        let isWrite =
            switch body {
            case .write, .direct: true
            default: false
            }
        let number = nextRequest
        nextRequest += 1
        if let rank { target = rank % links.count }
        call = Call(
            number: number, body: lengthened(body), tablet: tablet,
            deadline: cluster.now + timeout, isWrite: isWrite, completion: completion)
        if manners.singleAttempts > 0 {
            let isDrawn = draws.happens(percent: UInt64(manners.singleAttempts))
            call?.isSingle = isDrawn && !cluster.areClientsPatient
        }
        if manners.oldRoutes > 0, draws.happens(percent: UInt64(manners.oldRoutes)) {
            directory = nil
        }
        cluster.schedule(after: timeout) { [weak self] in
            guard let self, let call = self.call, call.number == number else { return }
            finish(call.mayBeApplied ? .unknown(call.lastRefusal) : .notApplied(call.lastRefusal))
        }
        attempt()
    }

    private func finish(_ result: CallResult) {
        guard let call else { return }
        self.call = nil
        call.completion(result)
    }

    // MARK: Attempts

    private func attempt() {
        guard var current = call else { return }
        current.attempt += 1
        current.request = RequestID(nextRequest)
        nextRequest += 1
        let link = link(to: target)
        current.isHeld = link != nil && isHeld(current)
        if link != nil, current.isWrite, !current.isHeld { current.mayBeApplied = true }
        call = current
        guard let link else { return lost(after: SimulatedClient.pause) }
        if !current.isHeld { send(on: link) }
        let request = current.request
        cluster.schedule(after: SimulatedClient.attemptTimeout) { [weak self] in
            guard let self, self.call?.request == request else { return }
            // The host may have lost power. Then nothing reports that the connection is gone.
            links[target] = nil
            lost(after: .zero)
        }
    }

    /// Handles an attempt that will get no answer. The client asks the next node, unless the call
    /// allows only a single attempt.
    private func lost(after pause: TimeSpan) {
        guard let call else { return }
        guard call.isSingle else { return again(after: pause, atNext: true) }
        target = (target + 1) % links.count
        let result: CallResult =
            call.mayBeApplied ? .unknown(call.lastRefusal) : .notApplied(call.lastRefusal)
        guard pause > .zero else { return finish(result) }
        // The caller may start its next call at once. While no node runs, this would never end.
        cluster.schedule(after: pause) { [weak self] in
            guard let self, self.call?.number == call.number else { return }
            finish(result)
        }
    }

    private func send(on link: ClientLink) {
        if manners.takesWelcomedTime { stamp() }
        guard let call else { return }
        link.sendToNode(encode(call))
    }

    private func encode(_ call: Call) -> [UInt8] {
        let left = UInt32(call.deadline.since(cluster.now).wholeMilliseconds)
        let keyspace = cluster.keyspaces[call.tablet] ?? .default
        let route = route(call, in: keyspace)
        let header = RequestHeader(
            epoch: cluster.epoch, timeoutMilliseconds: left, keyspace: keyspace,
            tablet: route.tablet,
            generation: route.generation)
        var writer = ByteWriter()
        writer.frame(.request, id: call.request) {
            Request(header: header, body: call.body).encode(to: &$0)
        }
        return writer.take()
    }

    /// The tablet that contains the call's key, as far as the client knows. After a split, this can
    /// be another tablet than `call.tablet`.
    private func route(
        _ call: Call, in keyspace: KeyspaceID
    ) -> (tablet: TabletID, generation: Generation) {
        guard let directory, call.tablet != .directory else { return (call.tablet, .first) }
        let tablet =
            call.body.firstKey.map { directory.tablet(of: keyspace, holding: $0) }
            ?? directory.tablets.first { $0.id == call.tablet }
        return tablet.map { ($0.id, $0.generation) } ?? (call.tablet, .first)
    }

    /// Returns the tablet of the default keyspace that contains `key`, as far as the client knows.
    package func participant(holding key: Bytes, founding: TabletID) -> Participant {
        let tablet = directory?.tablet(of: .default, holding: stretch.key(key))
        return Participant(tablet: tablet?.id ?? founding, generation: tablet?.generation ?? .first)
    }

    private func link(to rank: Int) -> ClientLink? {
        if let link = links[rank] { return link }
        let host = cluster.hosts[rank]
        let isCut =
            cluster.cuts.contains(Way(from: Way.clients, to: host.id))
            || cluster.cuts.contains(Way(from: host.id, to: Way.clients))
        guard let process = host.process, !isCut else { return nil }
        let link = ClientLink(cluster, process, as: credential) { [weak self] in
            self?.received($0, from: rank)
        } closed: { [weak self] in
            self?.linkClosed(rank)
        }
        links[rank] = link
        isWelcomed[rank] = false
        return link
    }

    private func linkClosed(_ rank: Int) {
        links[rank] = nil
        if call != nil, target == rank { lost(after: SimulatedClient.pause) }
    }

    /// Ends the present attempt and schedules another attempt, at the next node if `atNext` is set.
    private func again(after delay: TimeSpan, atNext: Bool) {
        guard let current = call else { return }
        if atNext { target = (target + 1) % links.count }
        call?.request = RequestID(0)
        let (number, attempt) = (current.number, current.attempt)
        cluster.schedule(after: delay) { [weak self] in
            guard let self, call?.number == number, call?.attempt == attempt else { return }
            self.attempt()
        }
    }

    // MARK: Answers

    private func received(_ frame: Frame, from rank: Int) {
        if frame.kind == .serverWelcome, manners.takesWelcomedTime {
            return welcomed(frame, by: rank)
        }
        guard frame.kind == .answer, let call, call.request == frame.id else { return }
        let answer: Answer
        do throws(DecodingError) {
            answer = try Answer(from: frame.body)
        } catch {
            preconditionFailure("a node's answer cannot be read: \(error)")
        }
        if case .outcome(_, let point) = answer {
            newestSeen = max(newestSeen, point.version)
            clock.observe(point.version, firstIssue: call.firstIssue, at: cluster.now)
        }
        if case .refusal(let refusal) = answer {
            refused(refusal, call)
        } else {
            // After a split, the answer still names the tablet of the call. The checks therefore
            // see a single history for each key.
            let short = stretch.isNone ? answer : stretch.short(answer)
            finish(.answer(short.standing(in: call.tablet)))
        }
    }

    private func refused(_ refusal: Refusal, _ call: Call) {
        self.call?.lastRefusal = refusal
        if refusal.reason == .staleDescriptor {
            directory = cluster.hosts[target].node?.describe() ?? directory
        }
        // A first attempt that was certainly refused has not run.
        if call.attempt == 1, !refusal.isOutcomeUnknown { self.call?.mayBeApplied = false }
        if call.isSingle {
            // The next call begins at the leader that the refusal names.
            target = cluster.hosts.firstIndex { $0.nodeID == refusal.leader } ?? target
            let mayBeApplied = self.call?.mayBeApplied == true
            return finish(mayBeApplied ? .unknown(refusal) : .notApplied(refusal))
        }
        switch refusal.reason {
        case .notLeader:
            target = cluster.hosts.firstIndex { $0.nodeID == refusal.leader } ?? target
            again(after: SimulatedClient.pause / 4, atNext: false)
        case .unavailable, .overloaded, .deadlinePassed, .staleDescriptor:
            again(after: SimulatedClient.pause, atNext: true)
        case .locked: again(after: SimulatedClient.pause, atNext: false)
        case .invalid, .tooLarge, .diskFull, .historyGone, .denied, .wrongEpoch:
            finish(self.call?.mayBeApplied == true ? .unknown(refusal) : .notApplied(refusal))
        }
    }
}

/// Changes to requests before the client sends them.
extension SimulatedClient {
    /// The request with padded keys and values.
    private func lengthened(_ body: RequestBody) -> RequestBody {
        guard !stretch.isNone else { return body }
        guard case .write(let bytes) = body else { return stretch.body(body) }
        var command = SimulatedClient.command(in: bytes)
        command.operation = stretch.operation(command.operation)
        return .write(command: Bytes(command.encoded()))
    }

    /// Whether an attempt must wait for the node's welcome.
    ///
    /// A write also waits until some node has told the time. A node that learns the time later
    /// sends a second welcome.
    private func isHeld(_ call: Call) -> Bool {
        manners.takesWelcomedTime && (!isWelcomed[target] || call.isWrite && !clock.isKnown)
    }

    /// Takes the time from a node's welcome, and sends the attempt that waited for the welcome.
    private func welcomed(_ frame: Frame, by rank: Int) {
        do throws(DecodingError) {
            clock.welcome(try ServerWelcome(from: frame.body).clusterTime, at: cluster.now)
        } catch {
            preconditionFailure("a node's welcome cannot be read: \(error)")
        }
        isWelcomed[rank] = true
        guard let call, call.isHeld, target == rank, !isHeld(call), let link = links[rank] else {
            return
        }
        self.call?.isHeld = false
        if call.isWrite { self.call?.mayBeApplied = true }
        send(on: link)
    }

    /// Sets the first-issue time of a write when the client first sends the write. The cluster's
    /// time is not known earlier.
    private func stamp() {
        guard let call, call.firstIssue == nil, case .write(let bytes) = call.body else { return }
        var command = SimulatedClient.command(in: bytes)
        guard command.session?.client == id else { return }
        let time = clock.estimate(at: cluster.now)
        self.call?.firstIssue = time
        command.session?.firstIssue = time
        self.call?.body = .write(command: Bytes(command.encoded()))
    }

    private static func command(in bytes: Bytes) -> Command {
        do throws(DecodingError) {
            var reader = ByteReader(bytes)
            return try Command(from: &reader)
        } catch {
            preconditionFailure("a client's own command cannot be read: \(error)")
        }
    }
}

extension RequestBody {
    /// The key that selects the tablet; nil if the request has no key.
    fileprivate var firstKey: Bytes? {
        switch self {
        case .get(let key, _, _), .lifetime(let key, _): key
        case .getMany(let keys, _, _): keys.first
        case .scan(let scan): scan.from
        case .watch(let watch): watch.from
        case .backup(let backup): backup.keys.lower
        case .write(let command): RequestBody.firstKey(of: command)
        default: nil
        }
    }

    private static func firstKey(of command: Bytes) -> Bytes? {
        do throws(DecodingError) {
            var reader = ByteReader(command)
            return try Command(from: &reader).operation.firstKey
        } catch {
            preconditionFailure("a client's own command cannot be read: \(error)")
        }
    }
}

extension Operation {
    /// The key that selects the tablet; nil if the operation has no key.
    var firstKey: Bytes? {
        if case .deleteRange(let from, _) = self { return from }
        guard let steps else { return key }
        return steps.conditions.first?.key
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
