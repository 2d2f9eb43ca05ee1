import Testing

@Suite("Calls within a node go one way")
struct NodeLayerTests {
    /// The modules of a node, from the lowest layer to the highest.
    private static let layers = [
        ["TenonNodeSettings"], ["TenonPeerWire", "TenonDataDirectory"],
        ["TenonWaiting", "TenonNodeLoop"], ["TenonReplica", "TenonRequestGate", "TenonPeers"],
        ["TenonReplicaHost"], ["TenonControl"], ["TenonNode"],
    ]
    private static let tabletNamesMax = 60

    private let files = SourceTree.sources.filter { NodeLayerTests.layer(of: $0.module) != nil }

    private static func layer(of module: String) -> Int? {
        layers.firstIndex { $0.contains(module) }
    }

    /// Returns the imports of a file that do not lead to a lower layer.
    private static func upwardImports(in file: SourceFile) -> [String] {
        guard let own = layer(of: file.module) else { return [] }
        return file.imports.map(\.module).filter { layer(of: $0) ?? -1 >= own }
    }

    /// Returns the places at which a component could get a reference to a later component. A
    /// constant cannot: its value exists before its holder.
    private static func backReferences(in files: [SourceFile]) -> [String] {
        let wiring = ["TenonReplicaHost", "TenonControl", "TenonNode"]
        let components = files.filter { wiring.contains($0.module) }.flatMap(\.code).compactMap {
            $0.firstMatch(of: /^(?:package )?final class (\w+)/)?.1
        }
        let types = (components + ["PeerListener", "HostFacts"]).joined(separator: "|")
        return files.places(of: #"\b(?:weak|unowned)\b"#)
            + files.places(of: #"(?m)\bvar \w+: \(?(?:any )?(?:\#(types))\b\)?[?!]?(?: =.*)?$"#)
            + files.places(of: #"(?m)^    (?:\w+ )*var \w+: \(+.*\) -> [^{\n]*$"#)
    }

    /// Returns the number of the members of `Tablet` that other modules can use.
    private static func sharedNamesOfTablet(in files: [SourceFile]) -> Int {
        var count = 0
        for file in files {
            var isInTablet = false
            for line in file.code {
                if line.first?.isLetter == true {
                    isInTablet = line.contains(/(?:class|extension) Tablet\b/)
                    #expect(!isInTablet || !line.hasPrefix("package extension"), "\(file.path)")
                }
                if isInTablet, line.contains(/^    (?:@\w+ )*(?:package|public)\b/) { count += 1 }
            }
        }
        return count
    }

    @Test("A module of the node imports only lower layers")
    func imports() {
        #expect(Set(files.map(\.module)) == Set(Self.layers.joined()))
        for file in files { #expect(Self.upwardImports(in: file) == [], "\(file.path)") }
    }

    @Test("No module of the node passes on the names of another")
    func exports() { #expect(files.places(of: #"@_exported\b"#) == []) }

    @Test("No component keeps a reference to a component above it, or a callback")
    func references() { #expect(Self.backReferences(in: files) == []) }

    @Test("A tablet shares few names with the node")
    func tabletNames() {
        let count = Self.sharedNamesOfTablet(in: files)
        #expect((1...Self.tabletNamesMax).contains(count))
    }

    @Test("The checks find an upward import")
    func findsImport() {
        let text = "import TenonWaiting\nimport TenonRequestGate\nimport TenonNode"
        let file = SourceFile(path: "Sources/Engine/TenonReplica/x.swift", text: text)
        #expect(Self.upwardImports(in: file) == ["TenonRequestGate", "TenonNode"])
    }

    @Test(
        "The checks find a way back up",
        arguments: [
            "unowned let owner: Part", "var owner: Part?", "var listener: (any PeerListener)?",
            "var changed: ((Int) -> Void)?",
        ])
    func findsReference(line: String) {
        let text = "final class Part {\n    \(line)\n}"
        let file = SourceFile(path: "Sources/Engine/TenonControl/x.swift", text: text)
        #expect(Self.backReferences(in: [file]).count == 1)
    }
}
