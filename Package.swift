// swift-tools-version: 6.2
// Docs/Concepts/Architecture.md describes the targets.
import PackageDescription

/// Warnings are errors only with `TENON_STRICT=1`, which Tenon's scripts set. So a newer compiler
/// cannot break the build of a program that uses the client.
let warnings: [SwiftSetting] =
    Context.environment["TENON_STRICT"] == "1" ? [.treatAllWarnings(as: .error)] : []

/// The upcoming features of Swift.
let features: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InferIsolatedConformances"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    .enableUpcomingFeature("ImmutableWeakCaptures"),
]

/// Debug builds check the invariants and can plant faults. A release build needs a trait for each.
/// Only Tenon's own programs and tests can plant a fault: the libraries offer no way.
let checks: [SwiftSetting] = [
    .define("INVARIANT_CHECKS", .when(configuration: .debug)),
    .define("INVARIANT_CHECKS", .when(traits: ["InvariantChecks"])),
    .define("PLANTED_FAULTS", .when(configuration: .debug)),
    .define("PLANTED_FAULTS", .when(traits: ["PlantedFaults"])),
]

/// The settings of every Swift target.
let strict: [SwiftSetting] =
    [.swiftLanguageMode(.v6), .strictMemorySafety()] + warnings + features + checks

/// Returning a span needs this experimental feature; TenonCore alone uses it.
let lifetimes: [SwiftSetting] = [.enableExperimentalFeature("Lifetimes")]

extension Target.Dependency {
    static var nioCore: Self { .product(name: "NIOCore", package: "swift-nio") }
    static var nioPosix: Self { .product(name: "NIOPosix", package: "swift-nio") }
    static var nioHTTP1: Self { .product(name: "NIOHTTP1", package: "swift-nio") }
    static var logging: Self { .product(name: "Logging", package: "swift-log") }
    static var coreMetrics: Self { .product(name: "CoreMetrics", package: "swift-metrics") }
    static var argumentParser: Self {
        .product(name: "ArgumentParser", package: "swift-argument-parser")
    }
    static var unixSignals: Self {
        .product(name: "UnixSignals", package: "swift-service-lifecycle")
    }
    static var subprocess: Self { .product(name: "Subprocess", package: "swift-subprocess") }
    static var systemPackage: Self { .product(name: "SystemPackage", package: "swift-system") }
    static var swiftProtobuf: Self { .product(name: "SwiftProtobuf", package: "swift-protobuf") }
    static var nioHTTP2: Self { .product(name: "NIOHTTP2", package: "swift-nio-http2") }

    /// The libraries of the client's traits. Each trait has the name of its library.
    static var ofTraits: [Self] {
        [
            ("Tracing", "swift-distributed-tracing"), ("Configuration", "swift-configuration"),
            ("ServiceLifecycle", "swift-service-lifecycle"),
        ].map { .product(name: $0, package: $1, condition: .when(traits: [$0])) }
    }
}

/// A node with all its parts, for the targets that start nodes or read their files.
let wholeNode: [Target.Dependency] = [
    "TenonControl", "TenonCore", "TenonDataDirectory", "TenonDirectory", "TenonKV", "TenonLog",
    "TenonNode", "TenonNodeLoop", "TenonNodeSettings", "TenonPeerWire", "TenonPeers",
    "TenonPlacement", "TenonRaft", "TenonReplica", "TenonReplicaHost", "TenonRequestGate",
    "TenonStore", "TenonWaiting", "TenonWire",
]

/// Deterministic logic, with only the toolchain and liblz4.
let engine: [Target] = [
    .systemLibrary(name: "CLZ4", pkgConfig: "liblz4", providers: [.apt(["liblz4-dev"])]),
    .target(name: "CTenon"),
    .target(name: "TenonCore", dependencies: ["CTenon"], swiftSettings: lifetimes),
    .target(name: "TenonCompression", dependencies: ["CLZ4", "TenonCore"]),
    .target(name: "TenonRaft", dependencies: ["TenonCore"]),
    .target(name: "TenonLog", dependencies: ["TenonCore", "TenonCompression"]),
    .target(name: "TenonStore", dependencies: ["CTenon", "TenonCore", "TenonCompression"]),
    .target(name: "TenonPlacement", dependencies: ["TenonCore"]),
    .target(name: "TenonWire", dependencies: ["TenonCore"]),
    .target(name: "TenonDispatch", dependencies: ["TenonCore", "TenonWire"]),
    .target(name: "TenonKV", dependencies: ["TenonCore", "TenonStore"]),
    .target(name: "TenonDirectory", dependencies: ["TenonCore", "TenonPlacement", "TenonWire"]),
    .target(
        name: "TenonNodeSettings",
        dependencies: ["TenonCore", "TenonKV", "TenonPlacement", "TenonStore", "TenonWire"]),
    .target(
        name: "TenonDataDirectory",
        dependencies: ["TenonCore", "TenonNodeSettings", "TenonStore", "TenonWire"]),
    .target(
        name: "TenonPeerWire",
        dependencies: [
            "TenonCore", "TenonDirectory", "TenonKV", "TenonPlacement", "TenonRaft", "TenonStore",
            "TenonWire",
        ]),
    .target(
        name: "TenonNodeLoop",
        dependencies: [
            "TenonCore", "TenonDataDirectory", "TenonDirectory", "TenonKV", "TenonLog",
            "TenonNodeSettings", "TenonPeerWire", "TenonRaft", "TenonStore", "TenonWire",
        ]),
    .target(
        name: "TenonPeers",
        dependencies: [
            "TenonCompression", "TenonCore", "TenonDataDirectory", "TenonLog", "TenonNodeLoop",
            "TenonNodeSettings", "TenonPeerWire", "TenonRaft", "TenonStore", "TenonWire",
        ]),
    .target(
        name: "TenonWaiting",
        dependencies: ["TenonCore", "TenonKV", "TenonNodeSettings", "TenonWire"]),
    .target(
        name: "TenonRequestGate",
        dependencies: [
            "TenonCore", "TenonDataDirectory", "TenonKV", "TenonNodeLoop", "TenonNodeSettings",
            "TenonPeerWire", "TenonWaiting", "TenonWire",
        ]),
    .target(
        name: "TenonReplica",
        dependencies: [
            "TenonCore", "TenonDataDirectory", "TenonDirectory", "TenonKV", "TenonLog",
            "TenonNodeLoop", "TenonNodeSettings", "TenonPeerWire", "TenonPlacement", "TenonRaft",
            "TenonStore", "TenonWaiting", "TenonWire",
        ]),
    .target(
        name: "TenonReplicaHost",
        dependencies: [
            "TenonCore", "TenonDataDirectory", "TenonDirectory", "TenonKV", "TenonLog",
            "TenonNodeLoop", "TenonNodeSettings", "TenonPeerWire", "TenonPeers", "TenonRaft",
            "TenonReplica", "TenonRequestGate", "TenonStore", "TenonWaiting", "TenonWire",
        ]),
    .target(
        name: "TenonControl",
        dependencies: [
            "TenonCore", "TenonDataDirectory", "TenonDirectory", "TenonKV", "TenonLog",
            "TenonNodeLoop", "TenonNodeSettings", "TenonPeerWire", "TenonPeers", "TenonPlacement",
            "TenonRaft", "TenonReplica", "TenonReplicaHost", "TenonRequestGate", "TenonStore",
            "TenonWaiting", "TenonWire",
        ]),
    .target(
        name: "TenonNode",
        dependencies: [
            "TenonControl", "TenonCore", "TenonDataDirectory", "TenonDirectory", "TenonKV",
            "TenonLog", "TenonNodeLoop", "TenonNodeSettings", "TenonPeerWire", "TenonPeers",
            "TenonRaft", "TenonReplica", "TenonReplicaHost", "TenonRequestGate", "TenonStore",
            "TenonWaiting", "TenonWire",
        ]),
    .target(
        name: "TenonRecovery",
        dependencies: wholeNode),
]

/// The client library.
let client: [Target] = [
    .target(name: "TenonText", dependencies: ["TenonCore"]),
    .systemLibrary(name: "COpenSSL", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
    .target(
        name: "TenonSecurity",
        dependencies: ["COpenSSL", "TenonCore", "TenonWire", "TenonText", .nioCore]),
    .target(
        name: "TenonClient",
        dependencies: [
            "CTenon", "TenonSecurity", "TenonText", "TenonCore", "TenonDispatch", "TenonWire",
            .coreMetrics, .logging, .nioCore, .nioPosix,
        ] + Target.Dependency.ofTraits),
]

/// The sockets, threads and files of a node.
let server: [Target] = [
    .target(
        name: "TenonKeys",
        dependencies: ["COpenSSL", "TenonSecurity", "TenonText", "TenonWire", "TenonCore"]),
    .target(
        name: "TenonAudit",
        dependencies: ["TenonClient", "TenonSecurity", "TenonText", "TenonWire", "TenonCore"]),
    .target(
        name: "TenonRequests",
        dependencies: [
            "TenonClient", "TenonSecurity", "TenonText", "TenonDispatch", "TenonWire", "TenonCore",
        ]),
    .target(
        name: "TenonOperations",
        dependencies: [
            "TenonClient", "TenonText", "TenonDirectory", "TenonPlacement", "TenonWire",
            "TenonCore",
        ]),
    .target(name: "CTenonSite", exclude: ["files"]),
    .target(
        name: "TenonHTTP",
        dependencies: [
            "CTenonSite", "TenonOperations", "TenonRequests", "TenonClient", "TenonSecurity",
            "TenonText", "TenonDispatch", "TenonWire", "TenonCore", .nioCore, .nioPosix, .nioHTTP1,
        ]),
    .target(
        name: "TenonServer",
        dependencies: wholeNode + [
            "CTenon", "TenonAudit", "TenonClient", "TenonDispatch", "TenonHTTP", "TenonKeys",
            "TenonOperations", "TenonSecurity", "TenonText",
            .product(name: "NIOConcurrencyHelpers", package: "swift-nio"), .nioCore, .nioPosix,
            .logging,
        ]),
]

/// etcd's API on top of the client.
let gateway: [Target] = [
    // Generated code, which does not follow the strict settings.
    .target(name: "TenonEtcdMessages", dependencies: [.swiftProtobuf], exclude: ["etcd.proto"]),
    .target(
        name: "TenonEtcd",
        dependencies: [
            "TenonEtcdMessages", "TenonClient", "TenonSecurity", "TenonWire", "TenonCore",
            .swiftProtobuf,
        ]),
    .target(
        name: "TenonGateway",
        dependencies: [
            "TenonEtcd", "TenonEtcdMessages", "TenonClient", "TenonSecurity",
            "TenonText", "TenonWire", "TenonCore", .nioCore, .nioPosix, .nioHTTP1, .nioHTTP2,
            .product(name: "NIOHPACK", package: "swift-nio-http2"), .swiftProtobuf,
        ]),
    .target(
        name: "TenonEtcdMigration",
        dependencies: [
            "TenonEtcd", "TenonEtcdMessages", "TenonClient", "TenonSecurity", "TenonCore", .nioCore,
            .nioPosix, .nioHTTP2, .swiftProtobuf,
        ]),
    .executableTarget(
        name: "tenon-gateway",
        dependencies: [
            "TenonGateway", "TenonEtcd", "TenonClient", "TenonSecurity", "TenonText",
            "TenonEtcdMigration", "TenonDispatch", "TenonCore", .argumentParser, .nioCore,
            .nioPosix, .unixSignals,
        ]),
]

/// The operator's command line.
let tools: [Target] = [
    .target(
        name: "TenonAuthority",
        dependencies: [
            "COpenSSL", "TenonClient", "TenonSecurity", "TenonText", "TenonWire", "TenonCore",
        ]),
    .target(
        name: "TenonReports",
        dependencies: [
            "TenonAudit", "TenonOperations", "TenonClient", "TenonText", "TenonPlacement",
            "TenonSecurity", "TenonWire", "TenonCore",
        ]),
    .target(name: "TenonTransfer", dependencies: ["TenonText", "TenonCore"]),
    .systemLibrary(name: "CExpat", pkgConfig: "expat", providers: [.apt(["libexpat1-dev"])]),
    // It has no `pkgConfig`, which would link the library: the program loads it at its first use.
    .systemLibrary(name: "CCurl"),
    .target(
        name: "TenonBackup",
        dependencies: [
            "TenonKeys", "CCurl", "CExpat", "TenonCompression", "TenonDirectory", "TenonAudit",
            "TenonClient", "TenonDispatch", "TenonSecurity", "TenonText", "TenonWire", "TenonCore",
            .nioCore, .nioPosix,
        ]),
    .target(
        name: "TenonFolders",
        dependencies: wholeNode + [
            "TenonCompression", "TenonKeys", "TenonLocalCluster", "TenonRecovery", "TenonSecurity",
            "TenonServer", "TenonText", .systemPackage,
        ]),
    .target(
        name: "TenonDeploy",
        dependencies: wholeNode + [
            "TenonAuthority", "TenonClient", "TenonOperations", "TenonSecurity", "TenonServer",
            "TenonText",
        ]),
    .target(
        name: "TenonTerminal",
        dependencies: [
            "TenonAudit", "TenonBackup", "TenonClient", "TenonCore", "TenonLocalCluster",
            "TenonSecurity", "TenonText", .argumentParser, .systemPackage,
        ]),
    .target(
        name: "TenonDataCommands",
        dependencies: [
            "TenonChecker", "TenonClient", "TenonCore", "TenonDispatch", "TenonDrills",
            "TenonLocalCluster", "TenonOperations", "TenonRequests", "TenonSecurity",
            "TenonTerminal", "TenonText", "TenonTransfer", "TenonWire",
            .product(name: "Histogram", package: "hdrhistogram-swift"), .argumentParser,
            .systemPackage,
        ]),
    .executableTarget(
        name: "tenon",
        dependencies: wholeNode + [
            "TenonAudit", "TenonAuthority", "TenonBackup", "TenonClient", "TenonDataCommands",
            "TenonDeploy", "TenonDrillSuite", "TenonFolders", "TenonHTTP", "TenonKeys",
            "TenonLocalCluster", "TenonOperations", "TenonRecovery", "TenonReports",
            "TenonSecurity", "TenonServer",
            "TenonTerminal", "TenonText", .argumentParser, .logging, .unixSignals, .subprocess,
            .systemPackage,
        ]),
]

/// Checkers, simulator and drills.
let testing: [Target] = [
    .target(name: "TenonChecker", dependencies: ["TenonCore"]),
    .target(
        name: "TenonSimulator",
        dependencies: wholeNode + ["TenonChecker", "TenonDispatch"]),
    .target(
        name: "TenonMemory",
        dependencies: wholeNode + [
            "TenonClient", "TenonDispatch", "TenonSimulator", "TenonText", .nioCore,
        ]),
    .target(name: "TenonTestTraits"),
    .target(name: "TenonHistory", dependencies: ["TenonChecker", "TenonCore", "TenonText"]),
    .target(
        name: "TenonLocalCluster",
        dependencies: [
            "TenonAuthority", "TenonSecurity", "TenonClient", "TenonText", "TenonWire", "TenonCore",
            "CTenon", .nioCore, .nioPosix,
        ]),
    .target(
        name: "TenonDrills",
        dependencies: [
            "TenonLocalCluster", "TenonChecker", "TenonClient", "TenonSecurity", "TenonText",
            "TenonWire", "TenonCore", .nioCore,
        ]),
    .target(
        name: "TenonDrillSuite",
        dependencies: [
            "TenonKeys", "TenonDrills", "TenonServer", "TenonFolders",
            "TenonAuthority", "TenonSecurity", "TenonOperations", "TenonBackup",
            "TenonLocalCluster", "TenonHistory", "TenonChecker", "TenonClient", "TenonText",
            "TenonRecovery", "TenonWire", "TenonCore", "TenonReports", "TenonPlacement",
            "TenonDirectory", "TenonDispatch", .nioCore, .subprocess, .systemPackage,
        ]),
    // Whole clusters under virtual time, from seeds. No NIO in it.
    .executableTarget(
        name: "tenon-sim",
        dependencies: [
            "TenonChecker", "TenonCore", "TenonHistory", "TenonSimulator", "TenonText",
            .argumentParser, .subprocess, .systemPackage,
        ]),
]

let tests: [Target] = [
    .testTarget(name: "TenonCoreTests", dependencies: ["TenonCore", "TenonCompression"]),
    .testTarget(
        name: "TenonRaftTests",
        dependencies: ["TenonCore", "TenonPlacement", "TenonRaft", "TenonTestTraits"]),
    .testTarget(
        name: "TenonLogTests",
        dependencies: ["TenonCore", "TenonLog", "TenonSimulator", "TenonTestTraits"]),
    .testTarget(
        name: "TenonStoreTests",
        dependencies: ["TenonCore", "TenonSimulator", "TenonStore", "TenonTestTraits"]),
    .testTarget(
        name: "TenonPlacementTests",
        dependencies: ["TenonCore", "TenonPlacement", "TenonTestTraits"]),
    .testTarget(
        name: "TenonWireTests", dependencies: ["TenonCore", "TenonTestTraits", "TenonWire"]),
    .testTarget(
        name: "TenonKVTests",
        dependencies: ["TenonCore", "TenonKV", "TenonSimulator", "TenonStore", "TenonTestTraits"]),
    .testTarget(
        name: "TenonDirectoryTests",
        dependencies: [
            "TenonCore", "TenonDirectory", "TenonPlacement", "TenonTestTraits", "TenonWire",
        ]),
    .testTarget(
        name: "TenonNodeTests",
        dependencies: wholeNode + [
            "TenonChecker", "TenonDispatch", "TenonRecovery", "TenonSimulator", "TenonTestTraits",
        ]),
    .testTarget(
        name: "TenonMigrationTests",
        dependencies: wholeNode + ["TenonRecovery", "TenonSimulator", "TenonTestTraits"]),
    .testTarget(
        name: "TenonCheckerTests",
        dependencies: ["TenonChecker", "TenonCore", "TenonHistory", "TenonTestTraits"]),
    .testTarget(name: "TenonTextTests", dependencies: ["TenonText", "TenonCore"]),
    .testTarget(
        name: "TenonTransferTests", dependencies: ["TenonTransfer", "TenonText", "TenonCore"]),
    .testTarget(
        name: "TenonHistoryTests",
        dependencies: ["TenonHistory", "TenonText", "TenonChecker", "TenonCore"]),
    .testTarget(
        name: "TenonSimulatorTests",
        dependencies: wholeNode + [
            "TenonChecker", "TenonSimulator", "TenonTestTraits", "tenon-sim",
        ]),
    .testTarget(
        name: "TenonSecurityTests",
        dependencies: [
            "TenonKeys", "TenonSecurity", "TenonAudit", "TenonAuthority", "TenonText", "TenonWire",
            "TenonCore", .nioCore,
        ]),
    .testTarget(
        name: "TenonServerTests",
        dependencies: wholeNode + [
            "TenonAuthority", "TenonClient", "TenonKeys", "TenonLocalCluster", "TenonSecurity",
            "TenonServer", "TenonTestTraits", "TenonText", .logging, .nioCore, .nioPosix,
        ]),
    .testTarget(
        name: "TenonClientTests",
        dependencies: [
            "TenonAuthority", "TenonClient", "TenonCore", "TenonDispatch", "TenonSecurity",
            "TenonTestTraits", "TenonText", "TenonWire", .coreMetrics, .logging, .nioCore,
            .nioPosix,
            .product(
                name: "InMemoryTracing", package: "swift-distributed-tracing",
                condition: .when(traits: ["Tracing"])),
        ] + Target.Dependency.ofTraits),
    .testTarget(
        name: "TenonMemoryTests",
        dependencies: [
            "TenonMemory", "TenonClient", "TenonDispatch", "TenonSimulator", "TenonWire",
            "TenonCore", .nioCore,
        ]),
    .testTarget(
        name: "TenonOperationsTests",
        dependencies: wholeNode + [
            "TenonAudit", "TenonOperations", "TenonRecovery", "TenonReports", "TenonSimulator",
            "TenonTestTraits", "TenonText",
        ]),
    .testTarget(
        name: "TenonBackupTests",
        dependencies: [
            "TenonAudit", "TenonBackup", "TenonClient", "TenonCore", "TenonKV", "TenonKeys",
            "TenonSecurity", "TenonSimulator", "TenonStore", "TenonTestTraits", "TenonWire",
            .nioCore, .nioPosix, .nioHTTP1,
        ]),
    .testTarget(
        name: "TenonHTTPTests",
        dependencies: [
            "TenonClient", "TenonCore", "TenonHTTP", "TenonOperations", "TenonRequests",
            "TenonTestTraits", "TenonWire", .nioCore, .nioPosix, .nioHTTP1,
        ]),
    .testTarget(
        name: "TenonDrillsTests",
        dependencies: wholeNode + [
            "TenonChecker", "TenonClient", "TenonDrillSuite", "TenonDrills", "TenonLocalCluster",
            "TenonOperations", "TenonRecovery", "TenonReports", "TenonTestTraits", "TenonText",
        ]),
    .testTarget(
        name: "TenonCommandTests",
        dependencies: wholeNode + [
            "TenonAuthority", "TenonClient", "TenonDataCommands", "TenonDeploy", "TenonFolders",
            "TenonLocalCluster", "TenonMemory", "TenonOperations", "TenonRecovery",
            "TenonRequests", "TenonSecurity", "TenonServer", "TenonTerminal", "TenonTestTraits",
            "TenonText", "tenon", .argumentParser,
        ]),
    .testTarget(
        name: "TenonEtcdTests",
        dependencies: ["TenonEtcd", "TenonEtcdMessages", "TenonWire", "TenonCore", .swiftProtobuf]),
    // Checks of the source tree itself: imports, layout, words. No target of ours needed.
    .testTarget(name: "TidyTests"),
    // Runs the scenarios that all client libraries share. Tests/Clients/run starts it.
    .executableTarget(
        name: "scenario-driver",
        dependencies: [
            "TenonClient", "TenonDrills", "TenonLocalCluster", "TenonSecurity", "TenonText",
        ], path: "Tests/Clients/swift"),
    // Reads the records that the library of each release wrote. Tests/Golden/records starts it.
    .executableTarget(
        name: "golden-client", dependencies: ["TenonClient"], path: "Tests/Golden/swift"),
    // Real processes of the release binary.
    .testTarget(
        name: "EndToEndTests",
        dependencies: [
            "TenonAuthority", "TenonClient", "TenonCore", "TenonDispatch", "TenonDrills",
            "TenonFolders", "TenonLocalCluster", "TenonMemory", "TenonSecurity", "TenonTestTraits",
            "TenonText", "TenonWire",
        ]),
]

let layers: KeyValuePairs<String, [Target]> = [
    "Engine": engine, "Client": client, "Server": server, "Gateway": gateway, "Tools": tools,
    "Testing": testing,
]
for (folder, targets) in layers {
    for target in targets { target.path = "Sources/\(folder)/\(target.name)" }
}

let package = Package(
    name: "tenon",
    products: [
        .library(name: "TenonClient", targets: ["TenonClient"]),
        .library(name: "TenonDrills", targets: ["TenonDrills"]),
        .library(name: "TenonMemory", targets: ["TenonMemory"]),
        .executable(name: "tenon", targets: ["tenon"]),
        .executable(name: "tenon-gateway", targets: ["tenon-gateway"]),
        .executable(name: "tenon-sim", targets: ["tenon-sim"]),
    ],
    traits: [
        .trait(name: "Tracing", description: "Give each request of the client a span."),
        .trait(name: "ServiceLifecycle", description: "Make the client a Service."),
        .trait(
            name: "Configuration", description: "Read the client's settings from a ConfigReader."),
        .trait(
            name: "InvariantChecks",
            description: "Check the expensive invariants also in a release build."),
        .trait(
            name: "PlantedFaults",
            description: "Let a release build plant faults, to show that the checks see them.",
            enabledTraits: ["InvariantChecks"]),
    ],
    dependencies: [
        // The edge's (Docs/Design/Runtime.md). The engine takes none of them.
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-system", from: "1.6.0"),
        .package(url: "https://github.com/swiftlang/swift-subprocess", from: "1.0.0", traits: []),
        .package(
            url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        // Only the traits Configuration and Tracing compile these two.
        .package(url: "https://github.com/apple/swift-configuration", from: "1.4.0", traits: []),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.7.3"),
        // Only tenon-gateway compiles these two.
        .package(url: "https://github.com/apple/swift-nio-http2", from: "1.46.0"),
        .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: []),
    ],
    targets: layers.flatMap(\.value) + tests
)

// The names of C targets begin with C.
for target in package.targets
where !target.name.hasPrefix("C") && target.name != "TenonEtcdMessages" {
    target.swiftSettings = strict + (target.swiftSettings ?? [])
}

// SwiftPM has no setting for the two flags below. No library depends on these targets.
// This code runs once for each command, or waits for other processes. Optimising it would only
// lengthen the build.
for target in package.targets
where ["tenon", "TenonDeploy", "TenonDrillSuite", "TenonReports"].contains(target.name) {
    target.swiftSettings?.append(.unsafeFlags(["-Onone"]))
}
// The programs make their table of library functions read-only at their start.
for target in package.targets where ["tenon", "tenon-gateway"].contains(target.name) {
    target.linkerSettings = [
        .unsafeFlags(["-Xlinker", "-zrelro", "-Xlinker", "-znow"], .when(configuration: .release))
    ]
}

// SwiftPM builds all tests, even to run a few. So `deploy/test` names the tests that it needs in
// TENON_TESTS: whole targets, or single files as TARGET/FILE.
if let wanted = Context.environment["TENON_TESTS"]?.split(whereSeparator: \.isWhitespace) {
    let paths = wanted.map { $0.split(separator: "/", maxSplits: 1).map(String.init) }
    let pathsOfTarget = Dictionary(grouping: paths) { $0[0] }
    package.targets.removeAll { $0.isTest && pathsOfTarget[$0.name] == nil }
    for target in package.targets {
        let files = pathsOfTarget[target.name, default: []].flatMap { $0.dropFirst() }
        if !files.isEmpty { target.sources = files }
    }
}
