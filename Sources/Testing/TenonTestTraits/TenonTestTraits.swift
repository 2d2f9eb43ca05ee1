// ## Purpose
//
// The traits with which Tenon's own tests run under a plain `swift test`, where nothing is
// optimised and all tests share one process.
//
// ## Invariants
//
// - A skipped test says what it needs, and how to run it.
// - `deploy/test --all` skips no test for lack of optimisation.
//
// ## Where to read first
//
// - This file: `.needs(…)`.
// - `WaitsTrait.swift`: `.waits`.

internal import FoundationEssentials
internal import Glibc
package import Testing

/// A condition that a plain `swift test` does not meet.
package enum Need: Sendable {
    /// The test computes for long without optimisation.
    case optimisedEngine
    /// The test starts real nodes that must be fast, or uses programs that `deploy/test` installs.
    case releaseProgram
    /// The test changes users, mounts or network namespaces.
    case root

    fileprivate var isMet: Bool {
        let environment = ProcessInfo.processInfo.environment
        return switch self {
        case .optimisedEngine: environment["TENON_SLOW_TESTS"] == "1"
        case .releaseProgram: environment["TENON_BINARY"] != nil
        case .root: geteuid() == 0
        }
    }

    fileprivate var remedy: Comment {
        switch self {
        case .optimisedEngine:
            "needs an optimised engine: run deploy/test --all, or set TENON_SLOW_TESTS=1 and wait"
        case .releaseProgram:
            "needs an optimised program: run deploy/test --all, or name one in TENON_BINARY"
        case .root: "needs root"
        }
    }
}

extension Trait where Self == ConditionTrait {
    /// Skips a test or a suite, and prints the reason, unless `need` is met.
    package static func needs(_ need: Need) -> Self { .enabled(if: need.isMet, need.remedy) }
}
