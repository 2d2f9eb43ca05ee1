import TenonCore
import TenonWire
import Testing

/// The frames that several requests, or several answers, share.
@Suite struct RequestBatchTests {
    private let header = RequestHeader(
        epoch: .first, timeoutMilliseconds: 100, tablet: TabletID(2), generation: .first)

    private func frame(_ kind: RequestBatch.Kind, _ payloads: [Bytes]) throws -> Frame {
        var builder = RequestBatchBuilder(kind, header: header)
        for (place, payload) in payloads.enumerated() {
            builder.append(RequestID(UInt64(7 + place)), timeoutMilliseconds: UInt32(100 + place)) {
                $0.raw(payload)
            }
        }
        var (writer, decoder) = (ByteWriter(), FrameDecoder())
        builder.finish(into: &writer)
        decoder.append(writer.take())
        let frame = try decoder.next()
        return try #require(frame)
    }

    @Test func `each member keeps its ID, its timeout and its payload`() throws {
        let frame = try frame(.gets, ["", "k"])
        #expect(frame.kind.rawValue == 8 && frame.requestCount == 2 && frame.body[0..<2] == [2, 2])
        #expect(frame.body[78..<95] == [8, 0, 0, 0, 0, 0, 0, 0, 101, 0, 0, 0, 1, 0, 0, 0, 107])
        let batch = try RequestBatch(from: frame.body)
        #expect(batch.members.map(\.id.rawValue) == [7, 8])
        let requests = batch.members.map(batch.request)
        #expect(requests.map(\.body) == [.get(key: "", at: nil), .get(key: "k", at: nil)])
        #expect(requests[0].header == header && requests[1].header.timeoutMilliseconds == 101)
        for end in 0..<frame.body.count {
            #expect(throws: DecodingError.self) { try RequestBatch(from: frame.body[0..<end]) }
        }
    }

    @Test func `a lone request travels as before`() throws {
        let frame = try frame(.gets, ["k"])
        #expect(frame.kind == .request && frame.id == RequestID(7))
        let request = try Request(from: frame.body)
        #expect(request == Request(header: header, body: .get(key: "k", at: nil)))
    }

    @Test func `a batch has bounds, and carries only unsigned commands of its kind`() throws {
        let put = Command(operation: .put(key: "k", value: "v", condition: .none))
        let signed = Command(operation: put.operation, taggedFields: "signature")
        let delete = Command(operation: .delete(key: "k", condition: .none))
        var wrong = try [signed.encoded(), delete.encoded(), []].map {
            try frame(.puts, [Bytes(put.encoded()), Bytes($0)])
        }
        wrong.append(try frame(.transactions, [Bytes(put.encoded()), Bytes(put.encoded())]))
        for (count, bytes) in [(65, 1), (2, 2_049), (13, 2_000)] {
            let key = Bytes([UInt8](repeating: 1, count: bytes))
            wrong.append(try frame(.gets, Array(repeating: key, count: count)))
        }
        for frame in wrong {
            #expect(throws: DecodingError.self) { try RequestBatch(from: frame.body) }
        }
    }

    @Test func `only a batch of transactions carries prepares`() throws {
        let part = Transaction(conditions: [], then: [.get(key: "k")])
        let tablets = [2, 3].map { Participant(tablet: TabletID($0), generation: .first) }
        let prepare = Prepare(age: Timestamp(1), participants: tablets, part: part, places: [0])
        let commands = [Operation.transaction(part), .step(.prepare(prepare))].map {
            Bytes(Command(operation: $0).encoded())
        }
        let batch = try RequestBatch(from: frame(.transactions, commands).body)
        #expect(batch.hasPrepares && batch.body[0..<2] == [2, 3])
        #expect(batch.members.map { batch.body[$0.payload] } == commands)
        #expect(
            try !RequestBatch(from: frame(.transactions, [commands[0], commands[0]]).body)
                .hasPrepares)
        let puts = try frame(.puts, [commands[1], commands[1]])
        #expect(throws: DecodingError.self) { try RequestBatch(from: puts.body) }
    }

    @Test func `transactions are answered with their outcomes`() throws {
        let numbers = [2, 50, 7].flatMap { [$0] + [UInt8](repeating: 0, count: 7) }
        let outcome: [UInt8] = [4, 48, 0, 0, 0, 0, 0, 0, 0, 1, 1, 0, 0, 0, 1]
        let body = Bytes([3] + numbers + outcome)
        var batch = try AnswerBatch(from: body)
        let next = try batch.next()
        let expected = Answer.outcome(
            .transaction(version: Timestamp(48), succeeded: true, results: [.written]),
            at: ReadPoint(tablet: TabletID(2), version: Timestamp(50)))
        #expect(next.id == RequestID(7) && next.answer == expected && batch.isAtEnd)
        for end in 0..<body.count {
            #expect(throws: DecodingError.self) {
                var cut = try AnswerBatch(from: body[0..<end])
                _ = try cut.next()
            }
        }
    }

    @Test func `puts are answered with consecutive versions`() throws {
        let numbers = [2, 50, 7, 9].flatMap { [$0] + [UInt8](repeating: 0, count: 7) }
        var batch = try AnswerBatch(from: Bytes([1] + numbers))
        for (id, version) in [(RequestID(7), Timestamp(50)), (RequestID(9), Timestamp(51))] {
            let (next, point) = (try batch.next(), ReadPoint(tablet: TabletID(2), version: version))
            #expect(next.id == id && next.answer == .outcome(.written(version: version), at: point))
        }
        #expect(batch.isAtEnd)
    }
}
