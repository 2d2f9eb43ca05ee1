import TenonCore
import TenonLog
import TenonRaft
import TenonSimulator
import Testing

@testable import TenonNodeLoop
@testable import TenonPeerWire
@testable import TenonNode

@Suite struct `Records on their way to the log` {
    private let tablet = TabletID(2)
    private let replica = ReplicaID(1)

    private func entries(_ indexes: ClosedRange<UInt64>, bytes: Int = 1_000) -> LogRecord {
        .entries(
            tablet: tablet, replica: replica,
            entries: indexes.map {
                Entry(
                    index: LogIndex($0), term: Term(1), kind: .commands,
                    payload: [UInt8](repeating: UInt8($0), count: bytes))
            })
    }

    private func trim(_ index: UInt64) -> LogRecord {
        .trim(tablet: tablet, replica: replica, through: LogIndex(index), term: Term(1))
    }

    private let hardState = LogRecord.hardState(
        tablet: TabletID(2), replica: ReplicaID(1), HardState(term: Term(1), vote: ReplicaID(1)))

    /// The indexes of all entries in `records`, in order.
    private func indexes(_ records: [LogRecord]) -> [UInt64] {
        records.flatMap { record -> [UInt64] in
            guard case .entries(_, _, let entries) = record else { return [] }
            return entries.map(\.index.rawValue)
        }
    }

    private func tickets(_ batch: RecordBatch) -> [UInt64] {
        batch.completions.map { ticket in
            if case .persisted(let write) = ticket.event { write.rawValue } else { 0 }
        }
    }

    @Test func `what fits is taken as one`() {
        var batch = RecordBatch()
        batch.append(
            [hardState, entries(1...3)], completing: [(tablet, .persisted(WriteTicket(1)))])
        batch.append([entries(4...5)], completing: [(tablet, .persisted(WriteTicket(2)))])
        let taken = batch.takeFirst(bytesMax: 1 << 20)
        #expect(indexes(taken.records) == [1, 2, 3, 4, 5])
        #expect(tickets(taken) == [1, 2])
        #expect(batch.isEmpty)
    }

    @Test func `what is too much is taken piece by piece, a ticket with its last record`() throws {
        var batch = RecordBatch()
        batch.append(
            [hardState, entries(1...3)], completing: [(tablet, .persisted(WriteTicket(1)))])
        batch.append([entries(4...9)], completing: [(tablet, .persisted(WriteTicket(2)))])
        batch.append([entries(10...10)], completing: [(tablet, .persisted(WriteTicket(3)))])
        var found: [(indexes: [UInt64], tickets: [UInt64])] = []
        while !batch.isEmpty {
            let taken = batch.takeFirst(bytesMax: 2_500)
            #expect(!taken.records.isEmpty)
            found.append((indexes(taken.records), tickets(taken)))
        }
        #expect(found.flatMap(\.indexes) == Array(1...10))
        #expect(found.allSatisfy { $0.indexes.count <= 2 })
        for (ticket, last) in [(UInt64(1), UInt64(3)), (2, 9), (3, 10)] {
            let piece = try #require(found.firstIndex { $0.tickets.contains(ticket) })
            let durable = found[...piece].flatMap(\.indexes)
            #expect(durable.contains(last), "ticket \(ticket)")
        }
        #expect(found.flatMap(\.tickets) == [1, 2, 3])
    }

    @Test func `an entry over the bound is taken alone`() {
        var batch = RecordBatch()
        batch.append(
            [entries(1...2, bytes: 9_000)], completing: [(tablet, .persisted(WriteTicket(1)))])
        #expect(indexes(batch.takeFirst(bytesMax: 100).records) == [1])
        let second = batch.takeFirst(bytesMax: 100)
        #expect(indexes(second.records) == [2] && tickets(second) == [1])
        #expect(batch.isEmpty)
    }

    @Test func `a ticket without records of its own is not lost`() {
        var batch = RecordBatch()
        batch.append([], completing: [(tablet, .persisted(WriteTicket(1)))])
        #expect(tickets(batch.takeFirst(bytesMax: 0)) == [1])
        #expect(batch.isEmpty)
    }

    @Test func `trims overtake, and what was refused goes first again`() {
        var batch = RecordBatch()
        batch.append([entries(1...2)], completing: [(tablet, .persisted(WriteTicket(1)))])
        batch.append([trim(1), entries(3...3)], completing: [(tablet, .persisted(WriteTicket(2)))])
        #expect(batch.takeSpaceMakers().records == [trim(1)])
        #expect(!batch.hasSpaceMakers)
        let refused = batch.takeFirst(bytesMax: 2_500)
        #expect(indexes(refused.records) == [1, 2] && tickets(refused) == [1])
        batch.append([entries(4...4)], completing: [(tablet, .persisted(WriteTicket(3)))])
        batch.prepend(refused)
        let all = batch.takeFirst(bytesMax: 1 << 20)
        #expect(indexes(all.records) == [1, 2, 3, 4])
        #expect(all.completions.map(\.recordCount) == [1, 2, 3])
    }

    @Test func `the record of a new tablet overtakes entries, and not what was said of it before`()
    {
        let record = LogRecord.metadata(key: 7, value: [1])
        let early = LogRecord.metadata(key: 8, value: [1])
        let late = LogRecord.metadata(key: 8, value: [2])
        var batch = RecordBatch()
        batch.append([entries(1...2)], completing: [(tablet, .persisted(WriteTicket(1)))])
        batch.append([early])
        batch.append([record], completing: [(tablet, .newTabletRecorded)])
        batch.append([late], completing: [(TabletID(9), .newTabletRecorded)])
        batch.append([entries(3...3)], completing: [(tablet, .persisted(WriteTicket(2)))])
        #expect(batch.hasSpaceMakers)
        let first = batch.takeSpaceMakers()
        #expect(first.records == [record])
        #expect(tickets(first) == [0] && first.entryBytes == 0)
        #expect(!batch.hasSpaceMakers)
        #expect(batch.records == [entries(1...2), early, late, entries(3...3)])
        #expect(tickets(batch) == [1, 0, 2])
        #expect(batch.completions.map(\.recordCount) == [1, 3, 4])
        batch.prepend(first)
        #expect(batch.hasSpaceMakers && tickets(batch).first == 0)
    }

    @Test func `a reset overtakes with its hard states, and voids what it replaces`() {
        let other = TabletID(3)
        let reset = LogRecord.reset(
            tablet: tablet, replica: replica, at: LogIndex(9), term: Term(1))
        let others = LogRecord.hardState(
            tablet: other, replica: replica, HardState(term: Term(1)))
        var batch = RecordBatch()
        batch.append(
            [hardState, entries(1...2)], completing: [(tablet, .persisted(WriteTicket(1)))])
        batch.append([others], completing: [(other, .persisted(WriteTicket(7)))])
        batch.append([reset, hardState], completing: [(tablet, .persisted(WriteTicket(2)))])
        batch.append([entries(10...10)], completing: [(tablet, .persisted(WriteTicket(3)))])
        #expect(batch.hasSpaceMakers)
        let first = batch.takeSpaceMakers()
        #expect(first.records == [hardState, reset, hardState] && first.completions.isEmpty)
        #expect(!batch.hasSpaceMakers && batch.entryBytes > 1_000)
        #expect(batch.entryBytes < 2_000)
        #expect(batch.records == [others, entries(10...10)])
        #expect(batch.completions.map(\.recordCount) == [0, 1, 1, 2])
    }

    @Test func `a removal overtakes the entries of other tablets, and voids its own entries`() {
        let removed = TabletID(3)
        let removal: [LogRecord] = [
            .metadata(key: ReplicaRecord.metadataKey(of: removed), value: []),
            .remove(tablet: removed, replica: replica),
        ]
        let entry = Entry(index: LogIndex(1), term: Term(1), kind: .commands, payload: [1])
        var batch = RecordBatch()
        batch.append([
            entries(1...2), .entries(tablet: removed, replica: replica, entries: [entry]),
        ])
        batch.append(removal, completing: [(removed, .replicaRemoved)])
        #expect(batch.hasSpaceMakers)
        #expect(batch.takeSpaceMakers().records == removal)
        #expect(batch.records == [entries(1...2)])
    }

    @Test func `a reset never overtakes the record of its replica`() {
        let successor = ReplicaID(4)
        let key = ReplicaRecord.metadataKey(of: tablet)
        let removal: [LogRecord] = [
            .metadata(key: key, value: []), .remove(tablet: tablet, replica: replica),
        ]
        let made: [LogRecord] = [.metadata(key: key, value: [1])]
        let reset: [LogRecord] = [
            .reset(tablet: tablet, replica: successor, at: LogIndex(100), term: Term(3)),
            .hardState(tablet: tablet, replica: successor, HardState(term: Term(3))),
        ]
        let other = LogRecord.metadata(key: 7, value: [1])
        var batch = RecordBatch()
        batch.append([entries(1...2)])
        batch.append(removal, completing: [(tablet, .replicaRemoved)])
        batch.append([other])
        batch.append(made)
        batch.append(reset, completing: [(tablet, .persisted(WriteTicket(1)))])
        #expect(batch.takeSpaceMakers().records == removal + made + reset)
        #expect(batch.records == [other])
        #expect(tickets(batch.takeFirst(bytesMax: 1 << 20)).count == 2)
    }

    /// The status of a new log, for the results of writes.
    private func emptyLogStatus() throws -> LogStatus {
        let disk = SimulatedDisk(seed: 1)
        try disk.createDirectory("/node")
        let opened = try Log.open(
            fileSystem: disk, directory: "/node/log", configuration: LogConfiguration())
        return opened.log.status
    }

    /// A queue whose first batch is durable, but has no seal yet.
    private func unsealedQueue(_ status: LogStatus, milliCores: Int? = nil) -> LogQueue {
        var queue = LogQueue(status: status, hasRecords: true)
        queue.append([entries(1...1)], completing: [(tablet, .persisted(WriteTicket(1)))])
        _ = queue.takeWork(now: .zero)
        _ = queue.finished(
            LogResult(failure: nil, status: status, needsSeal: true), milliCores: milliCores,
            now: .zero)
        return queue
    }

    @Test(arguments: [(nil, 10), (1_000, 10), (500, 20), (100, 50)] as [(Int?, Int)])
    func `only a full node with less than a core orders a seal later`(milliCores: Int?, delay: Int)
        throws
    {
        let due = unsealedQueue(try emptyLogStatus(), milliCores: milliCores).nextDeadline
        #expect(due == .zero + .milliseconds(delay))
    }

    @Test func `a seal without disk space is written later, and the log does not count as full`()
        throws
    {
        let status = try emptyLogStatus()
        var queue = unsealedQueue(status)
        let due = queue.nextDeadline
        _ = queue.takeWork(now: due)
        _ = queue.finished(
            LogResult(failure: .full, status: status, needsSeal: false), now: due)
        #expect(!queue.isFull && !queue.isDiskFull)
        let work = queue.takeWork(now: due + .seconds(1))
        guard case .seal? = work else {
            Issue.record("\(String(describing: work)) instead of the seal")
            return
        }
    }

    @Test func `a full log still gets the seal of its last batch`() throws {
        let status = try emptyLogStatus()
        var queue = unsealedQueue(status)
        let due = queue.nextDeadline
        queue.append([entries(2...2)], completing: [(tablet, .persisted(WriteTicket(2)))])
        _ = queue.takeWork(now: .zero)
        _ = queue.finished(
            LogResult(failure: .full, status: status, needsSeal: true), now: .zero)
        #expect(queue.isFull && queue.nextDeadline == due)
        let work = queue.takeWork(now: due)
        guard case .seal? = work else {
            Issue.record("\(String(describing: work)) instead of the seal")
            return
        }
        _ = queue.finished(LogResult(failure: nil, status: status, needsSeal: false), now: due)
        #expect(queue.isFull && queue.nextDeadline > due)
    }

    @Test func `a refused trim that is written later ends the shortage`() throws {
        let status = try emptyLogStatus()
        var queue = LogQueue(status: status, hasRecords: true)
        queue.append([trim(1)])
        _ = queue.takeWork(now: .zero)
        _ = queue.finished(
            LogResult(failure: .full, status: status, needsSeal: false), now: .zero)
        #expect(queue.isFull && queue.isDiskFull)
        let due = queue.nextDeadline
        _ = queue.takeWork(now: due)
        _ = queue.finished(LogResult(failure: nil, status: status, needsSeal: true), now: due)
        #expect(!queue.isFull && !queue.isDiskFull)
    }

    @Test func `only the first refusal of a shortage is reported as new`() throws {
        let status = try emptyLogStatus()
        var queue = LogQueue(status: status, hasRecords: true)
        queue.append([entries(1...1)], completing: [(tablet, .persisted(WriteTicket(1)))])
        var areFirst: [Bool] = []
        for _ in 0..<3 {
            let due = queue.nextDeadline
            _ = queue.takeWork(now: due)
            let result = LogResult(failure: .full, status: status, needsSeal: false)
            if case .full(let isFirst) = queue.finished(result, now: due) {
                areFirst.append(isFirst)
            }
        }
        #expect(areFirst == [true, false, false])
    }
}
