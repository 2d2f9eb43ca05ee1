import TenonCore
import TenonDispatch
import TenonNodeLoop
import TenonSimulator
import TenonWire
import Testing

@testable import TenonNode
@testable import TenonReplica

/// A cluster of three tablets with a leader on each node, for the tests of Rule S16.
struct CutStage {
    /// A key in each tablet.
    static let keys: [Bytes] = ["!a", "Z", "~b"]

    /// The result of a call, when it has come.
    final class Reply {
        var result: CallResult?

        var cut: CutAnswer? {
            guard case .answer(.document(let bytes)) = result else { return nil }
            return try? CutAnswer(decoding: bytes)
        }
        var outcome: Outcome? {
            if case .answer(.outcome(let outcome, _)) = result { outcome } else { nil }
        }
        var vote: Decision? { if case .voted(let vote) = outcome { vote.decision } else { nil } }
    }

    let cluster: SimulatedCluster

    init() throws {
        var options = ClusterOptions(seed: 1)
        options.tabletCount = 3
        let cluster = SimulatedCluster(options)
        self.cluster = cluster
        try #require(cluster.form())
        let isReady = cluster.run(within: .seconds(30), every: .milliseconds(100)) {
            let leaders = Self.keys.compactMap { cluster.leader(of: cluster.tablet(holding: $0)) }
            return Set(leaders).count == 3
                && cluster.hosts.allSatisfy { $0.node?.cluster.versionInForce == .newest }
        }
        try #require(isReady)
        for key in Self.keys { try #require(cluster.put(key, "old") != nil) }
    }

    func leader(at key: Bytes) throws -> (node: Int, tablet: Tablet) {
        let id = cluster.tablet(holding: key)
        let node = try #require(cluster.leader(of: id))
        return (node, try #require(cluster.host(node).node?.tablets.peek(id)))
    }

    /// Starts a call to the tablet of `key`, and lets 20 ms pass.
    @discardableResult
    func start(_ body: RequestBody, at key: Bytes) -> Reply {
        start(at: key) { _ in body }
    }

    @discardableResult
    func write(_ operation: Operation, at key: Bytes) -> Reply {
        start(at: key) { $0.write(operation) }
    }

    @discardableResult
    func put(_ key: Bytes) -> Reply {
        write(.put(key: key, value: "new", condition: .none), at: key)
    }

    private func start(at key: Bytes, _ body: (SimulatedClient) -> RequestBody) -> Reply {
        let (reply, client) = (Reply(), cluster.makeClient())
        client.start(body(client), tablet: cluster.tablet(holding: key), within: .seconds(20)) {
            reply.result = $0
            // The client must live until its call has ended.
            _ = client
        }
        cluster.run(for: .milliseconds(20))
        return reply
    }

    /// Returns the prepares of a transaction that writes `keys`, of which each has its own tablet.
    func prepares(_ number: UInt64, writing keys: [Bytes]) -> [RequestBody] {
        prepares(number, of: keys.map { .put(key: $0, value: "new", condition: .none) }, at: keys)
    }

    /// Returns the prepares of a transaction that has a step in the tablet of each key.
    func prepares(_ number: UInt64, of steps: [Operation], at keys: [Bytes]) -> [RequestBody] {
        let now = Timestamp(cluster.wallTime)
        let session = Session(
            client: ClientID(high: 7, low: number), sequence: SequenceNumber(1), firstIssue: now,
            lowWaterMark: SequenceNumber(1))
        let participants = keys.map {
            Participant(tablet: cluster.tablet(holding: $0), generation: .first)
        }
        return steps.enumerated().map { place, step in
            let prepare = Prepare(
                age: now, participants: participants,
                part: Transaction(conditions: [], then: [step]), places: [UInt16(place)])
            let command = Command(operation: .step(.prepare(prepare)), session: session)
            return .write(command: Bytes(command.encoded()))
        }
    }

    /// Starts a probe of `key`, or a check with `since`.
    @discardableResult
    func cut(_ key: Bytes, since: Timestamp? = nil, pause: CutRequest.Pause? = nil) -> Reply {
        var request = CutRequest(keys: [key])
        (request.since, request.pause) = (since, pause)
        return start(.cut(request), at: key)
    }

    /// Waits for the end of a call, and returns the time that this has taken.
    @discardableResult
    func wait(for reply: Reply) throws -> TimeSpan {
        let begin = cluster.now
        try #require(cluster.run(within: .seconds(10)) { reply.result != nil })
        return cluster.now.since(begin)
    }
}

/// A program that sends a request to each tablet of a ``CutStage`` at once, again and again.
final class RoundClient {
    private let cluster: SimulatedCluster
    private let clients: [SimulatedClient]
    private var replies: [CutStage.Reply] = []

    init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
        clients = CutStage.keys.map { _ in cluster.makeClient() }
    }

    /// Sends the requests. `next` gets their replies and their duration, and returns new requests.
    func send(
        _ bodies: [RequestBody], next: @escaping ([CutStage.Reply], TimeSpan) -> [RequestBody]
    ) {
        let begin = cluster.now
        replies = bodies.map { _ in CutStage.Reply() }
        for (place, body) in bodies.enumerated() {
            let tablet = cluster.tablet(holding: CutStage.keys[place])
            clients[place].start(body, tablet: tablet, within: .seconds(20)) { [weak self] in
                guard let self else { return }
                replies[place].result = $0
                guard replies.allSatisfy({ $0.result != nil }) else { return }
                send(next(replies, cluster.now.since(begin)), next: next)
            }
        }
    }
}
