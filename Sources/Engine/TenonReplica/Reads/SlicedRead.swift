import TenonCore
import TenonKV
import TenonStore
import TenonWire

/// A `getMany` with too many keys for one turn (Rule S9).
///
/// The first slice chooses the version, while no lock stands in the way of any key. All later
/// slices read at this version.
final class SlicedRead {
    /// The keys of a slice: a few milliseconds of work if they are all in tables.
    static let keysMax = 512

    private var values: [StoredValue?] = []
    private var point: ReadPoint?
    /// Whether the answer has no space for further values. The client asks for them again.
    private var isFull = false
    /// The size of the values so far.
    private(set) var bytes = 0

    private let pinnedBytesMax: Int

    /// - Parameter pinnedBytesMax: the bytes of blocks after which the answer is full.
    init(pinnedBytesMax: Int) { self.pinnedBytesMax = pinnedBytesMax }

    /// Reads the next slice. If keys are left, returns a load of no blocks, so that other work runs
    /// first.
    ///
    /// - Parameter makePoint: describes the version of the first slice.
    /// - Returns: nil if the slice is refused, as after a split. The caller then reads all keys at
    ///   once.
    func step(
        _ keys: [Bytes], at version: Timestamp?, in machine: StateMachine, blocks: PinnedBlocks,
        makePoint: (Timestamp) -> ReadPoint
    ) -> StoreRead<Answer>? {
        if let answer = answer(to: keys) { return answer }
        let slice = Array(keys[values.count...].prefix(Self.keysMax))
        switch machine.getMany(slice, at: point?.version ?? version, blocks: blocks) {
        case .needs(let read): return .needs(read)
        case .ready(.failure): return nil
        case .ready(.success(let found)):
            point = point ?? makePoint(found.at)
            append(found.values, bytesMax: machine.configuration.answerBytesMax)
            let isOverPinned = blocks.bytes > pinnedBytesMax
            if found.values.count < slice.count || isOverPinned { isFull = true }
            return answer(to: keys) ?? .needs(BlockRead())
        }
    }

    private func append(_ found: [StoredValue?], bytesMax: Int) {
        for value in found {
            let total = bytes + (value?.bytes.count ?? 0)
            guard total <= bytesMax || values.isEmpty else { return isFull = true }
            values.append(value)
            bytes = total
        }
    }

    private func answer(to keys: [Bytes]) -> StoreRead<Answer>? {
        guard let point, isFull || values.count == keys.count else { return nil }
        return .ready(.values(values, at: point))
    }
}
