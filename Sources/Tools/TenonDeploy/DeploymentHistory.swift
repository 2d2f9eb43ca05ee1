import TenonCore
import TenonSecurity
import TenonText

/// The facts from earlier versions of the topology file that a running cluster depends on.
struct DeploymentHistory {
    /// A node that the file has named, or a host without nodes. A removed one keeps its record.
    private struct Record {
        let name: String
        let host: String
        let endpoint: String
        let data: String
        let isWitness: Bool
        var isFounder: Bool
        /// The value of `--master-key`; empty for none.
        var masterKey: String
    }

    private var records: [Record] = []
    private let folder: DeploymentFolder

    /// Reads the history. Until the cluster has answered, the history is empty, so that the
    /// operator can correct the file freely.
    init(in folder: DeploymentFolder) throws(SecurityError) {
        self.folder = folder
        guard folder.clusterID.exists else { return }
        let bytes = try folder.history.read().array
        do throws(JSONError) {
            records = try JSONFile.parse(written: bytes).items().map(Self.record)
        } catch {
            throw SecurityError("\(folder.history.path) is damaged (\(error)): restore it")
        }
    }

    private static func record(_ json: JSONField) throws(JSONError) -> Record {
        let fields = try json.object(of: [
            "name", "host", "endpoint", "data", "witness", "founder", "masterKey",
        ]).known
        return try Record(
            name: fields.required("name").text(), host: fields.required("host").text(),
            endpoint: fields.required("endpoint").text(), data: fields.required("data").text(),
            isWitness: fields.required("witness").flag(),
            isFounder: fields.required("founder").flag(),
            masterKey: fields.required("masterKey").text())
    }

    var json: JSON {
        .array(
            records.map {
                [
                    "name": .string($0.name), "host": .string($0.host),
                    "endpoint": .string($0.endpoint), "data": .string($0.data),
                    "witness": .bool($0.isWitness), "founder": .bool($0.isFounder),
                    "masterKey": .string($0.masterKey),
                ]
            })
    }

    /// The founders, including those that have left.
    var founders: [(name: String, address: String)] {
        records.filter(\.isFounder).map { ($0.name, $0.endpoint) }
    }

    /// The value of `tenon serve --cluster`.
    var founderList: String { founders.map { "\($0)=\($1)" }.joined(separator: ",") }

    func isFounder(_ node: Deployment.Node) -> Bool { record(of: node.name)?.isFounder == true }

    /// Whether the node may have encrypted its data with the generated key.
    func hasGeneratedKey(_ node: Deployment.Node) -> Bool {
        record(of: node.name)?.masterKey == NodeSettings.masterKey(of: node, .generated)
    }

    /// Returns the host of a node that the file has ever named.
    func host(ofNode name: String) -> String? { record(of: name)?.host }

    private func record(of name: String) -> Record? { records.first { $0.name == name } }

    /// Adds the new nodes. Throws if a known node would lose its data or its place in the cluster.
    mutating func take(_ deployment: Deployment) throws(SecurityError) {
        let isFounding = records.isEmpty
        guard isFounding || deployment.nodes.contains(where: { record(of: $0.name) != nil }) else {
            throw SecurityError(
                "the file has no node of the cluster of \(folder.path): give another --out")
        }
        for node in deployment.nodes {
            let key = NodeSettings.masterKey(of: node, deployment.masterKey) ?? ""
            let place = records.firstIndex { $0.name == node.name }
            // Until its invitation, the operator can correct a new node freely.
            if let place, records[place].isFounder || folder.certificates(of: node).exists {
                try Self.requireSame(node, records[place], masterKey: key)
                records[place].masterKey = key
                continue
            }
            let record = Record(
                name: node.name, host: node.host.name, endpoint: node.endpoint, data: node.data,
                isWitness: node.isWitness, isFounder: isFounding && !node.isWitness, masterKey: key)
            if let place { records[place] = record } else { records.append(record) }
        }
        // The role finds a removed host here, to stop its services.
        for host in deployment.hosts where record(of: host.name)?.data.isEmpty ?? true {
            let record = Record(
                name: host.name, host: host.name, endpoint: host.endpoint(port: deployment.port),
                data: "", isWitness: false, isFounder: false, masterKey: "")
            records = records.filter { $0.name != host.name } + [record]
        }
    }

    /// Takes the founders of a running cluster, in their order. Some may have left.
    ///
    /// - Parameter list: the value of `tenon serve --cluster`.
    mutating func adopt(founders list: String) {
        var first: [Record] = []
        for entry in list.split(separator: ",") {
            let name = String(entry.prefix { $0 != "=" })
            var founder =
                record(of: name)
                ?? Record(
                    name: name, host: name, endpoint: String(entry.dropFirst(name.count + 1)),
                    data: "", isWitness: false, isFounder: true, masterKey: "")
            founder.isFounder = true
            first.append(founder)
        }
        for place in records.indices { records[place].isFounder = false }
        records = first + records.filter { own in !first.contains { $0.name == own.name } }
    }

    private static func requireSame(_ node: Deployment.Node, _ old: Record, masterKey: String)
        throws(SecurityError)
    {
        for (fact, before, now) in [
            ("host", old.host, node.host.name), ("address", old.endpoint, node.endpoint),
            ("data directory", old.data, node.data),
            ("\"witness\"", "\(old.isWitness)", "\(node.isWitness)"),
        ] where before != now {
            throw SecurityError(
                "the \(fact) of node \(node.name) would change from \(before) to \(now): undo "
                    + "this, or give the host a new name, and remove the old member")
        }
        let keepsOldKey = node.host.settings.contains(
            JSON.Member("old-master-key", .string(old.masterKey)))
        guard old.masterKey.isEmpty || old.masterKey == masterKey || keepsOldKey && masterKey != ""
        else {
            throw SecurityError(
                "node \(node.name) needs its master key \(old.masterKey): encryption cannot be "
                    + "turned off, and another key needs this one as \"old-master-key\" in "
                    + "\"settings\" until `tenon key rewrap`")
        }
    }
}
