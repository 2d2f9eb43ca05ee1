package import TenonCore

/// The keys of a queue. A message has exactly one of them, and keeps the stamp of its append:
///
///     name · "waiting" · stamp
///     name · "due" · due time in ms · stamp
///     name · "leased" · due time in ms · stamp · attempts so far
///     name · "failed" · stamp · reason
///
/// A worker renews a lease under a further key, so the key of its job never changes. The value is
/// the new due time, because a restore or an import can drop a TTL:
///
///     name · "renewed" · due time in ms · stamp · attempts so far
package struct QueueKeys: Sendable {
    /// The longest reason, in Unicode scalars.
    private static let reasonMax = 200

    let name: String

    package init(name: String) { self.name = name }

    var waiting: TupleKey { TupleKey(name, "waiting") }
    var scheduled: TupleKey { TupleKey(name, "due") }
    package var leased: TupleKey { TupleKey(name, "leased") }
    package var failed: TupleKey { TupleKey(name, "failed") }

    /// Returns the prefix to which a new message is appended.
    ///
    /// - Parameter due: the milliseconds since 1970; nil for a message without a due time.
    package func entrance(due: Int64?) -> TupleKey {
        due.map { scheduled.appending(max(0, $0)) } ?? waiting
    }

    /// Returns the ID that a worker sees.
    static func id(of stamp: TupleKey.Part) -> String { TupleKey(stamp).tenonBytes.urlText }

    /// Returns the message under a waiting, scheduled or leased key.
    func message(in item: Item) throws -> QueuedMessage {
        let parts = try TupleKey(bytes: item.key).parts
        var attempts = 0
        if parts.count == 5, case .integer(let count) = parts[4] {
            attempts = Int(Int32(clamping: count))
        } else if !(3...4).contains(parts.count) {
            throw foreignKey
        }
        let stamp = parts[min(3, parts.count - 1)]
        return QueuedMessage(
            key: item.key, value: item.value.bytes, stamp: stamp, attempts: attempts)
    }

    /// Returns the stamp and the reason in the key of a failed message.
    func failure(in key: Bytes) throws -> (stamp: TupleKey.Part, reason: String) {
        let parts = try TupleKey(bytes: key).parts
        guard parts.count == 4, case .text(let reason) = parts[3] else { throw foreignKey }
        return (parts[2], reason)
    }

    private var foreignKey: TenonError {
        TenonError(.malformedValue, .notApplied, "queue \"\(name)\" has a foreign key")
    }

    /// Returns the key that extends the lease of a leased message.
    func renewal(of key: Bytes) -> Bytes {
        Bytes(TupleKey(name, "renewed").tenonBytes.array + key.array[leased.tenonBytes.count...])
    }

    /// Whether the value of a renewal's key still extends its lease.
    static func extendsLease(_ renewal: StoredValue?, at time: WallTime) -> Bool {
        renewal?.text.flatMap { UInt64($0) }.map { $0 > time.milliseconds } ?? false
    }

    /// Returns the key of a message that any worker may take, before all waiting messages.
    func dueAtOnce(_ stamp: TupleKey.Part, attempts: Int) -> Bytes {
        leased.appending(0, stamp, attempts).tenonBytes
    }

    /// Returns the key under which running workers find a waiting message that has come back, because
    /// they never look behind their position. Returns nil if `key` is no waiting message.
    package static func returned(_ key: Bytes) -> Bytes? {
        guard let parts = TupleCodec.decode(key), parts.count == 3, case .text(let name) = parts[0],
            case .stamp = parts[2]
        else { return nil }
        let keys = QueueKeys(name: name)
        return key.starts(with: keys.waiting.tenonBytes)
            ? keys.dueAtOnce(parts[2], attempts: 0) : nil
    }

    func failed(_ stamp: TupleKey.Part, because reason: String) -> Bytes {
        let start = String(String.UnicodeScalarView(reason.unicodeScalars.prefix(Self.reasonMax)))
        return failed.appending(stamp, start).tenonBytes
    }
}

/// The settings of a queue, without the type of its messages.
package struct QueueRules: Sendable {
    package static let attemptsDefault = 10
    package static let retryPauseDefault = TimeSpan.seconds(1)
    package static let leaseDefault = TimeSpan.seconds(30)

    package let keys: QueueKeys
    let attemptsMax: Int
    let retryPause: TimeSpan
    let lease: TimeSpan

    package init(keys: QueueKeys, attemptsMax: Int, retryPause: TimeSpan, lease: TimeSpan) {
        self.keys = keys
        self.attemptsMax = attemptsMax
        self.retryPause = retryPause
        self.lease = lease
    }
}
