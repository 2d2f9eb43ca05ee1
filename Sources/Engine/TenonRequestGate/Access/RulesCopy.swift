package import TenonCore
import TenonDataDirectory
package import TenonPeerWire
package import TenonWire

/// A node's copy of the access rules, and the versions that other nodes have (Rule P1).
///
/// Nodes tell each other their versions, and fetch newer rules from any node. So the rules spread
/// without the directory's leader.
///
///     node 1 ── haveRules(version, saved) ─▶ node 2
///     node 1 ◀───────────────── wantRules ── node 2
///     node 1 ── rules ─────────────────────▶ node 2 ─▶ file `rules` ─▶ haveRules to all
package struct RulesCopy {
    /// The time after which the node repeats an announcement, or a write that has failed.
    private static let repeatInterval = TimeSpan.seconds(1)
    /// The time after which the node repeats a request for rules.
    private static let requestInterval = TimeSpan.milliseconds(100)

    /// The newest rules; the founding rules while ``isKnown`` is false.
    package private(set) var rules: AccessRules
    /// Whether the node has rules. A node that has joined, or whose file is damaged, gets them from
    /// another node first.
    package private(set) var isKnown: Bool
    /// The version on this node's disk; nil if there is none.
    private var saved: Timestamp?
    /// The version that a job is writing; nil without a job.
    private var saving: Timestamp?
    /// Whether the file must be written again, because the node has a new key.
    private var isRewriteDue = false
    private var peers: [NodeID: (version: Timestamp, saved: Timestamp)] = [:]
    private var nextSave = Instant.zero
    private var nextAnnouncement = Instant.zero
    private var nextRequest = Instant.zero

    /// The keyspaces of ``NodeConfiguration/assumedHolds``.
    private let assumedHolds: [KeyspaceID]
    /// The safeguards of the rules, and the assumed holds.
    private var guarded: [KeyspaceSafeguards] = []
    /// The check by the pairing of the rules; nil if the cluster has never had a partner.
    package private(set) var side: SideCheck?

    /// - Parameter found: the rules with which the node starts; nil if they are unknown.
    package init(_ found: AccessRules?, assumedHolds: [KeyspaceID] = []) {
        self.assumedHolds = assumedHolds
        rules = found ?? .founding
        isKnown = found != nil
        saved = found?.version
        prepareChecks()
    }

    private mutating func prepareChecks() {
        guarded = assumingHolds(rules.safeguards).keyspaces
        side = rules.pairing.map(SideCheck.init)
    }

    /// The name under which clients see an assumed hold.
    private static let assumedHold = "assumed"

    /// Adds the assumed holds, so that agents and commands respect them as well.
    func assumingHolds(_ safeguards: Safeguards) -> Safeguards {
        var all = safeguards
        for id in assumedHolds where all[id].holds.isEmpty { all[id].holds = [Self.assumedHold] }
        return all
    }

    /// Refuses an order that would end an assumed hold or its keyspace.
    package func requireNoAssumedHold(against order: DirectoryOrder, in directory: Directory)
        throws(Refusal)
    {
        let id: KeyspaceID? =
            switch order {
            case .dropKeyspace(let name), .access(.safeguard(.release(let name, Self.assumedHold))):
                directory.keyspace(named: name)?.id
            case .key(.destroy(_, let id)): id
            default: nil
            }
        guard let id, assumedHolds.contains(id) else { return }
        throw Refusal(.denied, "a legal hold is assumed: restart the nodes without --assume-hold")
    }

    /// The version that this node would have after a crash.
    package var savedVersion: Timestamp { saved ?? .zero }

    /// Returns the safeguards of a keyspace; nil if it has none.
    @inline(__always)
    package func safeguards(of keyspace: KeyspaceID) -> KeyspaceSafeguards? {
        guarded.first { $0.keyspace == keyspace }
    }

    /// Replaces the copy by newer rules. Returns false if the rules are not newer.
    package mutating func adopt(_ newer: AccessRules) -> Bool {
        guard !isKnown || newer.version > rules.version else { return false }
        rules = newer
        prepareChecks()
        isKnown = true
        nextAnnouncement = .zero
        nextRequest = .zero
        return true
    }

    // MARK: Other nodes

    package mutating func note(version: Timestamp, saved: Timestamp, of node: NodeID) {
        peers[node] = (version, saved)
    }

    /// Returns the version by which another node checks requests, as far as this node knows.
    package func version(of node: NodeID) -> Timestamp { peers[node]?.version ?? .zero }

    /// Returns the version on another node's disk, as far as this node knows.
    package func savedVersion(of node: NodeID) -> Timestamp { peers[node]?.saved ?? .zero }

    /// Whether the node may ask for rules now. Returning true starts the interval anew.
    package mutating func beginRequest(now: Instant) -> Bool {
        guard now >= nextRequest else { return false }
        nextRequest = now + RulesCopy.requestInterval
        return true
    }

    package mutating func announceSoon() { nextAnnouncement = .zero }

    /// Returns the message for all other nodes, if it is due. The founding rules need no message.
    package mutating func takeAnnouncement(ifDueBy horizon: Instant? = nil, now: Instant)
        -> AccessMessage?
    {
        guard rules.version > .zero, horizon ?? now >= nextAnnouncement else { return nil }
        nextAnnouncement = now + RulesCopy.repeatInterval
        return .haveRules(rules.version, saved: savedVersion)
    }

    // MARK: The file

    /// Returns the rules if they must be written now. The caller then writes them.
    package mutating func beginSaving(now: Instant) -> AccessRules? {
        guard isKnown, saved != rules.version || isRewriteDue, saving == nil, now >= nextSave else {
            return nil
        }
        saving = rules.version
        isRewriteDue = false
        return rules
    }

    package mutating func saveAgain() { isRewriteDue = true }

    package mutating func endSaving(hasFailed: Bool, now: Instant) {
        guard let version = saving else {
            preconditionFailure("rules were saved, but no write had begun")
        }
        precondition(version >= savedVersion, "rules \(version) were saved after \(savedVersion)")
        saving = nil
        guard !hasFailed else { return nextSave = now + RulesCopy.repeatInterval }
        saved = version
        announceSoon()
    }
}

extension AccessRules {
    /// Returns the rules in a data directory, or their stand-in if it has no whole copy. Blocks.
    package static func saved(
        in folder: String, _ fileSystem: any FileSystem, masterKey: (any KeyProvider)? = nil
    ) throws -> AccessRules {
        let keyring = try FolderKeys.read(from: folder, fileSystem, masterKey)?.logKeyring
        let content: CheckedFile.Content<AccessRules> = try CheckedFile.rules.read(
            from: folder, fileSystem, keyring: keyring)
        if case .whole(let rules) = content { return rules }
        return standIn(
            from: try DirectoryFile.read(from: folder, fileSystem: fileSystem, keyring: keyring))
    }

    /// Returns rules that know only the persons of the two-person rule, so that a lost file does
    /// not switch the rule off for a recovery (Rule H2).
    package static func standIn(from directory: Directory?) -> AccessRules {
        var rules = AccessRules.founding
        rules.safeguards.persons = directory?.safeguards.persons ?? []
        rules.grants = rules.safeguards.persons.map {
            Grant(principal: $0, role: Duty.monitor.rawValue, until: .never)
        }
        return rules
    }
}
