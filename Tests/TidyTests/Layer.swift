/// A folder of Sources. The layer of a module decides what the module may import.
enum Layer: String, CaseIterable {
    case engine = "Engine"
    case client = "Client"
    case server = "Server"
    case gateway = "Gateway"
    case tools = "Tools"
    case testing = "Testing"

    /// The layer of each module.
    static let ofModule = Dictionary(
        uniqueKeysWithValues: allCases.flatMap { layer in
            SourceTree.current.folders(in: "Sources/\(layer.rawValue)").map { ($0, layer) }
        })

    /// The modules that run in a simulation.
    static let deterministic = Set(ofModule.filter { $0.value == .engine }.keys)
        .union(["TenonChecker", "TenonSimulator"])

    /// The layers that this layer may import. The command line offers the drills, which use tools.
    var below: Set<Layer> {
        switch self {
        case .engine: [.engine]
        case .client: [.engine, .client]
        case .server: [.engine, .client, .server]
        case .gateway: [.engine, .client, .server, .gateway]
        case .tools, .testing: [.engine, .client, .server, .tools, .testing]
        }
    }

    /// Whether `module` may import `other`, which can also come from a package or the toolchain.
    static func allows(_ module: String, toImport other: String) -> Bool {
        guard let layer = ofModule[module] else { return false }
        if let target = ofModule[other], !layer.below.contains(target) { return false }
        if deterministic.contains(module) {
            return other == "Glibc" || deterministic.contains(other)
        }
        return switch other {
        case "COpenSSL": ["TenonSecurity", "TenonKeys", "TenonAuthority"].contains(module)
        // One such import links 38 MB of Unicode tables. Only generated code may have it.
        case "Foundation", "FoundationInternationalization", "FoundationNetworking",
            "FoundationXML":
            module == "TenonEtcdMessages"
        default: true
        }
    }
}
