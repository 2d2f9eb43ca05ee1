// # TenonDeploy
//
// ## Purpose
//
// This module turns one topology file into everything that a production cluster needs. It only
// writes files and proposes commands. Ansible or Kubernetes installs the files.
//
//     topology file ──▶ Deployment ──▶ Rendering ──▶ DeploymentFolder ──▶ Ansible, kubectl
//                            │
//     running cluster ──▶ Convergence ──▶ the `tenon` commands that are still needed
//
// ## Inputs
//
// - The topology file, and the folder of an earlier run.
// - The directory and the access rules of the running cluster.
//
// ## Outputs
//
// - Certificates, master keys, settings, units, an inventory and the settings of Prometheus.
// - Commands that invite and remove nodes, enable encryption, and create keyspaces and roles.
// - For a file with a standby, all this for both clusters, and the command that pairs them.
//
// ## Invariants
//
// - A second run changes nothing, and an interrupted run continues when it is repeated.
// - A CA or a master key is created once. If a cluster has used it, a missing one is an error.
// - Texts of the file reach units, shells and Ansible only if they have no special characters.
// - A member is removed or replaced only if the operator has named it.
// - No command changes the roles of a pair. Keyspaces and rights go to its present primary.
//
// ## Where to read first
//
// - `Deployment.swift`: the contents of the file.
// - `Rendering.swift`: the order in which the folder is written.
// - `Convergence.swift`: the difference between the file and the cluster.
// - `Standby/Deployment+Pair.swift`: the second cluster of a file.
// - `Kubernetes/Manifests.swift`: the objects for kubectl.
