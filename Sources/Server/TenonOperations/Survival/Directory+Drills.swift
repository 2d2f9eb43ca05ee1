package import TenonCore
import TenonPlacement
package import TenonWire

/// The drills that a layout allows.
extension TopologyCheck {
    /// Returns the largest loss that the operators can rehearse; nil if every loss stops a keyspace.
    ///
    /// Only the layout counts. Nodes that are down now do not change the result.
    package func levelToRehearse(in directory: Directory) -> FailureLevel? {
        FailureLevel.allCases.last { level in
            topology.domains(at: level).contains { allowsDrill(of: $0, in: directory) }
        }
    }

    /// Whether a place has voters of users, and all tablets can write without the place: by
    /// themselves, after a lift, or after a switch-over.
    private func allowsDrill(of place: FailureDomain, in directory: Directory) -> Bool {
        let lost = Set(topology.nodes(in: place).map(\.id))
        let isUsed = keyspaces.contains { keyspace in
            !keyspace.id.isSystem
                && keyspace.groups.contains { !lost.isDisjoint(with: $0.survival.voters) }
        }
        guard isUsed else { return false }
        let isSurvived = keyspaces.lazy.flatMap(\.groups).map(\.survival).allSatisfy { survival in
            survival.verdict(leaving: survival.voters.filter { !lost.contains($0) })
                <= .whenElsewhereAnswers
        }
        guard !isSurvived, place.level > .node else { return isSurvived }
        // After a switch-over, two voters of three are outside the place (Rule G2).
        let others = directory.nodes.filter { !lost.contains($0.id) && !$0.isWitness }
        return directory.keyspaces.allSatisfy { $0.isDropped || others.count(where: $0.admits) > 1 }
    }
}

extension DrillRecord {
    /// Whether the drill rehearses a change of roles or an undo. Such a drill does not show that the
    /// cluster survives the loss of a place, whatever its level is.
    package var isOfRecovery: Bool { ["switch-over", "promotion", "undo"].contains(name) }
}

extension Directory {
    /// The results of the drills that rehearse the loss of a place.
    package var lossDrills: [DrillRecord] { drills.filter { !$0.isOfRecovery } }
}
