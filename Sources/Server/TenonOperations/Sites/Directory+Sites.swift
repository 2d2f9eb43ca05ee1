import TenonCore
import TenonPlacement
package import TenonText
package import TenonWire

/// Messages about drained sites and about data residency.
extension Directory {
    /// A warning if writes depend on drained nodes, which an operator may be about to stop.
    package var drainWarnings: [String] {
        let drained = nodes.filter { $0.state == .draining }
        guard !drained.isEmpty else { return [] }
        let ids = Set(drained.map(\.id))
        var problems: [String] = []
        let topology = Topology(self, problems: &problems)
        let needy = tablets.filter { tablet in
            let voters = (tablet.isJoint ? tablet.target : tablet.voters).map(\.node)
            let survival = Survival(
                voters: voters, witnesses: tablet.witnesses, keptUntil: .city,
                acknowledgement: tablet.acknowledgement.rule, in: topology)
            return voters.contains(where: ids.contains)
                && survival.verdict(leaving: voters.filter { !ids.contains($0) }) != .byItself
        }
        guard !needy.isEmpty else { return [] }
        return [
            "writes to \(Set(needy.map(\.keyspace)).sorted().map(label).listed) need the drained "
                + "nodes \(drained.map(\.name).listed): do not stop them all, or see "
                + "`tenon site drain --voters`"
        ]
    }

    /// Returns a message if a keyspace has replicas outside its cities (Rule G3).
    func residencyRisk(of keyspace: Keyspace) -> String? {
        let outside = nodes(outsideOf: keyspace).map(\.name)
        guard !outside.isEmpty else { return nil }
        return "\(keyspace.name) must stay in \(keyspace.onlyIn.listed), but still has replicas on "
            + outside.listed
    }

    /// Returns the name under which commands list a keyspace.
    func label(of id: KeyspaceID) -> String {
        id == .directory ? "(directory)" : id == .audit ? "(audit)" : keyspace(id)?.name ?? "\(id)"
    }
}

extension Directory.Keyspace {
    /// The policy and the allowed cities, as options of the command line.
    package var policyText: String {
        let cities = TerminalText.field(onlyIn.joined(separator: ","))
        return policy.text + (onlyIn.isEmpty ? "" : " --only-in \(cities)")
    }

    /// The policy and the allowed cities, for scripts.
    package var policyFields: JSONFields {
        policy.fields.adding(onlyIn.isEmpty ? [:] : ["onlyIn": onlyIn])
    }
}

extension [String] {
    /// The first ten names, separated by commas.
    var listed: String {
        prefix(10).joined(separator: ", ") + (count > 10 ? " and \(count - 10) more" : "")
    }
}
