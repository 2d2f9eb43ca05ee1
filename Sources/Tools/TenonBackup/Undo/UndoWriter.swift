import TenonClient
import TenonCore
import TenonWire

/// Writes steps in transactions, each on the condition that nobody has written its key since the
/// history was read (Rule B7).
struct UndoWriter {
    /// Steps that take effect together.
    struct Unit {
        var steps: [UndoStep]
        /// Conditions on further keys.
        var guards: [KeyCondition]

        init(steps: [UndoStep], guards: [KeyCondition]) {
            (self.steps, self.guards) = (steps, guards)
        }

        init(joining units: some Collection<Unit>) {
            self.init(steps: units.flatMap(\.steps), guards: Array(Set(units.flatMap(\.guards))))
        }

        var keys: [Bytes] { steps.map(\.key) + guards.map(\.key) }
        /// An upper bound of the size in a transaction, in bytes. It also covers a withdrawal.
        var byteCount: Int {
            let own = steps.reduce(0) { sum, step in
                let value = max(step.before?.bytes.count ?? 0, step.after?.bytes.count ?? 0)
                return sum + 128 + 2 * step.key.count + value
            }
            // The value of a unique entry is a part of its record's key.
            let reference = steps.map(\.key.count).max() ?? 0
            return guards.reduce(own) { $0 + 32 + $1.key.count + reference }
        }
    }

    enum Fate: Hashable {
        case written
        /// The unit has no effect, because others have written these keys meanwhile.
        case refused([Bytes])
        /// The unit is written, although this key had a write that no condition could see.
        case writtenOver(Bytes)

        var isWritten: Bool { if case .refused = self { false } else { true } }
    }

    /// The bounds of a transaction with several units. Small ones hold few locks.
    private static let (keysMax, bytesMax, tabletsMax) = (1_024, 1 << 20, 8)

    private let subject: UndoSubject
    /// The version up to which the steps know the history.
    private let present: Timestamp
    /// The conditions for the keys that this writer has written.
    private var rewritten: [Bytes: Condition] = [:]
    private(set) var ownVersions: Set<Timestamp> = []
    /// The keys and versions that this writer has written, without their values.
    private var ownItems: Set<BackupItem> = []
    /// The newest version that the writer has seen, as a clock for TTLs.
    private var now: Timestamp

    init(of subject: UndoSubject, knowing present: Timestamp) {
        self.subject = subject
        self.present = present
        now = present
    }

    /// Whether a unit fits into one transaction.
    func fits(_ unit: Unit) -> Bool {
        2 * unit.steps.count + unit.guards.count <= Limits.transactionOperationsMax
            && unit.byteCount < Limits.transactionBytesMax
            && Set(unit.keys.map(subject.tablet)).count <= Limits.transactionTabletsMax
    }

    /// Returns the number of units from the start that one transaction takes.
    func count(ofFirstBatchIn units: ArraySlice<Unit>) -> Int {
        var (keys, bytes, tablets) = (0, 0, Set<TabletID?>())
        let fitting = units.prefix { unit in
            keys += unit.steps.count + unit.guards.count
            bytes += unit.byteCount
            tablets.formUnion(unit.keys.map(subject.tablet))
            return keys <= Self.keysMax && bytes <= Self.bytesMax
                && tablets.count <= Self.tabletsMax
        }
        return max(1, fitting.count)
    }

    /// Writes units of which no two write the same key.
    mutating func write(_ units: ArraySlice<Unit>) async throws -> [Fate] {
        var (rest, fates) = (units, [Fate]())
        while !rest.isEmpty {
            let count = count(ofFirstBatchIn: rest)
            fates += try await writeTogether(rest.prefix(count))
            rest = rest.dropFirst(count)
        }
        return fates
    }

    /// Finds the units whose conditions fail by halving. The depth is the logarithm of a batch.
    private mutating func writeTogether(_ units: ArraySlice<Unit>) async throws -> [Fate] {
        let steps = units.flatMap(\.steps)
        let filled = steps.filter { condition(of: $0) == .absent }.map(\.key)
        guard let version = try await commit(steps, \.before, guards: units.flatMap(\.guards))
        else {
            guard units.count > 1 else { return [.refused(try await changedKeys(of: units))] }
            let first = try await writeTogether(units.prefix(units.count / 2))
            return first + (try await writeTogether(units.dropFirst(units.count / 2)))
        }
        let raced = try await written(among: filled, before: version)
        var fates: [Fate] = []
        for unit in units {
            guard let key = unit.steps.first(where: { raced.contains($0.key) })?.key else {
                fates.append(.written)
                continue
            }
            let isWithdrawn = try await commit(unit.steps, \.after, guards: []) != nil
            fates.append(isWithdrawn ? .refused([key]) : .writtenOver(key))
        }
        return fates
    }

    /// Returns the keys whose conditions fail; all keys if the failure has already passed.
    private func changedKeys(of units: ArraySlice<Unit>) async throws -> [Bytes] {
        let all = conditions(of: units.flatMap(\.steps), guards: units.flatMap(\.guards))
        let values = try await subject.cluster.values(of: all.map(\.key), in: subject.name)
        let failed = zip(all, values).filter { !$0.condition.holds(of: $1) }.map(\.0)
        return (failed.isEmpty ? all : failed).map(\.key)
    }

    private func conditions(of steps: [UndoStep], guards: [KeyCondition]) -> [KeyCondition] {
        let own = steps.map { KeyCondition(key: $0.key, condition: condition(of: $0)) }
        return Set(own + guards).sorted { $0.key < $1.key }
    }

    private func condition(of step: UndoStep) -> Condition { rewritten[step.key] ?? step.unwritten }

    private mutating func commit(
        _ steps: [UndoStep], _ value: (UndoStep) -> KeyWrites.Value?, guards: [KeyCondition]
    ) async throws -> Timestamp? {
        let transaction = Transaction(
            conditions: conditions(of: steps, guards: guards),
            then: steps.map { operation(setting: $0.key, to: value($0)) })
        guard let version = try await commit(transaction) else { return nil }
        for step in steps {
            rewritten[step.key] = value(step) == nil ? .absent : .version(version)
            ownItems.insert(BackupItem(step.key, at: version, .delete))
        }
        return version
    }

    private mutating func commit(_ transaction: Transaction) async throws -> Timestamp? {
        guard let version = try await subject.cluster.commit(transaction, in: subject.name) else {
            return nil
        }
        subject.hasWritten.withLock { $0 = true }
        ownVersions.insert(version)
        now = max(now, version)
        return version
    }

    private func operation(setting key: Bytes, to value: KeyWrites.Value?) -> Operation {
        guard let value else { return .delete(key: key, condition: .none) }
        // A plain put would get the keyspace's default TTL.
        guard value.due != nil || subject.safeguards.defaultLifetime != nil else {
            return .put(key: key, value: value.bytes, condition: .none)
        }
        let lifetime = (value.due ?? .newest).wallTime.lifetime(from: now.wallTime)
        return .putExpiring(key: key, value: value.bytes, lifetime: lifetime)
    }

    /// Returns the keys that others have written before `version`, although they had no value then.
    /// A condition cannot see a put that was deleted again.
    private func written(among keys: [Bytes], before version: Timestamp) async throws -> Set<Bytes>
    {
        guard let first = keys.min(), let last = keys.max(), !isPlanted(.undoMissesDeletedWrite)
        else { return [] }
        let extent = KeyInterval(lower: first, upper: KeyInterval(only: last).upper)
        let runs = LiveRun.changes(
            [.values, .rangeDeletions], of: extent, after: present, through: version.previous,
            in: subject)
        var (items, ranges) = (RunMerge(runs, upTo: extent.upper), [KeyInterval]())
        let wanted = Set(keys)
        while let key = try await items.nextKey() {
            while let (item, _) = try await items.take(key) {
                if case .deleteRange(let end) = item.content {
                    ranges.append(KeyInterval(lower: key, upper: end))
                } else if wanted.contains(key),
                    !ownItems.contains(.init(key, at: item.version, .delete))
                {
                    ranges.append(KeyInterval(only: key))
                }
            }
        }
        return wanted.filter(ranges.merged().covers)
    }

    /// Moves the restored messages of queues to keys at which running workers find them.
    mutating func returnMessages(among steps: some Sequence<UndoStep>) async throws {
        guard subject.safeguards.holds.isEmpty else { return }
        for step in steps {
            guard let message = step.before, let key = QueueKeys.returned(step.key),
                case .version(let version) = condition(of: step),
                ownVersions.contains(version) || step.state == .reversed(version)
            else { continue }
            _ = try await commit(
                Transaction(
                    conditions: [KeyCondition(key: step.key, condition: .version(version))],
                    then: [
                        operation(setting: step.key, to: nil), operation(setting: key, to: message),
                    ]))
        }
    }
}
