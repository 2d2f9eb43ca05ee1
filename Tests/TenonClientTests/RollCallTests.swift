import TenonCore
import TenonTestTraits
import TenonWire
import Testing

@testable import TenonDispatch

/// A client follows the newest epoch of its endpoints (Rule C14). Nodes 1 and 2 still serve the
/// ended epoch. All times are virtual milliseconds.
@Suite(.needs(.optimisedEngine)) struct RollCallTests {
    private static let seeds: Range<UInt64> = 0..<6

    private static func split(seed: UInt64, survivorDelay: Int = 100) -> ModelNetwork {
        let network = ModelNetwork(seed: seed)
        (network.recovered, network.offersTunnels) = ([3], false)
        network.welcomeDelays[3] = .milliseconds(survivorDelay)
        return network
    }

    /// Returns a client that has worked in the ended epoch, and can now reach the survivor, too.
    private static func misled(seed: UInt64) throws -> ModelNetwork {
        let network = split(seed: seed)
        (network.hosts["10.0.0.3"], network.refuses) = (nil, true)
        try #require(network.put() < .max && network.requests.map(\.node) == [1])
        network.hosts["10.0.0.3"] = [3]
        return network
    }

    /// Whether the next calls succeed, and go only to the survivor, by the survivor's directory.
    private static func followsSurvivor(_ network: ModelNetwork) -> Bool {
        let earlier = network.requests.count
        return network.get() < .max && network.put() < .max
            && network.requests.dropFirst(earlier).allSatisfy {
                $0.node == 3 && $0.header.keyspace == KeyspaceID.default.next
            }
    }

    private static func idleClientFollows(seed: UInt64) throws -> Bool {
        let network = try misled(seed: seed)
        network.pass(.milliseconds(5_200))
        return followsSurvivor(network)
    }

    @Test(arguments: seeds, [0, 100, 550])
    func `no request reaches the ended epoch, although its nodes answer first`(
        seed: UInt64, survivorDelay: Int
    ) {
        #expect(Self.followsSurvivor(Self.split(seed: seed, survivorDelay: survivorDelay)))
    }

    @Test(arguments: seeds) func `a running client finds the survivor within five seconds`(
        seed: UInt64
    ) throws {
        #expect(try Self.idleClientFollows(seed: seed))
    }

    @Test(arguments: seeds) func `a busy client never mixes the new epoch with the old directory`(
        seed: UInt64
    ) throws {
        let network = try Self.misled(seed: seed)
        network.roundTrip = .milliseconds(20)
        for _ in 0..<300 { try #require(network.put() < .max) }
        let later = network.requests.drop { $0.header.epoch == .first }
        #expect(!later.isEmpty)
        #expect(later.allSatisfy { $0.node == 3 && $0.header.keyspace == KeyspaceID.default.next })
    }

    @Test(arguments: seeds) func `a client that has lost all connections asks all endpoints again`(
        seed: UInt64
    ) throws {
        let network = try Self.misled(seed: seed)
        network.resetConnections()
        #expect(Self.followsSurvivor(network))
    }

    @Test(arguments: seeds) func `a client never returns to the ended epoch`(seed: UInt64) {
        let network = Self.split(seed: seed)
        #expect(Self.followsSurvivor(network))
        network.hosts["10.0.0.3"] = nil
        network.resetConnections()
        #expect(network.put() == .max)
        #expect(network.requests.allSatisfy { $0.node == 3 })
    }

    @Test(arguments: seeds) func `a dead endpoint costs only its stated wait, and only once`(
        seed: UInt64
    ) {
        let networks = (0..<3).map { _ in ModelNetwork(seed: seed) }
        let (refusing, dark, hanging) = (networks[0], networks[1], networks[2])
        (refusing.hosts["10.0.0.3"], refusing.refuses, dark.hosts["10.0.0.3"]) = (nil, true, nil)
        hanging.welcomeDelays[3] = .seconds(3_600)
        #expect(refusing.put() <= 10)
        #expect((200...210).contains(dark.put()))
        #expect((600...610).contains(hanging.put()))
        for network in networks {
            for _ in 0..<40 {
                #expect(network.put() == 1)
                network.pass(.milliseconds(300))
            }
        }
    }

    @Test(arguments: seeds) func `a dead endpoint fails no call with a short timeout`(seed: UInt64)
    {
        let network = ModelNetwork(seed: seed)
        network.hosts["10.0.0.3"] = nil
        #expect(network.put(within: .milliseconds(100)) <= 60)
    }

    #if PLANTED_FAULTS
        @Test func `these scenarios find the planted faults`() async {
            await #expect(processExitsWith: .success) {
                unsafe plantedFault = .firstWelcomeTrusted
                precondition(!RollCallTests.followsSurvivor(RollCallTests.split(seed: 1)))
                unsafe plantedFault = .endedEpochKept
                let follows = try RollCallTests.idleClientFollows(seed: 1)
                precondition(!follows)
            }
        }
    #endif
}
