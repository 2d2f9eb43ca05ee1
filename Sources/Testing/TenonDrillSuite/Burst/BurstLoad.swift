import Glibc
import TenonChecker
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonSecurity
import TenonText
import TenonWire

/// Sends ``Payroll`` transactions to the leaders of a keyspace, and remembers the fate of each.
///
/// The client library would pause after a refusal, and would need more processor time than the
/// nodes. This load sends each request once, and ignores `retryAfter`. For the same reason, it is
/// no ``DrillLoad``: a task and a journal entry for each request would cost too much.
///
/// `@unchecked Sendable`: its owner awaits each call before the next one.
final class BurstLoad: @unchecked Sendable {
    /// The rule by which requests are sent.
    enum Pace: Sendable {
        /// So many requests are always under way.
        case clients(Int)
        case perSecond(Int)
    }

    /// The answers to the requests of one run. Delays count from the due time of a request.
    struct Answers: Sendable {
        /// The answers before the end of the run, and those of them that acknowledge a write.
        var answered = 0
        var acknowledged = 0
        var servedDelays: [TimeSpan] = []
        var refusalDelays: [TimeSpan] = []
        /// Requests without an answer in time, or with a refusal other than `overloaded`.
        var failed = 0
        /// The share of the machine's processors that the run has taken.
        var senderPercent = 0
    }

    private enum Fate: Equatable {
        case open, refused, unknown
        case acknowledged(Version)
    }

    /// A connection with its session.
    private struct Sender {
        let connection: WireConnection
        let client: ClientID
        let payrolls: [Payroll]
        /// The number of the oldest request that may lack its answer.
        var oldest: Int
        var frames = ByteWriter()
    }

    private static let timeout = TimeSpan.seconds(10)
    /// The backlog of a connection from which its due requests fail without being sent.
    private static let unsentBytesMax = 32 << 20

    private let tablets: [TabletDescriptor]
    private var senders: [Sender] = []
    /// By the number of the request. The senders take the numbers in turn.
    private var fates: [Fate] = []
    private var dueTimes: [Instant] = []
    private var openCount = 0

    /// Opens `connections` connections for each tablet.
    init(
        on keyspace: KeyspaceID, in directory: Directory, _ credentials: Credentials,
        accounts: Int, connections: Int, seed: UInt64
    ) throws {
        var random = SeededGenerator(seed: seed)
        tablets = directory.tablets.filter { $0.keyspace == keyspace }
        for tablet in repeatElement(tablets, count: connections).joined() {
            let header = RequestHeader(
                epoch: directory.epoch, timeoutMilliseconds: UInt32(Self.timeout.wholeMilliseconds),
                keyspace: keyspace, tablet: tablet.id, generation: tablet.generation)
            let connection = try WireConnection(
                to: directory.node(tablet.leader)?.address ?? "", credentials,
                hello: ClientHello(cluster: directory.cluster, epoch: directory.epoch))
            let payrolls = (0..<32).map { _ in
                Payroll(paying: accounts, in: tablet, header, &random)
            }
            senders.append(
                Sender(
                    connection: connection, client: ClientID(using: &random), payrolls: payrolls,
                    oldest: senders.count))
        }
    }

    /// Sends requests for `span` from a thread of its own, and waits for their answers.
    func run(_ pace: Pace, for span: TimeSpan) async throws -> Answers {
        try await BackgroundThread.value { try self.drive(pace, for: span) }
    }

    private func drive(_ pace: Pace, for span: TimeSpan) throws -> Answers {
        let start = DrillClock.now
        let first = fates.count
        let end = start + span
        let connections = senders.map(\.connection)
        var tally = Answers()
        let work = Self.threadMicroseconds
        while case let now = DrillClock.now, now < end || openCount > 0 && now < end + Self.timeout
        {
            let time = Timestamp(WallTime.now)
            while now < end, let due = nextDue(pace, start, sent: fates.count - first, now: now) {
                if !add(due: due, issuedAt: time) { tally.failed += 1 }
            }
            for place in senders.indices
            where senders[place].frames.count + connections[place].unsentBytes > 0 {
                try connections[place].send(senders[place].frames.bytes)
                senders[place].frames.removeAll()
            }
            for place in WireConnection.readable(connections, withinMilliseconds: 1) {
                let now = DrillClock.now
                try connections[place].receive { take($1, to: $0, at: now, end: end, into: &tally) }
            }
        }
        tally.failed += exchange(&openCount, with: 0)
        for number in first..<fates.count where fates[number] == .open { fates[number] = .unknown }
        let capacity = 1_000 * span.wholeMilliseconds * sysconf(Int32(_SC_NPROCESSORS_ONLN))
        tally.senderPercent = 100 * (Self.threadMicroseconds - work) / max(1, capacity)
        return tally
    }

    /// The processor time of the calling thread.
    private static var threadMicroseconds: Int {
        var time = timespec()
        unsafe clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
        return time.tv_sec * 1_000_000 + time.tv_nsec / 1_000
    }

    /// The time between two groups of requests at a fixed rate. A group shares its system calls.
    private static let tick = TimeSpan.milliseconds(5)

    /// Returns the due time of the next request; nil if no request is due.
    private func nextDue(_ pace: Pace, _ start: Instant, sent: Int, now: Instant) -> Instant? {
        switch pace {
        case .clients(let count): return openCount < count && !isClogged ? now : nil
        case .perSecond(let rate):
            let ticks = (TimeSpan.seconds(sent) / rate).nanoseconds / Self.tick.nanoseconds
            let due = start + Self.tick * Int(ticks)
            return due <= now ? due : nil
        }
    }

    /// Whether the connection of the next request has too large a backlog.
    private var isClogged: Bool {
        senders[fates.count % senders.count].connection.unsentBytes > Self.unsentBytesMax
    }

    /// Adds a request to its connection. Returns false if the request cannot be sent.
    private func add(due: Instant, issuedAt time: Timestamp) -> Bool {
        let number = fates.count
        let count = senders.count
        let isSent = !isClogged
        let place = number % count
        fates.append(isSent ? .open : .refused)
        dueTimes.append(due)
        guard isSent else { return false }
        openCount += 1
        while fates[senders[place].oldest] != .open { senders[place].oldest += count }
        let session = Session(
            client: senders[place].client, sequence: SequenceNumber(UInt64(number)),
            firstIssue: time, lowWaterMark: SequenceNumber(UInt64(senders[place].oldest)))
        let payroll = senders[place].payrolls[number / count % senders[place].payrolls.count]
        payroll.append(session, to: &senders[place].frames)
        return true
    }

    private func take(
        _ answer: Answer, to request: RequestID, at now: Instant, end: Instant,
        into tally: inout Answers
    ) {
        let number = Int(clamping: request.rawValue)
        guard number < fates.count, fates[number] == .open else { return }
        openCount -= 1
        if now < end { tally.answered += 1 }
        switch answer {
        case .outcome(.transaction(let version, true, _), _):
            fates[number] = .acknowledged(version)
            tally.servedDelays.append(now.since(dueTimes[number]))
            if now < end { tally.acknowledged += 1 }
        case .refusal(let refusal) where !refusal.isOutcomeUnknown:
            fates[number] = .refused
            tally.refusalDelays.append(now.since(dueTimes[number]))
            if refusal.reason != .overloaded { tally.failed += 1 }
        default:
            fates[number] = .unknown
            tally.failed += 1
        }
    }

    /// Reads all receipts, and compares them with the answers.
    func readBack(from keyspace: Keyspace) async throws -> (
        acknowledged: Int, lost: Int, stray: Int
    ) {
        var found = 0
        var stray = 0
        for prefix in tablets.map(Payroll.receiptPrefix) {
            for try await item in keyspace.scan(prefix: prefix) {
                var reader = ByteReader(item.key[prefix.count..<item.key.count])
                let number = Int(clamping: try reader.uint64())
                let fate = number < fates.count ? fates[number] : .refused
                if case .acknowledged(let version) = fate,
                    !DrillMeasures.isLost(version, found: item.value)
                {
                    found += 1
                }
                if fate == .refused { stray += 1 }
            }
        }
        let acknowledged = fates.count { ![.open, .refused, .unknown].contains($0) }
        return (acknowledged, acknowledged - found, stray)
    }
}
