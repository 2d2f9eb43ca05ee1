import TenonCore
import TenonPlacement
import TenonWire
import Testing

@testable import TenonReplica

/// The facts that a leader keeps of a sampled request.
struct RequestSampleTests {
    private func sample(_ body: RequestBody, number: Int = 0) throws -> RequestSample {
        try #require(RequestSample(of: body, on: TabletID(2), keyBytesMax: 2, number: number))
    }

    private func write(_ operation: Operation) -> RequestBody {
        .write(command: Bytes(Command(operation: operation).encoded()))
    }

    @Test func `a scan and a scanned range reach to their ends`() throws {
        let scan = try sample(.scan(ScanRequest(from: "abc", to: nil, limit: 1)))
        #expect(scan.span == "ab"..."ab" && scan.reach.contains("zz") && scan.kind == .read)
        let steps = Transaction(
            conditions: [], scanned: [KeyInterval(lower: "c", upper: "x")],
            then: [.delete(key: "a", condition: .none)])
        let claim = try sample(write(.transaction(steps)))
        #expect(claim.span == "a"..."c" && claim.reach == "a"..."x" && claim.kind == .transaction)
    }

    @Test func `a part of a transaction names each other tablet in turn`() throws {
        let prepare = Prepare(
            age: Timestamp(1),
            participants: (2...4).map { Participant(tablet: TabletID($0), generation: .first) },
            part: Transaction(conditions: [], then: [.delete(key: "a", condition: .none)]),
            places: [0])
        let partners = try (0..<2).map {
            try sample(write(.step(.prepare(prepare))), number: $0).partner
        }
        #expect(partners == [TabletID(3), TabletID(4)])
    }

    @Test func `only a border behind the present key of a sequence divides its future`() {
        let (key, now) = (AppendedKey(prefix: "log3/", tieBreaker: 0), Timestamp(1 << 56))
        let borders = [
            key.completed(at: Timestamp(1 << 57)), key.template[0..<7],
            key.completed(at: Timestamp(1 << 55)), key.sequence.lower, "log3/4",
        ]
        let divides = borders.map { AppendedKey.hasFutureKeys(around: $0, after: now) }
        #expect(divides == [true, true, false, false, false])
    }
}
