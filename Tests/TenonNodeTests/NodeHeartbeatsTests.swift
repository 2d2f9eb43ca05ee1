import TenonCore
import TenonNodeSettings
import TenonRaft
import Testing

@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonPeers

/// The heartbeats of node 1, without a node.
struct NodeHeartbeatsTests {
    private let peer = NodeID(2)
    private var own = NodeHeartbeats(boot: BootNumber(1), others: [NodeID(2)], timers: .init())
    private var other = NodeHeartbeats(boot: BootNumber(5), others: [NodeID(1)], timers: .init())
    private var waking = FIFO<TabletID>()
    private var now = Instant.zero + .seconds(1)

    /// Sends a heartbeat. Returns whether its answer counts.
    @discardableResult
    private mutating func beat(taking milliseconds: Int, isFull: Bool = false) -> Bool {
        let heartbeat = own.round(now: now)[0].heartbeat
        let answer = other.answer(heartbeat, from: NodeID(1), now: now, waking: &waking)
        now = now + .milliseconds(milliseconds)
        let news = answer.flatMap { own.heard($0, from: peer, now: now, waking: &waking) }
        own.sendSoon()
        _ = own.beginRoundIfDue(isFull: isFull, now: now, wallTime: WallTime(milliseconds: 0))
        return news != nil
    }

    @Test mutating func `a longer route lengthens the timers, and one late answer does not`() {
        var lags: [Int] = []
        for span in [30, 3_000, 30, 300, 300, 30, 9_000, 9_000] {
            beat(taking: span)
            lags.append(own.roundTrips.longestLag.wholeMilliseconds)
        }
        #expect(lags == [0, 0, 0, 0, 250, 0, 0, 0])
    }

    /// Whether the peer counts as near after heartbeats of this duration for `seconds`.
    private mutating func isNear(after milliseconds: Int, seconds: Int, isFull: Bool) -> Bool {
        let end = now + .seconds(seconds)
        while now < end { beat(taking: milliseconds, isFull: isFull) }
        return own.roundTrips.isEmpty
    }

    @Test mutating func `a full node keeps a slow peer near, for a while and within the timers`() {
        beat(taking: 1)
        let verdicts = [
            isNear(after: 20, seconds: 1, isFull: false),
            isNear(after: 20, seconds: 1, isFull: true),
            isNear(after: 60, seconds: 1, isFull: true),
            isNear(after: 20, seconds: 6, isFull: true),
            isNear(after: 20, seconds: 1, isFull: true),
        ]
        #expect(verdicts == [false, true, false, true, false])
    }

    @Test(arguments: [50, 300])
    mutating func `a peer is lost once, 450 ms after its last answer`(roundTrip: Int) {
        beat(taking: roundTrip)
        var lost: [[NodeID]] = []
        for wait in [449, 450, 451] {
            let time = now + .milliseconds(wait)
            lost.append(
                own.checkSilence(patience: .milliseconds(500), now: time, waking: &waking) { [] })
        }
        #expect(lost == [[], [peer], []])
    }

    @Test mutating func `a new boot of a peer wakes its groups, and an older boot is ignored`() {
        beat(taking: 1)
        let point = Raft.RestPoint(leader: ReplicaID(1), term: Term(1), commit: LogIndex(1))
        own.announce(
            QuietGroup(tablet: TabletID(7), receiver: ReplicaID(2), point: point), to: peer)
        for (boot, counts, woken) in [(BootNumber(4), false, 0), (BootNumber(6), true, 1)] {
            other = NodeHeartbeats(boot: boot, others: [NodeID(1)], timers: .init())
            let hasCounted = beat(taking: 1)
            #expect(hasCounted == counts && waking.count == woken)
        }
    }

    @Test func `a repeated answer is no new round trip`() {
        var pulse = PeerPulse()
        let counts = [10, 400].map { pulse.answered(sentAt: now, now: now + .milliseconds($0)) }
        #expect(counts == [true, false] && pulse.roundTrip == .milliseconds(10))
    }

    @Test mutating func `the beginning and the end of a relay are each reported once`() {
        let silent = NodeID(3)
        _ = own.setOthers([peer, silent])
        beat(taking: 1)
        let heartbeat = NodeHeartbeat(
            boot: BootNumber(5), peerBoot: BootNumber(1), sentAt: now, set: 0, reaches: [silent])
        _ = own.answer(heartbeat, from: peer, now: now, waking: &waking)
        var (changes, relays) = ([Bool](), [NodeID?]())
        for wait in [0, 1, 600, 601] {
            changes.append(own.findWays(now: now + .milliseconds(wait)))
            relays.append(own.via(silent))
        }
        #expect(changes == [true, false, true, false] && relays == [peer, peer, nil, nil])
    }

    /// Runs a busy node for a second, and returns the heartbeats that each peer gets.
    /// No peer that answers may ever seem silent.
    private mutating func heartbeats(
        peers count: UInt32, mute: NodeID? = nil, eachTurn: (inout NodeHeartbeats) -> Void
    ) -> [Int] {
        let nodes = (2...count + 1).map { NodeID($0) }
        _ = own.setOthers(nodes)
        var sent: [NodeID] = []
        var silent: Set<NodeID> = []
        for tick in 0..<UInt64(1_000) {
            now = now + .milliseconds(1)
            eachTurn(&own)
            own.hurry()
            if tick > 0 { silent.formUnion(nodes.filter { own.isSilent($0, now: now) }) }
            let wallTime = WallTime(milliseconds: tick)
            guard own.beginRoundIfDue(isFull: false, now: now, wallTime: wallTime) else { continue }
            for (node, heartbeat) in own.round(now: now) {
                sent.append(node)
                let answer = other.answer(heartbeat, from: NodeID(1), now: now, waking: &waking)
                guard let answer, node != mute else { continue }
                _ = own.heard(answer, from: node, now: now, waking: &waking)
            }
        }
        #expect(silent == Set([mute].compactMap(\.self)))
        return nodes.map { node in sent.count { $0 == node } }
    }

    @Test mutating func `with many peers, only work, a led group or a doubt keeps the full pace`() {
        let point = Raft.RestPoint(leader: ReplicaID(1), term: Term(1), commit: LogIndex(1))
        let group = QuietGroup(tablet: TabletID(7), receiver: ReplicaID(2), point: point)
        let counts = heartbeats(peers: 5, mute: NodeID(4)) {
            $0.noteWork(with: NodeID(2))
            $0.announce(group, to: NodeID(3))
        }
        #expect(counts == [20, 20, 20, 5, 5])
    }

    @Test mutating func `with few peers, all keep the full pace`() {
        let counts = heartbeats(peers: 3) { _ in }
        #expect(counts == [20, 20, 20])
    }
}
