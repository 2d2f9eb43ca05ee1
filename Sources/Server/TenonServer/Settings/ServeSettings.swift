package import TenonSecurity
package import TenonCore
import TenonLog
import TenonNode
internal import TenonNodeSettings
import TenonStore
import TenonText
import TenonWire

/// The settings of a node. ``ServeSetting/all`` lists them, and ``load(flags:environment:file:)``
/// reads them.
package struct ServeSettings: Sendable {
    /// A node of `--cluster`, with its first address and those in further networks.
    package typealias Member = (name: String, address: NetworkAddress, others: [NetworkAddress])

    /// The sizes that the operator has given, in bytes. Their defaults depend on each other.
    struct Sizes {
        var memoryBytes: Int?
        var cacheBytes: Int?
        var memtableBytes: Int?
        var retainedLogBytes: Int?
    }

    package var name = ""
    package var data = ""
    /// The addresses of `--listen`, at least one.
    var listens: [NetworkAddress] = []
    /// The addresses of `--advertise`.
    var advertisedAddresses: [NetworkAddress] = []
    /// The nodes that form a new cluster. For a member or a joining node, only their addresses count.
    package var members: [Member] = []
    /// Addresses of nodes in the cluster to join, `HOST:PORT,…`; nil for a node that forms a
    /// cluster.
    package var join: String?
    /// Whether the node joins as a witness (Rule C7). This cannot change after the join.
    package var isWitness = false
    package var locality = ""
    /// The number of data tablets in a new cluster.
    package var tablets = 1
    /// The settings that only the engine needs. ``nodeConfiguration`` adds the others.
    var engine = NodeConfiguration(name: "", members: [])
    /// Whether the node works without TLS, and takes every client for `admin`.
    package var isInsecure = false
    /// The folder with the node's certificates, if it is not `certs` in the data directory.
    var certificates: String?
    /// Whether `--founding-wait` decides if empty founders start, and not a ``FoundingMark``.
    var hasFoundingWait = false
    /// The token with which the node joins, or the path of its file; nil for none.
    var joinToken: Secret?
    /// The sources of the master keys: `file:PATH` or `command:PROGRAM`.
    var masterKey: String?
    var oldMasterKey: String?
    var allowsCoreDumps = false
    package var allowsVolatile = false
    package var segmentBytes = 64 << 20
    package var segments = 8
    var sizes = Sizes()
    var memory = MemoryBudget.standard
    var threads = ThreadPlan(cores: UsableCores().count)
    package var logLevel = "info"
    package var logFormat = NodeLog.Format.text
    var http = HTTPSettings()
    /// Whether the node accepts requests for fault injection (``FaultOrder``). For tests and drills
    /// only.
    package var takesFaults = false
    /// The added one-way delay to each node, in milliseconds. For tests and drills only.
    package var distances: [NodeID: UInt32] = [:]
    /// The factor by which the timers of Raft are longer. For tests of slow builds only.
    var timerFactor = 1

    /// The first address of `--listen`.
    package var listen: NetworkAddress { listens[0] }

    /// The address at which others reach this node, if it differs from `listen`.
    package var advertised: NetworkAddress? { advertisedAddresses.first }

    var memtableBytes: Int { sizes.memtableBytes ?? standardBufferBytes }

    /// The default size of a memtable and of the retained log. It fits into the memory budget.
    private var standardBufferBytes: Int { min(32 << 20, memory.writeBytes / 4) }

    /// The folder with the node's certificates.
    package var certificateFolder: String { certificates ?? data + "/certs" }

    /// Whether the node joins a cluster, or has joined one. Otherwise the node is a founder.
    package var isJoining: Bool { join != nil || joinToken != nil }

    /// Reads the join token; nil without one. A member never calls this, so the file may be
    /// deleted.
    package func readJoinToken() throws(SecurityError) -> JoinToken? {
        guard let joinToken, let text = joinToken.revealed.text else { return nil }
        return try JoinToken(
            line: JoinToken.isToken(text) ? joinToken : Secret(PrivateFile(path: text).read()))
    }

    /// The addresses of this node for others: those of `--cluster`, `--advertise` or `--listen`.
    var ownAddresses: [NetworkAddress] {
        let given = advertisedAddresses.isEmpty ? listens : advertisedAddresses
        guard let listed = members.first(where: { $0.name == name }) else { return given }
        // Behind NAT, the list names another address, and the local ones are of no use to others.
        let isUsable = listed.others.isEmpty && given.contains(listed.address)
        return [listed.address] + (isUsable ? given.filter { $0 != listed.address } : listed.others)
    }

    /// The part of the settings that the engine needs.
    var nodeConfiguration: NodeConfiguration {
        var configuration = engine
        configuration.name = name
        configuration.members = ClusterMember.ranked(members.map { ($0.name, "\($0.address)") })
        configuration.isStartedWithJoin = isJoining
        if !isInsecure {
            configuration.auditSecret = Secret(.random(count: AccessRules.digestBytes))
        }
        configuration.address = "\(ownAddresses[0])"
        configuration.otherAddresses = ownAddresses.dropFirst().map(\.description)
        for (index, member) in configuration.members.enumerated() {
            let others = members.first { $0.name == member.name }?.others ?? []
            configuration.members[index].otherAddresses = others.map(\.description)
        }
        configuration.locality = locality
        configuration.tabletCount = tablets
        configuration.timers = NodeConfiguration.Timers(factor: timerFactor)
        configuration.laneWidths = threads.laneWidths
        configuration.workerThreshold = threads.workerThreshold
        configuration.store.memtableBytesMax = memtableBytes
        configuration.blockCacheBytes = memory.cacheBytes
        configuration.writeMemoryBytesMax = memory.writeBytes
        configuration.replicaMemoryBytes = memory.replicaBytes
        configuration.requestBytesMax = memory.requestBytes
        configuration.answerBytesMax = memory.answerBytes
        // At most a quarter of the log's space, not counting four segments. The node would drop
        // more entries anyway as soon as the log fills up.
        configuration.retainedLogBytes = min(
            sizes.retainedLogBytes ?? standardBufferBytes, (segments - 4) * segmentBytes / 4)
        return configuration
    }

    var logConfiguration: LogConfiguration {
        var configuration = LogConfiguration(segmentBytes: segmentBytes)
        configuration.segmentsReserved = segments
        // A smaller batch waits for the disk's latency, not for its bandwidth. If the disk falls
        // behind, the batches grow to this size.
        configuration.compressionThresholdBytes = 512 << 10
        return configuration
    }
}
