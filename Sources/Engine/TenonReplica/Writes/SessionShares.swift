import TenonCore
import TenonKV
import TenonWire

/// Keeps one principal from pushing the writes of others out of a session table (Rule Q6).
///
/// A full table forgets its oldest writes, and refuses all that are as old. So while the table is
/// crowded and has several principals, each may fill a quarter of it in a period. A write of
/// another principal then stays repeatable for some periods.
struct SessionShares {
    private static let period = TimeSpan.seconds(5)
    /// The time for which a principal counts as present after a write.
    static let presence = TimeSpan.seconds(600)

    private var periodEnd = Instant.zero
    /// The parts of the table that the writers of this period hold.
    private var clients: [ClientID: Int] = [:]
    private var principals: [String: Int] = [:]
    private var writers = RecentPrincipals()

    /// Notes an applied write to a crowded table.
    mutating func applied(_ command: Bytes, of name: String, _ machine: StateMachine, now: Instant)
    {
        if now >= periodEnd {
            periodEnd = now + Self.period
            clients = [:]
            principals = [:]
        }
        writers.note(name, now: now)
        var reader = ByteReader(command)
        guard writers.hasRival(of: name, within: Self.presence, now: now),
            let client = (try? CommandHeader(from: &reader))?.session?.client
        else { return }
        let part = machine.sessionPart(of: client)
        principals[name, default: 0] += part - (clients[client] ?? 0)
        if clients.count < machine.configuration.sessionsMax { clients[client] = part }
    }

    /// Returns a refusal if a write would take its principal further beyond its share.
    func refusal(of session: Session, by name: String, _ machine: StateMachine, now: Instant)
        -> Refusal?
    {
        guard now < periodEnd, principals[name] ?? 0 >= StateMachine.sessionParts / 4,
            machine.growsSessions(session), !isPlanted(.sessionsUnshared)
        else { return nil }
        return Refusal(
            .overloaded,
            "\(name) has used its share of the tablet's sessions: reuse clients, or write less",
            retryAfterMilliseconds: UInt32(min(200, periodEnd.since(now).wholeMilliseconds + 1)))
    }
}

/// The last two principals that have used something. Shares apply only between rivals.
struct RecentPrincipals {
    private var last: (name: String, at: Instant)?
    private var otherAt: Instant?

    mutating func note(_ name: String, now: Instant) {
        if let last, last.name != name { otherAt = last.at }
        last = (name, now)
    }

    /// Whether another principal was noted in the last `span`.
    func hasRival(of name: String, within span: TimeSpan, now: Instant) -> Bool {
        (last?.name == name ? otherAt : last?.at).map { now <= $0 + span } ?? false
    }
}
