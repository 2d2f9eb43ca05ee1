internal import TenonClient
internal import TenonCore
internal import TenonNode
internal import TenonNodeSettings
internal import TenonSimulator
internal import TenonWire

/// Connects real clients with a simulated cluster, moves its time, and causes its faults.
///
/// After each event, the cluster runs until it only waits for timers. Only then do the clients get
/// their bytes.
final class Switchboard {
    /// A connection of a client.
    private final class Line {
        let node: Int
        let receiver: TransportReceiver
        /// Nil until the client has sent its hello.
        var connection: OutsideConnection?
        /// The frames for the client.
        var output = ByteWriter()
        /// The reason why the line ends after ``output``; nil while it stays open.
        var problem: String?

        init(node: Int, receiver: TransportReceiver) {
            self.node = node
            self.receiver = receiver
        }
    }

    /// The time without an event after which the cluster counts as waiting.
    private static let quietSpan = MemoryLayout.delays.upperBound * 2
    /// The time that leaders need to delete an expired value.
    private static let expiryDelay = TimeSpan.milliseconds(250)
    /// The longest life of a doomed leader after a write was sent, in microseconds. About half of
    /// the writes are committed by then.
    private static let lastMicrosecondsMax: UInt64 = 100
    /// The refusal of a node that could not learn the outcome of a write in time.
    private static let unknownOutcome = Refusal(
        .deadlinePassed, "the fault loseAnswers has dropped the answer", isOutcomeUnknown: true)

    let cluster: SimulatedCluster
    private let schedule: Locked<FaultSchedule>
    /// The open lines, in the order of their numbers.
    private var lines: [(number: Int, line: Line)] = []

    init(_ cluster: SimulatedCluster, schedule: Locked<FaultSchedule>) {
        self.cluster = cluster
        self.schedule = schedule
    }

    /// The addresses of the nodes, in their order. They are only names: nothing connects to them.
    var endpoints: [String] { cluster.hosts.map { cluster.configuration(of: $0).address } }

    // MARK: Events of clients

    /// Opens a line. It reaches its node with the client's hello.
    func open(_ number: Int, to endpoint: String, for receiver: TransportReceiver) {
        guard let rank = endpoints.firstIndex(of: endpoint) else {
            return receiver.closed("no node in memory has this address")
        }
        lines.append((number, Line(node: rank + 1, receiver: receiver)))
        receiver.opened()
    }

    /// Takes whole frames of a client.
    func send(_ bytes: [UInt8], on number: Int) {
        guard let line = lines.first(where: { $0.number == number })?.line else { return }
        turn {
            guard let connection = line.connection else { return greet(bytes, on: line) }
            connection.send(bytes)
            for tablet in OutsideConnection.frames(in: bytes).flatMap(\.writtenTablets) {
                // A node that does not lead only refuses the write.
                guard line.problem == nil, cluster.leader(of: tablet) == line.node,
                    let draw = schedule.withLock({ $0.draw(.loseLeader) })
                else { continue }
                kill(line.node, after: .microseconds(Int(draw % Self.lastMicrosecondsMax)))
            }
        }
    }

    /// Ends a line that its client has left.
    func close(_ number: Int) {
        guard let index = lines.firstIndex(where: { $0.number == number }) else { return }
        lines.remove(at: index).line.connection?.reset()
    }

    private func greet(_ bytes: [UInt8], on line: Line) {
        let frames = OutsideConnection.frames(in: Array(bytes.dropFirst(Preface.byteCount)))
        guard frames.count == 1, let hello = try? ClientHello(from: frames[0].body) else {
            preconditionFailure("a client began with \(frames) instead of a hello")
        }
        line.connection = OutsideConnection(to: line.node, of: cluster, hello: hello) {
            [unowned self, weak line] frame in
            if let line { receive(frame, on: line) }
        } closed: { [weak line] in
            line?.problem = "connection reset"
        }
        if line.connection == nil { line.problem = "connection refused" }
    }

    // MARK: Faults

    private func receive(_ frame: Frame, on line: Line) {
        guard let answers = frame.answers, answers.contains(where: \.answer.isOutcome) else {
            return line.output.frame(frame.kind, id: frame.id) { $0.raw(frame.body) }
        }
        for (id, answer) in answers {
            let draw = answer.isOutcome ? schedule.withLock { $0.draw(.loseAnswers) } : nil
            if let draw, !draw.isMultiple(of: 3) {
                line.problem = "the fault loseAnswers has reset the connection"
            } else {
                let delivered = draw == nil ? answer : .refusal(Self.unknownOutcome)
                line.output.frame(.answer, id: id) { delivered.encode(to: &$0) }
            }
        }
    }

    /// Kills a node, and starts it again when other nodes lead all its tablets.
    private func kill(_ node: Int, after span: TimeSpan) {
        cluster.run(for: span)
        cluster.crash(node)
        cluster.awaitService()
        cluster.start(node)
        cluster.awaitService()
    }

    // MARK: Time

    /// Runs the cluster for a span that has passed for the clients.
    func run(for span: TimeSpan) { turn { cluster.run(for: span) } }

    /// Freezes all nodes for `span`, which costs no events, and then lets them expire values.
    func advanceTime(by span: TimeSpan) {
        turn {
            // The deadlines of waiting requests would pass only for the nodes. So the clients must
            // send these requests again.
            for (_, line) in lines { line.connection?.reset() }
            settle()
            for node in 1...cluster.hosts.count { cluster.pause(node) }
            cluster.run(for: span)
            for node in 1...cluster.hosts.count { cluster.resume(node) }
            settle()
            cluster.awaitService()
            cluster.run(for: Self.expiryDelay)
        }
    }

    /// Runs `event`, then the cluster for its results, and then passes these to the clients.
    private func turn(_ event: () -> Void) {
        event()
        settle()
        deliver()
    }

    private func settle() {
        while let due = cluster.nextEventAt, due <= cluster.now + Self.quietSpan {
            cluster.run(for: due.since(cluster.now))
        }
    }

    private func deliver() {
        for (number, line) in lines {
            if line.output.count > 0 { line.receiver.received(line.output.take()) }
            guard let problem = line.problem else { continue }
            line.receiver.closed(problem)
            close(number)
        }
    }
}

extension Frame {
    /// The answers in the frame; nil for a frame of another kind.
    fileprivate var answers: [(id: RequestID, answer: Answer)]? {
        if kind == .answer { return (try? Answer(from: body)).map { [(id, $0)] } }
        guard kind == .answerBatch, var batch = try? AnswerBatch(from: body) else { return nil }
        var answers: [(id: RequestID, answer: Answer)] = []
        while !batch.isAtEnd {
            guard let next = try? batch.next() else { return nil }
            answers.append(next)
        }
        return answers
    }

    /// The tablet of each write in the frame.
    fileprivate var writtenTablets: [TabletID] {
        if kind == .requestBatch, let batch = try? RequestBatch(from: body), batch.kind.isWrite {
            return batch.members.map { _ in batch.header.tablet }
        }
        guard kind == .request, let request = try? Request(from: body), case .write = request.body
        else { return [] }
        return [request.header.tablet]
    }
}

extension Answer {
    /// Whether a write has run, and this is its result.
    fileprivate var isOutcome: Bool { if case .outcome = self { true } else { false } }
}
