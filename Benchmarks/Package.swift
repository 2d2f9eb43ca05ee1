// swift-tools-version: 6.2
// The engine's own source folders, reached through the link `Layers`: their interfaces are
// `package`, which another package could not use (Docs/Design/Testing.md).
import PackageDescription

let strict: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .strictMemorySafety(),
    .treatAllWarnings(as: .error),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InferIsolatedConformances"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    .enableUpcomingFeature("ImmutableWeakCaptures"),
]

let package = Package(
    name: "tenon-benchmarks",
    targets: [
        .systemLibrary(name: "CLZ4", path: "Layers/Engine/CLZ4", pkgConfig: "liblz4"),
        .target(name: "CTenon", path: "Layers/Engine/CTenon"),
        .target(
            name: "TenonCore", dependencies: ["CTenon"], path: "Layers/Engine/TenonCore",
            swiftSettings: strict + [.enableExperimentalFeature("Lifetimes")]),
        .target(
            name: "TenonCompression", dependencies: ["CLZ4", "TenonCore"],
            path: "Layers/Engine/TenonCompression", swiftSettings: strict),
        .target(
            name: "TenonLog", dependencies: ["TenonCore", "TenonCompression"],
            path: "Layers/Engine/TenonLog", swiftSettings: strict),
        .target(
            name: "TenonStore", dependencies: ["TenonCore", "TenonCompression"],
            path: "Layers/Engine/TenonStore", swiftSettings: strict),
        // Real files, without the sockets of the server.
        .target(
            name: "PosixFiles", dependencies: ["TenonCore", "CTenon"],
            path: "Layers/Server/TenonServer/Files", swiftSettings: strict),
        .executableTarget(
            name: "tenon-benchmarks",
            dependencies: ["TenonCore", "TenonLog", "TenonStore", "PosixFiles"],
            swiftSettings: strict),
        // The part of `Benchmarks/storage` that is about TenonStore.
        .executableTarget(
            name: "storage-load", dependencies: ["TenonCore", "TenonStore", "PosixFiles"],
            swiftSettings: strict),
    ]
)
