import FoundationEssentials
import TenonCore
import TenonEtcdMessages
import Testing

@testable import TenonEtcd

@Suite struct SnapshotTests {
    /// Returns a gateway with a lease, a key of that lease, and a deleted key.
    private func sample() async throws -> MemoryGateway {
        let gateway = try await MemoryGateway()
        let requests: [EtcdRequest] = [
            .lease(7, seconds: 60), .set("a", "1", lease: 7), .set("b"), .remove("b"),
        ]
        for request in requests { try await gateway.call(request) }
        return gateway
    }

    private func file(of rows: MemoryRows, meanwhile: @escaping () async throws -> Void = {})
        async throws -> [UInt8]
    {
        var file: [UInt8] = []
        try await SnapshotWriter.write(KeyspaceTransfer(rows)) { piece in
            if file.isEmpty { try await meanwhile() }
            file += piece
        }
        return file
    }

    private func source(_ file: [UInt8]) -> SnapshotReader.Source {
        { Array(file.dropFirst($0).prefix(max(100, file.count / 4))) }
    }

    @Test func `format 1 has these very bytes`() async throws {
        let title =
            "Tenon gateway snapshot 1. etcd cannot open this file: "
            + "use `tenon-gateway snapshot restore`.\n"
        let records: [[UInt8]] = [
            [1, 2, 0, 0, 0, 0x18, 4], [2, 4, 0, 0, 0, 0x08, 60, 0x10, 7],
            [3, 14, 0, 0, 0, 0x0A, 1, 0x61, 0x10, 2, 0x18, 2, 0x20, 1, 0x2A, 1, 0x31, 0x30, 7], [4],
        ]
        let content = Array(title.utf8) + records.joined()
        let file = try await file(of: sample().rows)
        #expect(file.dropLast(32) == content + [UInt8](repeating: 0, count: 512 - content.count))
        let summary = try SnapshotReader.verify(source(file))
        #expect(summary.revision == 4 && summary.keys == 1 && summary.leases == [7: 60])
    }

    @Test func `each truncation, flipped bit and added byte is refused`() async throws {
        let file = try await file(of: sample().rows)
        var variants = [file + [0]] + file.indices.map { Array(file[..<$0]) }
        for bit in 0..<file.count * 8 {
            variants.append(file)
            variants[variants.count - 1][bit / 8] ^= 1 << (bit % 8)
        }
        for variant in variants {
            #expect(throws: SnapshotProblem.self) { try SnapshotReader.verify(source(variant)) }
        }
    }

    @Test func `writes during a snapshot do not change it`() async throws {
        let gateway = try await sample()
        try await gateway.call(.set("b", String(repeating: "x", count: 300_000)))
        for number in 0..<20 { try await gateway.call(.set("k\(number)", lease: 7)) }
        let quiet = try await file(of: gateway.rows)
        let busy = try await file(of: gateway.rows) {
            try await gateway.call(.remove("k", to: "l"))
            try await gateway.call(.set("z"))
        }
        let later = try await file(of: gateway.rows)
        #expect(busy.suffix(32) == quiet.suffix(32) && later.suffix(32) != quiet.suffix(32))
    }

    @Test func `an interrupted restore serves nothing, and can be repeated`() async throws {
        let saved = try await file(of: sample().rows)
        let restore = try SnapshotRestore(source(saved))
        for writes in 1... {
            let rows = MemoryRows()
            rows.state.withLock { $0.writesLeft = writes }
            let isDone = (try? await restore.run(into: KeyspaceTransfer(rows), gap: 0)) != nil
            rows.state.withLock { $0.writesLeft = .max }
            #expect(try await KeyspaceTransfer(rows).isClosed != isDone)
            if !isDone { try await restore.run(into: KeyspaceTransfer(rows), gap: 0) }
            #expect(try await file(of: rows) == saved)
            if isDone { break }
        }
    }
}
