import TenonCore
import TenonWire
import Testing

/// The requests and answers of reads over tablets (Rule S16).
@Suite struct CutFormatTests {
    static var check: CutRequest {
        var check = CutRequest(keys: ["k"], ranges: [KeyInterval(lower: "m", upper: "p")])
        (check.since, check.at) = (Timestamp(5), Timestamp(6))
        check.pause = CutRequest.Pause(search: 7, number: 8, milliseconds: 9)
        (check.heldPage, check.releasedPage) = ("h", "r")
        return check
    }

    private func partner(_ tablet: UInt64, generation: UInt64 = 1) -> Participant {
        Participant(tablet: TabletID(tablet), generation: Generation(generation))
    }

    private func hex(_ bytes: Bytes) -> String {
        bytes.array.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
    }

    @Test func `a check keeps its bytes`() {
        let fields = [
            "01000000 010000006b", "01000000 010000006d 01 0100000070", "00", "01 0500000000000000",
            "01 0600000000000000",
            "01 0700000000000000 08000000 09000000", "01 0100000068", "01 0100000072",
        ]
        #expect(hex(Self.check.encoded()) == fields.joined().filter { $0 != " " })
    }

    @Test func `an answer keeps its bytes, and no mutilation passes for it`() throws {
        let point = ReadPoint(tablet: TabletID(2), version: Timestamp(9))
        var answer = CutAnswer(point: point, isSteady: true, floor: Timestamp(1))
        answer.hasLeader = false
        answer.partners = CommitPartners(unknownThrough: Timestamp(3))
        answer.partners.note(partner(4, generation: 5), at: Timestamp(6))
        let fields = [
            "0200000000000000 0900000000000000 00", "01", "0100000000000000", "00",
            "0300000000000000", "01000000",
            "0400000000000000 0500000000000000 0600000000000000",
        ]
        #expect(hex(answer.encoded()) == fields.joined().filter { $0 != " " })
        try expectRobust(answer.encoded().array, answer) { try CutAnswer(decoding: $0) }
    }

    @Test func `a request that no search makes is refused`() {
        var (stale, holding) = (Self.check, Self.check)
        stale.staleness = .any
        holding.ranges = []
        for request in [CutRequest(), stale, holding] {
            #expect(throws: DecodingError.self) { try CutRequest(decoding: request.encoded()) }
        }
    }

    @Test func `the partners keep the newest commit of each tablet, up to a bound`() {
        var partners = CommitPartners(unknownThrough: .zero)
        partners.note(partner(3, generation: 2), at: Timestamp(900))
        partners.note(partner(3), at: Timestamp(5))
        for tablet: UInt64 in 4...258 { partners.note(partner(tablet), at: Timestamp(tablet)) }
        #expect(partners.known.count == 256 && partners.unknownThrough == .zero)
        #expect(partners.known[0].version == Timestamp(900))
        #expect(partners.known[0].generation == Generation(2))
        partners.note(partner(259), at: Timestamp(7))
        #expect(partners.known.isEmpty && partners.unknownThrough == Timestamp(900))
    }
}
