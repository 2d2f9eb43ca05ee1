import TenonClient
import TenonCore
import TenonOperations
import TenonWire
import Testing

@testable import TenonDataCommands
@testable import tenon

@Suite struct BulkCommandTests {
    private func failure(_ kind: TenonError.Kind, from lower: Bytes) -> Keyspace.HoldFailure {
        (KeyInterval(lower: lower, upper: nil), TenonError(kind, .notApplied, "no hold"))
    }

    @Test func `an export ends as soon as a later tablet has lost its history`() throws {
        let hold = ExportHold(of: ScanRange(from: "a", to: "z"))
        #expect(hold.note([failure(.unavailable, from: "m")])?.kind == .unavailable)
        try hold.advance(to: "c")
        #expect(hold.rest == ScanRange(from: "c", to: "z"))
        // The export has passed this tablet during the renewal.
        #expect(hold.note([failure(.historyGone, from: "b")]) == nil)
        try hold.advance(to: "d")
        _ = hold.note([failure(.historyGone, from: "m")])
        #expect(throws: TenonError.self) { try hold.advance(to: "e") }
    }

    /// Returns the numbers of the tablets in each group. Each tablet has a node and a size in MiB.
    private func groups(_ tablets: [(node: UInt32, size: UInt64)]) -> [[UInt64]] {
        var bytes: [TabletID: UInt64] = [:]
        let descriptors = zip(UInt64(2)..., tablets).map { number, tablet in
            var descriptor = TabletDescriptor(
                id: TabletID(number), keyspace: .default, generation: .first, lower: "", upper: nil)
            descriptor.voters = [Member(replica: ReplicaID(1), node: NodeID(tablet.node))]
            bytes[descriptor.id] = tablet.size << 20
            return descriptor
        }
        return VerificationPace.groups(of: descriptors, bytes: bytes).map { $0.map(\.id.rawValue) }
    }

    @Test func `small tablets are verified together, and large ones only on different nodes`() {
        #expect(groups(Array(repeating: (1, 1), count: 70)).map(\.count) == [32, 32, 6])
        #expect(
            groups([(1, 900), (1, 900), (2, 900), (2, 200), (2, 50)]) == [[2, 4], [3, 5, 6]])
    }
}
