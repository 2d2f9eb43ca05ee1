import TenonCore
import TenonWire

/// The right of one process to write to a keyspace (Rule E1).
///
/// Every commit and every confirmation checks the versions of the rows `owner` and `head`. So one
/// check proves all that the process remembers, including ranges and absent keys. Any error ends
/// the tenure, except a ``SpaceRefusal`` of a new commit.
/// The next claim changes `owner`, which stops a commit that is still under way.
struct Tenure: Sendable {
    /// The bounds of one transaction. A part of the journal must also fit into one value.
    static let partStepsMax = 4_000
    static let partBytesMax = Limits.valueBytesMax - (256 << 10)
    private static let journalRemoval = Operation.deleteRange(
        from: RowKey.journal.prefix, to: RowKey.journal.end)
    /// Tells a standby of cluster version 6 that this gateway answers probes.
    private static let pulseValue: Bytes = [2]

    let rows: any RowStore
    private(set) var head = HeadRow()
    /// A recent version of the keyspace at which ``head`` is true.
    private(set) var version: Timestamp
    private let ownerVersion: Timestamp
    private var headVersion: Timestamp?

    /// Takes the keyspace if the row `owner` meets `condition`, and completes a committed journal.
    ///
    /// - Parameter pulse: the condition for the row `pulse`. A paused disk delays the owner's
    ///   pulse, but the claim even longer, so such a pause deposes nobody.
    init(
        claiming rows: any RowStore, as owner: OwnerRow, if condition: Condition,
        pulse: Condition = .none
    ) async throws {
        let key = RowKey.owner.prefix
        let conditions = [
            KeyCondition(key: key, condition: condition),
            KeyCondition(key: RowKey.pulse.prefix, condition: pulse),
        ].filter { $0.condition != .none }
        guard let claimed = try await rows.write([Self.step(key, owner.encoded())], if: conditions)
        else { throw KeyspaceProblem.replaced }
        (self.rows, ownerVersion, version) = (rows, claimed, claimed)
        try await beginTerm()
    }

    /// Reads the head, completes its journal, and stops a commit that may still be under way.
    mutating func beginTerm() async throws {
        if let stored = try await rows.read([RowKey.head.prefix], at: nil).values[0] {
            (head, headVersion) = (try HeadRow(decoding: stored.bytes), stored.version)
        }
        try await applyJournal()
        var next = head
        next.beginTerm(in: try await rows.origin())
        try await write([Self.journalRemoval], next)
    }

    /// Proves that no other process has written. Returns a recent version of the keyspace.
    func confirm() async throws -> Timestamp {
        let (values, newest) = try await rows.read(
            [RowKey.head.prefix, RowKey.owner.prefix], at: nil)
        let isUnchanged = values[0]?.version == headVersion && values[1]?.version == ownerVersion
        guard isUnchanged || isPlanted(.gatewayHeadUnchecked) else {
            throw KeyspaceProblem.replaced
        }
        return newest
    }

    /// Proves that no other process has claimed the keyspace. It can run beside a commit.
    func confirmOwner() async throws {
        let owner = try await rows.read([RowKey.owner.prefix], at: nil).values[0]
        guard owner?.version == ownerVersion || isPlanted(.gatewayHeadUnchecked) else {
            throw KeyspaceProblem.replaced
        }
    }

    /// Writes rows atomically. An empty value deletes its row.
    ///
    /// With `defersJournal`, the caller applies a journal later, and writes none of its rows before.
    mutating func commit(
        _ writes: some Sequence<(key: Bytes, value: Bytes)>, _ counters: HeadRow,
        usingReserve: Bool = false, defersJournal: Bool = false
    ) async throws {
        let parts = Self.parts(of: writes)
        var next = counters
        next.journalParts = head.journalParts
        let request = usingReserve ? [QuotaReserve.request] : []
        guard parts.count > 1 else {
            return try await write(parts[0].map(Self.step) + request, next)
        }
        try await applyJournal()
        for (number, part) in parts.enumerated() {
            var writer = ByteWriter()
            for (key, value) in part {
                writer.lengthPrefixed(key)
                writer.lengthPrefixed(value)
            }
            let row = RowKey.journal.key(Int64(number))
            do {
                try await write([Self.step(row, Bytes(writer.take()))] + request, head)
            } catch let refusal as SpaceRefusal where number > 0 {
                _ = try await writeAsOwner([Self.journalRemoval])
                throw refusal
            }
        }
        next.journalParts = Int64(parts.count)
        try await write([], next)
        if !defersJournal { try await applyJournal() }
    }

    /// Runs one transaction, which also writes the head.
    mutating func write(_ steps: [Operation], _ next: HeadRow) async throws {
        let key = RowKey.head.prefix
        let sameHead = KeyCondition(
            key: key, condition: headVersion.map { .version($0) } ?? .absent)
        version = try await writeAsOwner(steps + [Self.step(key, next.encoded())], if: [sameHead])
        (head, headVersion) = (next, version)
    }

    /// Shows the other gateways that the owner is alive.
    func pulse() async throws {
        _ = try await writeAsOwner([Self.step(RowKey.pulse.prefix, Self.pulseValue)])
    }

    /// Lets another gateway take the keyspace at once.
    func resign() async throws {
        _ = try await writeAsOwner([Self.step(RowKey.owner.prefix, OwnerRow.nobody.encoded())])
    }

    /// Reads a part of the journal.
    static func journalPart(_ number: Int64, in rows: any RowStore, at version: Timestamp)
        async throws -> [(Bytes, Bytes)]
    {
        guard let row = try await rows.read([RowKey.journal.key(number)], at: version).values[0]
        else { throw KeyspaceProblem.missingRow }
        var reader = ByteReader(row.bytes)
        var writes: [(Bytes, Bytes)] = []
        while !reader.isAtEnd {
            let key = try reader.lengthPrefixedBytes("key", atMost: Limits.keyBytesMax)
            writes.append((key, try reader.lengthPrefixedBytes("row", atMost: row.bytes.count)))
        }
        return writes
    }

    /// Returns the step that sets a row, or deletes it if `value` is empty.
    static func step(_ key: Bytes, _ value: Bytes) -> Operation {
        value.isEmpty
            ? .delete(key: key, condition: .none) : .put(key: key, value: value, condition: .none)
    }

    private func writeAsOwner(_ steps: [Operation], if more: [KeyCondition] = []) async throws
        -> Timestamp
    {
        let sameOwner = KeyCondition(key: RowKey.owner.prefix, condition: .version(ownerVersion))
        let conditions = isPlanted(.gatewayHeadUnchecked) ? [] : [sameOwner] + more
        guard let written = try await rows.write(steps, if: conditions) else {
            throw KeyspaceProblem.replaced
        }
        return written
    }

    /// Applies up to `partsMax` parts. They have different rows, so their order is free.
    mutating func applyJournal(partsMax: Int64 = .max) async throws {
        for _ in 0..<max(0, min(head.journalParts, partsMax)) {
            var next = head
            next.journalParts -= 1
            let part = try await Self.journalPart(next.journalParts, in: rows, at: version)
            let removal = Self.step(RowKey.journal.key(next.journalParts), Bytes())
            do {
                try await write(part.map(Self.step) + [removal, QuotaReserve.request], next)
            } catch let refusal as SpaceRefusal {
                throw SpaceRefusal(description: refusal.description, isOfJournal: true)
            }
        }
    }

    private static func parts(of writes: some Sequence<(key: Bytes, value: Bytes)>) -> [[(
        Bytes, Bytes
    )]] {
        var parts: [[(Bytes, Bytes)]] = [[]]
        var bytes = 0
        for (key, value) in writes {
            let size = key.count + value.count
            let isFull = parts[parts.count - 1].count == partStepsMax || bytes + size > partBytesMax
            if isFull, bytes > 0 {
                parts.append([])
                bytes = 0
            }
            parts[parts.count - 1].append((key, value))
            bytes += size
        }
        return parts
    }
}
