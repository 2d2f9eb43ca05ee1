import FoundationEssentials
package import TenonCore
package import TenonEtcd
import TenonEtcdMessages

/// The result of comparing every key of etcd with the keyspace.
package struct Comparison: Sendable {
    private static let examplesMax: Int = 10

    /// The keys that exist on either side.
    package private(set) var keys: Int = 0
    /// The keys that differ, or exist on one side only.
    package private(set) var differences: Int = 0
    /// The first of these keys.
    package private(set) var examples: [Bytes] = []
    /// The key with the largest put, and the size of that request.
    private(set) var largest: (key: Data, bytes: Int) = (Data(), 0)

    /// Brings the copy up to date, and compares values, revisions, counts of changes and leases.
    package init(_ migration: Migration) async throws {
        _ = try await migration.checkpoint(in: .following)
        try await migration.claim()
        try await Copy(migration).catchUp()
        try await self.init(migration, revision: migration.keyspace.revision) {
            $0.etcd == $0.tenon
        }
    }

    init(_ migration: Migration, revision: Int64, isEqual: (KeyPair) -> Bool) async throws {
        var pairs = KeyPairs(migration, revision: revision)
        while let pair = try await pairs.next() {
            if keys % 1_000 == 0 { migration.report("compared \(keys) keys") }
            keys += 1
            if let bytes = pair.etcd?.putBytes, bytes > largest.bytes {
                largest = (pair.key, bytes)
            }
            if isEqual(pair) { continue }
            differences += 1
            if examples.count < Self.examplesMax { examples.append(Bytes(Array(pair.key))) }
        }
    }

    /// Returns why gateways with these limits would refuse writes that etcd takes; nil if none.
    package func excess(over limits: RequestLimits, _ migration: Migration) async throws -> String?
    {
        var found: [String] = []
        if largest.bytes > limits.writeBytesMax {
            found.append(
                "a put of \(Bytes(Array(largest.key))) has \(largest.bytes) bytes, more than "
                    + "--max-request-bytes \(limits.writeBytesMax)")
        }
        let canRise = limits.operationsMax < RequestLimits.operationsRange.upperBound
        if canRise, try await migration.etcd.takes(operations: limits.operationsMax + 1) {
            found.append(
                "etcd takes longer transactions than --max-txn-ops \(limits.operationsMax)")
        }
        guard !found.isEmpty else { return nil }
        return found.joined(separator: ", and ")
            + ": give etcd's limits to `tenon-gateway serve` and to this command"
    }

    /// The result in one line.
    package var summary: String {
        guard differences > 0 else { return "all \(keys) keys are equal" }
        let list = examples.map(\.description).joined(separator: ", ")
        return "\(differences) of \(keys) keys differ, first \(list)"
    }
}

/// One key, as both sides have it.
struct KeyPair {
    let key: Data
    let etcd: EtcdKeyValue?
    let tenon: EtcdKeyValue?
}

/// Walks both sides in the order of their keys, and holds one page of each.
struct KeyPairs {
    private let keyspace: KeyspaceTransfer
    private var pages: EtcdPages?
    private var nextKey: Data? = RemoteEtcd.zero
    private var ofEtcd: ArraySlice<EtcdKeyValue> = []
    private var ofTenon: ArraySlice<EtcdKeyValue> = []

    /// Reads etcd at `revision`.
    init(_ migration: Migration, revision: Int64) {
        (keyspace, pages) = (migration.keyspace, EtcdPages(migration.etcd, revision: revision))
    }

    mutating func next() async throws -> KeyPair? {
        if ofEtcd.isEmpty {
            if let page = try await pages?.next() { ofEtcd = page[...] } else { pages = nil }
        }
        if ofTenon.isEmpty, let start = nextKey {
            ofTenon = try await keyspace.page(from: start, limit: 1_000)[...]
            nextKey = ofTenon.last?.successor
        }
        let heads = [ofEtcd.first, ofTenon.first].compactMap { $0?.key }
        guard let key = heads.min(by: { $0.lexicographicallyPrecedes($1) }) else { return nil }
        return KeyPair(
            key: key, etcd: ofEtcd.first?.key == key ? ofEtcd.popFirst() : nil,
            tenon: ofTenon.first?.key == key ? ofTenon.popFirst() : nil)
    }
}
