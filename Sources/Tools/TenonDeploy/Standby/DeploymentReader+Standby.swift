import TenonCore
import TenonText

/// The section `standby`. It has the fields that can differ between the clusters of a pair.
extension DeploymentReader {
    /// Returns the section; nil for a single cluster.
    static func standbySection(of file: Section) throws(JSONError) -> Section? {
        guard let json = file.fields["standby"], !file.isOff("standby") else { return nil }
        guard file.fields["kubernetes"] == nil else {
            throw file.problem(
                "standby",
                "cannot stand beside \"kubernetes\", because the manifests have no follower: remove "
                    + "it, or deploy the pair on \"hosts\"")
        }
        return try Section(
            json, "\"standby\"",
            of: [
                "hosts", "port", "settings", "keyspaces", "encryption", "backup", "monitor",
                "delay",
                "roundTrips", "roundTripBetweenDatacenters", "distinctDatacenters",
            ])
    }

    /// Reads the gateways, which serve from the hosts of both clusters, and the standby.
    ///
    /// - Parameter common: the file's settings for all nodes.
    mutating func takePair(_ section: Section, in file: Section, _ common: [JSON.Member])
        throws(JSONError)
    {
        var standby = DeploymentReader(parsePolicy: parsePolicy, isPair: true)
        standby.deployment.side = .standby
        standby.deployment.port = deployment.port
        try Self.inStandby { () throws(JSONError) in
            _ = try standby.takeNodes(section, inheriting: common)
        }
        try takeGateway(file, otherHosts: standby.deployment.hosts)
        try Self.inStandby { [deployment] () throws(JSONError) in
            try standby.takeServices(section, following: deployment)
        }
        try deployment.checkPair(with: standby.deployment)
        deployment.delay = standby.deployment.delay
        deployment.partners = [standby.deployment]
    }

    /// Adds the section's name to an error, because the file has the same fields twice.
    static func inStandby<Value>(_ read: () throws(JSONError) -> Value) throws(JSONError) -> Value {
        do {
            return try read()
        } catch {
            guard !"\(error)".contains("\"standby\"") else { throw error }
            throw JSONError("in \"standby\": \(error)")
        }
    }

    private mutating func takeServices(_ section: Section, following first: Deployment)
        throws(JSONError)
    {
        deployment.persons = first.persons
        deployment.gateway = first.gateway
        deployment.masterKey = first.masterKey
        try takeEncryption(section)
        try takePlacements(section, of: first.keyspaces)
        try takeBackup(section)
        deployment.monitor.alertmanagers = first.monitor.alertmanagers
        if !first.monitor.hosts.isEmpty || section.fields["monitor"] != nil {
            try takeMonitor(section)
        }
        deployment.delay = try section.time("delay", like: "1h", from: "0s", to: "36500d")?.text
        try checkConflicts(in: section)
    }

    /// Gives the standby the file's keyspaces, each with a placement of its own.
    private mutating func takePlacements(_ section: Section, of keyspaces: [Deployment.Keyspace])
        throws(JSONError)
    {
        for item in section.items("keyspaces") { try takeKeyspace(item) }
        let own = exchange(&deployment.keyspaces, with: [])
        for keyspace in own {
            guard keyspaces.contains(where: { $0.name == keyspace.name }) else {
                throw JSONError(
                    "keyspace \(keyspace.name) is not in the file's \"keyspaces\": add it")
            }
            guard let option = keyspace.mirroredOptions.first else { continue }
            throw JSONError(
                "keyspace \(keyspace.name) gets \"\(Self.name(ofOption: option))\" from the "
                    + "primary: move it to the file's \"keyspaces\"")
        }
        for keyspace in keyspaces {
            func residency(in options: [String]) -> [String] {
                options.filter { Self.name(ofOption: $0) == "only-in" }
            }
            var options = own.first { $0.name == keyspace.name }?.options ?? []
            // Only an explicit list replaces the cities of a keyspace (Rule G3).
            if residency(in: options).isEmpty { options += residency(in: keyspace.options) }
            try addKeyspace(keyspace.name, options + keyspace.mirroredOptions)
        }
    }
}
