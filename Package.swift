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

let package = Package(
    name: "tenon",
    products: [
        .library(name: "TenonClient", targets: ["TenonClient"]),
        .library(name: "TenonDrills", targets: ["TenonDrills"]),
        .executable(name: "tenon", targets: ["tenon"]),
        .executable(name: "tenon-gateway", targets: ["tenon-gateway"]),
        .executable(name: "tenon-sim", targets: ["tenon-sim"]),
    ],
    traits: [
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
        .package(url: "https://github.com/apple/swift-configuration", from: "1.4.0"),
        .package(url: "https://github.com/apple/swift-system", from: "1.6.0"),
        .package(
            url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.13.0"),
        .package(url: "https://github.com/HdrHistogram/hdrhistogram-swift", from: "0.2.0"),
        // Only tenon-gateway compiles these two.
        .package(url: "https://github.com/apple/swift-nio-http2", from: "1.46.0"),
        .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: []),
    ],
    targets: [
        // The engine: the toolchain and liblz4 only.
        .systemLibrary(name: "CLZ4", pkgConfig: "liblz4", providers: [.apt(["liblz4-dev"])]),
        .target(name: "CTenon"),
        .target(name: "TenonCore", dependencies: ["CTenon"], swiftSettings: strict + lifetimes),
        .target(
            name: "TenonCompression", dependencies: ["CLZ4", "TenonCore"], swiftSettings: strict),
        .target(name: "TenonRaft", dependencies: ["TenonCore"], swiftSettings: strict),
        .target(
            name: "TenonLog", dependencies: ["TenonCore", "TenonCompression"],
            swiftSettings: strict),
        .target(
            name: "TenonStore", dependencies: ["TenonCore", "TenonCompression"],
            swiftSettings: strict),
        .target(
            name: "TenonPlacement", dependencies: ["TenonCore"], swiftSettings: strict),
        .target(name: "TenonWire", dependencies: ["TenonCore"], swiftSettings: strict),
        .target(
            name: "TenonDispatch", dependencies: ["TenonCore", "TenonWire"], swiftSettings: strict),
        .target(name: "TenonKV", dependencies: ["TenonCore", "TenonStore"], swiftSettings: strict),
        .target(
            name: "TenonDirectory", dependencies: ["TenonCore", "TenonPlacement", "TenonWire"],
            swiftSettings: strict),
        .target(
            name: "TenonNode",
            dependencies: [
                "TenonCore", "TenonRaft", "TenonLog", "TenonStore", "TenonPlacement", "TenonWire",
                "TenonKV", "TenonDirectory",
            ], swiftSettings: strict),
        .target(
            name: "TenonRecovery",
            dependencies: [
                "TenonCore", "TenonRaft", "TenonLog", "TenonWire", "TenonKV", "TenonNode",
            ], swiftSettings: strict),
        .target(name: "TenonChecker", dependencies: ["TenonCore"], swiftSettings: strict),
        .target(
            name: "TenonSimulator",
            dependencies: [
                "TenonCore", "TenonRaft", "TenonLog", "TenonStore", "TenonDispatch", "TenonWire",
                "TenonKV",
                "TenonNode", "TenonChecker", "TenonDirectory",
            ], swiftSettings: strict),
        // The edge: where sockets, threads and real files are.
        .target(name: "TenonText", dependencies: ["TenonCore"], swiftSettings: strict),
        .target(
            name: "TenonHistory", dependencies: ["TenonText", "TenonChecker", "TenonCore"],
            swiftSettings: strict),
        .systemLibrary(name: "COpenSSL", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
        .target(
            name: "TenonSecurity",
            dependencies: [
                "COpenSSL", "TenonCore", "TenonWire", "TenonText",
                .product(name: "NIOCore", package: "swift-nio"),
            ], swiftSettings: strict),
        .target(
            name: "TenonAudit",
            dependencies: ["TenonClient", "TenonSecurity", "TenonText", "TenonWire", "TenonCore"],
            swiftSettings: strict),
        .target(
            name: "TenonAuthority",
            dependencies: ["TenonClient", "TenonSecurity", "TenonText", "TenonWire", "TenonCore"],
            swiftSettings: strict),
        .target(
            name: "TenonRequests", dependencies: ["TenonClient", "TenonText", "TenonCore"],
            swiftSettings: strict),
        .target(
            name: "TenonOperations",
            dependencies: ["TenonClient", "TenonText", "TenonPlacement", "TenonWire", "TenonCore"],
            swiftSettings: strict),
        .target(
            name: "TenonTransfer", dependencies: ["TenonText", "TenonCore"], swiftSettings: strict),
        .systemLibrary(name: "CExpat", pkgConfig: "expat", providers: [.apt(["libexpat1-dev"])]),
        .target(
            name: "TenonBackup",
            dependencies: [
                "CExpat", "TenonCompression", "TenonDirectory", "TenonAudit",
                "TenonClient", "TenonSecurity", "TenonText", "TenonWire", "TenonCore",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
            ], swiftSettings: strict),
        .target(name: "CTenonSite", exclude: ["files"]),
        .target(
            name: "TenonHTTP",
            dependencies: [
                "CTenonSite", "TenonOperations", "TenonRequests", "TenonClient", "TenonSecurity",
                "TenonText", "TenonDispatch", "TenonWire", "TenonCore",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
            ], swiftSettings: strict),
        .target(
            name: "TenonServer",
            dependencies: [
                "TenonSecurity", "TenonClient", "TenonAudit", "TenonHTTP", "TenonOperations",
                "TenonCore", "TenonLog", "TenonStore", "TenonWire", "TenonNode", "TenonText",
                "CTenon",
                .product(name: "NIOConcurrencyHelpers", package: "swift-nio"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "Configuration", package: "swift-configuration"),
                .product(name: "SystemPackage", package: "swift-system"),
            ], swiftSettings: strict),
        .target(
            name: "TenonClient",
            dependencies: [
                "TenonSecurity", "TenonText", "TenonCore", "TenonDispatch", "TenonWire",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ], swiftSettings: strict),
        .target(
            name: "TenonLocalCluster",
            dependencies: [
                "TenonAuthority", "TenonSecurity", "TenonOperations",
                "TenonServer", "TenonClient", "TenonText", "TenonNode", "TenonRecovery",
                "TenonStore", "TenonCompression", "TenonWire", "TenonCore", "CTenon",
            ], swiftSettings: strict),
        .target(
            name: "TenonDrills",
            dependencies: [
                "TenonAuthority", "TenonSecurity", "TenonOperations", "TenonBackup",
                "TenonLocalCluster", "TenonHistory", "TenonChecker", "TenonClient", "TenonText",
                "TenonRecovery", "TenonWire", "TenonCore",
                .product(name: "NIOCore", package: "swift-nio"),
            ], swiftSettings: strict),
        .executableTarget(
            name: "tenon",
            dependencies: [
                "TenonAudit", "TenonAuthority", "TenonSecurity", "TenonOperations", "TenonRequests",
                "TenonDrills", "TenonLocalCluster", "TenonServer", "TenonClient", "TenonText",
                "TenonBackup", "TenonPlacement", "TenonNode", "TenonRecovery", "TenonWire",
                "TenonChecker", "TenonTransfer", "TenonDispatch", "TenonCore",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
                .product(name: "Histogram", package: "hdrhistogram-swift"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "UnixSignals", package: "swift-service-lifecycle"),
            ], swiftSettings: strict),
        // Generated code, which does not follow the strict settings.
        .target(
            name: "TenonEtcdMessages",
            dependencies: [.product(name: "SwiftProtobuf", package: "swift-protobuf")],
            exclude: ["etcd.proto"]),
        .target(
            name: "TenonEtcd",
            dependencies: [
                "TenonEtcdMessages", "TenonClient", "TenonWire", "TenonCore",
                .product(name: "SwiftProtobuf", package: "swift-protobuf"),
            ], swiftSettings: strict),
        .target(
            name: "TenonGateway",
            dependencies: [
                "TenonEtcd", "TenonEtcdMessages", "TenonOperations", "TenonClient", "TenonSecurity",
                "TenonText", "TenonWire", "TenonCore",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
                .product(name: "NIOHTTP2", package: "swift-nio-http2"),
                .product(name: "NIOHPACK", package: "swift-nio-http2"),
                .product(name: "SwiftProtobuf", package: "swift-protobuf"),
            ], swiftSettings: strict),
        .target(
            name: "TenonEtcdMigration",
            dependencies: [
                "TenonEtcd", "TenonEtcdMessages", "TenonClient", "TenonSecurity", "TenonCore",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOHTTP2", package: "swift-nio-http2"),
                .product(name: "SwiftProtobuf", package: "swift-protobuf"),
            ], swiftSettings: strict),
        .executableTarget(
            name: "tenon-gateway",
            dependencies: [
                "TenonGateway", "TenonEtcd", "TenonClient", "TenonSecurity", "TenonText",
                "TenonEtcdMigration", "TenonCore",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "UnixSignals", package: "swift-service-lifecycle"),
            ], swiftSettings: strict),
        // Whole clusters under virtual time, from seeds. No NIO in it.
        .executableTarget(
            name: "tenon-sim",
            dependencies: [
                "TenonSimulator", "TenonHistory", "TenonChecker", "TenonCore",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ], swiftSettings: strict),
        .testTarget(
            name: "TenonCoreTests", dependencies: ["TenonCore", "TenonCompression"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonRaftTests", dependencies: ["TenonRaft", "TenonPlacement", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonLogTests", dependencies: ["TenonLog", "TenonCore", "TenonSimulator"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonStoreTests", dependencies: ["TenonStore", "TenonCore", "TenonSimulator"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonPlacementTests", dependencies: ["TenonPlacement", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonWireTests", dependencies: ["TenonWire", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonKVTests",
            dependencies: ["TenonKV", "TenonStore", "TenonCore", "TenonSimulator"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonDirectoryTests",
            dependencies: ["TenonDirectory", "TenonWire", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonNodeTests",
            dependencies: [
                "TenonNode", "TenonCore", "TenonRaft", "TenonLog", "TenonStore", "TenonWire",
                "TenonKV", "TenonSimulator", "TenonChecker", "TenonDirectory", "TenonRecovery",
                "TenonDispatch",
            ], swiftSettings: strict),
        .testTarget(
            name: "TenonMigrationTests",
            dependencies: [
                "TenonNode", "TenonCore", "TenonWire", "TenonSimulator", "TenonDirectory",
                "TenonKV", "TenonRaft",
            ],
            swiftSettings: strict),
        .testTarget(
            name: "TenonCheckerTests", dependencies: ["TenonChecker", "TenonHistory", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonTextTests", dependencies: ["TenonText", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonTransferTests", dependencies: ["TenonTransfer", "TenonText", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonHistoryTests", dependencies: ["TenonHistory", "TenonChecker", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonSimulatorTests",
            dependencies: [
                "TenonSimulator", "TenonChecker", "TenonNode", "TenonWire", "TenonCore",
                "TenonDirectory", "tenon-sim",
            ],
            swiftSettings: strict),
        .testTarget(
            name: "TenonSecurityTests",
            dependencies: [
                "TenonSecurity", "TenonAudit", "TenonAuthority", "TenonText", "TenonWire",
                "TenonCore", .product(name: "NIOCore", package: "swift-nio"),
            ], swiftSettings: strict),
        .testTarget(
            name: "TenonServerTests",
            dependencies: [
                "TenonServer", "TenonCore", "TenonLog", "TenonStore", "TenonWire", "TenonNode",
                "TenonDirectory", "TenonAuthority", "TenonLocalCluster", "TenonClient",
                "TenonSecurity", "TenonText",
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ], swiftSettings: strict),
        .testTarget(
            name: "TenonClientTests",
            dependencies: [
                "TenonClient", "TenonCore", "TenonDispatch", "TenonWire",
                .product(name: "CoreMetrics", package: "swift-metrics"),
                .product(name: "Logging", package: "swift-log"),
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
            ], swiftSettings: strict),
        .testTarget(
            name: "TenonOperationsTests",
            dependencies: ["TenonOperations", "TenonText", "TenonWire", "TenonCore"],
            swiftSettings: strict),
        .testTarget(
            name: "TenonBackupTests",
            dependencies: [
                "TenonBackup", "TenonClient", "TenonKV", "TenonStore", "TenonSimulator",
                "TenonAudit",
                "TenonSecurity", "TenonText", "TenonWire", "TenonCore",
            ], swiftSettings: strict),
        .testTarget(
            name: "TenonHTTPTests",
            dependencies: [
                "TenonHTTP", "TenonOperations", "TenonClient", "TenonWire", "TenonCore",
                .product(name: "NIOCore", package: "swift-nio"),
                .product(name: "NIOPosix", package: "swift-nio"),
                .product(name: "NIOHTTP1", package: "swift-nio"),
            ], swiftSettings: strict),
        .testTarget(
            name: "TenonDrillsTests",
            dependencies: [
                "TenonDrills", "TenonLocalCluster", "TenonChecker", "TenonClient", "TenonNode",
                "TenonDirectory", "TenonRecovery", "TenonStore", "TenonWire", "TenonCore",
            ], swiftSettings: strict),
        .testTarget(
            name: "TenonCommandTests",
            dependencies: [
                "tenon", "TenonOperations", "TenonRequests", "TenonLocalCluster", "TenonClient",
                "TenonText", "TenonPlacement", "TenonServer",
                "TenonNode", "TenonRecovery", "TenonWire", "TenonCore",
                .product(name: "ArgumentParser", package: "swift-argument-parser"),
            ],
            swiftSettings: strict),
        .testTarget(
            name: "TenonEtcdTests",
            dependencies: [
                "TenonEtcd", "TenonEtcdMessages", "TenonWire", "TenonCore",
                .product(name: "SwiftProtobuf", package: "swift-protobuf"),
            ], swiftSettings: strict),
        // Checks of the source tree itself: imports, layout, words. No target of ours needed.
        .testTarget(name: "TidyTests", swiftSettings: strict),
        // Real processes of the release binary.
        .testTarget(
            name: "EndToEndTests",
            dependencies: [
                "TenonAuthority", "TenonSecurity", "TenonText", "TenonWire", "TenonDrills",
                "TenonLocalCluster", "TenonClient", "TenonDispatch", "TenonChecker", "TenonCore",
            ],
            swiftSettings: strict),
    ]
)

// `deploy/test --sanitize` runs only these tests, and SwiftPM would build all others too.
if Context.environment["TENON_THREADED_TESTS_ONLY"] != nil {
    let threaded: Set<String> = ["TenonClientTests", "TenonServerTests", "EndToEndTests"]
    package.targets.removeAll { $0.isTest && !threaded.contains($0.name) }
}
