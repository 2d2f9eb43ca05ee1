package import TenonLocalCluster

/// The inputs of a drill that starts its own clusters.
package struct DrillSetup {
    /// A new folder for the clusters and all other files of the drill.
    let folder: String
    let request: LocalCluster.Request
    let seed: UInt64
    let progress: (String) -> Void

    package init(
        in folder: String, _ request: LocalCluster.Request, seed: UInt64,
        progress: @escaping (String) -> Void
    ) {
        self.folder = folder
        self.request = request
        self.seed = seed
        self.progress = progress
    }
}
