internal import TenonCore
internal import TenonWire

/// The reads with which a ``ClusterProbe`` checks that each tablet has a leader.
///
/// Each tablet must answer only once, so a single late answer does not repeat thousands of reads.
struct TabletReads {
    /// The number of tablets that the probe reads at the same time.
    private static let tabletsAtOnce = 64

    private var known: Set<TabletID> = []
    /// A key of each known tablet that has not answered.
    private var keys: ArraySlice<Bytes> = []

    /// The keys to read next; empty if all known tablets have answered.
    var nextKeys: [Bytes] { Array(keys.prefix(TabletReads.tabletsAtOnce)) }

    /// Adds the tablets that are not known yet.
    mutating func add(_ tablets: [TabletDescriptor]) {
        for tablet in tablets where known.insert(tablet.id).inserted {
            // The first tablet begins at the empty key. The probe reads the next key instead, a
            // byte 0, so that it does not depend on rules for empty keys.
            keys.append(tablet.lower.isEmpty ? Bytes([0]) : tablet.lower)
        }
    }

    /// Notes that the tablets of ``nextKeys`` have answered.
    mutating func nextKeysAnswered() { keys = keys.dropFirst(TabletReads.tabletsAtOnce) }
}
