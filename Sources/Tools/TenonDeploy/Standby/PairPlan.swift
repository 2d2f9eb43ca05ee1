import TenonCore
import TenonSecurity
import TenonWire

/// The command that pairs the two clusters of a file, or brings their records up to date.
package enum PairPlan {
    /// One of the clusters, as the file and as the cluster itself describe it.
    package typealias Member = (deployment: Deployment, cluster: Convergence.Cluster)

    /// Returns the arguments of the command for the primary; nil if the pair matches the file.
    ///
    /// - Parameter fingerprint: that of the folder's key of the pair; nil without this file.
    package static func command(
        primary: Member, standby: Member, in folder: DeploymentFolder, fingerprint: String?
    ) -> [String]? {
        let isEncrypted = primary.deployment.masterKey != .none
        let isCurrent = [(primary, standby), (standby, primary)].allSatisfy { own, partner in
            guard let pairing = own.cluster.directory.pairing else { return false }
            let hasKey = fingerprint != nil && pairing.recipient?.fingerprint == fingerprint
            return pairing.partner == partner.cluster.directory.cluster
                && pairing.follower == Principal.follower && (hasKey || !isEncrypted)
                && pairing.partnerEndpoints == partner.cluster.directory.endpointsForPartner
        }
        guard !isCurrent else { return nil }
        return ["standby", "create", "--to=" + standby.deployment.endpoints]
            + (isEncrypted ? ["--keys=" + folder.pairKey.path] : [])
    }
}

extension Convergence.Cluster {
    /// Whether the cluster has a partner.
    package var isPaired: Bool { directory.pairing?.isPaired == true }

    /// Whether the cluster takes the file's keyspaces, now or when its pair begins.
    ///
    /// A cluster that is to become a standby must stay empty. This is also the first cluster of the
    /// file, if it is founded again beside the survivor of an earlier pair.
    package func isPrimary(as deployment: Deployment, in folder: DeploymentFolder) -> Bool {
        if let pairing = directory.pairing { return pairing.role == .primary }
        return deployment.partner == nil || deployment.side == .first && !folder.pairMark.exists
    }
}
