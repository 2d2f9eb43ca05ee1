internal import TenonCore

/// The writes that ran and their outcomes, so that a repeated write runs only once (Rule S3).
///
/// The table forgets an outcome in three cases:
/// 1. The client's low-water mark passes the write.
/// 2. The *session window* ends: the write was first issued too long ago in the log's time.
/// 3. The table is full, and the write is the oldest.
///
/// In cases 2 and 3, the table raises the *session floor* above the first issue of the forgotten
/// write. A repetition is then refused as expired, so the write cannot run again. The table keeps a
/// client's mark until the floor has passed the client's latest write.
///
/// The table depends only on the applied entries, so all replicas forget the same writes.
struct SessionTable {
    /// The table's decision about a write.
    enum Verdict {
        /// The write is new. The caller runs the write, then calls
        /// ``SessionTable/record(_:for:client:at:bytes:)``, or ``SessionTable/forgo(_:client:)`` if
        /// the write had no effect.
        case run(client: Int)
        /// The write already ran, with this outcome. `bytes` is the encoded size of the outcome.
        case answered(Outcome, bytes: Int)
        /// The write is below its client's low-water mark: the client no longer waits for the
        /// write, which may never have run.
        case duplicate
        /// The write was first issued below the session floor. The table no longer knows whether
        /// the write ran.
        case expired
        /// The write was first issued too far in the future: the client's clock or request is
        /// wrong.
        case ahead
    }

    /// A write that ran, with its outcome.
    struct Record {
        var sequence: SequenceNumber
        var firstIssue: Timestamp
        var version: Timestamp
        var outcome: Outcome
        /// The size that counts towards ``StateMachine/Configuration/sessionBytesMax``.
        var bytes: Int
        /// Whether a flush has written the record.
        var isStored: Bool

        /// The verdict about a repetition of the write.
        var verdict: Verdict {
            .answered(outcome, bytes: bytes - SessionTable.recordOverheadBytes)
        }
    }

    /// A client and its records, sorted by sequence number. Records before `head` are removed.
    struct Client {
        var id: ClientID
        /// The client's low-water mark. The client no longer waits for any earlier write.
        var mark: SequenceNumber
        /// The latest first issue of the client's writes. When the session floor passes this time,
        /// the table removes the client with its mark.
        var latestIssue: Timestamp
        var records: [Record] = []
        var head = 0
        /// The size of the living records.
        var bytes = 0
        /// Whether the store has a row for this client.
        var isStored = false
        /// Whether the client or one of its records has changed since a flush wrote them.
        var isChanged = false
        /// Whether the client's slot is in ``SessionTable/changed``.
        var isListed = false
        /// False for a free slot.
        var isLiving = true

        var living: ArraySlice<Record> { records[head...] }

        /// Returns the index of `sequence` in `records`, or the index at which to insert a new
        /// record.
        /// - Complexity: O(log n), or O(1) at either end.
        func place(of sequence: SequenceNumber) -> Int {
            guard head < records.count, records[records.count - 1].sequence >= sequence else {
                return records.count
            }
            guard records[head].sequence < sequence else { return head }
            var (low, high) = (head, records.count - 1)
            while low < high {
                let middle = (low + high) / 2
                if records[middle].sequence < sequence { low = middle + 1 } else { high = middle }
            }
            return low
        }
    }

    /// A row of the store that the next flush deletes.
    enum Removal {
        case record(ClientID, SequenceNumber)
        case client(ClientID)
    }

    /// The settings that bound this table.
    let bounds: StateMachine.Configuration
    /// The session floor. Unknown writes that were first issued earlier are refused.
    var floor: Timestamp
    var clients: [Client] = []
    var removals: [Removal] = []
    /// The slots of clients that changed since a flush wrote them. Some of these clients may be
    /// removed already.
    var changed: [Int] = []
    /// The number of records that no flush has written.
    var unstoredCount = 0
    private var slots: [ClientID: Int] = [:]
    /// The slot of the last admitted write. The writes of a client mostly come in runs.
    private var lastSlot = 0
    private var freeSlots: [Int] = []
    private var recordAges = Heap<SessionAge>()
    private var clientAges = Heap<SessionAge>()
    private(set) var recordCount = 0
    private(set) var recordBytes = 0
    var clientCount: Int { slots.count }
    /// Whether the table is at least half full.
    var isCrowded: Bool {
        max(recordCount, clientCount) > bounds.sessionsMax / 2
            || recordBytes > bounds.sessionBytesMax / 2
    }

    /// The time by which a new write may be ahead in a crowded table.
    private static let crowdedAheadMax = TimeSpan.seconds(5)

    /// The size of a record besides its outcome: its share of the arrays and queues.
    static let recordOverheadBytes = 128

    init(bounds: StateMachine.Configuration, floor: Timestamp) {
        self.bounds = bounds
        self.floor = floor
    }

    // MARK: a write arrives

    /// Decides whether a write runs.
    ///
    /// - Parameter version: the version that the write would get, which is the log's time.
    /// - Complexity: at most one hash lookup if the write is the client's newest.
    mutating func admit(_ session: Session, at version: Timestamp, limitsLead: Bool) -> Verdict {
        if session.firstIssue > version, isTooEarly(session, at: version, limitsLead: limitsLead) {
            reached(.sessionAhead)
            return .ahead
        }
        let isLastClient =
            lastSlot < clients.count && clients[lastSlot].isLiving
            && clients[lastSlot].id == session.client
        guard let slot = isLastClient ? lastSlot : slots[session.client] else {
            guard session.firstIssue >= floor || isPlanted(.expiredSessionRuns) else {
                return .expired
            }
            guard session.sequence >= session.lowWaterMark else { return .duplicate }
            return .run(client: addClient(session))
        }
        lastSlot = slot
        raiseMark(of: slot, to: session.lowWaterMark)
        if session.sequence < clients[slot].mark { return .duplicate }
        if isPlanted(.sessionKeptAsHighestSequence), let last = clients[slot].living.last,
            session.sequence < last.sequence
        {
            return last.verdict
        }
        let place = clients[slot].place(of: session.sequence)
        if place < clients[slot].records.count,
            clients[slot].records[place].sequence == session.sequence
        {
            reached(.sessionAnsweredAgain)
            return clients[slot].records[place].verdict
        }
        let isExpired = session.firstIssue < floor && !isPlanted(.expiredSessionRuns)
        return isExpired ? .expired : .run(client: slot)
    }

    /// A table full of future writes would raise its floor above all present ones (Rule Q6).
    @inline(__always)
    private func isTooEarly(_ session: Session, at version: Timestamp, limitsLead: Bool) -> Bool {
        if session.firstIssue > version.later(by: bounds.sessionAheadMax) { return true }
        return limitsLead && isCrowded && !isPlanted(.sessionsUnshared)
            && session.firstIssue > version.later(by: Self.crowdedAheadMax)
            && !hasOutcome(of: TransactionID(session))
    }

    /// Whether the table has the outcome of this write.
    func hasOutcome(of id: TransactionID) -> Bool {
        guard let slot = slots[id.client] else { return false }
        let place = clients[slot].place(of: id.sequence)
        return place < clients[slot].records.count
            && clients[slot].records[place].sequence == id.sequence
    }

    /// Stores the outcome of a write that ran. Then removes the oldest records until the table is
    /// within its bounds. The new record can be among them.
    mutating func record(
        _ outcome: Outcome, for session: Session, client slot: Int, at version: Timestamp,
        bytes: Int
    ) {
        let record = Record(
            sequence: session.sequence, firstIssue: session.firstIssue, version: version,
            outcome: outcome, bytes: bytes + SessionTable.recordOverheadBytes, isStored: false)
        clients[slot].latestIssue = max(clients[slot].latestIssue, session.firstIssue)
        noteChange(of: slot)
        insert(record, client: slot)
        keepBounds()
    }

    /// Notes that an admitted write did not run. The table keeps the client but no outcome, so a
    /// later copy of the write is decided again.
    mutating func forgo(_ session: Session, client slot: Int) {
        clients[slot].latestIssue = max(clients[slot].latestIssue, session.firstIssue)
        noteChange(of: slot)
        keepBounds()
    }

    /// Raises the session floor to the beginning of the session window that ends at `logTime`.
    mutating func advance(to logTime: Timestamp) {
        raiseFloor(to: logTime.earlier(by: bounds.sessionWindow))
    }

    /// Adds the sessions of a merge's source. The higher floor and the higher marks count.
    mutating func join(_ copy: SessionCopy) {
        raiseFloor(to: copy.floor)
        for other in copy.clients where other.latestIssue >= floor {
            let slot =
                slots[other.id]
                ?? addClient(Client(id: other.id, mark: other.mark, latestIssue: other.latestIssue))
            clients[slot].latestIssue = max(clients[slot].latestIssue, other.latestIssue)
            noteChange(of: slot)
            raiseMark(of: slot, to: other.mark)
            for write in other.writes
            where write.firstIssue >= floor && write.sequence >= clients[slot].mark {
                join(write, client: slot)
            }
        }
        keepBounds()
    }

    /// Joins the outcome of a further part with the outcome of a write that the table has.
    mutating func extend(_ session: Session, by outcome: Outcome, at version: Timestamp) {
        guard let slot = slots[session.client] else { return }
        noteChange(of: slot)
        // The join keeps the later first issue, which is that of the record.
        let part = SessionCopy.Write(
            sequence: session.sequence, firstIssue: .zero, version: version, outcome: outcome)
        join(part, client: slot)
        keepBounds()
    }

    private mutating func join(_ write: SessionCopy.Write, client slot: Int) {
        var (outcome, firstIssue) = (write.outcome, write.firstIssue)
        let place = clients[slot].place(of: write.sequence)
        if let own = clients[slot].records[place...].first, own.sequence == write.sequence {
            (outcome, firstIssue) = (
                own.outcome.joined(with: outcome), max(own.firstIssue, firstIssue)
            )
            removeRecord(at: place, client: slot)
        }
        let record = Record(
            sequence: write.sequence, firstIssue: firstIssue, version: write.version,
            outcome: outcome.compacted(),
            bytes: outcome.encoded().count + SessionTable.recordOverheadBytes, isStored: false)
        insert(record, client: slot)
    }

    // MARK: forgetting

    private mutating func raiseMark(of slot: Int, to mark: SequenceNumber) {
        guard mark > clients[slot].mark else { return }
        clients[slot].mark = mark
        noteChange(of: slot)
        while clients[slot].head < clients[slot].records.count,
            clients[slot].records[clients[slot].head].sequence < mark
        {
            removeRecord(at: clients[slot].head, client: slot)
        }
    }

    private mutating func keepBounds() {
        while recordCount > bounds.sessionsMax || recordBytes > bounds.sessionBytesMax {
            guard let oldest = oldestRecord() else { return }
            raiseFloor(to: oldest.time.next)
        }
        while clientCount > bounds.sessionsMax {
            guard let oldest = oldestClient() else { return }
            raiseFloor(to: oldest.time.next)
        }
    }

    /// Raises the floor on behalf of a running write, at most to the write's first issue. The
    /// write's client must stay, because the caller still has to record the outcome.
    mutating func raiseFloor(to newFloor: Timestamp, by session: Session?) {
        if let session, let slot = slots[session.client] {
            clients[slot].latestIssue = max(clients[slot].latestIssue, session.firstIssue)
            noteChange(of: slot)
        }
        raiseFloor(to: min(newFloor, session?.firstIssue ?? newFloor))
    }

    private mutating func raiseFloor(to newFloor: Timestamp) {
        guard newFloor > floor else { return }
        floor = newFloor
        // Younger dead elements stay, because the rebuild of the heap removes them at less cost.
        while let oldest = recordAges.first, oldest.time < floor {
            recordAges.removeFirst()
            guard isLiving(record: oldest) else { continue }
            let place = clients[oldest.slot].place(of: SequenceNumber(oldest.low))
            removeRecord(at: place, client: oldest.slot)
        }
        while let oldest = oldestClient(), oldest.time < floor {
            clientAges.removeFirst()
            removeClient(oldest.slot)
        }
    }

    /// Returns the record that the table forgets next. Drops dead elements before this record.
    private mutating func oldestRecord() -> SessionAge? {
        while let first = recordAges.first {
            if isLiving(record: first) { return first }
            recordAges.removeFirst()
        }
        return nil
    }

    private func isLiving(record element: SessionAge) -> Bool {
        let slot = element.slot
        guard clients[slot].isLiving else { return false }
        let place = clients[slot].place(of: SequenceNumber(element.low))
        // Another client may use the slot now. After a merge, two records can share a version.
        return place < clients[slot].records.count
            && clients[slot].records[place].version.rawValue == element.high
            && clients[slot].records[place].firstIssue == element.time
    }

    /// Returns the client that the table forgets next: its latest write is the oldest. An element
    /// keeps the time of its push. If the client has written since, this function pushes a new
    /// element and continues.
    private mutating func oldestClient() -> SessionAge? {
        while let first = clientAges.first {
            let client = clients[first.slot]
            let isSame = client.id.high == first.high && client.id.low == first.low
            if client.isLiving && isSame && client.latestIssue == first.time { return first }
            clientAges.removeFirst()
            if client.isLiving && isSame { push(client, at: first.slot) }
        }
        return nil
    }

    private mutating func push(_ client: Client, at slot: Int) {
        clientAges.insert(
            SessionAge(
                time: client.latestIssue, high: client.id.high, low: client.id.low, slot: slot))
    }

    // MARK: the table itself

    private mutating func addClient(_ session: Session) -> Int {
        let slot = addClient(
            Client(
                id: session.client, mark: session.lowWaterMark, latestIssue: session.firstIssue))
        noteChange(of: slot)
        return slot
    }

    private mutating func noteChange(of slot: Int) {
        clients[slot].isChanged = true
        guard !clients[slot].isListed else { return }
        clients[slot].isListed = true
        changed.append(slot)
    }

    /// Adds a client that is not in the table, and returns its slot.
    mutating func addClient(_ client: Client) -> Int {
        precondition(slots[client.id] == nil, "client \(client.id) twice in a session table")
        let slot = freeSlots.popLast() ?? clients.count
        if slot == clients.count {
            clients.append(client)
        } else {
            let isListed = clients[slot].isListed
            clients[slot] = client
            clients[slot].isListed = isListed
        }
        slots[client.id] = slot
        push(client, at: slot)
        return slot
    }

    func slot(of client: ClientID) -> Int? { slots[client] }

    private mutating func removeClient(_ slot: Int) {
        let client = clients[slot]
        precondition(
            client.living.isEmpty, "client \(client.id) goes before \(client.living.count) records")
        if client.isStored { removals.append(.client(client.id)) }
        slots[client.id] = nil
        clients[slot].isLiving = false
        clients[slot].records = []
        clients[slot].head = 0
        freeSlots.append(slot)
    }

    /// Inserts a record in the order of sequence numbers.
    mutating func insert(_ record: consuming Record, client slot: Int) {
        let place = clients[slot].place(of: record.sequence)
        recordCount += 1
        recordBytes += record.bytes
        clients[slot].bytes += record.bytes
        if !record.isStored { unstoredCount += 1 }
        recordAges.insert(
            SessionAge(
                time: record.firstIssue, high: record.version.rawValue,
                low: record.sequence.rawValue, slot: slot))
        if place == clients[slot].records.count {
            // The common case: an append is several times cheaper than an insertion.
            clients[slot].records.append(record)
        } else {
            clients[slot].records.insert(record, at: place)
        }
        // The heap is rebuilt when most elements are dead, so each push pays a constant share.
        if recordAges.count > 2 * recordCount + 1_024 {
            var ages = exchange(&recordAges, with: Heap<SessionAge>())
            ages.removeAll { !isLiving(record: $0) }
            recordAges = ages
        }
    }

    private mutating func removeRecord(at place: Int, client slot: Int) {
        recordCount -= 1
        let bytes = clients[slot].records[place].bytes
        recordBytes -= bytes
        clients[slot].bytes -= bytes
        if clients[slot].records[place].isStored {
            let sequence = clients[slot].records[place].sequence
            removals.append(.record(clients[slot].id, sequence))
        } else {
            unstoredCount -= 1
        }
        guard place == clients[slot].head else {
            clients[slot].records.remove(at: place)
            return
        }
        // The common case: the mark passes the first record. The array shrinks when half of its
        // records are removed.
        clients[slot].head += 1
        if clients[slot].head == clients[slot].records.count {
            clients[slot].records.removeAll(keepingCapacity: true)
            clients[slot].head = 0
        } else if clients[slot].head * 2 >= clients[slot].records.count {
            clients[slot].records.removeFirst(clients[slot].head)
            clients[slot].head = 0
        }
    }
}

extension Timestamp {
    /// Returns the timestamp that is `span` of wall time later; at most ``newest``.
    func later(by span: TimeSpan) -> Timestamp {
        let steps = Timestamp(WallTime(milliseconds: span.nanoseconds / 1_000_000)).rawValue
        let (sum, overflow) = rawValue.addingReportingOverflow(steps)
        return overflow ? .newest : Timestamp(sum)
    }
}
