import TenonCore
import TenonKV
import TenonNode
import TenonNodeSettings
import TenonPeerWire
import TenonPeers
import TenonWire
import Testing

/// Who is let in, and what is remembered of whom (Rule I2).
@Suite struct PeerRegistryTests {
    private let cluster = ClusterID(high: 1, low: 2)

    private func registry() -> PeerRegistry {
        PeerRegistry(
            me: NodeID(1), members: [NodeID(1), NodeID(2), NodeID(3)], memberListDigest: 77)
    }

    private func hello(_ change: (inout PeerHello) -> Void = { _ in }) -> PeerHello {
        var hello = PeerHello(
            stream: .consensus, receiver: NodeID(1),
            identity: PeerIdentity(
                cluster: cluster, node: NodeID(2), folder: FolderID(high: 5, low: 6),
                boot: BootNumber(3), nonce: 9, epoch: .first, hasEntries: true,
                logPosition: 100, memberListDigest: 77))
        change(&hello)
        return hello
    }

    private func refusal(
        _ registry: PeerRegistry, _ change: (inout PeerHello) -> Void
    ) -> String? {
        registry.refusal(of: hello(change), cluster: cluster, epoch: .first)
    }

    @Test func `a member is welcome`() {
        #expect(refusal(registry()) { _ in } == nil)
        #expect(refusal(registry()) { $0.identity.cluster = .none } == nil)
        #expect(registry().refusal(of: hello(), cluster: .none, epoch: .first) == nil)
    }

    @Test func `an upgraded node is welcome, because it writes the version in force`() {
        let newer = ClusterVersion(ClusterVersion.newest.rawValue + 1)
        #expect(refusal(registry()) { $0.clusterVersion = newer } == nil)
    }

    @Test func `a release with other session bounds accepts its peers and its folder`() {
        let standard = NodeConfiguration(name: "n1", members: [])
        var other = standard
        other.sessions.sessionsMax += 1
        #expect(other.memberListDigest == standard.memberListDigest)
    }

    @Test func `strangers are refused, each for its reason`() {
        let registry = registry()
        let changes: [(String, (inout PeerHello) -> Void)] = [
            ("version", { $0.versions = ProtocolRange(oldest: 90, newest: 91) }),
            ("install a newer release of tenon", { $0.clusterVersion = ClusterVersion(0) }),
            ("not another member", { $0.identity.node = NodeID(1) }),
            ("not another member", { $0.identity.node = NodeID(7) }),
            ("check the addresses", { $0.receiver = NodeID(3) }),
            ("--cluster", { $0.identity.memberListDigest = 78 }),
            ("belongs to cluster", { $0.identity.cluster = ClusterID(high: 8, low: 8) }),
            ("epoch", { $0.identity.epoch = Epoch(0) }),
        ]
        for (part, change) in changes {
            let reason = refusal(registry, change)
            #expect(reason?.contains(part) == true, "\(part): \(reason ?? "welcome")")
        }
    }

    @Test func `a remembered node is held to its folder, boot, nonce and position`() {
        var registry = registry()
        #expect(registry.remember(hello().identity, now: .zero) != nil)
        #expect(registry.remember(hello().identity, now: .zero) == nil, "nothing new")
        #expect(refusal(registry) { _ in } == nil)
        #expect(refusal(registry) { $0.identity.boot = BootNumber(4) } == nil)
        let changes: [(String, (inout PeerHello) -> Void)] = [
            ("wiped", { $0.identity.folder = FolderID(high: 5, low: 7) }),
            ("rolled back or cloned", { $0.identity.boot = BootNumber(2) }),
            ("newest folder, or replace it", { $0.identity.nonce = 10 }),
            ("started twice", { $0.identity.nonce = 10 }),
            (
                "rolled back",
                {
                    $0.identity.boot = BootNumber(4)
                    $0.identity.logPosition = 99
                }
            ),
        ]
        for (part, change) in changes {
            let reason = refusal(registry, change)
            #expect(reason?.contains(part) == true, "\(part): \(reason ?? "welcome")")
        }
    }

    @Test func `what the log remembered holds after a restart`() throws {
        var first = registry()
        let remembered = first.remember(hello().identity, now: .zero)
        let memory = try #require(remembered)
        var second = registry()
        second.restore(memory, of: NodeID(2))
        second.restore(memory, of: NodeID(9))
        #expect(second.memory(of: NodeID(2)) == memory)
        // Kept, though it is no member: this node may not have heard yet that it joined.
        #expect(second.memory(of: NodeID(9)) == memory)
        let rolledBack = refusal(second) {
            $0.identity.boot = BootNumber(4)
            $0.identity.logPosition = 99
        }
        #expect(rolledBack?.contains("rolled back") == true)
    }

    @Test func `a hello that newer messages overtook is welcome within one boot`() {
        var registry = registry()
        _ = registry.remember(hello().identity, now: .zero)
        _ = registry.advance(NodeID(2), to: 150, now: .zero)
        #expect(refusal(registry) { $0.identity.logPosition = 120 } == nil)
    }

    @Test func `positions are written each minute or every 64 MiB, and held in memory at once`() {
        var registry = registry()
        _ = registry.remember(hello().identity, now: .zero)
        #expect(registry.advance(NodeID(2), to: 90, now: .zero) == nil)
        #expect(registry.memory(of: NodeID(2))?.position == 100, "never back")
        let soon = Instant.zero + .seconds(1)
        #expect(registry.advance(NodeID(2), to: 101, now: soon) == nil)
        #expect(registry.memory(of: NodeID(2))?.position == 101)
        #expect(registry.advance(NodeID(2), to: 100 + 16_384, now: soon)?.position == 16_484)
        let later = soon + .seconds(60)
        #expect(registry.advance(NodeID(2), to: 16_485, now: later)?.position == 16_485)
        #expect(registry.advance(NodeID(3), to: 1, now: later) == nil, "never heard")
    }

    @Test func `a new boot keeps the highest position`() {
        var registry = registry()
        _ = registry.remember(hello().identity, now: .zero)
        _ = registry.advance(NodeID(2), to: 150, now: .zero)
        let next = hello {
            $0.identity.boot = BootNumber(4)
            $0.identity.logPosition = 151
        }
        #expect(registry.remember(next.identity, now: .zero)?.position == 151)
    }

    @Test func `another node's memory refutes a process, and does not replace the own memory`() {
        var registry = registry()
        let own = PeerMemory(hello().identity)
        _ = registry.remember(hello().identity, now: .zero)
        func objection(_ change: (inout PeerMemory) -> Void) -> String? {
            var told = own
            change(&told)
            registry.greeted(by: hello())
            return registry.object(with: told, to: NodeID(2))
        }
        #expect(objection { $0.folder = FolderID(high: 7, low: 7) } == nil, "another folder")
        #expect(objection { $0.boot = BootNumber(2) } == nil, "an earlier boot")
        #expect(objection { $0.position = 130 } == nil, "the same boot goes on")
        #expect(refusal(registry) { _ in } == nil)
        #expect(objection { $0.nonce = 10 }?.contains("started twice") == true)
        #expect(objection { $0.boot = BootNumber(4) }?.contains("rolled back") == true)
        #expect(refusal(registry) { _ in }?.contains("rolled back") == true)
        #expect(registry.memory(of: NodeID(2)) == own)
        #expect(registry.object(with: own, to: NodeID(9)) == nil, "of no member")
    }

    @Test func `a hello carries the boots, and neither writes nor restarts hide a gap`() throws {
        var registry = registry()
        _ = registry.remember(hello().identity, now: .zero)
        func isRefused(_ starts: [(UInt64, UInt64, UInt64)]) throws -> Bool {
            var sent = hello()
            (sent.identity.boot, sent.identity.logPosition) = (BootNumber(9), 900)
            sent.boots = starts.map { BootPoint(boot: BootNumber($0), nonce: $1, position: $2) }
            sent.remembered = Array(sent.boots.prefix(1))
            var writer = ByteWriter()
            sent.encode(to: &writer)
            let received = try PeerHello(from: Bytes(writer.take()))
            #expect(received == sent)
            return registry.refusal(of: received, cluster: cluster, epoch: .first) != nil
        }
        #expect(try !isRefused([(3, 9, 50), (4, 1, 100)]))
        #expect(try !isRefused([(7, 1, 100)]), "the remembered boot has left the history")
        #expect(try isRefused([(3, 9, 50), (4, 1, 99), (5, 2, 500)]))
        #expect(try isRefused([(3, 8, 50), (4, 1, 500)]))
        #expect(try isRefused([(2, 9, 50), (4, 1, 500)]))
        #expect(try isRefused([(9, 9, 99)]))
    }
}
