// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "Examples",
    dependencies: [
        // Outside this repository: .package(url: "https://…/tenon.git", branch: "main")
        .package(name: "tenon", path: "..")
    ],
    targets: [
        .executableTarget(name: "Transfer", dependencies: ["Support"]),
        .executableTarget(name: "Lock", dependencies: ["Support"]),
        .executableTarget(name: "Paging", dependencies: ["Support"]),
        .executableTarget(name: "Payment", dependencies: ["Support"]),
        .target(
            name: "Support",
            dependencies: [.product(name: "TenonClient", package: "tenon")]),
    ])
