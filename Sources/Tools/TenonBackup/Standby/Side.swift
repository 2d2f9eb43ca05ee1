package import TenonClient
package import TenonCore
package import TenonWire

/// One cluster of a pair, with its record as last read (Rule B8).
package struct Side: Sendable {
    /// The number of tablets that are asked at the same time.
    private static let questionsMax = 256
    /// The longest wait for the tablets.
    private static let patience = Duration.seconds(30)
    /// The time between two looks at a cluster. Nodes do not announce changes to clients.
    static let pause = Duration.milliseconds(25)

    package let client: TenonClient
    package private(set) var directory: Directory
    package private(set) var pairing: Pairing

    /// Reads the record. Throws unless the cluster has a partner.
    package init(_ client: TenonClient) async throws {
        self.client = client
        directory = try await client.describeAtLeader()
        pairing = try Self.pairing(in: directory)
    }

    /// Reads the record of the partner of `other`.
    package init(_ client: TenonClient, beside other: Side) async throws {
        try await self.init(client)
        guard directory.cluster == other.pairing.partner, pairing.partner == other.directory.cluster
        else {
            throw BackupError(
                .refused,
                "the cluster at \(other.pairing.partnerEndpoints) is not the partner: repeat "
                    + "`tenon standby create` with the right addresses")
        }
    }

    private static func pairing(in directory: Directory) throws -> Pairing {
        guard let pairing = directory.pairing, pairing.isPaired else {
            throw BackupError(
                .refused, "the cluster belongs to no pair: see `tenon standby create`")
        }
        return pairing
    }

    /// The state of the follower.
    package var progress: StandbyProgress { directory.standby ?? StandbyProgress() }

    /// Reads the record again. It never goes back.
    package mutating func refresh(notBefore version: Timestamp = .zero) async throws {
        var found = try await client.describeAtLeader()
        let known = found.epoch == directory.epoch ? directory.version : .zero
        if found.version < max(version, known) {
            found = try await client.describe(notBefore: max(version, known))
        }
        guard found.cluster == directory.cluster else {
            throw BackupError(.refused, "the endpoints lead to both clusters: name only one")
        }
        pairing = try Self.pairing(in: found)
        directory = found
    }

    mutating func send(_ order: StandbyOrder) async throws {
        try await refresh(notBefore: client.direct(.standby(order)))
    }

    /// Takes a step. Returns false if the role has changed first, maybe by this very order.
    @discardableResult
    package mutating func take(_ step: Pairing.Step) async throws -> Bool {
        let stamp = pairing.stamp
        do {
            try await send(.step(step, from: stamp))
            return true
        } catch let error as TenonError where error.kind == .invalid {
            try await refresh()
            guard pairing.stamp != stamp else { throw error }
            return false
        }
    }

    /// Changes the wishes for the follower.
    package mutating func wish(_ change: (inout StandbyProgress.Wishes) -> Void) async throws {
        var wishes = progress.wishes
        change(&wishes)
        if wishes != progress.wishes { try await send(.wish(wishes)) }
    }

    /// Takes the steps that follow from the partner's record, which may be old.
    mutating func learn(from partner: Pairing) async throws {
        if let step = pairing.step(knowing: partner, in: directory.epoch) { try await take(step) }
        if pairing.role == .deposed { try await confirmFence() }
    }

    /// Waits until no tablet takes writes, and records a version above all of them.
    package mutating func confirmFence() async throws {
        guard pairing.fencedAt == .zero else { return }
        try await take(.confirmFence(at: awaitTablets()))
    }

    /// Waits until each tablet follows the record, and has reached `version`.
    ///
    /// - Returns: a version above all writes that an earlier record has admitted.
    @discardableResult
    mutating func awaitTablets(reaching version: Timestamp = .zero) async throws -> Timestamp {
        let (floor, end) = (pairing.floor, ContinuousClock.now + Self.patience)
        var living: [KeyspaceID] {
            directory.keyspaces.filter { !$0.id.isSystem && !$0.isDropped }.map(\.id)
        }
        // The first tablet of a new keyspace could take a write after all others have answered.
        while living.contains(where: { directory.tablets(of: $0).isEmpty }) {
            try await Self.wait(until: end, for: "the first tablet of a keyspace")
            try await refresh()
        }
        let tablets = living.flatMap(directory.tablets(of:))
        return try await tablets.map(width: Self.questionsMax) { [client] tablet in
            while true {
                let state = try await client.present(
                    of: tablet.keys, in: tablet.keyspace, reaching: version)
                if state.rulesFloor >= floor { return state.version }
                try await Self.wait(until: end, for: "tablet \(tablet.id)")
            }
        }.max() ?? .zero
    }

    private static func wait(until end: ContinuousClock.Instant, for subject: String) async throws {
        guard .now < end else {
            throw BackupError(
                .target, "\(subject) does not confirm the new role: see `tenon status`")
        }
        try await Task.sleep(for: pause)
    }

    /// Waits for a state of the follower.
    ///
    /// - Parameter end: the end of the wait; nil to wait while the follower reports no problem.
    package mutating func awaitFollower(
        until end: ContinuousClock.Instant? = nil, _ isDone: (StandbyProgress) -> Bool
    ) async throws {
        // The follower may be starting, or may be about to withdraw a problem.
        let grace = ContinuousClock.now + StandbyProgress.silenceMax.duration
        while pairing.role == .standby, !isDone(progress) {
            if .now >= end ?? grace {
                if let obstacle = try await obstacle() { throw BackupError(.target, obstacle) }
                guard end == nil else {
                    throw BackupError(.target, "no round with the last writes has arrived")
                }
            }
            try await Task.sleep(for: Self.pause * (.now < grace ? 2 : 20))
            try await refresh()
        }
    }

    /// Returns the reason why the follower does not advance; nil if there is none.
    package func obstacle() async throws -> String? {
        guard !progress.isSilent(at: try await client.wallTime()) else {
            return "no follower runs: start `tenon standby run`"
        }
        return progress.problem.isEmpty ? nil : progress.problem
    }

    /// Lets the follower compare all values, and returns the result.
    package mutating func compare() async throws -> StandbyProgress.Comparison {
        let start = max(directory.version, progress.wishes.comparison).next
        try await wish { $0.comparison = start }
        try await awaitFollower { $0.comparison?.beganAt ?? .zero >= start }
        guard let result = progress.comparison else {
            throw BackupError(.refused, "the cluster is not the standby")
        }
        return result
    }

    /// Lifts the follower's delay, and throws unless the standby then equals the primary.
    package mutating func requireEquality() async throws {
        try await wish { $0.until = .newest }
        try await awaitFollower { $0.reached == .newest }
        let comparison = try await compare()
        guard comparison.differences == 0 else {
            throw BackupError(
                .refused,
                "\(comparison.keyspace) differs on the standby: run `tenon standby resync`")
        }
    }

    /// Lets the follower copy all differences, and waits for the end.
    package mutating func resync() async throws {
        let start = max(directory.version, progress.wishes.copy).next
        try await wish { $0.copy = start }
        try await awaitFollower { $0.copiedAt >= start && !$0.isCopying }
    }
}
