import TenonSecurity
import Glibc
import Synchronization
import TenonCore
package import TenonLocalCluster
import TenonWire

/// A proxy between clients and a node on this machine, which loses answers at random.
///
///     client ──requests──▶ ClientProxy ──requests──▶ node
///     client ◀──answers─── ClientProxy ◀──answers─── node
///                              ╳ a lost answer also ends the connection
///
/// A lost answer ends its connection, as on a real network: TCP loses an answer only if the
/// connection breaks.
///
/// The client is the normal one, and would connect to other nodes directly. So the proxy replaces
/// the nodes' addresses in each directory that the client receives.
///
/// The proxy can read the frames because a local cluster has the keys of both ends. Each connection
/// has two threads, which copy the requests and the answers.
package final class ClientProxy: Sendable {
    struct Configuration: Sendable {
        /// The node's `HOST:PORT`, on the loopback address.
        var target: String
        /// The address of the proxy for each node address. Directories contain these addresses.
        var replacements: [String: String]
        /// The proxy loses one in this number of answers, on average.
        var dropsOneIn: Int
        var seed: UInt64
        /// Records all requests, and the answers that are not lost; nil records nothing.
        var traffic: TrafficHistory?
        /// The folders of the node and of the client, as which the proxy appears; nil without TLS.
        var certificates: (node: String, client: String)?
    }

    /// A value of ``Configuration/dropsOneIn`` with which practically no answer is lost.
    package static let never = 1 << 62
    /// An address without a listener. Directories contain this address for hidden nodes.
    private static let nowhere = "127.0.0.1:1"

    /// The state that all threads share.
    private struct State {
        var configuration: Configuration
        var random: SeededGenerator
        /// The number of lost answers.
        var dropped = 0
        /// The listener and both ends of all open connections. Each leaves
        /// the set before it is closed, because any new socket can then get its number.
        var sockets: Set<LoopbackSocket>
        var isStopped = false
    }

    /// The port on which the proxy listens.
    let port: Int
    private let listener: LoopbackSocket
    private let state: Locked<State>

    /// Starts a proxy for each node. A client that connects to a proxy finds the other proxies
    /// in the directory. The client cannot reach the nodes in `hidden`.
    package static func starting(
        to cluster: LocalCluster, hiding hidden: [String] = [], dropsOneIn: Int = never,
        seed: UInt64 = 1, traffic: TrafficHistory? = nil
    ) throws(ClusterError) -> [ClientProxy] {
        var proxies: [ClientProxy] = []
        var replacements: [String: String] = [:]
        for address in hidden { replacements[address] = nowhere }
        for (place, node) in cluster.layout.nodes.enumerated() where !hidden.contains(node.address)
        {
            let address = node.address
            let proxy = try ClientProxy(
                Configuration(
                    target: address, replacements: [:], dropsOneIn: dropsOneIn,
                    seed: seed &+ UInt64(place), traffic: traffic,
                    certificates: cluster.certificates.map { (cluster.certificates(of: node), $0) })
            )
            replacements[address] = proxy.address
            proxies.append(proxy)
        }
        for proxy in proxies {
            proxy.replaceAddresses(replacements)
            proxy.start()
        }
        return proxies
    }

    /// Listens on a free port. The proxy accepts connections after ``start()``.
    init(_ configuration: Configuration) throws(ClusterError) {
        listener = try LoopbackSocket.listening()
        port = try listener.localPort
        state = Locked(
            State(
                configuration: configuration, random: SeededGenerator(seed: configuration.seed),
                sockets: [listener]))
    }

    /// The `HOST:PORT` for clients.
    package var address: String { "127.0.0.1:\(port)" }

    /// The number of lost answers.
    package var dropped: Int { state.withLock { $0.dropped } }

    /// Sets the addresses that later directories contain. The caller knows them only when all
    /// proxies listen.
    func replaceAddresses(_ replacements: [String: String]) {
        state.withLock { $0.configuration.replacements = replacements }
    }

    /// Takes the new addresses of nodes, by their old addresses.
    package func follow(_ moves: [String: String]) {
        state.withLock { state in
            let old = state.configuration
            state.configuration.target = moves[old.target] ?? old.target
            for (from, to) in moves {
                state.configuration.replacements[to] = old.replacements[from]
            }
        }
    }

    /// Accepts connections from now on.
    func start() {
        BackgroundThread.run { self.acceptConnections() }
    }

    /// Ends the listener and all connections. The threads then end by themselves.
    package func stop() {
        state.withLock { state in
            state.isStopped = true
            for socket in state.sockets { socket.shutDown() }
        }
    }

    private func acceptConnections() {
        defer { release(listener) }
        while let client = listener.accept() {
            let configuration = state.withLock { $0.configuration }
            guard let node = LoopbackSocket.connected(to: configuration.target) else {
                client.close()
                continue
            }
            guard register(client, node) else { return }
            BackgroundThread.run { self.connect(client, node, configuration) }
        }
    }

    /// Copies requests and answers until the connection ends.
    private func connect(
        _ client: LoopbackSocket, _ node: LoopbackSocket, _ configuration: Configuration
    ) {
        guard
            let toNode = ProxyStream(
                node, as: .client, certificates: configuration.certificates?.client),
            let toClient = ProxyStream(
                client, as: .server, certificates: configuration.certificates?.node)
        else { return release(client, node) }
        let watch = configuration.traffic?.connection()
        let directions = Atomic(2)
        let end: @Sendable () -> Void = {
            // The direction that ends first also ends the other direction. The second direction
            // closes both sockets. If the first direction closed them, a new connection could get
            // descriptors that are still in use.
            client.shutDown()
            node.shutDown()
            let (_, left) = directions.subtract(1, ordering: .acquiringAndReleasing)
            if left == 0 { self.release(client, node) }
        }
        BackgroundThread.run {
            self.copyRequests(from: toClient, to: toNode, watch)
            end()
        }
        copyAnswers(from: toNode, to: toClient, watch)
        end()
    }

    private func register(_ client: LoopbackSocket, _ node: LoopbackSocket) -> Bool {
        let isOpen = state.withLock { state in
            guard !state.isStopped else { return false }
            state.sockets.formUnion([client, node])
            return true
        }
        if !isOpen {
            client.close()
            node.close()
        }
        return isOpen
    }

    private func release(_ sockets: LoopbackSocket...) {
        state.withLock { $0.sockets.subtract(sockets) }
        for socket in sockets { socket.close() }
    }

    private func copyRequests(
        from client: ProxyStream, to node: ProxyStream,
        _ watch: TrafficHistory.Connection?
    ) {
        var decoder = FrameDecoder()
        var prefaceBytes = Preface.byteCount
        while let bytes = client.read() {
            if let watch {
                decoder.append(Array(bytes.dropFirst(prefaceBytes)))
                prefaceBytes -= min(prefaceBytes, bytes.count)
                // A broken stream ends the connection, so that no unrecorded write reaches the
                // node.
                guard watch.noteRequests(&decoder) else { return }
            }
            guard node.write(bytes) else { return }
        }
    }

    private func copyAnswers(
        from node: ProxyStream, to client: ProxyStream, _ watch: TrafficHistory.Connection?
    ) {
        var decoder = FrameDecoder()
        while let bytes = node.read() {
            decoder.append(bytes)
            var writer = ByteWriter()
            let isWhole = pass(&decoder, to: &writer, watch)
            guard client.write(writer.bytes), isWhole else { return }
        }
    }

    /// Passes on all complete frames. Returns false if an answer is lost or the stream is broken.
    private func pass(
        _ decoder: inout FrameDecoder, to writer: inout ByteWriter,
        _ watch: TrafficHistory.Connection?
    ) -> Bool {
        do {
            while let frame = try decoder.next() {
                guard let body = passed(frame, isRecorded: watch != nil) else { return false }
                watch?.note(answer: frame)
                writer.frame(frame.kind, id: frame.id) { $0.raw(body) }
            }
            return true
        } catch {
            return false
        }
    }

    /// Returns the body that the client receives; nil if the answer is lost. Directories are never
    /// lost.
    private func passed(_ frame: Frame, isRecorded: Bool) -> Bytes? {
        if frame.kind == .serverWelcome, var welcome = try? ServerWelcome(from: frame.body) {
            // A tunnel or a batch would hide its requests from the history.
            welcome.offersTunnels = false
            if isRecorded { welcome.offersBatches = false }
            var writer = ByteWriter()
            welcome.encode(to: &writer)
            return Bytes(writer.take())
        }
        guard frame.kind == .answer || frame.kind == .answerBatch, frame.id != Frame.receiptID
        else { return frame.body }
        if frame.kind == .answer, case .directory(let directory)? = try? Answer(from: frame.body) {
            return rewritten(directory)
        }
        let isLost = state.withLock { state in
            let isLost = state.random.below(UInt64(state.configuration.dropsOneIn)) == 0
            if isLost { state.dropped += 1 }
            return isLost
        }
        return isLost ? nil : frame.body
    }

    /// Returns a directory with the proxies' addresses in place of the nodes' addresses.
    private func rewritten(_ directory: Directory) -> Bytes {
        let replacements = state.withLock { $0.configuration.replacements }
        var directory = directory
        for place in directory.nodes.indices {
            let address = directory.nodes[place].address
            directory.nodes[place].address = replacements[address] ?? address
            directory.nodes[place].otherAddresses = []
        }
        var writer = ByteWriter()
        Answer.directory(directory).encode(to: &writer)
        return Bytes(writer.bytes)
    }
}
