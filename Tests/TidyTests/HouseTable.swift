/// The imports that each module may have. Docs/Concepts/Architecture.md shows them under "Modules".
enum HouseTable {
    /// The imports that one module may have.
    struct Row: Sendable {
        /// Targets of this package.
        var targets: Set<String>
        /// Products of other packages.
        var products: Set<String> = []
        /// Modules of the Swift toolchain.
        var toolchain: Set<String> = ["Glibc"]

        var modules: Set<String> { targets.union(products).union(toolchain) }
    }

    /// The engine: nothing but the toolchain's Glibc, liblz4 and modules of its own.
    static let engine: [String: Row] = [
        "CLZ4": Row(targets: [], toolchain: []),
        "CTenon": Row(targets: [], toolchain: []),
        "TenonCore": Row(targets: ["CTenon"]),
        "TenonCompression": Row(targets: ["CLZ4", "TenonCore"]),
        "TenonRaft": Row(targets: ["TenonCore"]),
        "TenonLog": Row(targets: ["TenonCore", "TenonCompression"]),
        "TenonStore": Row(targets: ["TenonCore", "TenonCompression"]),
        "TenonPlacement": Row(targets: ["TenonCore"]),
        "TenonWire": Row(targets: ["TenonCore"]),
        "TenonDispatch": Row(targets: ["TenonCore", "TenonWire"]),
        "TenonKV": Row(targets: ["TenonCore", "TenonStore"]),
        "TenonDirectory": Row(targets: ["TenonCore", "TenonPlacement", "TenonWire"]),
        "TenonNode": Row(targets: [
            "TenonCore", "TenonRaft", "TenonLog", "TenonStore", "TenonPlacement", "TenonWire",
            "TenonKV", "TenonDirectory",
        ]),
        "TenonRecovery": Row(targets: [
            "TenonCore", "TenonRaft", "TenonLog", "TenonWire", "TenonKV", "TenonNode",
        ]),
        "TenonChecker": Row(targets: ["TenonCore"]),
        "TenonSimulator": Row(targets: [
            "TenonCore", "TenonRaft", "TenonLog", "TenonStore", "TenonPlacement", "TenonDispatch",
            "TenonWire",
            "TenonKV", "TenonNode", "TenonChecker", "TenonDirectory",
        ]),
    ]

    /// The edge: sockets, threads, real files, the command line.
    static let edge: [String: Row] = [
        "TenonText": Row(targets: ["TenonCore"], toolchain: ["FoundationEssentials"]),
        "TenonHistory": Row(targets: ["TenonText", "TenonChecker", "TenonCore"], toolchain: []),
        "COpenSSL": Row(targets: [], toolchain: []),
        "TenonSecurity": Row(
            targets: ["COpenSSL", "TenonCore", "TenonWire", "TenonText"], products: ["NIOCore"],
            toolchain: ["Glibc", "FoundationEssentials"]),
        "TenonAudit": Row(
            targets: ["TenonClient", "TenonSecurity", "TenonText", "TenonWire", "TenonCore"],
            toolchain: []),
        "TenonAuthority": Row(
            targets: ["TenonClient", "TenonSecurity", "TenonText", "TenonWire", "TenonCore"],
            toolchain: ["FoundationEssentials"]),
        "TenonRequests": Row(targets: ["TenonClient", "TenonText", "TenonCore"], toolchain: []),
        "TenonOperations": Row(
            targets: ["TenonClient", "TenonText", "TenonPlacement", "TenonWire", "TenonCore"],
            toolchain: ["Synchronization"]),
        "TenonTransfer": Row(targets: ["TenonText", "TenonCore"]),
        "CExpat": Row(targets: [], toolchain: []),
        "TenonBackup": Row(
            targets: [
                "CExpat", "TenonDirectory", "TenonClient", "TenonSecurity", "TenonText",
                "TenonWire", "TenonCompression", "TenonCore", "TenonAudit",
            ],
            products: ["NIOCore", "NIOPosix", "NIOHTTP1"],
            toolchain: ["Glibc", "Synchronization", "FoundationEssentials"]),
        "CTenonSite": Row(targets: [], toolchain: []),
        "TenonHTTP": Row(
            targets: [
                "CTenonSite", "TenonOperations", "TenonRequests", "TenonClient", "TenonSecurity",
                "TenonText", "TenonDispatch", "TenonWire", "TenonCore",
            ], products: ["NIOCore", "NIOPosix", "NIOHTTP1"], toolchain: ["Synchronization"]),
        "TenonServer": Row(
            targets: [
                "TenonSecurity", "TenonClient", "TenonAudit", "TenonHTTP", "TenonOperations",
                "TenonCore", "TenonLog", "TenonStore", "TenonWire", "TenonNode", "TenonText",
                "CTenon",
            ],
            products: [
                "NIOConcurrencyHelpers", "NIOCore", "NIOPosix", "Logging", "Configuration",
                "SystemPackage",
            ],
            toolchain: ["Glibc", "Synchronization", "Dispatch", "FoundationEssentials"]),
        "TenonClient": Row(
            targets: [
                "TenonSecurity", "TenonText", "TenonCore", "TenonDispatch", "TenonWire",
            ], products: ["NIOCore", "NIOPosix", "CoreMetrics", "Logging"],
            toolchain: ["Glibc", "Synchronization", "FoundationEssentials"]),
        "TenonLocalCluster": Row(
            targets: [
                "TenonAuthority", "TenonSecurity", "TenonOperations",
                "TenonServer", "TenonClient", "TenonText", "TenonNode", "TenonRecovery",
                "TenonStore", "TenonCompression", "TenonWire", "TenonCore", "CTenon",
            ],
            toolchain: ["Glibc", "Synchronization", "Dispatch", "Foundation"]),
        "TenonDrills": Row(
            targets: [
                "TenonAuthority", "TenonSecurity", "TenonOperations", "TenonBackup",
                "TenonLocalCluster", "TenonHistory", "TenonChecker", "TenonClient", "TenonText",
                "TenonRecovery", "TenonWire", "TenonCore",
            ],
            products: ["NIOCore"], toolchain: ["Glibc", "Synchronization", "Foundation"]),
        "tenon": Row(
            targets: [
                "TenonAudit", "TenonAuthority", "TenonSecurity", "TenonOperations", "TenonRequests",
                "TenonDrills", "TenonLocalCluster", "TenonServer", "TenonClient", "TenonText",
                "TenonDispatch",
                "TenonBackup", "TenonPlacement", "TenonNode", "TenonRecovery", "TenonWire",
                "TenonChecker", "TenonTransfer", "TenonCore",
            ],
            products: ["ArgumentParser", "Histogram", "Logging", "UnixSignals"],
            toolchain: ["Glibc", "Synchronization", "Foundation", "Dispatch"]),
        "TenonEtcdMessages": Row(targets: [], products: ["SwiftProtobuf"]),
        "TenonEtcd": Row(
            targets: ["TenonEtcdMessages", "TenonClient", "TenonWire", "TenonCore"],
            products: ["SwiftProtobuf"], toolchain: ["FoundationEssentials"]),
        "TenonGateway": Row(
            targets: [
                "TenonEtcd", "TenonEtcdMessages", "TenonOperations", "TenonClient", "TenonSecurity",
                "TenonText", "TenonWire", "TenonCore",
            ],
            products: ["NIOCore", "NIOPosix", "NIOHTTP1", "NIOHTTP2", "NIOHPACK", "SwiftProtobuf"],
            toolchain: ["Synchronization"]),
        "TenonEtcdMigration": Row(
            targets: [
                "TenonEtcd", "TenonEtcdMessages", "TenonClient", "TenonSecurity", "TenonCore",
            ], products: ["NIOCore", "NIOPosix", "NIOHTTP2", "NIOHPACK", "SwiftProtobuf"],
            toolchain: ["FoundationEssentials"]),
        "tenon-gateway": Row(
            targets: [
                "TenonGateway", "TenonEtcd", "TenonClient", "TenonSecurity", "TenonText",
                "TenonEtcdMigration", "TenonCore",
            ], products: ["ArgumentParser", "NIOCore", "NIOPosix", "UnixSignals"],
            toolchain: ["Glibc", "Dispatch", "FoundationEssentials"]),
        "tenon-sim": Row(
            targets: ["TenonSimulator", "TenonHistory", "TenonChecker", "TenonCore"],
            products: ["ArgumentParser"],
            toolchain: ["Glibc", "Foundation"]),
    ]

    static let all = engine.merging(edge) { row, _ in row }

    /// Swift modules of the engine, in order.
    static let engineModules = engine.keys.filter { $0.hasPrefix("Tenon") }.sorted()
}
