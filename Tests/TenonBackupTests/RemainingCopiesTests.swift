import TenonAudit
import TenonCore
import TenonKeys
import TenonWire
import Testing

/// The copies that a certificate of destruction names (Rule B4). Keyspace 2, `cards`, is destroyed.
@Suite struct RemainingCopiesTests {
    private var directory = Directory(nodes: [], keyspaces: [], tablets: [])
    private var keys = [RemainingCopiesTests.key(71, of: 2)]

    init() {
        directory.cluster = ClusterID(high: 1, low: 1)
        directory.encryption = EncryptionPlan(cipher: .aes256GCM)
        directory.encryption?.destructions = [.init(KeyspaceID(2), name: "cards", generation: 50)]
    }

    private static func key(_ id: UInt32, of keyspace: UInt32) -> KeyRecord {
        KeyRecord(
            id: KeyID(id), cipher: .aes256GCM, keyspace: KeyspaceID(keyspace), name: "cards",
            material: .empty)
    }

    private func says(_ text: String, after removals: [BackupPlace: RemainingCopies.Removal] = [:])
        -> Bool
    {
        RemainingCopies(of: KeyspaceID(2), named: "cards", in: directory, keys: keys)
            .sentences(after: removals).contains { ($0 + ".").contains(text) }
    }

    private mutating func restore(_ source: UInt32, of cluster: UInt64, as id: UInt32) {
        let source = KeyspaceSource(
            KeyspaceID(source), name: "k\(source)", of: ClusterID(high: 1, low: cluster), in: "/old"
        )
        directory.custody.origins.append(
            KeyspaceOrigin(KeyspaceID(id), name: "k\(id)", source: source))
    }

    @Test mutating func `the advice about an export spares a namesake`() {
        keys.append(Self.key(72, of: 3))
        directory.encryption?.exports = [.init(.directory, name: "ann", generation: 10)]
        #expect(says("the lines with the key IDs 71.") && says("cards --number 3"))
        let text = KeyExport.text(of: keys, cluster: .none).revealed.text ?? ""
        #expect(text.contains("\ncards/2 71 ") && text.contains("\ncards/3 72 "))
    }

    @Test mutating func `copies and origins are named until their own destruction`() {
        restore(2, of: 1, as: 4)
        restore(8, of: 9, as: 2)
        restore(8, of: 9, as: 5)
        restore(2, of: 9, as: 6)
        restore(1, of: 1, as: 2)
        #expect((1...6).filter { says("destroy k\($0) --number \($0)") } == [1, 4, 5])
        #expect(says("its origin, keyspace k8") && says("in /old"))
        directory.encryption?.destructions.append(.init(KeyspaceID(4), name: "k4", generation: 60))
        #expect(!says("k4"))
    }

    @Test mutating func `a place is named until its wrapped keys are gone for good`() {
        var place = BackupPlace(host: "h", location: "/b")
        place.recoveryKey = "ab"
        directory.custody.places = [place]
        let named = "wrapped keys in h:/b"
        #expect(says(named, after: [place: .failed(reason: "away")]))
        #expect(!says(named, after: [place: .done]))
        directory.backups = [BackupRecord(name: "main", agent: "h:/b", run: 1, interval: .zero)]
        #expect(says(named, after: [place: .done]))
        directory.custody.places[0].clearedThrough = 50
        #expect(!says(named) && says("keys/2-* in copies"))
    }

    @Test mutating func `the certificate admits the gaps in the cluster's knowledge`() {
        let gaps = ["forgot in a recovery", "lists are full", "no longer knows the name"]
        #expect(gaps.filter { says($0) } == [])
        (directory.epoch, directory.custody.hasForgotten, keys) = (Epoch.first.next, true, [])
        #expect(gaps.filter { says($0) } == gaps)
    }
}
