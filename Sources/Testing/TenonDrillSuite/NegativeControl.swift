import Glibc
import TenonCore
import TenonLocalCluster

/// Runs of a drill that must fail, because the nodes break the rule that the drill checks.
package enum NegativeControl {
    /// The environment variable that names the planted fault for a node.
    static let variable = "TENON_PLANT"

    /// The beginning of the log line in which a node names its planted fault.
    package static let announcement = "planted, so that this node breaks a rule on purpose:"

    /// Whether this program can break rules. A release build needs the trait `PlantedFaults`.
    package static var isPossible: Bool {
        #if PLANTED_FAULTS
            true
        #else
            false
        #endif
    }

    /// Plants a fault in every node that this process starts from now on.
    package static func plant(_ fault: String) { _ = unsafe setenv(variable, fault, 1) }

    /// Gives this process the fault of its nodes, for a rule that a command keeps, not a node.
    static func plantInThisProcess() {
        #if PLANTED_FAULTS
            guard let name = unsafe getenv(variable) else { return }
            unsafe plantedFault = PlantedFault(name: String(cString: name))
        #endif
    }

    /// Returns the path of a script in `folder` that runs `program` without the planted fault.
    package static func sparing(_ program: String, in folder: String) throws -> String {
        let (script, link) = (folder + "/spared", folder + "/spared-program")
        try LocalFile.makeFolder(folder)
        try LocalFile.write(
            "#!/bin/sh\nunset \(variable)\nexec \"$0-program\" \"$@\"\n", to: script)
        guard unsafe symlink(program, link) == 0, unsafe chmod(script, 0o755) == 0 else {
            throw ClusterError.badSetting("\(script) cannot be made a program")
        }
        return script
    }
}
