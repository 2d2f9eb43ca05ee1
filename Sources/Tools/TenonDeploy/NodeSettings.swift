import TenonServer
import TenonText

/// The settings of `tenon serve` for a node on a host.
enum NodeSettings {
    /// Returns the folder with the node's settings and keys on its host.
    static func folder(of node: Deployment.Node) -> String { "/etc/tenon/" + node.name }

    /// Returns the value of `--master-key`; nil without encryption.
    static func masterKey(of node: Deployment.Node, _ source: Deployment.MasterKey) -> String? {
        switch source {
        case .none: nil
        case .generated: "file:\(folder(of: node))/master.key"
        case .given(let text): text
        }
    }

    /// Returns the file of `--config`. It forbids a new cluster, so that empty or unmounted disks
    /// cannot found one. The first start overrides this with a variable.
    ///
    /// - Parameter founders: the value of `--cluster`; nil for a node that joins.
    static func file(of node: Deployment.Node, founders: String?, _ source: Deployment.MasterKey)
        -> JSON
    {
        let optional: [(String, String?)] = [
            ("cluster", founders), ("node-certs", folder(of: node) + "/certs"),
            ("master-key", masterKey(of: node, source)), ("founding-wait", "never"),
        ]
        return .object(
            common(of: node) + (node.isWitness ? [JSON.Member("witness", true)] : [])
                + optional.compactMap { name, text in text.map { JSON.Member(name, .string($0)) } })
    }

    /// Lets the node's own reader judge the settings.
    static func check(_ node: Deployment.Node) throws(JSONError) {
        // The reader would look for an invitation in the data directory of this machine.
        var flags = ["cluster": "\(node.name)=\(node.endpoint)", "node-certs": "/dev/null"]
        for member in common(of: node) { flags[member.name] = member.value.unquoted }
        do {
            _ = try ServeSettings.load(flags: flags, file: nil)
        } catch {
            throw JSONError("host \(node.host.name): \(error)")
        }
    }

    private static func common(of node: Deployment.Node) -> [JSON.Member] {
        let texts: KeyValuePairs<String, String> = [
            "name": node.name, "data": node.data, "listen": node.host.listener(port: node.port),
            "advertise": node.endpoint, "http": node.host.listener(port: node.httpPort),
            "locality": node.locality,
        ]
        return texts.map { JSON.Member($0, .string($1)) } + node.host.settings
    }
}
