import TenonAudit
import TenonBackup
import TenonSecurity
package import ArgumentParser
package import TenonClient
import TenonText

/// The exit codes that scripts rely on.
package enum Exit {
    /// A negative answer, for example a missing key or a condition that does not hold.
    package static let negative = ExitCode(1)
    /// The request was not applied: no node was available, or the request was invalid or refused.
    package static let notApplied = ExitCode(2)
    /// A write that may have taken effect.
    package static let unknown = ExitCode(3)
    /// A drill without a result, because the machine paused.
    package static let inconclusive = ExitCode(4)
    /// A wrong command line.
    package static let usage = ExitCode(64)
}

extension ExitCode {
    /// Writes an error message, and returns this code for the caller to throw.
    package func reporting(_ message: String) -> ExitCode {
        Console.error(message)
        return self
    }
}

extension TenonError {
    /// The exit code for this error and the outcome of its request.
    package var exitCode: ExitCode {
        if kind == .conditionFailed { return Exit.negative }
        return outcome == .unknown ? Exit.unknown : Exit.notApplied
    }

    /// Returns the remedy, for the person at the terminal; nil if the message needs none.
    ///
    /// - Parameter isOrder: whether the command changes the cluster, and not a key.
    package func advice(isOrder: Bool) -> String? {
        switch kind {
        case .conditionFailed:
            current.map { "the key has version \($0.version)" } ?? "the key has no value"
        case .unavailable where outcome == .unknown && isOrder:
            "see `tenon node list`, `tenon keyspace list` or `tenon tablet list` for the result"
        case .unavailable where outcome == .unknown: "read the key to see what happened"
        case .unavailable: "see `tenon status`, or raise --timeout"
        case .overloaded, .conflict: "try again later"
        case .diskFull: "free disk space; reads and deletes still work"
        // A longer retention does not help against a replaced history.
        case .historyGone where reason != .historyReplaced:
            "read a newer version, or raise the --retention of the keyspace"
        default: nil
        }
    }
}

/// Runs a client command. If the command fails, writes a message and throws the exit code.
///
/// - Parameter isOrder: whether the command changes the cluster, and not a key.
package func reportingErrors(isOrder: Bool, _ body: () async throws -> Void) async throws {
    do {
        try await body()
    } catch let error as TenonError {
        Console.error(error.description + (error.advice(isOrder: isOrder).map { "; " + $0 } ?? ""))
        throw error.exitCode
    } catch let flaw as AuditFlaw {
        throw Exit.negative.reporting("the audit log cannot be trusted: \(flaw)")
    } catch let error as BackupError {
        Console.error(error.description)
        throw error.kind == .damaged ? Exit.negative : Exit.notApplied
    } catch let error where error is InputError || error is SecurityError {
        throw Exit.notApplied.reporting("\(error)")
    } catch OutputFailure.closed {
        // The reader of the output, such as `head`, has read enough.
        throw ExitCode.success
    } catch OutputFailure.failed(let reason) {
        throw Exit.notApplied.reporting(
            "cannot write to standard output: \(reason); the output is incomplete")
    }
}

/// Runs the work of a command. After an error, prints the error to standard error, and ends the
/// process with exit code 2 (not applied).
package func reportingClusterErrors(_ body: () async throws -> Void) async throws {
    do {
        try await body()
    } catch let exit as ExitCode {
        throw exit
    } catch {
        Console.note("tenon: \(error)")
        throw ExitCode(2)
    }
}
