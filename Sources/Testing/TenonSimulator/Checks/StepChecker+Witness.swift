internal import TenonCore
internal import TenonNode
internal import TenonRaft
internal import TenonReplica

/// The check of the entries that a witness drops (Rule C7).
extension StepChecker {
    /// Notes the entries that a witness has dropped while its node's log was short of space.
    ///
    /// Rule C7 allows such a trim. The shortage can end before the log writes the trim's record.
    func noteForcedDrop(
        _ probe: TabletProbe, before: TabletProbe, _ host: SimulatedHost, _ tablet: Int
    ) {
        guard probe.isWitness, probe.trimmed > before.trimmed, probe.isLogShort || before.isLogShort
        else { return }
        let place = ReplicaPlace(node: host.id, tablet: tablet, replica: probe.replica)
        forcedDrops[place] = probe.trimmed
    }

    /// Checks that entries up to `through` are on disks in two cities before a witness trims them.
    ///
    /// The check uses the localities of the machines, not the sites in the configuration. It suits
    /// only scenarios in which the keyspace must survive the loss of a city during the whole run.
    func checkDroppedByWitness(_ through: LogIndex, _ host: SimulatedHost, _ tablet: Int) {
        guard let probe = lastProbes[rank(of: host)][tablet], probe.isWitness else { return }
        let replica = ReplicaPlace(node: host.id, tablet: tablet, replica: probe.replica)
        guard through > forcedDrops[replica, default: .zero] else { return }
        guard let term = truths[tablet].committedTerm(at: through) else {
            return fail(
                .keptByWitness,
                "\(host.name), a witness of tablet \(tablet + 1), drops entries through "
                    + "\(through), which is not committed")
        }
        let membership = probe.membership
        let places = membership.members.withData.filter {
            holdsDurably($0.replica, of: membership, through, term, tablet: tablet)
        }.compactMap { place(of: $0.node, at: .city) }
        guard Set(places).count < 2 else { return }
        fail(
            .keptByWitness,
            "\(host.name), a witness of tablet \(tablet + 1), drops entries through \(through), "
                + "which are on disks of \(places) only")
    }
}
