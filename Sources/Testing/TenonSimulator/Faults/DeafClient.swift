internal import TenonCore
internal import TenonDirectory
internal import TenonWire

/// A client that requests a long value many times over one connection, and reads no answer.
final class DeafClient {
    private unowned let cluster: SimulatedCluster
    private let writer: SimulatedClient
    private var link: ClientLink?
    private var isOver = false
    private static let key = Bytes("!deaf")
    private static let patience = TimeSpan.seconds(2)

    init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
        writer = cluster.makeClient()
    }

    /// Writes the value, and then sends all requests to the leader at once.
    func begin(requests: Int, valueBytes: Int) {
        writer.stretch.valueBytes = valueBytes
        writer.stretch.longOneIn = 1
        let body = writer.write(.put(key: DeafClient.key, value: "long", condition: .none))
        writer.start(body, tablet: InitialDirectory.firstTablet, within: DeafClient.patience) {
            [self] result in
            guard case .answer = result, !isOver else { return }
            ask(requests)
        }
    }

    private func ask(_ requests: Int) {
        guard let leader = cluster.leader(), let process = cluster.host(leader).process else {
            return
        }
        let link = ClientLink(cluster, process, receive: { _ in }, closed: {})
        link.setReading(false)
        self.link = link
        let header = cluster.header(InitialDirectory.firstTablet, within: .seconds(5))
        let body = writer.stretch.body(.get(key: DeafClient.key, at: nil))
        link.send(Array(repeating: body, count: requests), header)
    }

    /// Resets the client's connection.
    func end() {
        isOver = true
        link?.reset()
        link = nil
    }
}
