package import TenonClient
import TenonCore
import TenonWire

/// Consecutive rows. Only the last page of a scan can be empty.
struct RowPage {
    var rows: [(key: Bytes, value: Bytes)]
    /// The key at which the scan continues; nil at its end.
    var next: Bytes?
}

/// A full disk or quota has refused a transaction, which has changed nothing.
struct SpaceRefusal: Error, CustomStringConvertible {
    let description: String
    /// Whether the transaction was to apply a journal, which nothing can take back.
    var isOfJournal = false
}

/// The keyspace below a gateway. Tests keep it in memory.
protocol RowStore: Sendable {
    /// Returns bytes that change with each restore, each recovery and each promotion.
    func origin() async throws -> Bytes
    /// Reads at least one row, linearizably if `version` is nil.
    func read(_ keys: [Bytes], at version: Timestamp?) async throws
        -> (values: [StoredValue?], version: Timestamp)
    /// Reads the first rows of a range that is not empty.
    func scan(from: Bytes, to: Bytes, limit: Int, at version: Timestamp?) async throws -> RowPage
    /// Runs a transaction. Returns its version, or nil if a condition does not hold.
    func write(_ steps: [Operation], if conditions: [KeyCondition]) async throws -> Timestamp?
}

/// Rows behind a client, which follows each promotion and each recovery.
protocol FollowingRows: RowStore {
    associatedtype History: Equatable, Sendable

    /// The history that the client follows now.
    var history: History { get }
}

/// A keyspace of a cluster that is fit for gateways.
package struct ClusterRows: FollowingRows {
    /// The number of pauses for which a call waits while the cluster or a quota refuses it.
    private static let pausesMax = 100
    private static let pause = Duration.milliseconds(100)

    private let client: TenonClient
    private let keyspace: Keyspace

    /// Checks a keyspace, and creates it if it is missing.
    package init(_ client: TenonClient, keyspace name: String) async throws {
        let found = try await Self.findOrCreate(name, client)
        guard found.splitAboveBytes == 0 else {
            throw KeyspaceProblem(
                "the keyspace \(name) may be split, but a gateway needs one tablet: "
                    + "run `tenon keyspace alter \(name) --split-above never`")
        }
        if let obstacle = try await client.describe().safeguards[found.id].gatewayObstacle {
            throw KeyspaceProblem(
                "no gateway can serve the keyspace \(name), which has \(obstacle)")
        }
        (self.client, keyspace) = (client, client.keyspace(name))
    }

    /// The same keyspace, through another client.
    package init(_ other: ClusterRows, through client: TenonClient) {
        (self.client, keyspace) = (client, client.keyspace(other.keyspace.name))
    }

    private static func findOrCreate(_ name: String, _ client: TenonClient) async throws
        -> Directory.Keyspace
    {
        if let found = try await client.describe().keyspace(named: name) { return found }
        var refusal: TenonError?
        do {
            _ = try await client.direct(
                .createKeyspace(name: name, KeyspaceSettings(splitAboveBytes: 0)))
        } catch {
            guard error.kind != .unavailable else { throw error }
            // Another gateway may have been faster.
            refusal = error
        }
        for _ in 0..<(refusal == nil ? pausesMax : pausesMax / 10) {
            if let found = try await client.describe().keyspace(named: name) { return found }
            try await Task.sleep(for: pause)
        }
        throw KeyspaceProblem(
            "the keyspace \(name) is missing or hidden (\(refusal?.message ?? "no right")): run "
                + "`tenon keyspace create \(name) --split-above never`, and allow the gateway "
                + "'\(name): read,write,export'")
    }

    var history: TenonClient.History { client.history }

    func origin() async throws -> Bytes {
        let directory = try await client.describe()
        guard let current = directory.keyspace(named: keyspace.name) else {
            throw KeyspaceProblem("the keyspace \(keyspace.name) is gone: create or restore it")
        }
        var writer = ByteWriter()
        writer.identifier(directory.cluster)
        writer.identifier(directory.epoch)
        writer.identifier(current.id)
        // A fail-back can have replaced rows that this cluster wrote in an earlier term.
        if let term = directory.pairing?.term, term > 1 { writer.uint32(term) }
        return Bytes(writer.take())
    }

    func read(_ keys: [Bytes], at version: Timestamp?) async throws
        -> (values: [StoredValue?], version: Timestamp)
    {
        let answers = try await patiently { try await keyspace.readEach(keys, at: version) }
        return (answers.map(\.value), answers[0].version)
    }

    func scan(from: Bytes, to: Bytes, limit: Int, at version: Timestamp?) async throws -> RowPage {
        var token: ScanToken?
        repeat {
            let page = try await patiently { [token] in
                try await keyspace.readPage(
                    ScanRange(from: from, to: to), limit: limit, at: version, page: token,
                    sharesInstant: false)
            }
            token = page.next
            guard let last = page.items.last else { continue }
            return RowPage(
                rows: page.items.map { ($0.key, $0.value.bytes) },
                next: token == nil ? nil : last.key.successor)
        } while token != nil
        return RowPage(rows: [])
    }

    func write(_ steps: [Operation], if conditions: [KeyCondition]) async throws -> Timestamp? {
        do {
            let result = try await patiently {
                try await keyspace.transaction(if: conditions, then: steps)
            }
            return result.succeeded ? result.version : nil
        } catch let error as TenonError
            where [.diskFull, .quotaExceeded].contains(error.kind) && error.outcome == .notApplied
        {
            throw SpaceRefusal(description: error.message)
        }
    }

    /// Repeats a call that was refused as overloaded, because its failure would end the tenure.
    private func patiently<Value>(_ call: () async throws -> Value) async throws -> Value {
        for _ in 0..<Self.pausesMax {
            do {
                return try await call()
            } catch let error as TenonError
                where error.kind == .overloaded && error.outcome == .notApplied
            {
                try await Task.sleep(for: Self.pause)
            }
        }
        return try await call()
    }
}
