package import TenonCore
package import TenonWire

/// The difference between a copy of the directory and a newer copy (Rule D4).
///
/// A delta has the newest record of each keyspace and tablet that has changed. So it also fits a
/// copy that has some of the changes already.
package struct DirectoryDelta: Hashable, Sendable, WireValue {
    /// The newer copy, without the keyspaces and tablets that have not changed.
    package var changed: Directory
    package var removedKeyspaces: [KeyspaceID] = []
    package var removedTablets: [TabletID] = []
    /// The ``DirectoryIndex/digest`` of the whole newer copy.
    package var digest: UInt64 = 0

    /// Creates a delta that changes no keyspace and no tablet of `directory`.
    package init(besides directory: Directory) {
        changed = directory
        (changed.keyspaces, changed.tablets) = ([], [])
    }

    /// The version of the newer copy.
    package var version: Timestamp { changed.version }
    /// The keyspaces that are new, changed or removed.
    package var keyspaces: [KeyspaceID] { changed.keyspaces.map(\.id) + removedKeyspaces }
    /// The tablets that are new, changed or removed.
    package var tablets: [TabletID] { changed.tablets.map(\.id) + removedTablets }

    /// Layout: directory · count 4 · removed keyspaces · count 4 · removed tablets · digest 8.
    package func encode(to writer: inout ByteWriter) {
        changed.encode(to: &writer)
        writer.uint32(UInt32(removedKeyspaces.count))
        for id in removedKeyspaces { writer.identifier(id) }
        writer.list(removedTablets)
        writer.uint64(digest)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        changed = try Directory(from: &reader)
        for _ in 0..<(try reader.count("removals", itemBytes: 4, atMost: Directory.keyspacesMax)) {
            removedKeyspaces.append(try reader.identifier(KeyspaceID.self))
        }
        removedTablets = try reader.list("removals", atMost: Directory.tabletsMax)
        digest = try reader.uint64()
    }
}
