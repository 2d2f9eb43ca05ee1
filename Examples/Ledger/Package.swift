// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "Ledger",
    dependencies: [
        // Outside this repository: .package(url: "https://…/tenon.git", branch: "main")
        .package(name: "tenon", path: "../..")
    ],
    targets: [
        .executableTarget(
            name: "Ledger", dependencies: [.product(name: "TenonClient", package: "tenon")]),
        .testTarget(
            name: "LedgerTests",
            dependencies: ["Ledger", .product(name: "TenonMemory", package: "tenon")]),
    ])
