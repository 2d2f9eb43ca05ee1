import NIOPosix
import TenonKeys
import TenonSecurity

/// The program of the setting `credential_process`.
struct CredentialProcess: Sendable {
    /// The time after which the program is killed.
    var timeout = Duration.seconds(60)
    private let program: ChildProgram

    init(_ command: String, environment: [String: String]) {
        program = ChildProgram(command, environment: environment)
    }

    /// Runs the program on a thread that may block, and returns its standard output.
    func output() async throws -> [UInt8] {
        try await NIOThreadPool.singleton.runIfActive {
            do throws(SecurityError) {
                return try program.output(timeout: timeout)
            } catch {
                throw BackupError(.target, "credential_process \(error)")
            }
        }
    }
}
