import ArgumentParser
import TenonDeploy
import TenonOperations
import TenonSecurity
import TenonCore
import TenonTerminal
import TenonText
import TenonWire

/// `tenon deploy`: from a topology file to a production cluster.
struct DeployCommand: AsyncParsableCommand {
    /// The folder that both commands use without an option.
    static let standardFolder: String = "tenon-deploy"

    static let configuration: CommandConfiguration = CommandConfiguration(
        commandName: "deploy", abstract: "Set up a production cluster from one topology file.",
        discussion: """
            EXAMPLE
              tenon deploy render cluster.json
              ansible-playbook -i tenon-deploy/inventory.json /usr/share/tenon/ansible/site.yml \\
                -e tenon_package=tenon.deb
            """,
        subcommands: [Render.self, DeployApply.self])

    struct Render: AsyncParsableCommand {
        static let configuration: CommandConfiguration = CommandConfiguration(
            commandName: "render",
            abstract: "Check a topology file, and write all files that its hosts need.",
            discussion: """
                The command states the losses that each keyspace will survive. It needs no \
                cluster. Repeat it after each change of the file, and to renew the certificates \
                of clients in their last 90 days. It never replaces a CA or a master key, unless \
                the playbook adopt.yml has found others on the hosts.

                The folder contains the CA and the master keys: keep it secret, and keep a copy.

                EXAMPLES
                  tenon deploy render cluster.json
                  tenon deploy render cluster.json --dry-run
                """)

        @Argument(help: "The topology file.") var file: String
        @Option(help: .dir("The folder for the files.")) var out: String = standardFolder
        @Flag(help: "Check the file and list the changes, but write nothing.")
        var dryRun: Bool = false
        @OptionGroup var output: Output

        func run() async throws {
            try await reportingErrors(isOrder: false) {
                let source = try PrivateFile(path: file).read().array
                let (deployment, survival) = try Deployment.read(source, from: file)
                let rendering = try Rendering(
                    deployment, source: source, in: DeploymentFolder(out), isDryRun: dryRun)
                var answer: JSONFields = [
                    "survival": survival, "warnings": deployment.warnings,
                    "recoveryPoints": survival.recoveryPoints, "changed": rendering.changes,
                    "adoption": rendering.adoption, "dryRun": dryRun,
                ]
                var text = Self.text(of: deployment, survival)
                if let standby = deployment.partner {
                    let (check, endpoints) = (try standby.survival(), deployment.clientEndpoints)
                    answer = answer.adding(["standbySurvival": check, "clientEndpoints": endpoints])
                    text += "\n\nThe standby:\n\(Self.text(of: standby, check))\n\n"
                    text += "endpoints for programs, which follow the primary: \(endpoints)"
                }
                try output.show(answer, text: text)
                for warning in deployment.warnings { output.say("warning: \(warning)") }
                for step in rendering.adoption { output.say("adoption: \(step)") }
                output.say(summary(of: rendering.changes))
                guard !dryRun, !rendering.changes.isEmpty else { return }
                let steps = KubectlSteps(deployment, in: DeploymentFolder(out))?.afterRendering
                for step in steps ?? [] { output.say("next: \(step)") }
            }
        }

        private static func text(of cluster: Deployment, _ survival: TopologyCheck) -> String {
            ([cluster.layout.description, "", survival.text] + survival.recoveryPoints)
                .joined(separator: "\n")
        }

        private func summary(of changes: [String]) -> String {
            let folder = Console.field(out)
            guard !changes.isEmpty else { return "\(folder) is up to date" }
            guard !dryRun else {
                return changes.map { "would write \(folder)/\($0)" }.joined(separator: "\n")
            }
            return
                "\(changes.count) changes are written to \(folder): keep it secret, and keep a copy"
        }
    }
}

extension Deployment {
    /// Reads and checks the bytes of the topology file at `path`.
    static func read(_ source: [UInt8], from path: String) throws(InputError) -> (
        deployment: Deployment, survival: TopologyCheck
    ) {
        do throws(JSONError) {
            let deployment = try DeploymentReader.read(source) { options throws(JSONError) in
                do {
                    return try PolicyOptions.parse(options).settings
                } catch {
                    throw JSONError(PolicyOptions.message(for: error))
                }
            }
            let survival = try deployment.survival()
            _ = try deployment.partner?.survival()
            return (deployment, survival)
        } catch {
            throw InputError("\(path): \(error)")
        }
    }
}
