/// The slices into which a node divides long work, each for a few milliseconds (Rule S9).
///
/// Only tests change the bounds, so that a small cluster divides its work as a large one does.
package struct TurnBounds: Hashable, Sendable {
    /// The records of tablet 1 that a turn decodes.
    package var directoryRecords = 1_024
    /// The replicas to which a turn passes a change of the directory.
    package var replicas = 256
    /// The commands and look-ups of all tablets after which a turn begins no further visit.
    package var work = 4_096
    /// The size of a batch from the backlog of a watch, in bytes.
    package var backlogBytes = 4 << 20

    package init() {}

    /// Bounds that the smallest cluster exceeds.
    package static var tiny: TurnBounds {
        var bounds = TurnBounds()
        bounds.directoryRecords = 4
        bounds.replicas = 1
        bounds.work = 8
        bounds.backlogBytes = 1 << 10
        return bounds
    }
}
