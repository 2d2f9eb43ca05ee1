import TenonCore
import TenonWire

@testable import TenonSimulator

/// A client that sends requests to one node at a fixed rate, whatever the answers are.
final class RequestFlood {
    /// The answers within a time, each with its delay.
    struct Tally {
        var served: [TimeSpan] = []
        var refused: [(delay: TimeSpan, refusal: Refusal)] = []
    }

    private unowned let cluster: SimulatedCluster
    private let header: RequestHeader
    private let interval: TimeSpan
    private let next: () -> RequestBody
    private var link: ClientLink?
    private var sentAt: [Instant] = []
    private var tally = Tally()

    /// Begins to send the requests that `next` returns. The flood ends with this object.
    init(
        _ cluster: SimulatedCluster, to node: Int, tablet: TabletID, perSecond: Int,
        as credential: Credential = .insecure, next: @escaping () -> RequestBody
    ) {
        guard let process = cluster.host(node).process else {
            preconditionFailure("node \(node) does not run")
        }
        self.cluster = cluster
        self.next = next
        interval = .seconds(1) / perSecond
        header = RequestHeader(
            epoch: cluster.epoch, timeoutMilliseconds: 5_000,
            keyspace: cluster.keyspaces[tablet] ?? .default, tablet: tablet, generation: .first)
        link = ClientLink(
            cluster, process, as: credential, receive: { [weak self] in self?.received($0) },
            closed: {})
        send()
    }

    /// Returns the answers since the last call.
    @discardableResult
    func takeTally() -> Tally { exchange(&tally, with: Tally()) }

    private func send() {
        link?.send([next()], header, from: sentAt.count)
        sentAt.append(cluster.now)
        cluster.schedule(after: interval) { [weak self] in self?.send() }
    }

    private func received(_ frame: Frame) {
        guard frame.kind == .answer, let answer = try? Answer(from: frame.body) else { return }
        let delay = cluster.now.since(sentAt[Int(frame.id.rawValue)])
        guard case .refusal(let refusal) = answer else { return tally.served.append(delay) }
        tally.refused.append((delay, refusal))
    }
}
