package import TenonCore
import TenonDirectory
import TenonWire

/// A node's part in the last step of an upgrade (Rule U1):
///
///     1. tablet 1 commits the required logic version V
///     2. each node saves V in its data folder, and tells the directory's leader
///     3. after all members have done so, tablet 1 commits V as the version in force
///
/// So an old program never meets an entry, a file or a message of version V.
extension Node {
    /// The logic version of the entries that this node proposes, and of the requests that it takes.
    var logicInForce: LogicVersion { cluster.directory.logic.inForce }

    /// Returns a refusal for a request that needs a logic version; nil if the version is in force.
    func refusal(needing version: LogicVersion) -> Refusal? {
        guard version > logicInForce else { return nil }
        // If the folder has the version already, this node may only lack the newest directory.
        return Refusal(
            version <= identity.logicVersion ? .unavailable : .invalid,
            "the request needs logic version \(version): see `tenon upgrade status`",
            retryAfterMilliseconds: 100)
    }

    /// Returns the newest logic version that a member knows; nil if the member does not answer.
    func program(of node: NodeID) -> LogicVersion? {
        guard node != id else { return configuration.logicVersions.upperBound }
        return isAnswering(node) ? registry.program(of: node) : nil
    }

    /// Saves the required version in the data folder, or reports that it is saved. Runs after each
    /// announcement of the directory's leader, so a lost report is repeated.
    func followLogic() {
        let logic = cluster.directory.logic
        guard logic.required > identity.logicVersion else {
            if identity.logicVersion > logic.inForce, cluster.directory.version > .zero {
                tell(.logicSaved(identity.logicVersion), to: cluster.leader)
            }
            return
        }
        guard configuration.logicVersions.contains(logic.required) else {
            effects.halt =
                "the cluster needs \(logic.required.remedy(for: configuration.logicVersions))"
            effects.isHaltFinal = true
            return
        }
        guard !jobs.isSavingIdentity else { return }
        var changed = identity
        changed.logicVersion = logic.required
        save(changed)
    }
}

extension LogicVersion {
    /// Returns the end of an error message, for a program whose `known` versions lack this one.
    package func remedy(for known: ClosedRange<LogicVersion>) -> String {
        self > known.upperBound
            ? "logic version \(self), and tenon \(Release.version) knows only \(known.upperBound): "
                + "install a newer release, because a finished upgrade cannot be undone"
            : "logic version \(self), which is too old for tenon \(Release.version): install an "
                + "earlier release first, and run `tenon upgrade finish`"
    }
}
