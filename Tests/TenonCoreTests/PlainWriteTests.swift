import TenonCore
import Testing

/// The shortcut that decodes the most frequent commands.
@Suite struct PlainWriteTests {
    private let session = Session(
        client: ClientID(high: 1, low: 2), sequence: SequenceNumber(4), firstIssue: Timestamp(5),
        lowWaterMark: SequenceNumber(3))
    private let put = Operation.put(key: "key", value: "value", condition: .none)

    /// Decodes a put that lies between other bytes.
    private func plainPut(_ encoded: [UInt8]) -> Command? {
        let buffer = [9] + encoded + [9, 9, 9, 9]
        guard let write = PlainWrite(buffer, in: 1..<1 + encoded.count),
            case .put(let key, let value) = write.form
        else { return nil }
        let operation = Operation.put(
            key: Bytes(sharing: buffer, in: key), value: Bytes(sharing: buffer, in: value),
            condition: .none)
        return Command(operation: operation, session: write.session(in: buffer))
    }

    @Test func `a put is plain exactly if the general decoder finds no further field`() {
        let whole = Command(operation: put, session: session).encoded()
        var variants = (0...whole.count).map { Array(whole[..<$0]) } + [whole + [0]]
        for bit in 0..<8 * whole.count {
            variants.append(whole)
            variants[variants.count - 1][bit / 8] ^= 1 << UInt8(bit % 8)
        }
        for bytes in variants {
            var reader = ByteReader(bytes)
            var expected = try? Command(from: &reader)
            if !reader.isAtEnd || expected?.session == nil { expected = nil }
            if expected?.taggedFields != nil || expected?.terms.isEmpty == false { expected = nil }
            if case .put(_, _, .none)? = expected?.operation {} else { expected = nil }
            #expect(plainPut(bytes) == expected)
        }
        #expect(plainPut(whole) != nil)
    }

    @Test func `a key above its limit is not plain`() {
        let key = Bytes([UInt8](repeating: 1, count: Limits.keyBytesMax + 1))
        let command = Command(
            operation: .put(key: key, value: "", condition: .none), session: session)
        #expect(plainPut(command.encoded()) == nil)
    }

    @Test func `an entry passes its plain writes, and continues with the next command`() throws {
        let transaction = Operation.transaction(Transaction(conditions: [], then: [put]))
        let commands = [put, transaction, .delete(key: "key", condition: .none), put].map {
            Bytes(Command(operation: $0, session: session).encoded())
        }
        var builder = CommandBatchBuilder()
        for command in commands { builder.append(command) }
        var rest = try CommandBatch(payload: builder.finish(base: Timestamp(1))).commandReaders()
        while let write = rest.peekPlain() { rest.pass(write) }
        #expect(try rest.next() == commands[2])
        while let write = rest.peekPlain() { rest.pass(write) }
        #expect(try rest.next() == nil)
    }
}
