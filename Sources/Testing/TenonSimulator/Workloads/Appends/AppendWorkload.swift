internal import TenonChecker
internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Transactions that append to a few sequences, beside scans, watches and backups (Rule S15).
///
/// One client restores the backups under another prefix. After the load, a scan reads all
/// sequences and their copies, and ``AppendBooks`` compares.
final class AppendWorkload: Workload {
    static let name = "appends"
    private static let appenders = 6
    private static let restorer = appenders + SequenceReader.Kind.allCases.count

    private struct Running {
        var order: AppendBooks.Order
        var script: ScriptedTransaction
        /// The keys that the client still reads after the commit.
        var unread: [Bytes] = []
    }

    let clientCount = AppendWorkload.restorer + 1

    private let parameters: WorkloadParameters
    private let rooms: [KeyRoom]
    private var generator: SeededGenerator
    private var books = AppendBooks()
    private var running: [Int: Running] = [:]
    /// The append that a client follows with another one, as soon as it is acknowledged.
    private var causes: [Int: AppendedKey] = [:]
    /// A reader of each kind for each room, and the room of each client's call.
    private var readers: [[SequenceReader]]
    private var roomOfCall: [Int: Int] = [:]
    /// The entries of backups that wait for their restore, and those that are restored.
    private var (unrestored, restored) = ([AppendBooks.Entry](), [AppendBooks.Entry]())
    /// The scans after the load: of all sequences, then of all copies.
    private var closers: [SequenceReader]
    private var copies: [Bytes: Bytes] = [:]
    private var working = Set(0...AppendWorkload.restorer)
    private var count: UInt64 = 0
    private var newest = Timestamp.zero

    init(_ parameters: WorkloadParameters) {
        self.parameters = parameters
        rooms = Array(KeyRoom.rooms(of: AppendWorkload.name, in: parameters).prefix(3))
        generator = SeededGenerator(seed: parameters.seed)
        let sequences = rooms.map { AppendedKey.sequence(of: Self.prefix(in: $0)) }
        readers = SequenceReader.Kind.allCases.map { kind in
            sequences.map { SequenceReader(kind, of: $0) }
        }
        closers = (sequences + rooms.map { AppendedKey.sequence(of: $0.key(5)) })
            .map { SequenceReader(.scan, of: $0) }
    }

    private static func prefix(in room: KeyRoom) -> Bytes { room.key(2) }

    /// Returns the key of the sequence in `room` at a version; nil for another workload's room.
    static func border(in room: KeyRoom, at version: Timestamp) -> Bytes? {
        guard room.prefix.array.reversed().starts(with: "/\(name)/".utf8.reversed()) else {
            return nil
        }
        return AppendedKey(prefix: prefix(in: room), tieBreaker: 0).completed(at: version)
    }

    /// Returns the key of an entry in the copy of its sequence.
    private static func copy(of key: Bytes) -> Bytes {
        var bytes = key.array
        bytes[key.count - AppendedKey.stampBytes - 1] = UInt8(ascii: "5")
        return Bytes(bytes)
    }

    // MARK: Calls

    func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment)
        -> WorkloadCall?
    {
        client.stretch = Stretch()
        let tablets = client.tabletMap?.all ?? []
        if running[place] == nil, moment.isClosing { return closingCall(at: place, tablets) }
        if place == Self.restorer { return restore(by: client) }
        guard place < Self.appenders else {
            let room = Int(generator.below(UInt64(rooms.count)))
            roomOfCall[place] = room
            return readers[place - Self.appenders][room].call(
                among: tablets, newest: newest, isStale: generator.happens(percent: 50))
        }
        if running[place] == nil { begin(at: place, moment) }
        if let key = running[place]?.unread.last {
            return WorkloadCall(.get(key: key, at: nil), tablet: parameters.tablet(holding: key))
        }
        return running[place]?.script.nextCall(of: client, moment, &generator)
    }

    /// Begins a transaction. Few tie-breakers let the templates of open transactions meet.
    private func begin(at place: Int, _ moment: WorkloadMoment) {
        count += 1
        let (chosen, value) = (rooms.shuffled(using: &generator), Bytes("\(Self.name) \(count)"))
        let cause = causes.removeValue(forKey: place)
        let prefixes = chosen.prefix(1 + Int(generator.below(2))).map(Self.prefix)
        let keys = (cause.map { [$0.prefix] } ?? prefixes).map {
            AppendedKey(prefix: $0, tieBreaker: UInt32(generator.below(12)))
        }
        var steps = keys.map { Operation.append($0, value: value) }
        if cause == nil, generator.happens(percent: 70) {
            steps.append(
                .put(key: generator.pick(rooms).receipt(place), value: "", condition: .none))
        }
        running[place] = Running(
            order: AppendBooks.Order(keys: keys, value: value, sentAt: moment.now),
            script: ScriptedTransaction(
                Transaction(conditions: [], then: steps), number: count, after: newest, at: place,
                seed: parameters.seed, moment))
        running[place]?.script.isPrompt = generator.happens(percent: 60)
    }

    private func restore(by client: SimulatedClient) -> WorkloadCall? {
        guard let entry = unrestored.last else { return nil }
        let key = Self.copy(of: entry.key)
        return WorkloadCall(
            client.write(.put(key: key, value: entry.value, condition: .none)),
            tablet: parameters.tablet(holding: key))
    }

    /// After the load, the last client reads everything.
    private func closingCall(at place: Int, _ tablets: [TabletDescriptor]) -> WorkloadCall? {
        guard working == [place] else {
            working.remove(place)
            return nil
        }
        roomOfCall[place] = -1
        guard !closers.isEmpty else { return nil }
        var call = closers[0].call(among: tablets, newest: newest, isStale: false)
        call?.timeout = Simulation.livenessBound
        return call
    }

    // MARK: Results

    func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        if let state = running.removeValue(forKey: place) {
            running[place] = continued(state, at: place, after: result, moment.now)
        } else if roomOfCall[place] == -1 {
            close(result)
        } else if let room = roomOfCall[place] {
            guard let sight = readers[place - Self.appenders][room].ended(result) else { return }
            books.sights.append(sight)
            if readers[place - Self.appenders][room].kind == .backup {
                unrestored.insert(contentsOf: sight.entries, at: 0)
            }
        } else if case .answer(.outcome(.written, _)) = result {
            restored.append(unrestored.removeLast())
        }
    }

    /// Returns nil if the transaction has ended.
    private func continued(_ old: Running, at place: Int, after result: CallResult, _ now: Instant)
        -> Running?
    {
        var state = old
        if let key = state.unread.popLast() {
            if case .answer(.value(let value, _)) = result {
                let found = value.flatMap { AppendBooks.Entry(key, $0.bytes, at: $0.version) }
                let keys = KeyInterval(lower: key, upper: key.successor)
                books.sights.append(
                    .init(reader: "get", keys: keys, entries: found.map { [$0] } ?? []))
                guard state.unread.isEmpty else { return state }
            }
        } else {
            guard state.script.ended(result, now: now, &generator) else { return state }
            state.order.hasFailed = state.script.operation.result == .fail
            if let version = state.script.operation.version {
                (state.order.version, newest) = (version, max(newest, version))
                state.order.acknowledgedAt = now
                if generator.happens(percent: 50) {
                    state.unread = state.order.keys.map {
                        generator.happens(percent: 50) ? $0.template : $0.completed(at: version)
                    }
                    return state
                }
                causes[place] = generator.pick(state.order.keys)
            }
        }
        books.orders.append(state.order)
        return nil
    }

    private func close(_ result: CallResult) {
        guard let entries = closers[0].ended(result)?.entries else { return }
        if closers.count > rooms.count {
            books.final += entries
        } else {
            for entry in entries { copies[entry.key] = entry.value }
        }
        if closers[0].hasReachedEnd { closers.removeFirst() }
    }

    func failures(in sections: KeySections) -> [CheckFailure] {
        guard closers.isEmpty, running.isEmpty else {
            return [CheckFailure(.liveness, "the appends cannot be read at the end")]
        }
        let missing = restored.first { copies[Self.copy(of: $0.key)] != $0.value }
        let violation = books.violation() ?? missing.map { "the restored copy lacks \($0)" }
        return violation.map { [CheckFailure(.appendOrder, $0)] } ?? []
    }
}
