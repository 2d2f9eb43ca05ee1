import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

/// Transfers among accounts in several tablets, in a keyspace of their own. All balances begin at
/// zero, so their sum stays zero unless a transfer is torn.
struct TabletTransfers: Sendable {
    private let client: TenonClient
    private let name: String
    private let tabletCount: Int
    private let journal = DrillJournal(Progress())

    private struct Progress {
        /// The acknowledged transfers since a moment. Transfers that began earlier do not count.
        var since = DrillClock.now
        var acknowledged = 0
        var inFlight = 0
    }

    private static let accountsPerTablet = 200
    private static let amountMax: UInt64 = 1_000_000
    /// The rate of transfers. None waits for another, so a silent tablet stops only its own.
    private static let perSecond = 400
    private static let inFlightMax = 256
    private static let timeout = Duration.seconds(1)
    /// The number of acknowledged transfers before each step of a fault.
    private static let leadCount = 20
    private static let waitSecondsMax = 60

    /// Creates the keyspace, with one tablet for each node to lead, and a replica on each node.
    init(run: String, nodes: [NodeID], _ client: TenonClient) async throws {
        self.client = client
        name = "drill-\(run)-transfers"
        tabletCount = nodes.count
        try await client.direct(
            .createKeyspace(name: name, KeyspaceSettings(replicas: nodes.count)))
        try await spreadLeaders(over: nodes)
    }

    /// Waits until each node leads a tablet.
    func spreadLeaders(over nodes: [NodeID]) async throws {
        try await Polling.require(
            withinSeconds: Self.waitSecondsMax, every: .milliseconds(100),
            else: "the tablets of \(name) do not have a leader on each node"
        ) { try await spread(over: nodes) }
    }

    /// Orders the next split or the missing changes of leaders. Returns true if none is missing.
    /// Ignores refusals, because the caller repeats this call.
    private func spread(over nodes: [NodeID]) async throws -> Bool {
        let directory = try await client.describe()
        let keyspace = directory.keyspace(named: name)?.id
        let tablets = directory.tablets.filter { $0.keyspace == keyspace }
        guard let last = tablets.last else { return false }
        guard tablets.count >= nodes.count else {
            _ = try? await client.direct(.splitTablet(last.id, at: Bytes(prefix(tablets.count))))
            return false
        }
        let astray = zip(tablets, nodes).filter { $0.leader != $1 }
        guard Set(tablets.map(\.leader)).isSuperset(of: nodes) else {
            for (tablet, node) in astray {
                try? await client.transferLeadership(of: tablet.id, to: node)
            }
            return false
        }
        return true
    }

    func remove() async throws { try await client.direct(.dropKeyspace(name: name)) }

    /// Moves money while `body` runs. The first transfers are acknowledged before it begins.
    func run<Value>(seed: UInt64, around body: () async throws -> Value) async throws -> Value {
        let load = DrillLoad.open(clients: 1, seed: seed, perSecond: { Self.perSecond }) {
            await send(transfer(&$0.random))
        }
        return try await load.run {
            try await awaitNewTransfers()
            return try await body()
        }
    }

    /// Waits until some transfers that begin after this call are acknowledged.
    func awaitNewTransfers() async throws {
        journal.record { $0 = Progress(inFlight: $0.inFlight) }
        try await Polling.require(
            withinSeconds: Self.waitSecondsMax, every: .milliseconds(2),
            else: "the transfers in \(name) do not commit"
        ) { journal.history.acknowledged >= Self.leadCount }
    }

    /// Returns the sum of all balances. No transfer may run.
    func sum() async throws -> Int {
        let keys = (0..<tabletCount).flatMap { tablet in
            (0..<Self.accountsPerTablet).map { account($0, in: tablet) }
        }
        let values = try await Polling.retrying(
            within: .seconds(Self.waitSecondsMax), after: { $0 is TenonError }
        ) { try await client.keyspace(name).values(of: keys, at: nil) }
        return values.compactMap { $0?.bytes.text.flatMap { Int($0) } }.reduce(0, +)
    }

    private func send(_ steps: [TransactionStep]) async {
        let count = journal.record {
            $0.inFlight += 1
            return $0.inFlight
        }
        defer { journal.record { $0.inFlight -= 1 } }
        let sentAt = DrillClock.now
        guard count <= Self.inFlightMax,
            (try? await client.keyspace(name).transaction(then: steps, timeout: Self.timeout))
                != nil
        else { return }
        journal.record { if sentAt >= $0.since { $0.acknowledged += 1 } }
    }

    private func transfer(_ random: inout SeededGenerator) -> [TransactionStep] {
        let amount = Int64(1 + random.below(Self.amountMax))
        let tablets = (0..<tabletCount).shuffled(using: &random)
        return zip(tablets, [-amount, amount]).map { tablet, change in
            let number = Int(random.below(UInt64(Self.accountsPerTablet)))
            return .add(change, to: account(number, in: tablet))
        }
    }

    /// Returns the first key of a tablet. All have the same length, so they sort by number.
    private func prefix(_ tablet: Int) -> String { "\(1_000 + tablet)/" }

    private func account(_ number: Int, in tablet: Int) -> Bytes {
        Bytes(prefix(tablet) + String(number))
    }
}
