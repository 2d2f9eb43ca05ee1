package import TenonCore
package import TenonWire

/// Finds the tablets of one copy of the directory, and changes the copy by deltas (Rule D4).
///
/// The owner keeps the copy beside its index, and changes the copy only through the index:
///
///     var index = DirectoryIndex(directory)
///     if index.digest(after: delta, of: directory) == delta.digest {
///         index.apply(delta, to: &directory)
///     }
package struct DirectoryIndex: Sendable {
    /// The sum of the checksums of all keyspaces and tablets. It does not depend on their order.
    package private(set) var digest: UInt64 = 0
    private var records: [TabletID: TabletDescriptor] = [:]

    /// The number of tablets in a delta from which one sort is cheaper than their insertions.
    private static let sortedAnewMin = 256

    /// The most tablets with which each change is checked. A check encodes all of them.
    private static let checkedTabletsMax = 64

    /// Creates the index of an empty directory.
    package init() {}

    /// - Complexity: O(keyspaces + tablets).
    package init(_ directory: Directory) {
        records.reserveCapacity(directory.tablets.count)
        for tablet in directory.tablets { records[tablet.id] = tablet }
        digest = Self.sum(directory.keyspaces, directory.tablets)
    }

    /// Returns the record of a tablet. - Complexity: O(1).
    package func tablet(_ id: TabletID) -> TabletDescriptor? { records[id] }

    /// Returns the keyspace of a tablet without a copy of its record; nil for an unknown tablet.
    package func keyspace(of id: TabletID) -> KeyspaceID? { records[id]?.keyspace }

    /// Returns the delta that brings these keyspaces and tablets to their state in `directory`.
    package func delta(of keyspaces: [KeyspaceID], _ tablets: [TabletID], in directory: Directory)
        -> DirectoryDelta
    {
        var delta = DirectoryDelta(besides: directory)
        delta.changed.keyspaces = keyspaces.compactMap { directory.keyspace($0) }
        delta.changed.tablets = tablets.compactMap { records[$0] }
        delta.removedKeyspaces = keyspaces.filter { directory.keyspace($0) == nil }
        delta.removedTablets = tablets.filter { records[$0] == nil }
        delta.digest = digest
        return delta
    }

    /// Returns the digest that `directory` would have after `delta`.
    package func digest(after delta: DirectoryDelta, of directory: Directory) -> UInt64 {
        let replaced = Self.sum(
            delta.keyspaces.compactMap { directory.keyspace($0) },
            delta.tablets.compactMap { records[$0] })
        return digest &- replaced &+ Self.sum(delta.changed.keyspaces, delta.changed.tablets)
    }

    /// Changes `directory` in place.
    ///
    /// - Complexity: O(log tablets) for each record. A new record also shifts those behind it.
    package mutating func apply(_ delta: DirectoryDelta, to directory: inout Directory) {
        let isChecked = isWorthChecking(delta, of: directory)
        digest = digest(after: delta, of: directory)
        var keyspaces = exchange(&directory.keyspaces, with: [])
        var tablets = exchange(&directory.tablets, with: [])
        for id in delta.removedKeyspaces { keyspaces.set(nil, at: id, by: \.id) }
        for new in delta.changed.keyspaces { keyspaces.set(new, at: new.id, by: \.id) }
        if delta.changed.tablets.count + delta.removedTablets.count < Self.sortedAnewMin {
            for id in delta.removedTablets { set(nil, as: id, in: &tablets) }
            for new in delta.changed.tablets { set(new, as: new.id, in: &tablets) }
        } else {
            for id in delta.tablets { records[id] = nil }
            tablets.removeAll { records[$0.id] == nil }
            tablets += delta.changed.tablets
            tablets.sort { TabletPlace($0) < TabletPlace($1) }
            for new in delta.changed.tablets { records[new.id] = new }
        }
        directory = delta.changed
        directory.keyspaces = keyspaces
        directory.tablets = tablets
        if isChecked { checkInvariants(of: directory) }
    }

    /// Whether a change is checked, in debug builds and under the package trait `InvariantChecks`.
    /// A damaged copy or delta of another node proves nothing about the index.
    private func isWorthChecking(_ delta: DirectoryDelta, of directory: Directory) -> Bool {
        #if INVARIANT_CHECKS
            directory.tablets.count <= Self.checkedTabletsMax
                && Set(delta.tablets).count == delta.tablets.count
                && Set(delta.keyspaces).count == delta.keyspaces.count
                && directory.keyspaces.map(\.id).isRising && fits(directory)
        #else
            false
        #endif
    }

    /// Traps if the result of a delta differs from a new index of the same records.
    private func checkInvariants(of directory: Directory) {
        precondition(
            fits(directory),
            "the index has the digest \(digest) and \(records.count) tablets, and its directory "
                + "\(DirectoryIndex(directory).digest) and \(directory.tablets.map(\.id))")
    }

    /// Whether the tablets are in order, and the index has exactly the records of `directory`.
    private func fits(_ directory: Directory) -> Bool {
        directory.tablets.map(TabletPlace.init).isRising
            && records.count == directory.tablets.count
            && directory.tablets.allSatisfy { records[$0.id] == $0 }
            && digest == Self.sum(directory.keyspaces, directory.tablets)
    }

    private mutating func set(
        _ new: TabletDescriptor?, as id: TabletID, in tablets: inout [TabletDescriptor]
    ) {
        let place = new.map(TabletPlace.init)
        if let old = records[id].map(TabletPlace.init), old != place {
            tablets.set(nil, at: old, by: TabletPlace.init)
        }
        if let place { tablets.set(new, at: place, by: TabletPlace.init) }
        records[id] = new
    }

    private static func sum(_ keyspaces: [Directory.Keyspace], _ tablets: [TabletDescriptor])
        -> UInt64
    {
        var sum: UInt64 = 0
        func add(_ encode: (inout ByteWriter) -> Void) {
            var writer = ByteWriter(capacity: 256)
            encode(&writer)
            // A CRC is linear, so the same change of two records could cancel in a plain sum.
            var mixer = SeededGenerator(seed: UInt64(CRC32C(writer.bytes).rawValue))
            sum &+= mixer.next()
        }
        for keyspace in keyspaces { add(keyspace.encode(to:)) }
        for tablet in tablets { add(tablet.encode(to:)) }
        return sum
    }
}

/// A whole copy of the directory with its index, which any thread can make.
package struct IndexedDirectory: Sendable {
    package let directory: Directory
    package let index: DirectoryIndex

    /// - Complexity: O(keyspaces + tablets).
    package init(_ directory: Directory) {
        self.directory = directory
        index = DirectoryIndex(directory)
    }

    init(_ directory: Directory, _ index: DirectoryIndex) {
        self.directory = directory
        self.index = index
    }

    /// Decodes a copy from another node. - Complexity: O(keyspaces + tablets).
    package static func decoding(_ bytes: [UInt8]) -> Result<IndexedDirectory, DecodingError> {
        Result { () throws(DecodingError) in
            var reader = ByteReader(bytes)
            let directory = try Directory(from: &reader)
            try reader.finish()
            return IndexedDirectory(directory)
        }
    }
}

/// The position of a tablet in ``Directory/tablets``.
struct TabletPlace: Comparable {
    private let keyspace: KeyspaceID
    private let lower: Bytes
    private let id: TabletID

    init(_ tablet: TabletDescriptor) {
        (keyspace, lower, id) = (tablet.keyspace, tablet.lower, tablet.id)
    }

    static func < (left: Self, right: Self) -> Bool {
        (left.keyspace, left.lower, left.id) < (right.keyspace, right.lower, right.id)
    }
}

extension Array where Element: Comparable {
    /// Whether each element is below the next one.
    fileprivate var isRising: Bool { zip(self, dropFirst()).allSatisfy(<) }
}

extension Array {
    /// Replaces, inserts or removes the element with `key` in an array that is sorted by `keyOf`.
    mutating func set<Key: Comparable>(_ element: Element?, at key: Key, by keyOf: (Element) -> Key)
    {
        let place = firstPlace { keyOf($0) >= key }
        let isThere = place < count && keyOf(self[place]) == key
        replaceSubrange(place..<(isThere ? place + 1 : place), with: element.map { [$0] } ?? [])
    }
}
