import FoundationEssentials
package import TenonCore
internal import TenonDataDirectory
package import TenonKeys
package import TenonLocalCluster
internal import TenonNode
package import TenonSecurity
internal import TenonServer
internal import TenonText
internal import TenonWire

/// Encryption at rest in a local cluster.
extension LocalCluster {
    /// Returns the master keys with which the nodes start; nil if they have none.
    package func masterKeys() throws -> MasterKeys? {
        func setting(_ flag: String, _ variable: String) -> String? {
            layout.serveOptions.drop { $0 != flag }.dropFirst().first
                ?? ProcessInfo.processInfo.environment[variable]
        }
        return try MasterKeys(
            setting("--master-key", "TENON_MASTER_KEY"),
            old: setting("--old-master-key", "TENON_OLD_MASTER_KEY"))
    }

    /// Returns the keys of a node's log and stores, as its data folder has them.
    package func diskKeys(of node: Node) throws -> Set<KeyID> {
        let found = try FolderKeys.read(from: dataPath(of: node), PosixFileSystem(), masterKeys())
        return Set(found.map { ($0.ledger.logKeys + $0.ledger.storeKeys).map(\.id) } ?? [])
    }
}

/// A file of master keys in the folder of a test cluster. So close to the data, it protects nothing.
package struct TrialMasterKey: Sendable {
    private let file: PrivateFile

    package init(in clusterFolder: String) { file = PrivateFile("master.key", in: clusterFolder) }

    /// The setting of the nodes, as KEY=VALUE.
    package var setting: String { "master-key=file:\(file.path)" }

    /// Whether the file exists.
    package var exists: Bool { file.exists }

    /// Puts a new key before the keys of the file, or creates the file.
    package func add() throws(SecurityError) {
        let old = file.exists ? try file.lines().map(\.text) : []
        try write([Base64.encode(.random(count: KeyRecord.materialBytes))] + old)
    }

    package func destroyOldKeys() throws(SecurityError) {
        try write(file.lines().prefix(1).map(\.text))
    }

    private func write(_ lines: [String]) throws(SecurityError) {
        try file.write(Bytes(lines.joined(separator: "\n") + "\n"))
    }
}
