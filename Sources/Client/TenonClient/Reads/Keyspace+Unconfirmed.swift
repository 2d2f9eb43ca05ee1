internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Reads that the leader answers without a quorum round (Rule S18).
///
/// They are stale reads that go to the leader, so they are outdated only after a change of leader.
extension Keyspace {
    /// The age of a replica's data from which it confirms a read after all. With any age, a read
    /// would also pass the locks of transactions that are committed already.
    private static let unconfirmedAgeMax = Staleness.within(milliseconds: 5_000)

    /// The longest wait for an unconfirmed read. A former leader that is cut off never learns the
    /// end of a transaction, so a read of a locked key would wait there until its deadline.
    private static let unconfirmedWaitMax = TimeSpan.seconds(1)

    /// This keyspace with unconfirmed reads. The caller must check each result by a commit.
    var unconfirmed: Keyspace {
        var keyspace = self
        keyspace.confirmsReads = false
        return keyspace
    }

    /// Asks the presumed leader once. Returns nil if the caller must send a confirmed read, which
    /// also finds the real leader.
    func askUnconfirmed(_ work: Call.Work, _ route: Call.Route, deadline: Instant)
        async throws(TenonError) -> Answer?
    {
        guard case .ask(let body) = work, let stale = body.accepting(Self.unconfirmedAgeMax) else {
            return nil
        }
        let start = now
        let end = start + min(Self.unconfirmedWaitMax, deadline.since(start) / 2)
        var call = Call(work: .ask(stale), route: route, deadline: end, context: context)
        call.restrictToKnownLeader()
        do throws(TenonError) {
            return try await client.loop.perform(call).get()
        } catch {
            guard [.unavailable, .overloaded, .conflict].contains(error.kind) else { throw error }
            return nil
        }
    }

    /// Reads keys like ``readEach(_:at:timeout:)``. A single key can share a frame with other gets.
    func values(of keys: [Bytes], at version: Version?, _ deadline: Instant)
        async throws(TenonError) -> [StoredValue?]
    {
        guard keys.count == 1, let key = keys.first else {
            return try await readEach(keys, at: version, timeout: client.timeLeft(until: deadline))
                .map(\.value)
        }
        try Keyspace.check(key)
        let answer = try await perform(
            .ask(.get(key: key, at: version)), .key(keyspace: name, key), deadline: deadline)
        guard case .value(let value, _) = answer else { throw answer.unexpectedAnswer }
        return [value?.compacted()]
    }
}

extension RequestBody {
    /// Returns this read of values with another staleness; nil for all other requests.
    fileprivate func accepting(_ staleness: Staleness) -> RequestBody? {
        switch self {
        case .get(let key, let at, _): return .get(key: key, at: at, staleness: staleness)
        case .getMany(let keys, let at, _):
            return .getMany(keys: keys, at: at, staleness: staleness)
        case .scan(var request):
            request.staleness = staleness
            return .scan(request)
        default: return nil
        }
    }
}
