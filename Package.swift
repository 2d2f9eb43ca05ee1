// swift-tools-version: 6.2
// Docs/Concepts/Architecture.md describes the targets.
import PackageDescription

/// Warnings are errors only with `TENON_STRICT=1`, which Tenon's scripts set. So a newer compiler
/// cannot break the build of a program that uses the client.
let warnings: [SwiftSetting] =
    Context.environment["TENON_STRICT"] == "1" ? [.treatAllWarnings(as: .error)] : []

/// The upcoming features of Swift, and the conditions of the traits.
let features: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InferIsolatedConformances"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    .enableUpcomingFeature("ImmutableWeakCaptures"),
    .define("INVARIANT_CHECKS", .when(traits: ["InvariantChecks"])),
    .define("PLANTED_FAULTS", .when(traits: ["PlantedFaults"])),
]

/// The settings of every Swift target.
let strict: [SwiftSetting] = [.swiftLanguageMode(.v6), .strictMemorySafety()] + warnings + features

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

/// Deterministic logic, with only the toolchain and liblz4.
let engine: [Target] = [
    .systemLibrary(name: "CLZ4", pkgConfig: "liblz4", providers: [.apt(["liblz4-dev"])]),
    .target(name: "CTenon"),
    .target(name: "TenonCore", dependencies: ["CTenon"], swiftSettings: lifetimes),
    .target(name: "TenonCompression", dependencies: ["CLZ4", "TenonCore"]),
    .target(name: "TenonRaft", dependencies: ["TenonCore"]),
    .target(name: "TenonLog", dependencies: ["TenonCore", "TenonCompression"]),
    .target(name: "TenonStore", dependencies: ["TenonCore", "TenonCompression"]),
    .target(name: "TenonPlacement", dependencies: ["TenonCore"]),
    .target(name: "TenonWire", dependencies: ["TenonCore"]),
    .target(name: "TenonDispatch", dependencies: ["TenonCore", "TenonWire"]),
    .target(name: "TenonKV", dependencies: ["TenonCore", "TenonStore"]),
    .target(name: "TenonDirectory", dependencies: ["TenonCore", "TenonPlacement", "TenonWire"]),
    .target(
        name: "TenonNodeBase",
        dependencies: [
            "TenonCore", "TenonDirectory", "TenonKV", "TenonLog", "TenonPlacement", "TenonRaft",
            "TenonStore", "TenonWire",
        ]),
    .target(
        name: "TenonPeers",
        dependencies: [
            "TenonCompression", "TenonCore", "TenonLog", "TenonNodeBase", "TenonRaft", "TenonStore",
            "TenonWire",
        ]),
    .target(
        name: "TenonRequestGate",
        dependencies: [
            "TenonCore", "TenonKV", "TenonNodeBase", "TenonWire",
        ]),
    .target(
        name: "TenonReplica",
        dependencies: [
            "TenonCore", "TenonDirectory", "TenonKV", "TenonLog", "TenonNodeBase", "TenonPlacement",
            "TenonRaft", "TenonRequestGate", "TenonStore", "TenonWire",
        ]),
    .target(
        name: "TenonNode",
        dependencies: [
            "TenonCore", "TenonDirectory", "TenonKV", "TenonLog", "TenonNodeBase", "TenonPeers",
            "TenonPlacement", "TenonRaft", "TenonReplica", "TenonRequestGate", "TenonStore",
            "TenonWire",
        ]),
    .target(
        name: "TenonRecovery",
        dependencies: ["TenonCore", "TenonRaft", "TenonLog", "TenonWire", "TenonKV", "TenonNode"]),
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
            "TenonSecurity", "TenonText", "TenonCore", "TenonDispatch", "TenonWire", .coreMetrics,
            .logging, .nioCore, .nioPosix,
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
        dependencies: [
            "TenonKeys", "TenonSecurity", "TenonClient", "TenonAudit", "TenonHTTP",
            "TenonOperations", "TenonCore", "TenonLog", "TenonStore", "TenonWire", "TenonNode",
            "TenonText", "CTenon", .product(name: "NIOConcurrencyHelpers", package: "swift-nio"),
            .nioCore, .nioPosix, .logging,
            .product(name: "Configuration", package: "swift-configuration"),
            .product(name: "SystemPackage", package: "swift-system"),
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
            "TenonEtcdMigration", "TenonCore", .argumentParser, .nioCore, .nioPosix, .unixSignals,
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
    .target(
        name: "TenonBackup",
        dependencies: [
            "TenonKeys", "CExpat", "TenonCompression", "TenonDirectory", "TenonAudit",
            "TenonClient", "TenonSecurity", "TenonText", "TenonWire", "TenonCore", .nioCore,
            .nioPosix, .nioHTTP1,
        ]),
    .target(
        name: "TenonFolders",
        dependencies: [
            "TenonCompression", "TenonCore", "TenonKeys", "TenonLocalCluster", "TenonLog",
            "TenonNode", "TenonRecovery", "TenonSecurity", "TenonServer", "TenonStore", "TenonText",
            "TenonWire",
        ]),
    .target(
        name: "TenonDeploy",
        dependencies: [
            "TenonAuthority", "TenonClient", "TenonCore", "TenonDirectory", "TenonNode",
            "TenonOperations", "TenonSecurity", "TenonServer", "TenonText", "TenonWire",
        ]),
    .target(
        name: "TenonTerminal",
        dependencies: [
            "TenonAudit", "TenonBackup", "TenonClient", "TenonCore", "TenonLocalCluster",
            "TenonSecurity", "TenonText", .argumentParser,
        ]),
    .target(
        name: "TenonDataCommands",
        dependencies: [
            "TenonChecker", "TenonClient", "TenonCore", "TenonDispatch", "TenonDrills",
            "TenonLocalCluster", "TenonOperations", "TenonRequests", "TenonSecurity",
            "TenonTerminal", "TenonText", "TenonTransfer", "TenonWire",
            .product(name: "Histogram", package: "hdrhistogram-swift"), .argumentParser,
        ]),
    .executableTarget(
        name: "tenon",
        dependencies: [
            "TenonKeys", "TenonDrillSuite", "TenonDataCommands", "TenonTerminal", "TenonAudit",
            "TenonAuthority", "TenonSecurity", "TenonOperations", "TenonDrills",
            "TenonLocalCluster", "TenonServer", "TenonClient", "TenonText", "TenonBackup",
            "TenonPlacement", "TenonNode", "TenonRecovery", "TenonWire", "TenonCore",
            "TenonReports", "TenonFolders", "TenonDeploy", .argumentParser, .logging, .unixSignals,
        ]),
]

/// Checkers, simulator and drills.
let testing: [Target] = [
    .target(name: "TenonChecker", dependencies: ["TenonCore"]),
    .target(
        name: "TenonSimulator",
        dependencies: [
            "TenonCore", "TenonRaft", "TenonLog", "TenonStore", "TenonDispatch", "TenonWire",
            "TenonKV", "TenonNode", "TenonChecker", "TenonDirectory",
        ]),
    .target(
        name: "TenonMemory",
        dependencies: [
            "TenonClient", "TenonSimulator", "TenonNode", "TenonLog", "TenonDispatch", "TenonWire",
            "TenonText", "TenonCore", .nioCore,
        ]),
    .target(name: "TenonHistory", dependencies: ["TenonText", "TenonChecker", "TenonCore"]),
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
            "TenonDirectory", .nioCore,
        ]),
    // Whole clusters under virtual time, from seeds. No NIO in it.
    .executableTarget(
        name: "tenon-sim",
        dependencies: [
            "TenonSimulator", "TenonHistory", "TenonChecker", "TenonCore", .argumentParser,
        ]),
]

let tests: [Target] = [
    .testTarget(name: "TenonCoreTests", dependencies: ["TenonCore", "TenonCompression"]),
    .testTarget(
        name: "TenonRaftTests", dependencies: ["TenonRaft", "TenonPlacement", "TenonCore"]),
    .testTarget(name: "TenonLogTests", dependencies: ["TenonLog", "TenonCore", "TenonSimulator"]),
    .testTarget(
        name: "TenonStoreTests", dependencies: ["TenonStore", "TenonCore", "TenonSimulator"]),
    .testTarget(name: "TenonPlacementTests", dependencies: ["TenonPlacement", "TenonCore"]),
    .testTarget(name: "TenonWireTests", dependencies: ["TenonWire", "TenonCore"]),
    .testTarget(
        name: "TenonKVTests",
        dependencies: ["TenonKV", "TenonStore", "TenonCore", "TenonSimulator"]),
    .testTarget(
        name: "TenonDirectoryTests",
        dependencies: ["TenonDirectory", "TenonPlacement", "TenonWire", "TenonCore"]),
    .testTarget(
        name: "TenonNodeTests",
        dependencies: [
            "TenonNode", "TenonCore", "TenonRaft", "TenonLog", "TenonStore", "TenonWire", "TenonKV",
            "TenonSimulator", "TenonChecker", "TenonDirectory", "TenonRecovery", "TenonDispatch",
            "TenonPlacement", "TenonNodeBase", "TenonPeers", "TenonReplica", "TenonRequestGate",
        ]),
    .testTarget(
        name: "TenonMigrationTests",
        dependencies: [
            "TenonNode", "TenonCore", "TenonWire", "TenonSimulator", "TenonDirectory", "TenonKV",
            "TenonRaft", "TenonNodeBase", "TenonReplica",
        ]),
    .testTarget(
        name: "TenonCheckerTests", dependencies: ["TenonChecker", "TenonHistory", "TenonCore"]),
    .testTarget(name: "TenonTextTests", dependencies: ["TenonText", "TenonCore"]),
    .testTarget(
        name: "TenonTransferTests", dependencies: ["TenonTransfer", "TenonText", "TenonCore"]),
    .testTarget(
        name: "TenonHistoryTests", dependencies: ["TenonHistory", "TenonChecker", "TenonCore"]),
    .testTarget(
        name: "TenonSimulatorTests",
        dependencies: [
            "TenonSimulator", "TenonChecker", "TenonNode", "TenonWire", "TenonCore",
            "TenonDirectory", "tenon-sim", "TenonLog", "TenonRaft",
        ]),
    .testTarget(
        name: "TenonSecurityTests",
        dependencies: [
            "TenonKeys", "TenonSecurity", "TenonAudit", "TenonAuthority", "TenonText", "TenonWire",
            "TenonCore", .nioCore,
        ]),
    .testTarget(
        name: "TenonServerTests",
        dependencies: [
            "TenonKeys", "TenonServer", "TenonCore", "TenonLog", "TenonStore", "TenonWire",
            "TenonNode", "TenonDirectory", "TenonAuthority", "TenonLocalCluster", "TenonClient",
            "TenonSecurity", "TenonText", .logging, .nioCore, .nioPosix,
        ]),
    .testTarget(
        name: "TenonClientTests",
        dependencies: [
            "TenonAuthority", "TenonClient", "TenonCore", "TenonDispatch", "TenonSecurity",
            "TenonText", "TenonWire", .coreMetrics, .logging, .nioCore, .nioPosix,
            .product(
                name: "InMemoryTracing", package: "swift-distributed-tracing",
                condition: .when(traits: ["Tracing"])),
        ] + Target.Dependency.ofTraits),
    .testTarget(
        name: "TenonMemoryTests",
        dependencies: [
            "TenonMemory", "TenonClient", "TenonSimulator", "TenonWire", "TenonCore", .nioCore,
        ]),
    .testTarget(
        name: "TenonOperationsTests",
        dependencies: [
            "TenonOperations", "TenonReports", "TenonAudit", "TenonText", "TenonWire", "TenonCore",
            "TenonDirectory", "TenonPlacement", "TenonNode", "TenonSimulator", "TenonRecovery",
            "TenonReplica",
        ]),
    .testTarget(
        name: "TenonBackupTests",
        dependencies: [
            "TenonBackup", "TenonClient", "TenonKV", "TenonStore", "TenonSimulator", "TenonAudit",
            "TenonKeys", "TenonSecurity", "TenonText", "TenonWire", "TenonCore",
        ]),
    .testTarget(
        name: "TenonHTTPTests",
        dependencies: [
            "TenonHTTP", "TenonOperations", "TenonRequests", "TenonClient", "TenonWire",
            "TenonCore", .nioCore, .nioPosix, .nioHTTP1,
        ]),
    .testTarget(
        name: "TenonDrillsTests",
        dependencies: [
            "TenonDrillSuite", "TenonDrills", "TenonLocalCluster", "TenonChecker", "TenonClient",
            "TenonNode", "TenonDirectory", "TenonRecovery", "TenonStore", "TenonWire", "TenonCore",
            "TenonReports", "TenonOperations", "TenonText",
        ]),
    .testTarget(
        name: "TenonCommandTests",
        dependencies: [
            "TenonDataCommands", "TenonTerminal", "tenon", "TenonOperations", "TenonRequests",
            "TenonLocalCluster", "TenonClient", "TenonText", "TenonPlacement", "TenonServer",
            "TenonNode", "TenonRecovery", "TenonWire", "TenonCore", "TenonDeploy", "TenonSecurity",
            "TenonAuthority", .argumentParser,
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
            "TenonClient", "TenonCore", "TenonDrills", "TenonLocalCluster", "TenonSecurity",
            "TenonText",
        ], path: "Tests/Clients/swift"),
    // Reads the records that the library of each release wrote. Tests/Golden/records starts it.
    .executableTarget(
        name: "golden-client", dependencies: ["TenonClient"], path: "Tests/Golden/swift"),
    // Real processes of the release binary.
    .testTarget(
        name: "EndToEndTests",
        dependencies: [
            "TenonFolders", "TenonAuthority", "TenonSecurity", "TenonText", "TenonWire",
            "TenonDrills", "TenonLocalCluster", "TenonClient", "TenonDispatch", "TenonChecker",
            "TenonMemory", "TenonCore",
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
            description:
                "Check the dear invariants on the exit of every mutation (tests, simulation)."),
        .trait(
            name: "PlantedFaults",
            description: "Let tenon-sim plant faults, to show that its checks see them.",
            enabledTraits: ["InvariantChecks"]),
    ],
    dependencies: [
        // The edge's (Docs/Design/Runtime.md). The engine takes none of them.
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.2"),
        .package(url: "https://github.com/apple/swift-log", from: "1.16.2"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.13.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.8.2"),
        .package(url: "https://github.com/apple/swift-configuration", from: "1.4.0", traits: []),
        .package(url: "https://github.com/apple/swift-system", from: "1.6.0"),
        .package(
            url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        // Only the trait Tracing compiles this one.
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
