package import TenonCore

extension ClusterVersion {
    /// The last release that runs clusters below ``oldestLive``.
    private static let lastReleaseForOldVersions = "0.5.0-dev"

    /// Returns the end of an error message, for a program whose `known` versions lack this one.
    package func remedy(for known: ClosedRange<ClusterVersion>) -> String {
        let start = "cluster version \(self), and tenon \(Release.version)"
        guard self < known.lowerBound else {
            return "\(start) knows only \(known.upperBound): install a newer release, because a "
                + "finished upgrade cannot be undone"
        }
        return "\(start) needs \(known.lowerBound): run `tenon upgrade finish` with release "
            + "\(Self.lastReleaseForOldVersions) on all nodes first. Or stop all nodes, copy their "
            + "data directories, and start each node with --migrate"
    }
}
