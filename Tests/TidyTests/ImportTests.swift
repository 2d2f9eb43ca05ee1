import Foundation
import Testing

@Suite("Who imports whom")
struct ImportTests {
    private let tree = SourceTree.current

    @Test("The manifest follows the layers, and the libraries compile no server")
    func declaredArrows() throws {
        let package = try PackageDescription.ofThisPackage()
        let drivers = ["scenario-driver", "golden-client"]
        let targets = package.targets.filter { $0.type != "test" && !drivers.contains($0.name) }
        #expect(Set(targets.map(\.name)) == Set(Layer.ofModule.keys))
        for target in targets {
            let extra = target.dependencyNames.filter { !Layer.allows(target.name, toImport: $0) }
            #expect(extra.isEmpty, "\(target.name) declares \(extra)")
        }
        #expect(
            package.modules(for: "TenonClient") == [
                "CTenon", "COpenSSL", "TenonCore", "TenonWire", "TenonDispatch", "TenonText",
                "TenonSecurity", "TenonClient",
            ])
        // The server, the node, the recovery and the backup each need one of these modules.
        let server: Set = ["TenonRaft", "TenonCompression", "TenonDirectory", "TenonHTTP"]
        #expect(server.isSubset(of: package.modules(for: "tenon")))
        #expect(server.isDisjoint(with: package.modules(for: "TenonDrills")))
        #expect(package.modules(for: "TenonMemory").isDisjoint(with: ["TenonServer", "TenonHTTP"]))
        #expect(server.isDisjoint(with: package.modules(for: "tenon-gateway")))
        expectOnlyKnownFlags(in: package)
    }

    /// The users of the libraries get no unsafe flags, and no flag removes a check.
    private func expectOnlyKnownFlags(in package: PackageDescription) {
        let libraries = ["TenonClient", "TenonDrills", "TenonMemory"].flatMap(package.modules)
        let flags = Set(package.targets.flatMap(\.unsafeFlags))
        #expect(flags == ["-Onone", "-Xlinker", "-zrelro", "-znow"])
        for target in package.targets where libraries.contains(target.name) {
            #expect(target.unsafeFlags.isEmpty, "\(target.name)")
        }
    }

    @Test("No source file imports what its layer forbids")
    func importLines() {
        for file in SourceTree.sources {
            for (module, line) in file.imports where !Layer.allows(file.module, toImport: module) {
                Issue.record("\(file.path):\(line): \(file.module) may not import \(module)")
            }
        }
    }

    @Test("No command for real data, such as `recover` or `purge`, imports the drills")
    func commandsWithoutDrills() {
        let drills: Set = ["TenonDrillSuite", "TenonDrills"]
        let commands = SourceTree.sources.filter { $0.module == "tenon" }
        #expect(commands.contains { $0.path.contains("/Recover/") })
        // A node announces the planted fault of a negative control.
        for file in commands
        where !file.path.contains("/Drills/") && !file.path.hasSuffix("/Serve.swift") {
            #expect(drills.isDisjoint(with: file.imports.map(\.module)), "\(file.path)")
        }
        for file in SourceTree.sources where file.module == "TenonFolders" {
            #expect(drills.isDisjoint(with: file.imports.map(\.module)), "\(file.path)")
        }
    }

    @Test(
        "The layers forbid these imports",
        arguments: [
            ("TenonNode", "TenonText"), ("TenonNode", "TenonChecker"), ("TenonRaft", "NIOCore"),
            ("TenonSimulator", "TenonClient"), ("TenonClient", "TenonAudit"),
            ("TenonClient", "Foundation"), ("TenonServer", "TenonDrills"), ("tenon", "TenonEtcd"),
            ("tenon", "COpenSSL"), ("tenon", "Foundation"), ("TenonDrillSuite", "Foundation"),
            ("Unknown", "TenonCore"),
        ])
    func forbidden(module: String, other: String) {
        #expect(!Layer.allows(module, toImport: other))
    }

    @Test("Every folder of Sources is a layer")
    func folders() {
        #expect(tree.folders(in: "Sources") == Layer.allCases.map(\.rawValue).sorted())
    }

    @Test("An import is found behind attributes, access levels and kinds")
    func importForms() {
        let text = """
            import A
            package import B
              @testable import C
            internal import struct D.Thing
            // import E
            let text = "import F"
            @_exported public import G
            """
        let file = SourceFile(path: "Sources/X/x.swift", text: text)
        #expect(file.imports.map(\.module) == ["A", "B", "C", "D", "G"])
    }
}

/// What `swift package dump-package` says.
struct PackageDescription: Decodable {
    struct Target: Decodable {
        var name: String
        var type: String
        var dependencies: [[String: [JSONName?]]]
        var settings: [Setting]

        /// The flags that the manifest passes straight to the compiler or the linker.
        var unsafeFlags: [String] { settings.flatMap { $0.kind.unsafeFlags?["_0"] ?? [] } }

        /// The targets and products that this one declares.
        var dependencyNames: [String] {
            dependencies.flatMap { $0.values.compactMap { $0.first??.text } }
        }
    }

    struct Setting: Decodable {
        struct Kind: Decodable {
            var unsafeFlags: [String: [String]]?
        }

        var kind: Kind
    }

    /// A name, or a part of a dependency that is none (a condition).
    struct JSONName: Decodable {
        var text: String?

        init(from decoder: any Decoder) throws {
            text = try? decoder.singleValueContainer().decode(String.self)
        }
    }

    var targets: [Target]

    /// The targets of this package that a user of the target `name` compiles.
    func modules(for name: String) -> Set<String> {
        guard let target = targets.first(where: { $0.name == name }) else { return [] }
        return Set([name] + target.dependencyNames.flatMap(modules))
    }

    /// - Throws: when the toolchain cannot read the manifest.
    static func ofThisPackage() throws -> PackageDescription {
        // A folder of its own: the default one is locked by the `swift test` that runs this.
        let scratch = FileManager.default.temporaryDirectory
            .appending(path: "tenon-tidy-\(ProcessInfo.processInfo.processIdentifier)")
        defer { try? FileManager.default.removeItem(at: scratch) }
        let process = Process()
        process.executableURL = URL(filePath: "/usr/bin/env")
        process.arguments = [
            "swift", "package", "--package-path", SourceTree.current.root.path,
            "--scratch-path", scratch.path, "dump-package",
        ]
        let output = Pipe()
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        try process.run()
        let bytes = output.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        return try JSONDecoder().decode(PackageDescription.self, from: bytes)
    }
}
