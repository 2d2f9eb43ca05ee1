internal import Foundation
package import TenonSecurity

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
}
