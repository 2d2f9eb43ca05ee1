import TenonCore
import TenonDirectory
import TenonLog
import TenonNodeLoop
import TenonPeers
import TenonWire
import Testing

@testable import TenonControl
@testable import TenonPeerWire
@testable import TenonNode
@testable import TenonSimulator

/// Copies of the directory that are longer than one piece.
@Suite struct `Pieces of the directory` {
    private func border(_ number: Int) -> Bytes {
        Bytes([UInt8(number / 250), UInt8(number % 250)] + [UInt8](repeating: 7, count: 1_000))
    }

    /// The directory of `cluster` with `count` tablets more.
    private func longCopy(_ cluster: SimulatedCluster, tablets count: Int) throws -> Directory {
        var copy = try #require(cluster.host(1).node).cluster.directory
        let members = try #require(copy.tablets.last?.voters)
        copy.tablets += (1...count).map {
            TabletDescriptor(
                id: TabletID(UInt64(100 + $0)), keyspace: .default, generation: .first,
                lower: border($0), upper: border($0 + 1), voters: members)
        }
        copy.version = Timestamp(cluster.wallTime).advanced(by: 1 << 32)
        return copy
    }

    @Test func `a long directory reaches another node in pieces, and a job decodes it`() throws {
        var options = ClusterOptions(seed: 1)
        options.log = LogConfiguration()
        let cluster = SimulatedCluster(options)
        #expect(cluster.form())
        #expect(
            cluster.run(within: .seconds(10), every: .milliseconds(10)) {
                cluster.directory?.version ?? .zero > .zero
            })
        let copy = try longCopy(cluster, tablets: 600)
        cluster.host(1).node?.control.directory.adopt(IndexedDirectory(copy))
        cluster.host(1).node?.peers.tell(.haveDirectory(copy.version), to: NodeID(2))
        cluster.host(2).process?.laneFree[.read] = cluster.now + .seconds(1)
        cluster.run(for: .milliseconds(900))
        let other = try #require(cluster.host(2).node, "\(cluster.host(2).endReason ?? "")")
        #expect(other.cluster.directory.version < copy.version)
        cluster.run(for: .milliseconds(200))
        #expect(other.cluster.directory.tablets.count == copy.tablets.count)
    }

    @Test func `a copy arrives although the directory changes with each of its pieces`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 2))
        #expect(cluster.form())
        let view = try #require(cluster.host(1).node).cluster
        var copy = try longCopy(cluster, tablets: 600)
        var assembly = DirectoryAssembly()
        let sender = NodeID(1)
        var wanted = (version: view.directory.version, offset: 0)
        for number in 1...20 {
            let now = Instant(nanoseconds: UInt64(number) * 50_000_000)
            copy.version = copy.version.next
            let isNewer = view.update(IndexedDirectory(copy)) != nil
            #expect(isNewer)
            let isWanted = assembly.isWanted(copy.version, from: sender, now: now)
            #expect(isWanted == (number == 1))
            let piece = view.piece(of: wanted.version, from: wanted.offset, now: now)
            switch assembly.take(piece, from: sender, now: now) {
            case .more(let version, let offset): wanted = (version, offset)
            case .ignored: Issue.record("piece \(number) is ignored")
            case .whole(let bytes):
                let found = try IndexedDirectory.decoding(bytes).get().directory
                #expect(found.tablets.count == copy.tablets.count && number > 2)
                return
            }
        }
        Issue.record("the copy is never whole")
    }

    @Test func `pieces of another copy, and repeated pieces, are ignored`() throws {
        let directory = Directory(
            version: Timestamp(5), nodes: [], keyspaces: [],
            tablets: (1...600).map {
                TabletDescriptor(
                    id: TabletID(UInt64($0)), keyspace: .default, generation: .first,
                    lower: border($0), upper: border($0 + 1))
            })
        var writer = ByteWriter()
        directory.encode(to: &writer)
        let bytes = writer.take()
        func piece(_ offset: Int) -> DirectoryPiece {
            DirectoryPiece(of: bytes, version: directory.version, from: offset)
        }
        var assembly = DirectoryAssembly()
        let (sender, now) = (NodeID(1), Instant(nanoseconds: 1))
        let isAsked = assembly.isWanted(directory.version, from: sender, now: now)
        #expect(isAsked)
        let isAskedAgain = assembly.isWanted(directory.version, from: NodeID(2), now: now)
        #expect(!isAskedAgain)
        var offset = 0
        var found: Directory?
        while found == nil {
            switch assembly.take(piece(offset), from: sender, now: now) {
            case .more(_, let next):
                if case .ignored = assembly.take(piece(next), from: NodeID(2), now: now) {
                } else {
                    Issue.record("a piece of another node was taken")
                }
                offset = next
            case .whole(let whole): found = try IndexedDirectory.decoding(whole).get().directory
            case .ignored:
                Issue.record("the piece at \(offset) is ignored")
                return
            }
        }
        #expect(found == directory && offset > DirectoryPiece.bytesMax)
    }

    @Test func `a tablet is not split at a key that is too long for a border`() throws {
        let cluster = SimulatedCluster(ClusterOptions(seed: 1))
        #expect(cluster.form())
        let key = Bytes([UInt8](repeating: 0x6D, count: Limits.borderBytesMax + 1))
        let problem = cluster.direct(.splitTablet(TabletID(2), at: key))
        #expect(problem?.contains("give the beginning of the key") == true)
        #expect(cluster.direct(.splitTablet(TabletID(2), at: key[0..<1_024])) == nil)
    }
}
