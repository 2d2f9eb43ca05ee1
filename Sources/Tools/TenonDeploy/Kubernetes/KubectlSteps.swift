import TenonCore
package import TenonSecurity
import TenonText

/// The commands with which the operator continues after `tenon deploy`, which never calls kubectl.
package struct KubectlSteps {
    private let deployment: Deployment
    private let folder: DeploymentFolder
    private let kubectl: String
    /// The command that restarts the outdated pods of nodes.
    private let restart: String

    /// Returns nil for a cluster on hosts.
    package init?(_ deployment: Deployment, in folder: DeploymentFolder) {
        guard let namespace = deployment.kubernetes?.namespace else { return nil }
        (self.deployment, self.folder, kubectl) = (deployment, folder, "kubectl -n " + namespace)
        restart = "/usr/share/tenon/kubernetes/restart " + namespace
    }

    /// The steps after `tenon deploy render`.
    package var afterRendering: [String] {
        let forward = "\(kubectl) port-forward service/\(Kubernetes.nodes) \(deployment.port) &"
        return [apply] + (folder.clusterID.exists ? [restart] : [])
            + [forward, "tenon deploy apply " + quoted(folder.path)]
    }

    /// The advice if the manifests are unchanged. An earlier run may have changed them unseen.
    package var reminder: String { "unless the last manifests are applied, run `\(apply)`" }

    /// Without `--server-side`, kubectl would copy each secret into an annotation.
    private var apply: String {
        "kubectl apply --server-side -f " + quoted(folder.file(Kubernetes.manifests).path)
    }

    /// Writes the manifests after the commands of `plan`, and returns the steps that remain.
    ///
    /// - Parameter members: the names of the cluster's members after these commands.
    package func follow(_ plan: Convergence, members: [String]) throws(SecurityError) -> [String] {
        let record = folder.file(PodRecord.file)
        let before = try PodRecord(reading: record).count
        let rendering = try Rendering(
            deployment, source: folder.topology.read().array, in: folder, isDryRun: false, at: .now,
            members: members)
        guard rendering.changes.contains(Kubernetes.manifests) || !plan.joining.isEmpty else {
            return []
        }
        let after = try PodRecord(reading: record).count
        let removed = (after..<max(before, after)).map(Kubernetes.pod)
        // A new pod must find its new secret, so the old pod goes last.
        let steps: [String?] = [
            deletion(of: plan.successors) { ["secret/" + Kubernetes.identitySecret(ofPod: $0)] },
            apply,
            deletion(of: plan.successors) { ["pvc/data-\($0)", "pod/\($0)"] },
            deletion(of: removed) {
                [
                    "pvc/data-\($0)", "secret/" + Kubernetes.identitySecret(ofPod: $0),
                    "secret/" + Kubernetes.keySecret(ofPod: $0),
                ]
            },
        ]
        return steps.compactMap { $0 }
    }

    private func deletion(of pods: [String], _ objects: (String) -> [String]) -> String? {
        guard !pods.isEmpty else { return nil }
        return ([kubectl, "delete --ignore-not-found"] + pods.flatMap(objects))
            .joined(separator: " ")
    }

    private func quoted(_ path: String) -> String {
        let isPlain = path.allSatisfy { $0.isLetter || $0.isNumber || "/._-".contains($0) }
        return isPlain ? path : "'\(path.replacing("'", with: #"'\''"#))'"
    }
}
