package import TenonCore
import TenonPlacement
package import TenonWire

extension Directory {
    /// The largest loss that the operators should rehearse; nil if the cluster survives no loss.
    package var levelToRehearse: FailureLevel? {
        guard nodes.count >= TopologyCheck.votersMin else { return nil }
        var problems: [String] = []
        let topology = Topology(self, problems: &problems)
        return FailureLevel.allCases.last { topology.domains(at: $0).count > 1 }
    }
}
