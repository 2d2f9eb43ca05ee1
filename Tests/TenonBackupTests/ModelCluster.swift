import TenonAudit
import TenonClient
import TenonCore
import TenonKV
import TenonSimulator
import TenonStore
import TenonWire

@testable import TenonBackup

/// A cluster with a real state machine for each keyspace, and plain dictionaries as the truth.
actor ModelCluster: UndoCluster {
    typealias Content = [Bytes: StateReader.Record]

    private struct Space {
        var name: String
        var store: Store
        var machine: StateMachine
        var borders: [Bytes] = [""]
        var droppedAt: Timestamp?
        var changes: [(keys: KeyInterval, version: Timestamp)] = []
    }

    private var random: SeededGenerator
    private var spaces: [KeyspaceID: Space] = [:]
    /// The versions at which the removed keyspaces were dropped.
    private var ends: [KeyspaceID: Timestamp] = [:]
    private var nextKeyspace = KeyspaceID.default
    private var content: [KeyspaceID: Content] = [:]
    private var cluster: ClusterID
    private var epoch = Epoch.first
    /// The content after each write.
    private(set) var history: [(version: Timestamp, content: [KeyspaceID: Content])] = []
    private(set) var now = Timestamp(WallTime(milliseconds: 1_700_000_000_000))
    private(set) var record: BackupRecord?
    /// A key whose tablet stops answering after a number of further pages.
    private var outage: (key: Bytes, pages: Int)?
    /// The keys that were named as borders, and the requests for values that began at one of them.
    private var namedBorders: Set<Bytes> = []
    private(set) var walksFromBorders = 0
    /// The tablets that were asked for values, and the number from which they answer.
    private var meeting: (tablets: Set<TabletID>, count: Int) = ([], 0)
    /// The number of requests for pages.
    private(set) var pages = 0
    private var skipsItem = false
    private var hasClients = true
    /// The version of each key's last put in the keyspace `default`.
    private var versions: [Bytes: Timestamp] = [:]
    /// The writes of other clients that come just before the next commits of an undo.
    private var races: [[[Operation]]] = []
    /// The number of further commits after which an undo loses its connection.
    private var commitsLeft = Int.max
    private(set) var notices: [UndoNotice] = []
    private var encryption: EncryptionPlan?
    private var keys: [KeyRecord] = []
    private(set) var custody = KeyCustody()
    private var isHeld = false
    private var awaitsApproval = false
    private var showsRules = true
    private(set) var audit: [AuditLog.Stored] = []

    /// The number of writes before the cluster's upgrade.
    private let oldWrites: Int
    /// The pages of expiries that have followed the order of keys.
    private(set) var orderedExpiryPages = 0

    init(seed: UInt64, oldWrites: Int = 400) {
        self.oldWrites = oldWrites
        random = SeededGenerator(seed: seed)
        cluster = ClusterID(high: 1, low: seed)
    }

    // MARK: Events

    func create(_ name: String) throws {
        var configuration = StoreConfiguration()
        // Small steps, so that a few keys need many pages.
        (configuration.blockBytes, configuration.scanStepsMax) = (512, 16)
        configuration.tableBytesMax = 4 << 10
        let store = try Store.open(
            fileSystem: SimulatedDisk(seed: 1), directory: "/data/tablet",
            configuration: configuration, cache: BlockCache(bytesMax: 1 << 10))
        let machine = try StateMachine(store: store, tablet: TabletID(2), bounds: .everything)
        spaces[nextKeyspace] = Space(name: name, store: store, machine: machine)
        nextKeyspace = nextKeyspace.next
    }

    /// Drops a keyspace, which stays in the directory until ``remove(_:)``.
    func drop(_ name: String) {
        wait(.milliseconds(100))
        for (id, space) in spaces where space.name == name {
            spaces[id]?.droppedAt = space.droppedAt ?? now
        }
    }

    func remove(_ name: String) {
        drop(name)
        for (id, space) in spaces where space.name == name { ends[id] = space.droppedAt }
        spaces = spaces.filter { $0.value.name != name }
    }

    /// Gives each keyspace a new key. The first call turns encryption on.
    func rotateKeys(only: KeyspaceID? = nil) {
        encryption = encryption ?? EncryptionPlan(cipher: .aes256GCM)
        for keyspace in [.directory, .audit] + spaces.keys.sorted()
        where keyspace == only ?? keyspace {
            let material = (0..<32).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            keys.append(
                KeyRecord(
                    id: (keys.last?.id ?? .plain).next, cipher: .aes256GCM, keyspace: keyspace,
                    material: Secret(Bytes(material))))
        }
    }

    func exportKeys() -> [KeyRecord] {
        for place in keys.indices { keys[place].isExported = true }
        return keys
    }

    func setRecipient(_ recipient: RecoveryRecipient, generation: UInt64) {
        custody.recipient = recipient
        custody.recipient?.generation = generation
    }

    /// Recovers from a node that has missed all later keys, drops and destructions.
    func recover(withKeys known: [KeyRecord]) throws {
        keys = known
        encryption?.destructions = []
        for id in spaces.keys { spaces[id]?.droppedAt = nil }
        try recover()
    }

    func destroy(_ name: String) {
        drop(name)
        for (id, space) in spaces where space.name == name {
            encryption?.destructions.append(EncryptionPlan.Deed(id, name: name, generation: 1))
            keys.removeAll { $0.keyspace == id }
        }
    }

    func addAuditRecords(_ count: Int) {
        for _ in 0..<count {
            audit.append(
                AuditLog.Stored(
                    number: lastAuditNumber().map { $0 + 1 } ?? 1,
                    bytes: Bytes("event \(random.next())")))
        }
    }

    /// Returns the keyspaces that had data at a version.
    func keyspaces(at version: Timestamp) -> Set<KeyspaceID> {
        let used = history.last { $0.version <= version }?.content ?? [:]
        return Set(used.keys).filter { version < ends[$0] ?? spaces[$0]?.droppedAt ?? .newest }
    }

    func stop(at key: Bytes?, after pages: Int = 0) { outage = key.map { ($0, pages) } }
    func holdValues(untilAskedAtOnce tablets: Int) { meeting = ([], tablets) }
    func split(at borders: [Bytes]) { spaces[.default]?.borders = [""] + borders }
    func stopClients() { hasClients = false }
    func race(with writes: [[Operation]]...) { races = writes }
    func disconnect(afterCommits count: Int) { commitsLeft = count }
    func skipAnItem(_ skips: Bool) { skipsItem = skips }
    func wait(_ span: TimeSpan) { now = Timestamp(now.wallTime.later(by: span)) }

    func stepBack(_ span: TimeSpan) { now = now.earlier(by: span) }

    /// Begins a new epoch, as after `tenon recover`.
    func recover() throws {
        epoch = epoch.next
        try write(5)
    }

    /// Writes the memtables to tables, whose sizes a replica can measure.
    func flush() throws {
        for space in spaces.values {
            space.store.freezeMemtable(flush: try space.machine.prepareFlush(configuration: ""))
            while let job = space.store.nextJob() {
                var progress = try job.runSlice()
                while case .more = progress { progress = try job.runSlice() }
                if case .finished(let result) = progress {
                    space.store.install(result)
                } else {
                    space.store.queueForManifest(job)
                }
            }
            space.machine.flushFinished()
        }
    }

    func forgetHistory() throws {
        for id in spaces.keys { try apply(.raiseHistoryFloor(to: now), to: id) }
    }

    func write(_ count: Int) throws {
        for _ in 0..<count {
            guard let id = spaces.keys.sorted().randomElement(using: &random) else { return }
            var steps = (0...random.below(3)).map { _ in operation() }
            // A write must survive a deletion of its own version.
            if case .deleteRange(let key, _) = steps.last {
                steps.append(.put(key: key, value: "survivor", condition: .none))
            }
            try write(steps, to: id)
            if random.below(150) == 0, spaces[id]?.borders.count ?? 0 < 6 { split(id) }
        }
    }

    func write(_ steps: [Operation], to id: KeyspaceID) throws {
        try apply(.transaction(Transaction(conditions: [], then: steps)), to: id)
        for step in steps {
            let keys = step.key.map { KeyInterval(lower: $0, upper: $0.successor) } ?? .everything
            spaces[id]?.changes.append((keys, now))
        }
        for step in steps { follow(step, in: &content[id, default: [:]]) }
        for key in steps.compactMap(\.key) where id == .default { versions[key] = now }
        history.append((now, content))
    }

    /// Deletes the values of the keyspace `default` that are due, as its leader would.
    func expire() throws {
        let due = content[.default, default: [:]].values.compactMap { record -> Expiry? in
            guard let due = record.due, due <= now, let version = versions[record.key] else {
                return nil
            }
            return Expiry(
                due: due, recordedAt: version, place: 0, key: record.key, version: version)
        }
        try apply(.expire(due.sorted { $0.key < $1.key }), to: .default)
        for expiry in due { content[.default]?[expiry.key] = nil }
        history.append((now, content))
    }

    private func key() -> Bytes { Bytes("k\(random.below(120))") }

    private func operation() -> Operation {
        let (key, value) = (key(), Bytes(String(repeating: "\(random.next())", count: 8)))
        switch random.below(40) {
        case 0: return .deleteRange(from: key, to: random.below(9) == 0 ? nil : key.prefixSuccessor)
        case 1...6: return .delete(key: key, condition: .none)
        case 7...14: return .putExpiring(key: key, value: value, lifetime: .days(9))
        default: return .put(key: key, value: value, condition: .none)
        }
    }

    private func follow(_ step: Operation, in content: inout Content) {
        switch step {
        case .put(let key, let value, _): content[key] = .init(key: key, value: value)
        case .putExpiring(let key, let value, let lifetime):
            content[key] = .init(
                key: key, value: value, due: Timestamp(now.wallTime.later(by: lifetime)))
        case .deleteRange(let from, let to):
            content = content.filter { !KeyInterval(lower: from, upper: to).contains($0.key) }
        default: step.key.map { content[$0] = nil }
        }
    }

    private func split(_ id: KeyspaceID) {
        let borders = Set((spaces[id]?.borders ?? []) + [key()])
        spaces[id]?.borders = borders.sorted()
    }

    private func apply(_ operation: Operation, to id: KeyspaceID) throws {
        guard let machine = spaces[id]?.machine else { return }
        wait(.milliseconds(100))
        // The cluster is upgraded after a while, so its tables have both forms of range deletions.
        var batch = CommandBatchBuilder(
            clusterVersion: history.count < oldWrites ? .first : .newest)
        batch.append(Bytes(Command(operation: operation).encoded()))
        let entry = Entry(
            index: machine.appliedIndex.next, term: Term(1), kind: .commands,
            payload: batch.finish(base: now))
        let reads = ReadSet(KeyRead.all(of: entry))
        while machine.appliedIndex < entry.index {
            if case .needs(let read) = try machine.apply(entry, reads: reads) {
                reads.add(try read.run())
            }
        }
    }

    func content(of id: KeyspaceID, at version: Timestamp) -> [StateReader.Record] {
        (history.last { $0.version <= version }?.content[id] ?? [:]).values.sorted {
            $0.key < $1.key
        }
    }

    // MARK: UndoCluster

    func commit(_ transaction: Transaction, in keyspace: String) throws -> Timestamp? {
        for steps in races.isEmpty ? [] : races.removeFirst() { try write(steps, to: .default) }
        guard commitsLeft > 0 else { throw TenonError(.unavailable, .notApplied, "no leader") }
        precondition(transaction.operationCount <= Limits.transactionOperationsMax)
        commitsLeft -= 1
        let found = values(of: transaction.conditions.map(\.key), in: keyspace)
        guard zip(transaction.conditions, found).allSatisfy({ $0.condition.holds(of: $1) }) else {
            return nil
        }
        try write(transaction.then, to: .default)
        return now
    }

    func values(of keys: [Bytes], in keyspace: String) -> [StoredValue?] {
        keys.map { key in
            content[.default]?[key].map {
                StoredValue(bytes: $0.value, version: versions[key] ?? now)
            }
        }
    }

    func hold(_ isHeld: Bool, since version: Timestamp, in keyspace: String) {}
    func announce(_ notice: UndoNotice) { notices.append(notice) }

    // MARK: BackupSource

    func describe(notBefore version: Timestamp) -> Directory {
        let ids = spaces.keys.sorted()
        var directory = Directory(
            version: now, nodes: [.init(id: NodeID(1), name: "n1", address: "a:1", locality: "")],
            keyspaces: ids.map { Directory.Keyspace(id: $0, name: spaces[$0]?.name ?? "") },
            tablets: ids.flatMap(tablets))
        (directory.cluster, directory.epoch, directory.logic) = (
            cluster, epoch, ClusterLogic(.newest)
        )
        directory.drops = ids.compactMap { id in
            spaces[id]?.droppedAt.map { KeyspaceDrop(of: id, at: $0) }
        }
        (directory.encryption, directory.custody) = (encryption, custody)
        if isHeld { directory.safeguards[.default].holds = ["case"] }
        if awaitsApproval { directory.safeguards.persons = ["alice", "bob"] }
        directory.keyspaces.append(Directory.Keyspace(id: .audit, name: AuditKeys.keyspace))
        directory.tablets.append(
            TabletDescriptor(
                id: TabletID(9), keyspace: .audit, generation: .first, lower: "", upper: nil))
        return directory
    }

    private func tablets(of id: KeyspaceID) -> [TabletDescriptor] {
        let borders = spaces[id]?.borders ?? []
        return borders.indices.map { place in
            TabletDescriptor(
                id: TabletID(UInt64(id.rawValue) * 100 + UInt64(place)), keyspace: id,
                generation: Generation(UInt64(borders.count)), lower: borders[place],
                upper: borders.dropFirst(place + 1).first
            )
        }
    }

    func activity(of node: NodeID) -> NodeActivity {
        wait(.milliseconds(200))
        let replicas = spaces.flatMap { id, space in
            tablets(of: id).map { tablet in
                let last = space.changes.last { !$0.keys.clipped(to: tablet.keys).isEmpty }
                return NodeActivity.Replica(
                    of: tablet.id, tablet.generation, lastVersion: space.machine.lastVersion,
                    lastChange: last?.version ?? .zero, members: [node])
            }
        }
        return NodeActivity(at: now, replicas)
    }

    func accessRules() -> AccessRules? { showsRules ? .founding : nil }
    func denyRules() { showsRules = false }
    func backupKeys() throws -> [KeyRecord] {
        guard !awaitsApproval else { throw TenonError(.denied, .notApplied, "no approval") }
        return keys
    }
    func note(_ place: BackupPlace) { custody.places = [place] }
    func placeHold() { isHeld = true }
    func requireApproval() { awaitsApproval = true }
    func lastAuditNumber() -> UInt64? { audit.last?.number ?? 0 }

    func auditRecords(from number: UInt64) -> [AuditLog.Stored] {
        Array(audit.filter { $0.number >= number }.prefix(3))
    }

    func send(_ order: BackupOrder) -> Timestamp {
        switch order {
        case .begin(let new), .progress(let new): record = new
        case .end: record = nil
        }
        return now
    }

    func backupPage(_ request: BackupRequest, of id: KeyspaceID) async throws(TenonError)
        -> BackupPage
    {
        pages += 1
        if request.subject == .values,
            let tablet = tablets(of: id).last(where: { $0.lower <= request.keys.lower })
        {
            meeting.tablets.insert(tablet.id)
            while meeting.tablets.count < meeting.count, !Task.isCancelled { await Task.yield() }
        }
        do {
            // Clients write and tablets split between any two pages.
            if ![.present, .middle].contains(request.subject), hasClients, random.below(8) == 0 {
                try write(1)
            }
            return try page(request, of: id)
        } catch {
            throw error as? TenonError ?? TenonError(.invalid, .notApplied, "\(error)")
        }
    }

    private func page(_ request: BackupRequest, of id: KeyspaceID) throws -> BackupPage {
        guard let machine = spaces[id]?.machine,
            spaces[id]?.droppedAt ?? .newest > record?.heldFrom ?? .zero,
            let tablet = tablets(of: id).last(where: { $0.lower <= request.keys.lower })
        else { throw TenonError(.unavailable, .notApplied, "no tablet") }
        if let (key, pages) = outage, tablet.keys.contains(key) {
            guard pages > 0 else { throw TenonError(.unavailable, .notApplied, "no majority") }
            outage?.pages -= 1
        }
        if request.subject == .present || request.through > machine.lastVersion {
            try apply(.raiseHistoryFloor(to: .zero), to: id)
        }
        var part = request
        part.keys = request.keys.clipped(to: tablet.keys)
        let blocks = PinnedBlocks()
        while true {
            switch try machine.backupPage(part, blocks: blocks) {
            case .needs(let read): blocks.add(try read.run())
            case .ready(.failure(let error)):
                throw TenonError(.historyGone, .notApplied, "\(error)")
            case .ready(.success(var page)):
                if request.subject == .expiries, page.next != nil, page.position == nil {
                    orderedExpiryPages += 1
                }
                if page.next == nil, part.keys != request.keys { page.next = tablet.upper }
                if skipsItem, request.subject == .values { page.items = page.items.dropLast() }
                page.present = now
                if request.subject == .borders { namedBorders.formUnion(page.items.map(\.key)) }
                if request.subject == .values, namedBorders.contains(request.keys.lower) {
                    walksFromBorders += 1
                }
                return try BackupPage(decoding: page.encoded())
            }
        }
    }
}
