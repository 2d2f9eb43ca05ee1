import TenonCore
internal import TenonDirectory
internal import TenonNode
import TenonWire

@testable import TenonSimulator

/// A client connection that sends many requests at once, and reads the answers only on demand.
final class RequestPipeline {
    private let cluster: SimulatedCluster
    private var link: ClientLink?
    /// The answers that the client has read, by the number of the request.
    private(set) var answers: [Int: Answer] = [:]
    /// The welcomes that the node has sent, with the cluster's time.
    private(set) var welcomes: [ServerWelcome] = []
    private(set) var isClosed = false

    /// Connects to a node. The client reads nothing before ``read()``.
    init(
        _ cluster: SimulatedCluster, to node: Int, versions: ProtocolRange = .current
    ) {
        self.cluster = cluster
        guard let process = cluster.host(node).process else {
            preconditionFailure("node \(node) does not run")
        }
        let hello = ClientHello(versions: versions, cluster: .none, epoch: .first)
        link = ClientLink(cluster, process, hello: hello) { [weak self] in
            self?.received($0)
        } closed: { [weak self] in
            self?.isClosed = true
        }
        link?.setReading(false)
    }

    /// Sends requests at once. The first request of a pipeline has number 0.
    func send(
        _ bodies: [RequestBody], tablet: TabletID = InitialDirectory.firstTablet,
        within timeout: TimeSpan = .seconds(60)
    ) {
        link?.send(bodies, cluster.header(tablet, within: timeout), from: sentCount)
        sentCount += bodies.count
    }

    private var sentCount = 0

    /// Bytes of answers that the node holds, because the client does not read.
    var unreadBytes: Int { link?.unreadBytes ?? 0 }

    /// Begins to read: all waiting and later answers arrive.
    func read() { link?.setReading(true) }

    private func received(_ frame: Frame) {
        let (number, body) = (Int(frame.id.rawValue), frame.body)
        switch frame.kind {
        case .answer: answers[number] = decoded("an answer") { try Answer(from: body) }
        case .serverWelcome: welcomes.append(decoded("a welcome") { try ServerWelcome(from: body) })
        default: break
        }
    }
}
