import TenonCore
import TenonText

/// The two clusters of a file with the section `standby`.
extension Deployment {
    /// A cluster's place in the file. It stays the same when the roles change.
    package enum Side: String, CaseIterable, Sendable {
        case first, standby
    }

    /// The retention above which frequent full backups deserve a warning.
    private static let shortKeepMax: TimeSpan = .days(7)

    /// The other cluster of the pair; nil for a single cluster.
    package var partner: Deployment? {
        guard var other = partners.first else { return nil }
        var own = self
        own.partners = []
        other.partners = [own]
        return other
    }

    /// This cluster, and then its partner.
    package var clusters: [Deployment] { [self] + [partner].compactMap(\.self) }

    /// The clusters in the order of the file.
    var clustersOfFile: [Deployment] { side == .first ? clusters : clusters.reversed() }

    /// The addresses for programs, which follow the primary.
    package var clientEndpoints: String { clustersOfFile.map(\.endpoints).joined(separator: ",") }

    /// The choices in the whole file that an operator should know about.
    package var warnings: [String] {
        var all = ownWarnings
        if let backup, backup.rpo ?? .seconds(60) < .seconds(60), backup.keep > Self.shortKeepMax {
            all.append(
                "an \"rpo\" below 60s makes up to 12 full backups a day, and \"keep\" is above 7d: "
                    + "plan their space")
        }
        guard let partner, side == .first else { return all }
        all += partner.warnings.filter { !all.contains($0) }.map { "standby: " + $0 }
        let places = Set(nodes.map { [$0.host.city, $0.host.dc] })
        if let node = partner.nodes.first(where: { places.contains([$0.host.city, $0.host.dc]) }) {
            all.append("both clusters have nodes in \(node.host.dc), so one loss can stop both")
        }
        return all
    }

    /// Refuses a pair whose clusters collide, or whose followers could not work.
    func checkPair(with standby: Deployment) throws(JSONError) {
        try checkHosts(against: standby)
        guard (masterKey == .none) == (standby.masterKey == .none) else {
            throw JSONError(
                "only one of the clusters is encrypted: remove \"encryption\" from \"standby\"")
        }
        guard let first = backup, let second = standby.backup else {
            throw JSONError(
                "a standby follows the backup, and the roles can change: give the file and its "
                    + "\"standby\" a \"backup\" each")
        }
        guard
            first.store != second.store
                || !(first.location + "/").overlaps(path: second.location + "/")
        else {
            throw JSONError(
                "the backups at \(first.location) and \(second.location) overlap: give each "
                    + "cluster its own \"to\"")
        }
        try standby.checkFollower(on: second.hosts[0], reading: first, delay: standby.delay)
        try checkFollower(on: first.hosts[0], reading: second, delay: standby.delay)
    }

    private func checkFollower(on host: String, reading backup: Backup, delay: String?)
        throws(JSONError)
    {
        guard !backup.isLocal || backup.isShared else {
            let (place, remedy) =
                backup.isInS3
                ? ("at a loopback address", "give an \"endpoint\" that both reach, or serve it")
                : ("in a folder", "use s3://BUCKET/PATH, or mount the folder at the same path")
            throw JSONError(
                "the follower on \(host) must read the backup \(backup.location), which is \(place) "
                    + "of \(backup.hosts[0]): \(remedy) on all these hosts, and add \"shared\": true to this "
                    + "\"backup\"")
        }
        for node in nodes
        where node.host.name == host && (node.data + "/").overlaps(path: backup.location + "/") {
            throw JSONError(
                "the backup \(backup.location) overlaps the data of \(node.name): change its \"to\""
            )
        }
        guard delay.flatMap({ TimeSpan(text: $0) }) ?? .zero < backup.keep else {
            throw JSONError(
                "the backup \(backup.location) would lose its rounds before the \"delay\" ends: "
                    + "give it a longer \"keep\"")
        }
    }
}
