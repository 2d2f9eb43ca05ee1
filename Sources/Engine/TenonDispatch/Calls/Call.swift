package import TenonCore
package import TenonWire

/// A request of a caller, with its destination and its deadline.
package struct Call: Sendable {
    /// The content of a request.
    package enum Work: Sendable {
        /// A write, which needs a session (Rule S3).
        case write(Operation)
        /// A request that can be sent twice without a session.
        case ask(RequestBody)
    }

    /// The destination of a request.
    package enum Route: Sendable {
        /// The tablet that holds the key: its leader, or the nearest replica for a stale read.
        case key(keyspace: String, Bytes)
        /// The leader of a tablet.
        case tablet(TabletID)
        /// The leader of a tablet, or the nearest replica for a stale read. The request was clipped
        /// to the key range of this generation. If the range has changed since, the call fails as
        /// ``CallError/Kind/moved``.
        ///
        /// After a recovery or a promotion, a tablet of another keyspace or with other keys can have
        /// these numbers. The name `of` the keyspace and the `keys` prevent a mix-up.
        indirect case part(TabletID, Generation, of: String? = nil, keys: KeyInterval? = nil)
        /// This particular node. The client does not retry: if the node fails, the call fails.
        case node(NodeID)
        /// Any node.
        case anywhere

        /// The route of a request that was clipped to the keys of `tablet`.
        package static func clipped(to tablet: TabletDescriptor, of keyspace: String) -> Route {
            .part(tablet.id, tablet.generation, of: keyspace, keys: tablet.keys)
        }
    }

    /// The content of the request.
    private(set) var work: Work
    /// The destination of the request.
    fileprivate(set) var route: Route
    /// The time at which the caller stops waiting.
    let deadline: Instant
    /// Whether the call goes to the nearest replica (Rule S8). If not, it goes to the leader.
    private(set) var mayBeStale: Bool
    /// Whether the call fails while no leader is known, because it cannot be a scout.
    private(set) var needsKnownLeader = false
    private(set) var context: CallContext?
    /// The nodes that a stale read asks only if no other replica answers.
    package var avoided: [NodeID] = []
    /// The index of the endpoint that gets the first attempt of a call to a tablet, if its node
    /// answers. The simulator uses it to reach nodes that a client would avoid.
    package var firstLink: Int?
    /// Whether a refusal or a lost connection leads to another attempt. The simulator turns this
    /// off, because a successful retry would hide a wrong outcome of the first attempt.
    package var isRepeated = true
    // The following facts are stored, because each look into ``work`` also accesses its key.
    /// The kinds of answers that fit the request.
    let answers: AnswerKinds
    /// Whether the outcome can be unknown after a failure.
    let isWrite: Bool
    /// The name of the operation, for metrics.
    package let kind: RequestKind
    /// The approximate size of the keys and values, in bytes.
    package let byteCount: Int

    /// The kind of ``RequestBatch`` that the request can join; nil if it travels alone.
    package let batchKind: RequestBatch.Kind?

    /// Whether the call has more than its work, its route and its deadline.
    var hasOptions: Bool {
        context != nil || !avoided.isEmpty || firstLink != nil || !isRepeated
    }

    /// Sends a stale read once to the known leader, instead of the nearest replica (Rule S18). It
    /// cannot search for the leader, because a follower would answer it, too.
    package mutating func restrictToKnownLeader() {
        mayBeStale = false
        needsKnownLeader = true
        isRepeated = false
    }

    /// Releases the keys and values of a call that has ended.
    fileprivate mutating func vacate() {
        (work, route, context) = (.ask(.describe), .anywhere, nil)
    }
}

extension Call {
    /// Creates a call. It uses the memberwise initialiser, because any other copies the whole call.
    package init(work: Work, route: Route, deadline: Instant, context: CallContext? = nil) {
        let facts = CallFacts(of: work)
        // A trace belongs to a single request.
        let isTraced = context.map { $0.trace != .none } ?? false
        self.init(
            work: work, route: route, deadline: deadline, mayBeStale: facts.mayBeStale,
            context: context, answers: facts.answers, isWrite: facts.isWrite, kind: facts.kind,
            byteCount: facts.byteCount, batchKind: isTraced ? nil : facts.batchKind)
    }
}

/// The end of a call: any answer except a refusal, or an error.
///
/// A `Result` would be as large as ``CallError``, and each call moves its end several times.
package enum CallEnd: Sendable {
    case success(Answer)
    indirect case failure(CallError)
}

/// An unfinished call.
struct PendingCall {
    /// The origin of a call.
    enum Owner: Hashable {
        /// A task. The token identifies the call if the task is cancelled.
        case caller(UInt64)
        /// The client itself, which requests the directory.
        case directory
    }

    /// The progress of a call.
    enum Stage: Hashable {
        /// The call waits for a directory, or for the end of the ``RollCall``.
        case unrouted
        /// The call waits until its link is open.
        case queued(link: Int)
        /// An attempt was sent and is not answered yet.
        case sent(link: Int)
        /// The call waits while a scout searches for the tablet's leader. `tablet` is the index of
        /// the tablet in the directory.
        case leaderless(tablet: Int)
        /// The call waits before its next attempt.
        case pausing(until: Instant)
    }

    /// The content of new slots. It references no other memory.
    static let vacant = PendingCall(
        owner: .directory,
        call: Call(work: .ask(.describe), route: .anywhere, deadline: .distantFuture),
        attempts: Attempts(isWrite: false))

    var owner: Owner
    var call: Call
    /// The session of a write, unless its context names one. It is set with the first attempt, and
    /// all attempts use it (Rule S3).
    /// If the tablet refuses the session's time and no attempt has run, the write gets a new one.
    var session: Session?
    /// The keyspace of a call to a part of a tablet, from its first attempt on.
    var keyspace = KeyspaceID.default
    var stage = Stage.unrouted
    /// Whether the current attempt is a scout. An answer shows that the node is the leader.
    var isScout = false
    /// The size of an answer that did not fit into the ``AnswerClaim``, and the bytes that the claim
    /// has counted for the next attempt.
    var answerBytes: (dropped: Int32, counted: Int32) = (0, 0)
    /// The nodes that have refused this stale read. The list is cleared when only silent replicas
    /// are left.
    var asked: [NodeID] = []
    /// The number of a request for the directory. If the call's keyspace or node is still missing
    /// after this request, the call fails. Nil while nothing is missing.
    var neededDirectory: Int?
    var attempts: Attempts
    /// The silent connections that still carry an unanswered attempt. A second copy on one of them
    /// could only arrive after the first.
    var carriers: [(link: Int, incarnation: Int)] = []

    /// Fills an unused slot with `call`, and leaves an empty call behind.
    mutating func begin(_ call: inout Call, for owner: Owner) {
        swap(&self.call, &call)
        self.owner = owner
        attempts = Attempts(isWrite: self.call.isWrite)
    }

    /// Routes a write whose answer is lost to the tablet that has all its keys now, and so has its
    /// outcome (Rule M4). The caller could not ask, because it lacks the session.
    ///
    /// - Returns: the tablet; nil if the call must fail as ``CallError/Kind/moved``.
    mutating func followKeys(in directory: Directory?) -> TabletID? {
        guard session != nil, attempts.mayHaveBeenApplied, case .write(let operation) = call.work,
            let tablets = directory.flatMap({ TabletMap(of: keyspace, in: $0) }),
            let holder = tablets.onlyHolder(
                of: operation.steps ?? Transaction(conditions: [], then: [operation]))
        else { return nil }
        guard case .part(_, _, let name, _) = call.route else { return nil }
        call.route = .part(holder.tablet, holder.generation, of: name)
        return holder.tablet
    }

    /// Makes the slot unused.
    mutating func vacate() {
        call.vacate()
        (session, stage, isScout, neededDirectory) = (nil, .unrouted, false, nil)
        answerBytes = (0, 0)
        if !asked.isEmpty { asked = [] }
        if !carriers.isEmpty { carriers = [] }
    }
}

extension Call {
    /// Returns the name of the call's keyspace; nil for a call to a node, or to an unknown tablet.
    package func keyspace(in directory: Directory?) -> String? {
        switch route {
        case .key(let keyspace, _): keyspace
        case .tablet(let id), .part(let id, _, _, _):
            directory?.tablets.first { $0.id == id }.flatMap { directory?.keyspace($0.keyspace) }?
                .name
        case .node, .anywhere: nil
        }
    }
}
