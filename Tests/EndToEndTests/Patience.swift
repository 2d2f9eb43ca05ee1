import TenonClient
import Testing

/// The longest wait for anything that must happen. It guards only against hangs.
/// `Benchmarks/responsiveness` has the bounds for speed.
enum Patience {
    static let seconds = 120
    static let time = Duration.seconds(seconds)

    /// The option of a node whose old versions must stay readable until the end of a test.
    static let retention = "retention=1h"

    /// The settings of a client whose calls must succeed.
    static var client: TenonClient.Configuration {
        var configuration = TenonClient.Configuration()
        configuration.timeout = time
        return configuration
    }

    /// The commands that accept `--timeout`, and end as soon as they have their answers.
    private static let commands = [
        "access", "add", "approval", "audit", "backup end", "backup run", "cert ca finish",
        "cert ca rotate", "cert renew", "cert revoke", "cert show", "console", "debug", "delete",
        "drill clear", "drill inject", "explain", "export", "get", "history", "import", "key",
        "keyspace", "node", "proof default", "purge", "put", "report", "scan", "site", "slow",
        "status", "tablet", "top", "topology", "undo", "verify", "watch",
    ].map { $0.split(separator: " ").map(String.init) }

    /// Returns the arguments of a command with this patience, unless they have a timeout.
    static func added(to arguments: [String]) -> [String] {
        let accepts = commands.contains { arguments.starts(with: $0) }
        guard accepts, !arguments.contains("--timeout") else { return arguments }
        return arguments + ["--timeout", "\(seconds)s"]
    }
}

extension Trait where Self == TimeLimitTrait {
    /// Ends a test that hangs outside a wait with ``Patience``.
    static var hangLimit: Self { .timeLimit(.minutes(10)) }
}
