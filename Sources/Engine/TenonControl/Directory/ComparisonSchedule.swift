import TenonCore
import TenonPeerWire
import TenonWire

/// The part of the directory's leader in the scheduled comparison of replicas (Rule S5).
///
/// The schedule asks for one tablet at a time, and repeats the question until it has a finding. A
/// new leader of the directory continues from the stored record.
struct ComparisonSchedule {
    /// The work of a round.
    struct Step {
        /// The tablet to ask for, and the number that its finding must carry.
        var question: (tablet: TabletDescriptor, ticket: UInt64)?
        /// The record to store.
        var record: ComparisonRecord?
    }

    private static let roundInterval = TimeSpan.milliseconds(500)
    /// The time without an answer after which a tablet counts as incomplete.
    private static let silenceMax = TimeSpan.seconds(90)
    /// The longest time for a tablet.
    private static let tabletTimeMax = TimeSpan.seconds(3_600)
    /// The time between two records of mere progress. Each record costs all nodes some work.
    private static let savingInterval = TimeSpan.seconds(300)
    /// The time for which a node leads the directory before the first pass of a cluster.
    private static let firstDelayMax = TimeSpan.seconds(3_600)

    /// The term in which this node leads the directory.
    let term: Term
    private var record: ComparisonRecord
    private var asked: (tablet: TabletID, ticket: UInt64, since: Instant, heardAt: Instant)?
    private let firstPassAt: Instant
    private var nextRound = Instant.zero

    init(continuing stored: ComparisonRecord?, interval: TimeSpan?, term: Term, now: Instant) {
        self.term = term
        record = stored ?? ComparisonRecord()
        record.interval = interval
        if interval == nil { record.running = nil }
        firstPassAt = interval.map { now + min($0, Self.firstDelayMax) } ?? .distantFuture
    }

    /// Takes an answer. Without a finding, the tablet's leader is still at work.
    mutating func heard(_ answer: ComparisonMessage, at time: WallTime, now: Instant) {
        guard asked?.tablet == answer.tablet, asked?.ticket == answer.ticket else { return }
        asked?.heardAt = now
        guard let finding = answer.finding else { return }
        record.running?.note(finding, of: answer.tablet, at: time)
        asked = nil
    }

    /// Returns the work that is due. - Complexity: O(tablets) during a pass.
    mutating func step(in directory: Directory, at time: WallTime, now: Instant) -> Step {
        guard now >= nextRound else { return Step() }
        nextRound = now + Self.roundInterval
        if record.running == nil, record.nextPassAt.map({ time >= $0 }) ?? (now >= firstPassAt) {
            record.running = ComparisonRecord.Pass(at: time)
        }
        if let (tablet, _, since, heardAt) = asked,
            now >= min(heardAt + Self.silenceMax, since + Self.tabletTimeMax)
        {
            record.running?.note(.incomplete, of: tablet, at: time)
        }
        let question = nextQuestion(in: directory, at: time, now: now)
        return Step(question: question, record: isNews(to: directory.comparison) ? record : nil)
    }

    private mutating func nextQuestion(in directory: Directory, at time: WallTime, now: Instant)
        -> (tablet: TabletDescriptor, ticket: UInt64)?
    {
        guard let pass = record.running else { return nil }
        let closed = Set(directory.keyspaces.filter { $0.state != .serving }.map(\.id))
        let rest = directory.tablets.lazy.filter {
            $0.id > pass.position && !closed.contains($0.keyspace)
        }
        guard let next = rest.min(by: { $0.id < $1.id }) else {
            record.last = pass
            record.running = nil
            asked = nil
            return nil
        }
        if asked?.tablet != next.id { asked = (next.id, time.milliseconds, now, now) }
        return asked.map { (next, $0.ticket) }
    }

    private func isNews(to stored: ComparisonRecord?) -> Bool {
        guard let stored else { return record.running != nil || record.last != nil }
        guard let old = stored.running, let new = record.running else { return stored != record }
        return stored.interval != record.interval || stored.last != record.last
            || old.differing != new.differing
            || new.time >= old.time.later(by: Self.savingInterval)
    }
}
