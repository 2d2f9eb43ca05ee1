import TenonClient
import TenonCore
import TenonDispatch
import TenonWire

/// The keys in which a keyspace of a cluster differs from a backup, in the order of keys.
final class KeyspaceDifferences {
    struct Difference {
        let key: Bytes
        /// The value of the cluster, with its version; nil if the cluster has none.
        let own: (record: StateReader.Record, version: Timestamp)?
        /// The value of the backup; nil if the backup has none.
        let wanted: StateReader.Record?

        /// The write that removes the difference.
        var change: ReplayedChange { wanted.map(ReplayedChange.put) ?? .delete(key) }
    }

    /// The distance between two ends of a TTL that count as equal. A TTL counts from its write, and
    /// a write can take this long.
    private static let lifetimeErrorMax = TimeSpan.seconds(60)

    /// The number of the backup's records so far.
    private(set) var records: UInt64 = 0

    private let backup: StateReader?
    private var wanted: StateReader.Record?
    private let client: TenonClient
    private let keyspace: Directory.Keyspace
    private let isFixed: Bool
    private var version: Timestamp
    /// The keys behind the last page; nil after the last page.
    private var rest: KeyInterval? = .everything
    private var items = ArraySlice<BackupItem>()
    private var expiries: ExpiryWindow?

    /// - Parameters:
    ///   - backup: nil if the backup lacks the keyspace.
    ///   - version: a version that the cluster holds. With nil, the newest values are read, and
    ///     nobody may write the keys ahead.
    init(
        of keyspace: Directory.Keyspace, in client: TenonClient, at version: Timestamp?,
        from backup: StateReader?
    ) async throws {
        self.keyspace = keyspace
        self.client = client
        self.backup = backup
        isFixed = version != nil
        self.version =
            if let version { version } else {
                try await client.presentVersion(of: .everything, in: keyspace.id)
            }
        wanted = try await backup?.next()
    }

    /// Returns the next difference; nil after the last one.
    func next() async throws -> Difference? {
        while true {
            while items.isEmpty, rest != nil { try await readPage() }
            guard let key = [items.first?.key, wanted?.key].compactMap(\.self).min() else {
                return nil
            }
            let difference = Difference(
                key: key, own: try await takeOwn(key), wanted: try await takeWanted(key))
            if !isSame(difference.own?.record, difference.wanted) { return difference }
        }
    }

    private func takeWanted(_ key: Bytes) async throws -> StateReader.Record? {
        guard wanted?.key == key else { return nil }
        records += 1
        return exchange(&wanted, with: try await backup?.next())
    }

    private func takeOwn(_ key: Bytes) async throws -> (StateReader.Record, Timestamp)? {
        guard let item = items.first, item.key == key, case .put(let value) = item.content else {
            return nil
        }
        items.removeFirst()
        if expiries?.keys.contains(key) != true {
            expiries = try await reading {
                try await client.keyspace(keyspace.name)
                    .expiries(of: KeyInterval(lower: key), at: version)
            }
        }
        let due = expiries?[key, item.version].map(Timestamp.init)
        return (StateReader.Record(key: key, value: value, due: due), item.version)
    }

    private func readPage() async throws {
        guard let keys = rest else { return }
        let page = try await reading {
            try await client.backupPage(
                BackupRequest(.values, of: keys, after: nil, through: version), of: keyspace.id)
        }
        items = page.items[...]
        rest = page.next.map { KeyInterval(lower: $0) }
    }

    /// Reads at a newer version if the history has ended, and the version is free.
    private func reading<Value>(_ read: () async throws -> Value) async throws -> Value {
        do {
            return try await read()
        } catch let error as TenonError where error.kind == .historyGone && !isFixed {
            version = try await client.presentVersion(of: .everything, in: keyspace.id)
            return try await read()
        }
    }

    private func isSame(_ own: StateReader.Record?, _ wanted: StateReader.Record?) -> Bool {
        guard let own, let wanted, own.value == wanted.value else { return false }
        guard let one = own.due, let other = wanted.due else { return own.due == wanted.due }
        // A value that is overdue at its write gets the shortest TTL.
        let latest = max(one, other).earlier(by: Self.lifetimeErrorMax)
        return latest <= min(one, other) || latest <= version && min(one, other) <= version
    }
}
