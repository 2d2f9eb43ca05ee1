internal import TenonCore
internal import TenonWire

/// The keys of the tablets in one directory, by which a watch finds the partners of a batch.
struct TabletRanges: Sendable {
    private let ranges: [TabletID: (generation: Generation, keys: KeyInterval)]

    init(_ tablets: [TabletDescriptor]) {
        let pairs = tablets.map { ($0.id, (generation: $0.generation, keys: $0.keys)) }
        ranges = Dictionary(pairs) { first, _ in first }
    }

    /// Whether the directory has this tablet with this generation.
    func isCurrent(_ participant: Participant) -> Bool {
        ranges[participant.tablet]?.generation == participant.generation
    }

    /// Returns the present keys of a participant. Returns nil if it was merged away, is hidden from
    /// the client, or is newer than the directory.
    func keys(of participant: Participant) -> KeyInterval? {
        ranges[participant.tablet].flatMap {
            $0.generation >= participant.generation ? $0.keys : nil
        }
    }
}
