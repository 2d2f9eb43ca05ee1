package import TenonClient

/// An error of a local cluster. The message names the cause, and a remedy if there is one.
package enum ClusterError: Error, Equatable {
    /// The folder has no `cluster.json`.
    case noCluster(directory: String)
    case alreadyRunning(directory: String, nodes: [String])
    /// A setting of the request differs from the saved setting of the folder's cluster.
    case madeOtherwise(directory: String, setting: String, made: String, asked: String)
    case portInUse(address: String)
    case noSuchNode(name: String, known: [String])
    case nodeNotRunning(name: String)
    case nodeAlreadyRunning(name: String)
    /// The process ended before the node served. `log` contains the last lines of the node's log.
    case nodeEnded(name: String, log: String)
    /// The process still exists after SIGKILL.
    case nodeDoesNotEnd(name: String, pid: Int32)
    case notServing(seconds: Int, reason: String)
    case noLeader
    /// No node runs except the leader.
    case noFollower
    /// The program `tenon`, which runs the nodes, was not found.
    case noProgram
    case badFile(path: String, reason: String)
    case badSetting(String)
    case system(call: String, path: String, message: String)
}

extension ClusterError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .noCluster(let directory):
            "\(directory) has no cluster: create one with `tenon cluster start --dir \(directory)`"
        case .alreadyRunning(let directory, let nodes):
            "the cluster in \(directory) already runs (\(nodes.joined(separator: ", "))): "
                + "start other nodes with `tenon cluster restart NODE`, or stop all with "
                + "`tenon cluster stop --dir \(directory)`"
        case .madeOtherwise(let directory, let setting, let made, let asked):
            "the cluster in \(directory) was created with \(setting) \(made), not \(asked): "
                + "omit the option, or create another cluster with --dir"
        case .portInUse(let address):
            "\(address) is in use: choose another --base-port, or 0 for any free ports"
        case .noSuchNode(let name, let known):
            "node \(name) does not exist; the nodes are: \(known.joined(separator: ", "))"
        case .nodeNotRunning(let name):
            "\(name) is not running: start it with `tenon cluster restart \(name)`"
        case .nodeAlreadyRunning(let name):
            "\(name) already runs: `tenon cluster restart \(name)` restarts it"
        case .nodeEnded(let name, let log):
            "\(name) ended before it served"
                + (log.isEmpty ? ", and its log is empty" : "; the end of its log:\n\(log)")
        case .nodeDoesNotEnd(let name, let pid):
            "\(name) (process \(pid)) does not end after SIGKILL: its disk may hang"
        case .notServing(let seconds, let reason):
            "the cluster does not serve after \(seconds) s: \(reason); see the logs of the nodes "
                + "(DIR/n1/log, …)"
        case .noLeader:
            "no node leads a tablet now: name a node, or see `tenon cluster status`"
        case .noFollower: "only the leader runs: start more nodes"
        case .noProgram:
            "there is no program `tenon` in the PATH: install it, or set TENON_BINARY to its path"
        case .badFile(let path, let reason): "\(path): \(reason)"
        case .badSetting(let message): message
        case .system(let call, let path, let message): "\(call) \(path): \(message)"
        }
    }
}

extension Polling {
    /// Waits until `condition` holds. Throws ``ClusterError/notServing(seconds:reason:)`` otherwise.
    package static func require(
        withinSeconds seconds: Int, every pause: Duration = .milliseconds(50),
        else reason: String, _ condition: () async throws -> Bool
    ) async throws {
        if try await holds(within: .seconds(seconds), every: pause, condition) { return }
        throw ClusterError.notServing(seconds: seconds, reason: reason)
    }
}
