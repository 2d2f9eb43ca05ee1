internal import TenonChecker
internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Reads over tablets, beside transfers and chains of writes (Rule S16).
///
/// Each writer begins its next write after the answer to the last one, mostly in another tablet. So
/// each write is a cause of the later ones. ``InstantBooks`` checks each read.
final class InstantWorkload: Workload {
    static let name = "instants"
    /// The keys with odd numbers are accounts.
    static let keysPerRoom = 5
    private static let writers = 3

    let clientCount = InstantWorkload.writers + 4

    private let seed: UInt64
    private let rooms: [KeyRoom]
    private var generator: SeededGenerator
    private var books: InstantBooks
    private var writing: [Int: (number: Int, script: ScriptedTransaction)] = [:]
    private var reading: [Int: InstantReader] = [:]
    private var working: Set<Int>
    private var newest = Timestamp.zero
    private var hasClosed = false
    private var violation: String?

    init(_ parameters: WorkloadParameters) {
        seed = parameters.seed
        rooms = Array(KeyRoom.rooms(of: InstantWorkload.name, in: parameters).prefix(3))
        generator = SeededGenerator(seed: parameters.seed)
        books = InstantBooks(accounts: rooms.flatMap { [$0.key(1), $0.key(3)] })
        working = Set(0..<clientCount)
    }

    // MARK: Calls

    func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment)
        -> WorkloadCall?
    {
        client.stretch = Stretch()
        guard let tablets = client.tabletMap?.all else { return nil }
        if moment.isClosing, writing[place] == nil {
            // After the load, the last client reads all keys.
            guard working == [place], !hasClosed else {
                working.remove(place)
                return nil
            }
            if reading[place] == nil {
                reading[place] = InstantReader(
                    .getMany, of: rooms, staleness: .none, in: tablets, now: moment.now, &generator)
            }
        } else if place < Self.writers {
            if writing[place] == nil { beginWrite(at: place, moment) }
            return writing[place]?.script.nextCall(of: client, moment, &generator)
        } else if reading[place] == nil || generator.happens(percent: 1) {
            reading[place] = drawReader(in: tablets, now: moment.now)
        }
        return reading[place]?.call(among: tablets, &generator)
    }

    private func drawReader(in tablets: [TabletDescriptor], now: Instant) -> InstantReader {
        let first = generator.happens(percent: 75) ? 0 : Int(generator.below(UInt64(rooms.count)))
        let chosen = rooms.dropFirst(first).prefix(generator.pick([1, 2, 3, 3, 3, 3]))
        let way = generator.pick(InstantReader.Way.allCases + [.scan])
        let staleness: Staleness =
            generator.happens(percent: 60)
            ? .none : generator.pick([.any, .any, .within(milliseconds: 300)])
        return InstantReader(
            way, of: Array(chosen), staleness: staleness, in: tablets, now: now, &generator)
    }

    private func beginWrite(at place: Int, _ moment: WorkloadMoment) {
        let number = books.writes.count
        let steps = generator.happens(percent: 30) ? transfer() : puts(of: number)
        books.writes.append(InstantBooks.Write(keys: steps.compactMap(\.key), sentAt: moment.now))
        var script = ScriptedTransaction(
            Transaction(conditions: [], then: steps), number: UInt64(number + 1), after: newest,
            at: place, seed: seed, moment)
        // A stalled transaction stops most reads for a second.
        script.isPrompt = generator.happens(percent: 85)
        writing[place] = (number, script)
    }

    private func transfer() -> [Operation] {
        let accounts = books.accounts.shuffled(using: &generator)
        let (amount, isShared) = (1 + Int64(generator.below(99)), generator.happens(percent: 50))
        return zip(accounts, [amount, -amount]).map { account, amount in
            let addition = Addition(key: account, amount: amount)
            return .add(isShared ? addition.shared : addition)
        }
    }

    private func puts(of number: Int) -> [Operation] {
        let keys = rooms.flatMap { [$0.key(0), $0.key(2), $0.key(4)] }.shuffled(using: &generator)
        return keys.prefix(generator.pick([1, 1, 2])).map {
            .put(key: $0, value: Bytes("\(number)"), condition: .none)
        }
    }

    // MARK: Results

    func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        if var write = writing.removeValue(forKey: place) {
            guard write.script.ended(result, now: moment.now, &generator) else {
                return writing[place] = write
            }
            guard let version = write.script.operation.version else { return }
            books.writes[write.number].commit = (version, moment.now)
            newest = max(newest, version)
        } else if var reader = reading.removeValue(forKey: place) {
            switch reader.ended(result, now: moment.now) {
            case .underWay: reading[place] = reader
            case .failed: break
            case .complete:
                violation = violation ?? books.violation(in: reader.sight)
                hasClosed = working == [place]
            }
        }
    }

    func failures(in sections: KeySections) -> [CheckFailure] {
        if let violation { return [CheckFailure(.oneInstant, violation)] }
        return hasClosed
            ? [] : [CheckFailure(.liveness, "no read over tablets ends after the load")]
    }
}
