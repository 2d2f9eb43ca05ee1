package import TenonChecker
package import TenonCore
internal import TenonDispatch
internal import TenonWire

extension Check {
    /// Transactions over tablets are strictly serializable (Rule S10).
    package static let noCycles = Check("no cycles among transactions")
    /// No transaction commits a key at or below the version of a get that has missed the write
    /// (Rules S7, S10).
    package static let readsFinal = Check("a get misses no earlier commit")
    /// A watch reports each change once and in order, at every replica (Rule S11).
    package static let watchesComplete = Check("watches are complete")
    /// A watch reports all changes of a transaction in one event (Rule D5).
    package static let eventsWhole = Check("watches report whole transactions")
    /// A value stays until it is replaced, or until its own lifetime has ended (Rule S12).
    package static let valuesStay = Check("values stay for their lifetime")
    /// No transaction that begins after the end of a lifetime reads the value (Rule S12).
    package static let valuesEnd = Check("values end with their lifetime")
    /// A repetition of a committed transaction never gets another outcome (Rule M4).
    package static let outcomesStay = Check("repeated transactions keep their outcome")
    /// Splits and merges leave the end of no transaction unknown (Rule M4).
    package static let endsKnown = Check("answered transactions have a known end")
}

/// One bank with accounts in all tablets (Rules S10 to S12).
///
/// Tellers move money between tablets. An auditor sums all accounts at one version. A watcher
/// follows the changes, and a porter writes values that expire. Two clerks keep ``LedgerNotes``.
package final class LedgerWorkload: Workload {
    package static let name = "ledger"
    static let accountsPerRoom = 5
    private static let openingBalance = 100
    private static let tellers = 5
    private static let (auditor, watcher, porter) = (tellers, tellers + 1, tellers + 2)
    private static let clerks = porter + 1...porter + 2

    package let clientCount = LedgerWorkload.clerks.upperBound + 1

    private let parameters: WorkloadParameters
    private let rooms: [KeyRoom]
    private let accounts: [Bytes]
    private var generator: SeededGenerator
    private var operations: [HistoryOperation] = []
    private var found: [CheckFailure] = []
    /// The transaction under way of each client.
    private var running: [Int: ScriptedTransaction] = [:]
    /// The number of transactions so far, which makes values and sessions unique.
    private var count: UInt64 = 0
    private var newestVersion = Timestamp.zero
    /// The last value that any client saw of each account.
    private var balances: [Bytes: Bytes] = [:]
    /// The value that the writer of each value expected.
    private var replaced: [Bytes: Bytes?] = [:]
    /// The version of the audit under way, and its values so far.
    private var audit: (version: Timestamp, values: [StoredValue?])?
    private var watchers: [LedgerWatcher]
    /// The index of the watcher whose request is under way.
    private var watching = 0
    /// The version of the value that the last get of each account has returned.
    private var finalVersions: [Bytes: Timestamp] = [:]
    /// The versions of the acknowledged writes of each account.
    private var commits: [Bytes: [Timestamp]] = [:]
    /// The effects of each acknowledged transfer.
    private var transfers: [[KeyState]] = []
    /// The gets of accounts, with the version of the value and the version of the read.
    private var gets: [(key: Bytes, found: Timestamp, at: Timestamp)] = []
    private var notes: LedgerNotes
    /// The porter's last write of each key, if it was acknowledged, and the end of its lifetime.
    private var passes: [Bytes: (value: Bytes, due: Timestamp)] = [:]
    /// The lifetime of each value of the porter that must end on time.
    private var lifetimes: [Bytes: TimeSpan] = [:]
    /// The key of a brief value, which the porter's next transaction reads.
    private var briefKey: Bytes?
    /// The number of accounts that were read after the load, and the clients that still work.
    private var closedAccounts = 0
    private var working: Set<Int>

    package init(_ parameters: WorkloadParameters) {
        self.parameters = parameters
        rooms = KeyRoom.rooms(of: LedgerWorkload.name, in: parameters)
        accounts = rooms.flatMap { (0..<LedgerWorkload.accountsPerRoom).map($0.key) }
        generator = SeededGenerator(seed: parameters.seed)
        watchers = rooms.enumerated().map {
            LedgerWatcher($1, isInOrder: (parameters.seed &+ UInt64($0)).isMultiple(of: 2))
        }
        notes = LedgerNotes(in: rooms)
        working = Set(0...LedgerWorkload.clerks.upperBound)
    }

    // MARK: Calls

    package func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment)
        -> WorkloadCall?
    {
        if running[place] == nil {
            guard !moment.isClosing else { return closingCall(of: client, at: place) }
            if place == LedgerWorkload.watcher {
                watching = Int(generator.below(UInt64(watchers.count)))
                return watchers[watching].call(of: client, isClosing: false, &generator)
            }
            if let read = read(of: client, at: place) { return read }
            count += 1
            running[place] = ScriptedTransaction(
                transaction(at: place), number: count, after: newestVersion, at: place,
                seed: parameters.seed, moment)
            running[place]?.isRepeated =
                LedgerWorkload.clerks.contains(place) && generator.happens(percent: 10)
        }
        return running[place]?.nextCall(of: client, moment, &generator)
    }

    private func transaction(at place: Int) -> Transaction {
        switch place {
        case LedgerWorkload.porter: pass()
        case LedgerWorkload.clerks: notes.transaction(number: count, &generator)
        default: transfer()
        }
    }

    /// Returns a read for a client; nil if the client begins a transaction instead.
    private func read(of client: SimulatedClient, at place: Int) -> WorkloadCall? {
        switch place {
        case LedgerWorkload.clerks:
            return generator.happens(percent: 40) ? get(generator.pick(notes.keys)) : nil
        case LedgerWorkload.auditor:
            let tablets = client.tabletMap
            let rest = accounts.dropFirst(audit?.values.count ?? 0).prefix(Self.accountsPerRoom)
            let holders = rest.map { tablets?.holder(of: client.stretch.key($0)) }
            let keys = Array(rest.prefix(holders.prefix { $0 == holders[0] }.count))
            let staleness: Staleness = generator.happens(percent: 30) ? .any : .none
            return WorkloadCall(
                .getMany(keys: keys, at: audit?.version, staleness: staleness),
                tablet: parameters.tablet(holding: keys[0]),
                timeout: .seconds(1), rank: staleness == .any ? Int(generator.below(8)) : nil)
        case LedgerWorkload.porter:
            return briefKey == nil && generator.happens(percent: 60) ? get(passKey()) : nil
        default: return generator.happens(percent: 30) ? get(generator.pick(accounts)) : nil
        }
    }

    private func get(_ key: Bytes, timeout: TimeSpan = .seconds(2)) -> WorkloadCall {
        WorkloadCall(
            .get(key: key, at: nil), tablet: parameters.tablet(holding: key), timeout: timeout)
    }

    /// After the load, the last client reads all accounts, and brings all watches to their end.
    private func closingCall(of client: SimulatedClient, at place: Int) -> WorkloadCall? {
        guard working == [place] else {
            working.remove(place)
            return nil
        }
        if closedAccounts < accounts.count {
            closedAccounts += 1
            return get(accounts[closedAccounts - 1], timeout: Simulation.livenessBound)
        }
        guard let index = watchers.firstIndex(where: { $0.isBehind(finalVersions) }) else {
            return nil
        }
        watching = index
        return watchers[index].call(of: client, isClosing: true, &generator)
    }

    /// Returns a transfer. Some transfers also depend on accounts that they do not write.
    private func transfer() -> Transaction {
        let shuffled = accounts.shuffled(using: &generator)
        let keys = Array(shuffled.prefix(2 + Int(generator.below(UInt64(max(2, rooms.count - 1))))))
        let values = keys.compactMap { balances[$0] }
        guard values.count == keys.count, !generator.happens(percent: 3) else {
            return Transaction(
                conditions: accounts.map { KeyCondition(key: $0, condition: .absent) },
                then: accounts.map { put($0, LedgerWorkload.openingBalance, replacing: nil) },
                else: accounts.map { .get(key: $0) })
        }
        let amount = 1 + Int(generator.below(20))
        return Transaction(
            conditions: zip(keys, values).map { KeyCondition(key: $0, condition: .value($1)) },
            then: [
                put(keys[0], values[0].amount - amount, replacing: values[0]),
                put(keys[1], values[1].amount + amount, replacing: values[1]),
            ], else: keys.map { .get(key: $0) })
    }

    private func put(_ account: Bytes, _ balance: Int, replacing previous: Bytes?) -> Operation {
        let value = Bytes("\(balance) by \(replaced.count)")
        replaced[value] = .some(previous)
        return .put(key: account, value: value, condition: .none)
    }

    private func passKey() -> Bytes { generator.pick(rooms).key(20) }

    /// Returns a write of the porter. Its get often makes it a transaction over two tablets.
    private func pass() -> Transaction {
        let room = generator.pick(rooms)
        let (key, value) = (room.key(20), Bytes("pass \(count)"))
        passes[key] = nil
        let isBrief = generator.happens(percent: 50)
        let lifetime = TimeSpan.milliseconds(20 + Int(generator.below(isBrief ? 20 : 630)))
        let write: Operation =
            generator.happens(percent: 60)
            ? .putExpiring(key: key, value: value, lifetime: lifetime)
            : .put(key: key, value: value, condition: .none)
        var pass = Transaction(
            conditions: [], then: [.get(key: briefKey.take() ?? passKey()), write])
        if case .putExpiring = write, generator.happens(percent: 70) {
            var addition = Addition(key: key, amount: 1)
            addition.keepsLifetime = true
            (pass.else, lifetimes[value]) = ([.add(addition)], lifetime)
            // The leader rests after this other value has expired, so a brief value stays due.
            pass.then.insert(
                .putExpiring(key: room.key(21), value: "", lifetime: .milliseconds(1)), at: 0)
            if isBrief { briefKey = key }
        }
        return pass
    }

    // MARK: Results

    package func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        switch (call.body, result) {
        case (.write, _):
            if case .answer(.outcome(let outcome, _)) = result { checkEnds(in: outcome) }
            guard running[place]?.ended(result, now: moment.now, &generator) == true,
                let script = running.removeValue(forKey: place)
            else { return }
            note(script, at: place)
        case (.watch(let request), _):
            guard let text = watchers[watching].ended(request, result, newest: newestVersion)
            else { return }
            found.append(CheckFailure(.watchesComplete, text))
        case (.getMany, _): continueAudit(result)
        case (.get(let key, _, _), .answer(.value(let value, let point)))
        where !accounts.contains(key):
            checkPass(key, value, at: point.version)
            if notes.keys.contains(key) { notes.saw(value, of: key, at: point.version) }
        case (.get(let key, _, _), .answer(.value(let value, let point))):
            gets.append((key, value?.version ?? .zero, point.version))
            var operation = HistoryOperation(.get(key: key), by: place, at: sentAt)
            operation.note(result, now: moment.now)
            operations.append(operation)
            balances[key] = value?.bytes
            finalVersions[key] = value?.version
        case (.get(let key, _, _), _) where call.timeout == Simulation.livenessBound:
            found.append(CheckFailure(.liveness, "\(key) cannot be read at the end: \(result)"))
        default: break
        }
    }

    private func note(_ script: ScriptedTransaction, at place: Int) {
        let operation = script.operation
        newestVersion = max(newestVersion, operation.version ?? .zero)
        if let ending = script.contradiction {
            found.append(CheckFailure(.outcomesStay, "\(operation) is repeated as \(ending)"))
        }
        if let outcomes = script.unexplainedOutcomes {
            found.append(CheckFailure(.endsKnown, "\(operation) ends as unknown by \(outcomes)"))
        }
        switch place {
        case LedgerWorkload.porter: notePass(operation)
        case LedgerWorkload.clerks: notes.note(operation)
        default: noteTransfer(operation)
        }
    }

    private func noteTransfer(_ operation: HistoryOperation) {
        operations.append(operation)
        guard case .transaction(let transaction) = operation.action,
            let succeeded = operation.succeeded
        else { return }
        if succeeded, let version = operation.version {
            let puts = transaction.then.compactMap(\.pair)
            transfers.append(puts.map { KeyState(key: $0.key, version: version, value: $0.value) })
        }
        for (step, result) in zip(
            succeeded ? transaction.then : transaction.else, operation.results)
        {
            switch step {
            case .put(let key, let value, _):
                balances[key] = value
                if let version = operation.version { commits[key, default: []].append(version) }
            case .get(let key): balances[key] = result.storedValue?.bytes
            default: break
            }
        }
    }

    private func continueAudit(_ result: CallResult) {
        guard case .answer(.values(let values, let point)) = result else { return audit = nil }
        let all = (audit?.values ?? []) + values
        audit = all.count < accounts.count ? (point.version, all) : nil
        let amounts = all.compactMap { $0.map { $0.bytes.amount } }
        guard audit == nil, !amounts.isEmpty,
            amounts.reduce(0, +) != accounts.count * LedgerWorkload.openingBalance
        else { return }
        found.append(CheckFailure(.bankTotal, "at \(point.version), the accounts hold \(amounts)"))
    }

    private func notePass(_ operation: HistoryOperation) {
        guard case .transaction(let transaction) = operation.action, let version = operation.version
        else { return }
        switch transaction.then.last {
        case .put(let key, let value, _): passes[key] = (value, .newest)
        case .putExpiring(let key, let value, let lifetime):
            passes[key] = (value, Timestamp(version.wallTime.later(by: lifetime)))
        default: break
        }
    }

    /// Checks that a tablet has read no value that was due at the version of its command.
    private func checkEnds(in outcome: Outcome) {
        let (version, results): (Timestamp, [OperationResult]) =
            switch outcome {
            case .transaction(let version, _, let results): (version, results)
            case .voted(let vote): (vote.decision.version, vote.results.map(\.result))
            default: (.zero, [])
            }
        for value in results.compactMap(\.storedValue) {
            guard let lifetime = lifetimes[value.bytes],
                value.version <= version.earlier(by: lifetime)
            else { continue }
            found.append(
                CheckFailure(.valuesEnd, "at \(version), a command reads the due \(value)"))
        }
    }

    private func checkPass(_ key: Bytes, _ value: StoredValue?, at version: Timestamp) {
        guard let pass = passes[key], value?.bytes != pass.value, value != nil || version < pass.due
        else { return }
        found.append(
            CheckFailure(
                .valuesStay, "at \(version), \(key) has \(value?.bytes ?? "no value"), not \(pass)")
        )
    }

    package func failures(in sections: KeySections) -> [CheckFailure] {
        let cycle = TransactionCheck.violation(in: operations).map { CheckFailure(.noCycles, $0) }
        let gaps = watchers.compactMap {
            $0.violation(replaced: replaced, balances: balances, notes: notes.changes)
        }
        let torn = notes.violation().map { [CheckFailure(.rangesGoAtOnce, $0)] } ?? []
        let halves = watchers.compactMap {
            $0.tornTransaction(among: transfers + notes.transactions)
        }
        let first = cycle.map { [$0] } ?? []
        return first + found + torn + gaps.map { CheckFailure(.watchesComplete, $0) }
            + halves.map { CheckFailure(.eventsWhole, $0) } + missedCommits.prefix(1)
    }

    private var missedCommits: [CheckFailure] {
        gets.compactMap { key, found, version in
            commits[key]?.first { found < $0 && $0 <= version }.map {
                CheckFailure(.readsFinal, "a get of \(key) at \(version) misses the write at \($0)")
            }
        }
    }
}
