import TenonCore
import TenonWire

/// The two commits by which an upgrade raises the cluster version (Rule U1).
extension DirectoryState {
    /// Requires `version` of all members, if the program of each member knows this version.
    func require(
        _ version: ClusterVersion, of programs: (NodeID) -> ClusterVersion?,
        _ change: inout DirectoryChange
    ) throws(Refusal) {
        var logic = directory.logic
        guard version > logic.required else { return }
        guard version == logic.inForce.next else {
            throw invalid(
                "logic version \(logic.inForce) is in force, and an upgrade cannot skip a version")
        }
        let silent = directory.nodes.filter { programs($0.id) == nil }
        guard silent.isEmpty else {
            throw invalid(
                "no answer from \(names(silent)): start these nodes, or remove them if they are lost"
            )
        }
        let older = directory.nodes.filter { programs($0.id) ?? .first < version }
        guard older.isEmpty else {
            throw invalid(
                "logic version \(version) is unknown to \(names(older)): upgrade these nodes")
        }
        logic.required = version
        change.put(logic)
        change.dependOnNodes()
    }

    /// Returns the change that ends a migration; nil if none is under way (Rule U3).
    ///
    /// The change awaits no reports. The leader's data directory has the version, so all members
    /// have run a program that knows it. Lost members would never report.
    ///
    /// - Parameter saved: the version in the data directory of the directory's leader.
    func migrationChange(saved: ClusterVersion) -> DirectoryChange? {
        var logic = directory.logic
        guard logic.inForce < .oldestLive, saved >= .oldestLive else { return nil }
        logic.inForce = .oldestLive
        logic.required = max(logic.required, .oldestLive)
        var change = DirectoryChange(self)
        change.put(logic)
        return change
    }

    /// Returns the change that puts the required version in force. The change is empty until the
    /// data folder of each member names this version.
    func logicChange(folders: [NodeID: ClusterVersion]) -> DirectoryChange {
        var change = DirectoryChange(self)
        var logic = directory.logic
        // A recovery can set tablet 1 back behind the folders (Rule C10).
        if let saved = directory.nodes.compactMap({ folders[$0.id] }).max(), saved > logic.required
        {
            logic.required = saved
            change.put(logic)
            return change
        }
        guard logic.isRising,
            directory.nodes.allSatisfy({ folders[$0.id] ?? .first >= logic.required })
        else { return change }
        change.put(ClusterLogic(logic.required))
        change.dependOnNodes()
        return change
    }

    private func names(_ nodes: [Directory.Node]) -> String {
        nodes.prefix(20).map(\.name).joined(separator: ", ")
    }
}
