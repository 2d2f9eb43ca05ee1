import TenonCore

/// One round, or the outline of consecutive rounds.
///
/// Most rounds only continue the ranges of their predecessor. Such rounds cover the same versions as
/// one long round, so a day of them needs a single outline.
struct Stretch: Codable, Hashable, Sendable {
    /// The manifest of the last round. In an outline, its parts have no files, and begin where the
    /// parts of the first round begin.
    private(set) var manifest: Manifest
    /// The version of the first round.
    @Stored private(set) var first: Timestamp
    /// The file with the settings of the first round, which may be older than the stretch.
    private(set) var firstSettings: String
    private(set) var rounds = 1
    /// The size of all parts, in bytes.
    private(set) var bytes: Int
    /// The sum of the checksums of the manifests' names.
    private var namesSum: UInt32

    init(_ manifest: Manifest, named name: String) {
        self.manifest = manifest
        first = manifest.through
        firstSettings = manifest.settings.name
        bytes = manifest.dataFiles.reduce(0) { $0 + $1.bytes }
        namesSum = Stretch.sum(of: [name])
    }

    /// The stretch without the files of its parts.
    var outline: Stretch {
        var outline = self
        outline.manifest.parts = manifest.parts.map { part in
            var part = part
            (part.values, part.notes, part.digest) = ([], [], BackupDigest())
            return part
        }
        return outline
    }

    /// Whether `names` begins with exactly the manifests of this stretch.
    func begins(_ names: ArraySlice<String>) -> Bool {
        guard rounds > 0, rounds <= names.count, (0...1 << 50).contains(bytes) else { return false }
        let own = names.prefix(rounds)
        return own.last.flatMap(Timestamp.init(inName:)) == manifest.through
            && Stretch.sum(of: own) == namesSum
            && manifest.isValid
    }

    /// Returns one outline for both stretches; nil if `next` does more than continue this one.
    func joined(with next: Stretch) -> Stretch? {
        let (old, new) = (manifest, next.manifest)
        guard old.epoch == new.epoch, old.keyspaces == new.keyspaces, old.through < next.first,
            old.namesKeys == new.namesKeys,
            old.parts.elementsEqual(new.parts, by: { $0.isContinued(by: $1) })
        else { return nil }
        var joined = self
        joined.manifest = next.outline.manifest
        for place in old.parts.indices {
            joined.manifest.parts[place].after = old.parts[place].after
        }
        joined.rounds += next.rounds
        joined.bytes += next.bytes
        joined.namesSum &+= next.namesSum
        return joined
    }

    private static func sum(of names: ArraySlice<String>) -> UInt32 {
        names.reduce(0) { $0 &+ CRC32C(Bytes($1)).rawValue }
    }
}

extension Part {
    fileprivate func isContinued(by next: Part) -> Bool {
        !isBase && next.after?.wrappedValue == through && keyspace == next.keyspace
            && keys == next.keys
    }
}
