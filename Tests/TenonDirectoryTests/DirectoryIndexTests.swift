import TenonCore
import TenonWire
import Testing

@testable import TenonDirectory

/// A state that applies changes, beside a state that reads all records (Rule D4).
@Suite struct DirectoryIndexTests {
    /// Returns writes and deletions of records with small numbers, so that they meet again.
    private func change(of state: DirectoryState, size: Int, _ draws: inout SeededGenerator)
        -> DirectoryChange
    {
        var change = DirectoryChange(state)
        for number in 2..<UInt64(size) + 2 where draws.below(3) > 0 {
            let (id, keyspace) = (TabletID(number), KeyspaceID(UInt32(number % 5) + 2))
            let tablet = TabletDescriptor(
                id: id, keyspace: keyspace, generation: Generation(draws.below(9)),
                lower: Bytes("\(draws.below(4))"), upper: nil)
            switch draws.below(8) {
            case 0: change.delete(.tablet(id))
            case 1: change.put(leftover: tablet)
            case 2: change.delete(.leftover(id))
            case 3 where number < 7: change.delete(.keyspace(keyspace))
            case 4 where number < 7:
                change.put(
                    Directory.Keyspace(id: keyspace, name: "k", isDropped: draws.below(2) == 0))
            default: change.put(tablet)
            }
        }
        return change
    }

    private func records(of change: DirectoryChange, at version: Timestamp) -> ChangedRecords {
        var records = ChangedRecords(version: version)
        for operation in change.operations {
            if case .delete(let key, _) = operation { records.deleted.append(key) }
            guard case .put(let key, let value, _) = operation else { continue }
            records.written.append((key, StoredValue(bytes: value, version: version)))
        }
        return records
    }

    @Test func `small and large changes lead to the state of a whole scan`() throws {
        var (stored, draws) = (DirectoryRecords(), SeededGenerator(seed: 1))
        var state = try stored.state
        var (copy, index) = (state.directory, DirectoryIndex(state.directory))
        for round in 1...40 {
            let change = change(of: state, size: round % 20 == 10 ? 700 : 12, &draws)
            stored.take(change)
            let whole = try stored.state
            let delta = try state.apply(records(of: change, at: whole.directory.version))
            #expect(state.directory == whole.directory && state.leftovers == whole.leftovers)
            #expect(state.numbers == whole.numbers)
            let places = whole.directory.tablets.map(TabletPlace.init)
            #expect(places == places.sorted())
            #expect(delta.digest == DirectoryIndex(whole.directory).digest)
            #expect(index.digest(after: delta, of: copy) == delta.digest)
            index.apply(try DirectoryDelta(decoding: delta.encoded()), to: &copy)
            #expect(copy == whole.directory)
        }
    }
}
