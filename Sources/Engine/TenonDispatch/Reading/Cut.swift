package import TenonCore
import TenonWire

/// The version at which a read sees each key, so that all keys are from one instant (Rule S16).
///
/// A cut names keys and no tablets, so it outlasts splits and merges.
package struct Cut: Hashable, Sendable {
    /// The keys from ``lower`` up to the next section have ``version``.
    package struct Section: Hashable, Sendable {
        package var lower: Bytes
        package var version: Timestamp

        package init(lower: Bytes, version: Timestamp) {
            self.lower = lower
            self.version = version
        }
    }

    /// The largest size of the sections in a page token, in bytes.
    package static let bytesMax = 32 << 10

    /// The sections in the order of keys. The first one begins with the empty key, and neighbours
    /// differ in their versions.
    package private(set) var sections: [Section] = []

    /// Creates the cut that has one version for all keys.
    package init(at version: Timestamp) { self.init([Section(lower: Bytes(), version: version)]) }

    /// - Precondition: There is a section, and the sections are in the order of keys.
    package init(_ all: [Section]) {
        precondition(!all.isEmpty, "a cut without a section")
        for section in all where section.version != sections.last?.version {
            sections.append(section)
        }
        sections[0].lower = Bytes()
    }

    /// Returns the size that a section has in a page token, in bytes.
    package static func bytes(ofSectionFrom lower: Bytes) -> Int { 12 + lower.count }

    /// Returns the section that a scan of `keys` reads first.
    package func firstSection(of keys: KeyInterval, isReversed: Bool)
        -> (keys: KeyInterval, version: Timestamp)
    {
        let index = index(of: keys, isReversed: isReversed)
        let upper = index + 1 < sections.count ? sections[index + 1].lower : nil
        return (KeyInterval(lower: sections[index].lower, upper: upper), sections[index].version)
    }

    /// Returns the cut without the sections that lie outside of `keys`.
    package func clipped(to keys: KeyInterval) -> Cut {
        let first = index(of: keys, isReversed: false)
        return Cut(Array(sections[first...max(first, index(of: keys, isReversed: true))]))
    }

    private func index(of keys: KeyInterval, isReversed: Bool) -> Int {
        guard isReversed else { return sections.firstPlace { $0.lower > keys.lower } - 1 }
        guard let upper = keys.upper else { return sections.count - 1 }
        return max(0, sections.firstPlace { $0.lower >= upper } - 1)
    }

    /// Layout: count 4 · (lower · version 8)…
    package func encode(to writer: inout ByteWriter) {
        writer.uint32(UInt32(sections.count))
        for section in sections {
            writer.lengthPrefixed(section.lower)
            writer.identifier(section.version)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        var all: [Section] = []
        for _ in 0..<(try reader.count("sections", itemBytes: 12, atMost: Self.bytesMax / 12)) {
            let lower = try reader.key()
            guard all.last.map({ $0.lower < lower }) ?? true else { throw .malformed("sections") }
            all.append(Section(lower: lower, version: try reader.identifier(Timestamp.self)))
        }
        guard !all.isEmpty else { throw .malformed("a cut without a section") }
        self.init(all)
    }
}
