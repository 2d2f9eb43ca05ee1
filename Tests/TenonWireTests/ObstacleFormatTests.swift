import TenonCore
import Testing

@testable import TenonWire

/// The formats of logic version 6: obstacles of moves, and forced orders.
@Suite struct ObstacleFormatTests {
    private let obstacle = MoveObstacle(
        .noSpace, keyspace: KeyspaceID(3), node: NodeID(4), tablet: TabletID(5), tablets: 6)

    private func encoded(_ write: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        write(&writer)
        return writer.take()
    }

    private func directory(from bytes: [UInt8]) throws -> Directory {
        var reader = ByteReader(bytes)
        return try Directory(from: &reader)
    }

    private func directory(with obstacles: [MoveObstacle]) -> Directory {
        var directory = Directory(nodes: [], keyspaces: [], tablets: [])
        directory.obstacles = obstacles
        return directory
    }

    @Test func `an obstacle and its key have fixed bytes`() throws {
        let numbers: [[UInt8]] = [[3, 0, 0, 0], [4, 0, 0, 0], [5, 0, 0, 0, 0, 0, 0, 0]]
        #expect(encoded(obstacle.encode) == [2] + numbers.flatMap(\.self) + [6, 0, 0, 0])
        #expect(DirectoryKey.obstacles.bytes == "obstacles")
        #expect(try DirectoryKey("obstacles") == .obstacles)
    }

    @Test func `a directory keeps its obstacles, also those of a later release`() throws {
        var later = obstacle
        later.cause = MoveObstacle.Cause(rawValue: 200)
        let sample = directory(with: [obstacle, later])
        let bytes = encoded(sample.encode)
        #expect(try directory(from: bytes) == sample)
        for count in bytes.indices {
            #expect(throws: DecodingError.self) { try directory(from: Array(bytes[..<count])) }
        }
        for place in bytes.indices.suffix(2 * encoded(obstacle.encode).count + 4) {
            for bit in UInt8(0)..<8 {
                var flipped = bytes
                flipped[place] ^= 1 << bit
                #expect((try? directory(from: flipped)) != sample)
            }
        }
    }

    @Test func `a directory with too many obstacles is refused`() throws {
        let most = Array(repeating: obstacle, count: MoveObstacle.keptMax)
        #expect(try directory(from: encoded(directory(with: most).encode)).obstacles == most)
        #expect(throws: DecodingError.self) {
            try directory(from: encoded(directory(with: most + [obstacle]).encode))
        }
    }

    @Test func `a forced order is the kind 26 before the order`() {
        let drain = DirectoryOrder.drain(node: "n1")
        #expect(encoded(DirectoryOrder.forced(drain).encode) == [26] + encoded(drain.encode))
    }

    @Test(arguments: [
        DirectoryOrder.forced(.drain(node: "n1")), .undrain(node: "n1"),
        .dropKeyspace(name: "accounts"), .raiseLogic(to: .pagedTables),
    ])
    func `only drains, removals and moves can be forced, and only once`(order: DirectoryOrder) {
        var reader = ByteReader(encoded(DirectoryOrder.forced(order).encode))
        #expect(throws: DecodingError.self) { try DirectoryOrder(from: &reader) }
    }
}
