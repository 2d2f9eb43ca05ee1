import TenonCore
import TenonServer
package import TenonText
package import TenonWire

/// Reads a topology file, and refuses everything that would fail later on a host.
package struct DeploymentReader {
    /// Parses options of `tenon keyspace create`. The text of its error is shown.
    package typealias PolicyParser = ([String]) throws(JSONError) -> KeyspaceSettings

    /// The most nodes on one host.
    private static let nodesOfHostMax: Int = 32
    /// The options of `tenon keyspace create` that the file can give.
    private static let policyOptions: [String] =
        placementOptions + [
            "retention", "split-above", "split-by-load", "max-rate", "max-bytes", "weight",
        ]
    /// The options that a standby does not get from its primary.
    private static let placementOptions: [String] = [
        "survive", "replicas", "ack", "home", "then", "only-in", "reads", "local-reads-within",
    ]
    /// The settings of `tenon serve` that follow from other fields, or that no deployment may have.
    private static let reservedSettings: Set<String> = [
        "name", "data", "listen", "advertise", "cluster", "join", "join-token", "witness",
        "founding-wait", "locality", "insecure", "node-certs", "http", "master-key",
    ]

    let parsePolicy: PolicyParser
    /// Whether the file has a standby.
    var isPair: Bool = false
    /// The parts that have been read.
    var deployment: Deployment = Deployment()

    /// Returns the deployment in the bytes of a file.
    package static func read(_ bytes: [UInt8], parsePolicy: @escaping PolicyParser)
        throws(JSONError) -> Deployment
    {
        var reader = DeploymentReader(parsePolicy: parsePolicy)
        try reader.take(JSONFile.parse(written: bytes))
        for node in reader.deployment.clusters.flatMap(\.nodes) { try NodeSettings.check(node) }
        return reader.deployment
    }

    /// Whether the file describes hosts or pods, and not only the nodes of a local cluster.
    package static func describesHosts(_ bytes: [UInt8]) -> Bool {
        let fields = try? JSONFile.parse(written: bytes).object(of: ["hosts", "kubernetes"]).known
        return fields?["hosts"] != nil || fields?["kubernetes"] != nil
    }

    private mutating func take(_ json: JSONField) throws(JSONError) {
        let file = try Section(
            json, "the file",
            of: [
                "hosts", "port", "settings", "keyspaces", "encryption", "backup", "gateway",
                "monitor", "kubernetes", "persons", "roundTrips", "roundTripBetweenDatacenters",
                "distinctDatacenters", "standby",
            ])
        let standby = try Self.standbySection(of: file)
        isPair = standby != nil
        let common = try takeNodes(file, inheriting: [])
        for item in file.items("keyspaces") { try takeKeyspace(item) }
        try takeEncryption(file)
        try takePersons(file)
        try takeBackup(file)
        try takeMonitor(file)
        if let standby {
            try takePair(standby, in: file, common)
        } else {
            try takeGateway(file, otherHosts: [])
        }
        try checkConflicts(in: file)
    }

    /// Reads the hosts or the pods of a cluster, and returns the settings for all its nodes.
    @discardableResult
    mutating func takeNodes(_ file: Section, inheriting inherited: [JSON.Member])
        throws(JSONError) -> [JSON.Member]
    {
        deployment.port = try file.number("port", in: 1_024...65_000) ?? deployment.port
        let common = try settings(in: file, over: inherited)
        if let json = file.fields["kubernetes"] {
            guard file.fields["hosts"] == nil else {
                throw file.problem("hosts", "cannot stand beside \"kubernetes\": remove one")
            }
            let (kubernetes, hosts) = try Kubernetes.read(json, settings: common)
            (deployment.kubernetes, deployment.hosts) = (kubernetes, hosts)
        } else {
            for item in try file.fields.required("hosts").items() { try takeHost(item, common) }
        }
        try checkNodes()
        return common
    }

    func checkConflicts(in file: Section) throws(JSONError) {
        try deployment.checkConflicts(
            distinctCities: Set(file.items("roundTrips").map(cities)),
            distinctDatacenters: Set(file.texts("distinctDatacenters", .place)))
    }

    /// Returns the two cities of an entry in "roundTrips".
    private func cities(in roundTrip: JSONField) throws(JSONError) -> Set<String> {
        let between = try roundTrip.object(of: ["between"]).known.required("between")
        return Set(try between.items().map { item throws(JSONError) in try item.text() })
    }

    // MARK: Hosts

    private mutating func takeHost(_ json: JSONField, _ common: [JSON.Member]) throws(JSONError) {
        var section = try Section(
            json, "host \(deployment.hosts.count + 1)",
            of: ["name", "address", "city", "dc", "nodes", "data", "witness", "settings"])
        let name = try section.required("name", .name)
        section.title = "host \(name)"
        var host = try Deployment.Host(
            name: name, address: section.required("address", .address),
            city: section.required("city", .place), dc: section.required("dc", .place))
        host.isWitness = try section.fields["witness"]?.flag() ?? false
        host.data = try dataDirectories(of: name, in: section)
        host.settings = try settings(in: section, over: common)
        if deployment.hosts.contains(where: { $0.name.lowercased() == name.lowercased() }) {
            throw section.problem("name", "stands twice: give each host its own")
        }
        deployment.hosts.append(host)
    }

    private func dataDirectories(of host: String, in section: Section) throws(JSONError) -> [String]
    {
        let given = try section.texts("data", .path)
        let count = try section.number("nodes", in: 0...Self.nodesOfHostMax) ?? max(1, given.count)
        guard !given.isEmpty else {
            return (0..<count).map { "/var/lib/tenon/" + Deployment.nodeName(on: host, at: $0) }
        }
        guard given.count == count, count <= Self.nodesOfHostMax else {
            throw section.problem("data", "must have one directory for each of its \(count) nodes")
        }
        for (place, path) in given.enumerated() {
            let folder = path + "/"
            if given[..<place].contains(where: { ($0 + "/").overlaps(path: folder) }) {
                throw section.problem("data", "has \(path) twice, or within another directory")
            }
            try requireVisible(path, "data", section)
        }
        return given
    }

    /// The units hide or protect these folders.
    func requireVisible(_ path: String, _ name: String, _ section: Section)
        throws(JSONError)
    {
        let hidden = ["/home/", "/root/", "/tmp/", "/var/tmp/", "/run/", "/dev/", "/etc/", "/usr/"]
        if let folder = hidden.first(where: (path + "/").overlaps) {
            throw section.problem(
                name, "overlaps \(folder), which a service cannot use: try /srv/tenon")
        }
    }

    private func checkNodes() throws(JSONError) {
        let nodes = deployment.nodes
        guard nodes.contains(where: { !$0.isWitness }), nodes.count <= Directory.nodesMax else {
            throw JSONError(
                "\"hosts\" must have 1 to \(Directory.nodesMax) nodes, and not only witnesses")
        }
        var hostOfNode: [String: String] = [:]
        for node in nodes {
            guard let other = hostOfNode.updateValue(node.host.name, forKey: node.name) else {
                continue
            }
            throw JSONError(
                "\(other) and \(node.host.name) would both have a node \(node.name): rename a host")
        }
    }

    private func settings(in section: Section, over inherited: [JSON.Member]) throws(JSONError)
        -> [JSON.Member]
    {
        guard let json = section.fields["settings"] else { return inherited }
        let given = try Section(json, section.title, of: ServeSetting.all.map(\.name))
        var settings: [JSON.Member] = []
        for setting in ServeSetting.all {
            let name = setting.name
            guard let field = given.fields[name] else { continue }
            guard !Self.reservedSettings.contains(name) else {
                throw given.problem(name, "follows from other fields: remove it from \"settings\"")
            }
            settings.append(JSON.Member(name, try setting.value(of: field)))
        }
        return inherited.filter { each in !settings.contains { $0.name == each.name } } + settings
    }

    // MARK: The cluster

    mutating func takeKeyspace(_ json: JSONField) throws(JSONError) {
        var section = try Section(
            json, "keyspace \(deployment.keyspaces.count + 1)", of: ["name"] + Self.policyOptions)
        let name = try section.fields.required("name").text()
        guard Limits.isName(name), name.first != "-" else {
            throw section.problem("name", "must be letters, digits, - and _")
        }
        section.title = "keyspace \(name)"
        guard !deployment.keyspaces.contains(where: { $0.name == name }) else {
            throw section.problem("name", "stands twice")
        }
        var options: [String] = []
        for option in Self.policyOptions {
            let values = try section.items(option).map { item throws(JSONError) -> String in
                if let text = try? item.textOrNumber() { return text }
                return try item.flag() ? "on" : "off"
            }
            let lists =
                option == "home" || values.isEmpty ? values : [values.joined(separator: ",")]
            options += lists.map { "--\(option)=\($0)" }
        }
        try addKeyspace(name, options)
    }

    /// Returns NAME for `--NAME=VALUE`.
    static func name(ofOption option: String) -> String {
        String(option.dropFirst(2).prefix { $0 != "=" })
    }

    mutating func addKeyspace(_ name: String, _ options: [String]) throws(JSONError) {
        let placement = options.filter { Self.placementOptions.contains(Self.name(ofOption: $0)) }
        do {
            deployment.keyspaces.append(
                Deployment.Keyspace(
                    name: name, options: options, settings: try parsePolicy(options),
                    placement: (placement, try parsePolicy(placement)))
            )
        } catch {
            throw JSONError("keyspace \(name): \(error)")
        }
    }

    private mutating func takePersons(_ file: Section) throws(JSONError) {
        guard let json = file.fields["persons"] else { return }
        let section = try Section(json, "\"persons\"", of: Principal.personalDuties.map(\.rawValue))
        for duty in Principal.personalDuties {
            let name = try section.required(duty.rawValue, .name)
            guard !deployment.persons.values.contains(name), !Principal.isReserved(name),
                !isPair || name != Principal.follower
            else {
                throw section.problem(duty.rawValue, "needs another name than \(name)")
            }
            deployment.persons[duty] = name
        }
    }

    mutating func takeEncryption(_ file: Section) throws(JSONError) {
        guard let json = file.fields["encryption"] else { return }
        guard (try? json.flag()) != true else { return deployment.masterKey = .generated }
        guard !file.isOff("encryption") else { return deployment.masterKey = .none }
        let section = try Section(json, "\"encryption\"", of: ["masterKey"])
        let source = try section.fields.required("masterKey").text()
        guard source.hasPrefix("file:/") || source.hasPrefix("command:/") else {
            throw section.problem("masterKey", "must be file:/PATH or command:/PROGRAM")
        }
        deployment.masterKey = .given(source)
    }
}

extension String {
    /// Whether one of two folders contains the other. Both end in a slash.
    func overlaps(path other: String) -> Bool {
        hasPrefix(other) || other.hasPrefix(self)
    }
}
