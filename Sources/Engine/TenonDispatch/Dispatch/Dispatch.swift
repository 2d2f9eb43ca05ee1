package import TenonCore
internal import TenonWire

/// The state machine of the client: unfinished calls, links, routes, sessions and retries.
///
/// `ClientLoop` passes events to the methods `submit`, `cancel`, `connected`, `received`,
/// `disconnected` and `wake`. The methods put the resulting actions into ``Effects``. This type has
/// no socket, clock, lock or task, so tests can run it step by step.
package struct Dispatch {
    /// A call that has ended.
    package struct Completion {
        package let id: RequestID
        package var result: CallEnd
    }

    /// The actions that `ClientLoop` must perform after an event.
    package struct Effects {
        /// The calls that have ended, with their results.
        package var completions: [Completion] = []
        /// The links whose socket must be opened.
        package var connects: [Int] = []
        /// The links whose socket must be closed. Later events of these sockets are ignored.
        package var closes: [Int] = []
        /// The links with bytes in their outbox.
        package var flushes: [Int] = []
        /// Whether a new directory was installed.
        package var hasNewDirectory = false

        package init() {}

        /// Removes all actions, and keeps the memory of the frequent ones.
        fileprivate mutating func removeAll() {
            if !completions.isEmpty { completions.removeAll(keepingCapacity: true) }
            if !flushes.isEmpty { flushes.removeAll(keepingCapacity: true) }
            (connects, closes, hasNewDirectory) = ([], [], false)
        }
    }

    /// The timeouts, the pauses and the place of a client.
    package struct Settings: Hashable {
        package var silenceBound = TimeSpan.milliseconds(200)
        package var pauses = PausePolicy(shortest: .milliseconds(10), longest: .milliseconds(100))
        /// The place of the client. Stale reads go to the replica that is nearest to this place.
        package var locality = Locality.unknown
        /// The pauses before a failed link is opened again.
        package var reconnects = PausePolicy(
            shortest: .milliseconds(20), longest: .milliseconds(500))
        /// Whether each connection begins with a TLS handshake.
        package var usesTLS = false
        /// The service token for each hello; empty for none.
        package var token = Secret.empty
        /// Whether even a lone get or put travels as a batch. The simulator sets this, because most
        /// of its clients make one call at a time.
        package var batchesLoneCalls = false
        /// Whether the client asks all endpoints for their epochs (Rule C14). The simulator turns
        /// this off for clients that must talk to one chosen node.
        package var asksAllEndpoints = true

        /// Creates the default settings.
        package init() {}
    }

    /// The time between two regular requests for the directory. A random part of up to half is
    /// subtracted. Without regular requests, all nodes that the client knows could be replaced
    /// unnoticed.
    static let refreshInterval = TimeSpan.seconds(5)
    /// The additional time for each tablet, because each tablet makes the directory larger.
    static let refreshIntervalOfTablet = TimeSpan.milliseconds(10)
    /// The time after which a new request for the directory replaces an unanswered request.
    static let directoryTimeout = TimeSpan.seconds(2)
    /// The shortest time between two requests for the directory after refusals that name an unknown
    /// node as leader.
    static let lookUpInterval = TimeSpan.milliseconds(100)
    /// The pause between a directory and the next request because of a doubt, for each tablet. A
    /// node needs about a twentieth of this time to send the directory.
    static let doubtPauseOfTablet = TimeSpan.microseconds(100)
    /// The number of new directories that must lack a keyspace or node before a call fails as
    /// ``CallError/Kind/invalid``. One directory is not enough, because a node that is cut off
    /// returns an old directory. The next request normally goes to another node.
    package static let directoriesToCheck = 2
    /// The time between two checks for silent links, while calls wait for answers.
    static let watchInterval = TimeSpan.milliseconds(50)
    /// The number of slots above which wakes are at least ``wakeDistance`` apart. A wake can visit
    /// all slots.
    static let slotsBeforeWakeDistance = 1_024
    /// The number of slots up to which each wake visits all, which finds the exact next deadline.
    static let slotsAlwaysVisited = 16
    static let wakeDistance = TimeSpan.milliseconds(5)
    /// The size from which a request or an answer can keep a slow line busy, in bytes.
    static let longFrameBytes = 64 << 10
    /// The request ID of every ping. No slot has this ID, so the answer to a ping completes no
    /// call.
    static let pingID = RequestID(UInt64.max)

    let settings: Settings
    /// Returns the tagged fields that sign a write; nil for a client that cannot sign (Rule H3).
    package var sign: (@Sendable (Operation, Session, _ keyspace: String, ClusterID) -> Bytes?)?
    var random: SeededGenerator
    var pending = SlotMap(vacant: PendingCall.vacant)
    var census = CallCensus()
    package internal(set) var links: [Link]
    package internal(set) var routes = RouteTable()
    var sessions: SessionAllocator
    package internal(set) var clock = ClusterClock()
    /// The cluster of the first welcome, or its partner. The client refuses nodes of other clusters.
    var cluster = ClusterID.none
    /// The highest term of all welcomes (Rule B8).
    var term: UInt32 = 0
    /// The highest epoch of all welcomes. The client refuses nodes of a lower epoch (Rule C10).
    var epoch = Epoch.first
    var rollCall = RollCall()
    /// The unfinished request for the directory; nil if there is none.
    var directoryCall: RequestID?
    /// The numbers of the last request for the directory, and of the last answered request.
    var directoryRequests = (begun: 0, answered: 0)
    /// The time of the next regular request for the directory; `distantFuture` before the first
    /// directory.
    var nextRefresh = Instant.distantFuture
    /// The time of the last regular question for the endpoints' epochs, or of the first directory.
    var endpointsAskedAt: Instant?
    /// The earliest time of the next request for the directory because of an unknown leader. See
    /// ``lookUpInterval``.
    var nextLookUp = Instant.zero
    /// The end of the pause that ``doubtPauseOfTablet`` describes.
    var nextDoubt = Instant.zero
    /// The time at which ``wake(at:)`` must run; `distantFuture` if nothing waits.
    package internal(set) var nextWake = Instant.distantFuture
    /// The time of the last check for silent links; nil while no link needs a check.
    var watchedAt: Instant?
    var effects = Effects()
    /// The index in ``links`` of the last link that a search for a usable link has found. The next
    /// search begins one link further.
    var cursor = 0
    /// Whether a leader or a directory has arrived since the last wake. The next wake then routes
    /// the calls that wait for a leader.
    var hasNewLeaders = false

    /// Creates a client of the cluster that has nodes at `endpoints`. The seed decides all random
    /// choices.
    package init(endpoints: [HostAndPort], settings: Settings, seed: UInt64) {
        precondition(!endpoints.isEmpty, "a client of no endpoints")
        self.settings = settings
        random = SeededGenerator(seed: seed)
        links = endpoints.map { Link(endpoint: $0, isGiven: true) }
        sessions = SessionAllocator(client: ClientID(using: &random))
        // Clients with equal lists begin with different nodes.
        cursor = Int(random.below(UInt64(endpoints.count)))
    }

    /// Returns the slot of a call: a small number that no other unfinished call has.
    package static func slot(of id: RequestID) -> Int { SlotMap<PendingCall>.slot(of: id) }

    /// The node that has welcomed the open connection to the first endpoint; nil without one.
    package var nodeAtFirstEndpoint: NodeID? { links[0].state == .ready ? links[0].node : nil }

    /// Removes and returns the pending actions.
    package mutating func takeEffects() -> Effects {
        var taken = Effects()
        takeEffects(into: &taken)
        return taken
    }

    /// Replaces `taken` by the pending actions. The next actions use its old memory.
    package mutating func takeEffects(into taken: inout Effects) {
        // Slots become reusable only here. `ClientLoop` stores the waiting tasks by slot, and
        // learns from these effects that their calls have ended.
        pending.reuseEmptied()
        taken.removeAll()
        swap(&taken, &effects)
    }

    /// Removes and returns the bytes to send on a link.
    package mutating func takeOutbox(of link: Int) -> [UInt8] {
        let bytes = links[link].outbox.take(isAlwaysBatch: settings.batchesLoneCalls)
        links[link].watch.wrote(bytes: bytes.count)
        return bytes
    }

    /// Starts a call and returns its ID. The result appears in ``Effects/completions``. The caller
    /// can cancel the call by its token.
    package mutating func submit(_ call: Call, token: UInt64, at now: Instant) -> RequestID {
        var call = call
        return submit(taking: &call, token: token, at: now)
    }

    /// Starts a call like ``submit(_:token:at:)``, but without a copy. Leaves an empty call behind.
    package mutating func submit(taking call: inout Call, token: UInt64, at now: Instant)
        -> RequestID
    {
        let id = insert(&call, owner: .caller(token))
        route(SlotMap<PendingCall>.slot(of: id), at: now)
        return id
    }

    /// Ends the calls with these tokens as `cancelled`, unless they have already ended.
    ///
    /// - Complexity: O(slots), for any number of tokens.
    package mutating func cancel(_ tokens: Set<UInt64>) {
        for slot in 0..<pending.capacity where pending.isUsed(slot) {
            guard case .caller(let token) = pending[slot].owner, tokens.contains(token) else {
                continue
            }
            abandon(slot, .cancelled, "the calling task was cancelled")
        }
    }

    /// Ends all calls and closes all links, because the client shuts down.
    package mutating func shutdown() {
        for slot in 0..<pending.capacity where pending.isUsed(slot) {
            abandon(slot, .unavailable, "the client was shut down")
        }
        effects.closes = Array(links.indices)
    }

    /// Moves a call into a slot and returns its ID.
    mutating func insert(_ call: inout Call, owner: PendingCall.Owner) -> RequestID {
        wakeNoLater(than: call.deadline)
        census.note(due: call.deadline)
        return pending.insert { $0.begin(&call, for: owner) }
    }

    /// Sets the stage of a call.
    mutating func move(_ slot: Int, to stage: PendingCall.Stage) {
        census.leave(exchange(&pending[slot].stage, with: stage))
        census.enter(stage)
    }

    /// Ends a call with an error, although an attempt may be under way.
    mutating func abandon(_ slot: Int, _ kind: CallError.Kind, _ message: String) {
        let expired = pending[slot].attempts.expired(isUnderWay: pending[slot].isSent)
        complete(slot, .failure(CallError(kind, expired.outcome, message)))
    }

    /// Ends the call in `slot`: closes its session, and passes the result to the owner.
    ///
    /// An error after a lost attempt never states that a write did not happen.
    mutating func complete(_ slot: Int, _ end: consuming CallEnd) {
        var result = consume end
        if pending[slot].attempts.outcome == .unknown, case .failure(var error) = result {
            error.outcome = .unknown
            result = .failure(error)
        }
        if let session = pending[slot].session { sessions.close(session.sequence) }
        let owner = pending[slot].owner
        let id = pending.id(at: slot)
        census.leave(pending[slot].stage)
        pending.remove(at: slot) { $0.vacate() }
        switch owner {
        case .caller: effects.completions.append(Completion(id: id, result: result))
        case .directory: directoryEnded(result)
        }
    }

    /// Ensures that ``wake(at:)`` runs at `moment` or earlier.
    mutating func wakeNoLater(than moment: Instant) { nextWake = min(nextWake, moment) }
}

extension PendingCall {
    /// Whether an attempt was sent and is not answered yet.
    var isSent: Bool {
        if case .sent = stage { true } else { false }
    }
}
