import TenonCore
import Testing

@testable import TenonWire

@Suite struct KeyspaceOptionTests {
    private var keyspace = Directory.Keyspace(id: KeyspaceID(2), name: "a")

    init() {
        keyspace.options[.init(200)] = "x"
        keyspace.options[number: .rateMax] = 5
    }

    @Test func `options have fixed bytes, and a record keeps unknown ones`() throws {
        let bytes: Bytes = [
            2, 0, 0, 0, 1, 8, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0, 200, 1, 0, 0, 0, 120,
        ]
        #expect(keyspace.options.encoded() == bytes)
        let record = keyspace.encoded()
        #expect(try Directory.Keyspace(decoding: record) == keyspace)
        for count in 0..<record.count {
            #expect(throws: DecodingError.self) {
                try Directory.Keyspace(decoding: record[0..<count])
            }
        }
    }

    @Test func `a directory has its options where older clients skip them`() throws {
        let directory = Directory(nodes: [], keyspaces: [keyspace], tablets: [])
        #expect(try Directory(decoding: directory.encoded()) == directory)
        let plain = Directory.Keyspace(id: keyspace.id, name: keyspace.name).encoded()
        #expect(directory.encoded().array.contains(plain.array))
    }

    @Test func `an order changes only its own options, and 0 removes one`() {
        var order = KeyspaceOptions()
        order[number: .rateMax] = 0
        order[number: .weight] = 2
        #expect(order.applied(to: keyspace.options).tags == [.weight, .init(200)])
    }

    @Test func `older clients read quotaExceeded as diskFull`() throws {
        for refusal in [Refusal(.quotaExceeded, "full"), Refusal(.diskFull, "full")] {
            var writer = ByteWriter()
            refusal.encode(to: &writer)
            #expect(writer.bytes[0] == 6)
            var reader = ByteReader(writer.take())
            #expect(try Refusal(from: &reader) == refusal)
        }
    }
}
