internal import Glibc
import TenonCore

/// Bounds the descriptors of open tables. A table that was not read lately loses its descriptor,
/// and the next read that may wait opens the file again.
///
/// Reads and jobs may outlast the removal of their table. So before a table loses its name, it gets
/// a descriptor that it keeps.
final class TableDescriptors: Sendable {
    /// An open table.
    private struct Slot {
        /// Nil while the table has no descriptor.
        var file: (any File)?
        var wasRead = false
        /// The place in the ring; nil unless the table has a descriptor that may be closed.
        var place: Int?
        /// Whether the descriptor must stay, because the path no longer leads to the table.
        var isKept = false
    }

    private struct State {
        var slots: [Int: Slot] = [:]
        var lastNumber = 0
        /// The tables with a name, by their path and by the path of each folder above them.
        var numbers: [Substring: Set<Int>] = [:]
        var paths: [Int: String] = [:]
        /// The tables whose descriptors may be closed, as the ring of a clock.
        var ring: [Int] = []
        var hand = 0

        /// Takes a descriptor of a table that was not read since the hand last passed it.
        mutating func takeIdleFile() -> (any File)? {
            while !ring.isEmpty {
                hand = (hand + 1) % ring.count
                let number = ring[hand]
                guard slots[number]?.wasRead == true else {
                    leaveRing(number)
                    return slots[number]?.file.take()
                }
                slots[number]?.wasRead = false
            }
            return nil
        }

        mutating func leaveRing(_ number: Int) {
            guard let place = slots[number]?.place.take(), let last = ring.popLast(), last != number
            else { return }
            ring[place] = last
            slots[last]?.place = place
        }
    }

    /// The pause between two attempts to get a descriptor, and the number of attempts.
    private static let (pauseMicroseconds, attemptsMax): (UInt32, Int) = (10_000, 6_000)

    private let state = Locked(State())
    private let countMax: Int
    private let openFile: @Sendable (String) throws(FileError) -> any File

    /// - Parameters:
    ///   - countMax: the number of descriptors, not counting those of removed tables.
    ///   - openFile: opens a file for reading.
    init(countMax: Int, openFile: @escaping @Sendable (String) throws(FileError) -> any File) {
        (self.countMax, self.openFile) = (max(1, countMax), openFile)
    }

    /// Opens a table for reading.
    func open(_ path: String) throws(FileError) -> any File {
        let file = try openPatiently(path)
        let number = state.withLock { state in
            state.lastNumber += 1
            (state.slots[state.lastNumber], state.paths[state.lastNumber]) = (Slot(), path)
            for place in Self.places(of: path) {
                state.numbers[place, default: []].insert(state.lastNumber)
            }
            return state.lastNumber
        }
        _ = install(file, as: number)
        return TableFile(path: path, number: number, descriptors: self)
    }

    /// Lets the tables at or below `path` keep a descriptor, because they are about to be removed.
    func keepOpen(_ path: String) throws(FileError) {
        for number in state.withLock({ $0.numbers[path[...]] ?? [] }) {
            let own = state.withLock { state in
                state.slots[number]?.isKept = true
                state.leaveRing(number)
                return state.paths[number]
            }
            guard let own else { continue }
            do {
                _ = try file(number, at: own)
            } catch  where error.reason == .notFound {
                // The next read reports the loss.
            }
            state.withLock { Self.forgetName(of: number, in: &$0) }
        }
    }

    private static func places(of path: String) -> [Substring] {
        path.indices.dropFirst().filter { path[$0] == "/" }.map { path[..<$0] } + [path[...]]
    }

    private static func forgetName(of number: Int, in state: inout State) {
        for place in state.paths.removeValue(forKey: number).map(places) ?? [] {
            state.numbers[place]?.remove(number)
            if state.numbers[place]?.isEmpty == true { state.numbers[place] = nil }
        }
    }

    fileprivate func fileIfOpen(_ number: Int) -> (any File)? {
        state.withLock { state in
            guard let place = state.slots.index(forKey: number) else { return nil }
            state.slots.values[place].wasRead = true
            return state.slots.values[place].file
        }
    }

    fileprivate func file(_ number: Int, at path: String) throws(FileError) -> any File {
        if let file = fileIfOpen(number) { return file }
        do {
            return install(try openPatiently(path), as: number)
        } catch {
            // Another thread may have opened and removed the table meanwhile.
            guard let file = fileIfOpen(number) else { throw error }
            return file
        }
    }

    fileprivate func close(_ number: Int) {
        let slot = state.withLock { state in
            Self.forgetName(of: number, in: &state)
            state.leaveRing(number)
            return state.slots.removeValue(forKey: number)
        }
        withExtendedLifetime(slot) {}
    }

    /// Returns the file of the table, which another thread may have installed first. Descriptors
    /// close outside of the lock.
    private func install(_ file: any File, as number: Int) -> any File {
        let (own, idle) = state.withLock { state -> (any File, (any File)?) in
            if let first = state.slots[number]?.file { return (first, nil) }
            state.slots[number]?.file = file
            guard state.slots[number]?.isKept == false else { return (file, nil) }
            let idle = state.ring.count >= countMax ? state.takeIdleFile() : nil
            let place = state.ring.count
            state.slots[number]?.place = place
            state.ring.append(number)
            return (file, idle)
        }
        return withExtendedLifetime(idle) { own }
    }

    /// Opens a file, and waits if the process has no free descriptor. A store would take a failed
    /// read for damage.
    private func openPatiently(_ path: String) throws(FileError) -> any File {
        for _ in 1..<Self.attemptsMax {
            do {
                return try openFile(path)
            } catch  where error.reason == .noDescriptor {
                if state.withLock({ $0.takeIdleFile() }) == nil { usleep(Self.pauseMicroseconds) }
            }
        }
        return try openFile(path)
    }
}

/// A table that is open for reading, with or without a descriptor.
private final class TableFile: File {
    let path: String
    private let number: Int
    private let descriptors: TableDescriptors

    init(path: String, number: Int, descriptors: TableDescriptors) {
        (self.path, self.number, self.descriptors) = (path, number, descriptors)
    }

    deinit { descriptors.close(number) }

    private var file: any File {
        get throws(FileError) { try descriptors.file(number, at: path) }
    }

    func readWithoutWaiting(at offset: Int, count: Int) -> [UInt8]? {
        descriptors.fileIfOpen(number)?.readWithoutWaiting(at: offset, count: count)
    }

    func read(at offset: Int, count: Int) throws(FileError) -> [UInt8] {
        try file.read(at: offset, count: count)
    }

    func size() throws(FileError) -> Int { try file.size() }
    func sync() throws(FileError) { try file.sync() }
    func dropFromCache(_ part: Range<Int>) throws(FileError) { try file.dropFromCache(part) }
    func beginWriteback(_ part: Range<Int>) throws(FileError) { try file.beginWriteback(part) }
    func awaitWriteback(_ part: Range<Int>) throws(FileError) { try file.awaitWriteback(part) }
    func truncate(to size: Int) throws(FileError) { try file.truncate(to: size) }

    func write(_ bytes: [UInt8], at offset: Int) throws(FileError) {
        try file.write(bytes, at: offset)
    }
}
