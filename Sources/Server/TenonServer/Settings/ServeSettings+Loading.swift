import TenonCore
import TenonKeys
import TenonNode
import TenonNodeSettings
import TenonSecurity
package import TenonText
import TenonWire

extension ServeSettings {
    /// Reads the settings. A flag has precedence over a variable, and a variable over the file.
    ///
    /// - Parameters:
    ///   - flags: the values from the command line, by the name of the setting.
    ///   - file: the path of a JSON file, if any.
    /// - Throws: ``SettingError`` for an unknown key, a missing setting or an invalid value. An
    ///   invalid value never becomes a default.
    package static func load(
        flags: [String: String], environment: [String: String] = [:], file: String?
    ) throws(SettingError) -> ServeSettings {
        if let unknown = Set(flags.keys).subtracting(ServeSetting.all.map(\.name)).min() {
            throw SettingError(setting: unknown, problem: "there is no such setting")
        }
        let written = try file.map(texts(inFile:)) ?? [:]

        // Each row checks and stores its own value.
        var settings = ServeSettings()
        settings.engine.balanceAboveRate = NodeConfiguration.standardBalanceAboveRate
        for setting in ServeSetting.all {
            let text = flags[setting.name] ?? environment[setting.variable] ?? written[setting.name]
            if setting.isRequired, text?.isEmpty != false { throw setting.missing }
            guard let text else { continue }
            do {
                try setting.store(&settings, text)
            } catch {
                throw SettingError(setting: setting.name, problem: "\(error)")
            }
        }

        // The rest depends on several settings.
        try settings.settleMembership()
        settings.memory = try MemoryBudget(
            totalBytes: settings.sizes.memoryBytes, cacheBytes: settings.sizes.cacheBytes,
            limitBytes: ControlGroups().memoryBytes)
        do throws(MasterKeyError) {
            settings.engine.keyProvider = try MasterKeys(
                settings.masterKey, old: settings.oldMasterKey)
        } catch {
            throw SettingError(setting: "master-key", problem: "\(error)")
        }
        try settings.checkAddresses()
        try settings.checkTestSettings()
        return settings
    }

    /// Returns the values in the file of `--config`, by the name of the setting.
    private static func texts(inFile path: String) throws(SettingError) -> [String: String] {
        let bytes: Bytes
        do {
            bytes = try PrivateFile(path: path).read()
        } catch {
            throw SettingError(setting: "config", problem: "\(error)")
        }
        do throws(JSONError) {
            let (fields, others) = try JSONFile.parse(written: bytes.array)
                .object(of: ServeSetting.all.map(\.name))
            if let unknown = others.first { throw JSONError("\(unknown)") }
            var texts: [String: String] = [:]
            for setting in ServeSetting.all {
                texts[setting.name] = try fields[setting.name].map(setting.value)?.unquoted
            }
            return texts
        } catch {
            throw SettingError(setting: "config", problem: "\(path): \(error)")
        }
    }

    /// Parses `n1=HOST:PORT,n2=HOST:PORT+HOST:PORT,…`.
    package static func memberList(_ text: String) throws(InputError) -> [Member] {
        var members: [Member] = []
        for item in text.split(separator: ",", omittingEmptySubsequences: false) {
            guard let equals = item.firstIndex(of: "="), equals > item.startIndex else {
                throw InputError("\"\(item)\" is not of the form NAME=HOST:PORT[+HOST:PORT]")
            }
            guard !members.contains(where: { $0.name == item[..<equals] }) else {
                throw InputError("\(item[..<equals]) stands twice: name each node once")
            }
            let list = try NetworkAddress.list(parsing: String(item[equals...].dropFirst()))
            members.append((String(item[..<equals]), list[0], Array(list.dropFirst())))
        }
        return members
    }

    /// Decides whether the node founds a cluster or joins one, and checks its settings for that.
    private mutating func settleMembership() throws(SettingError) {
        // A running member connects at least every two seconds.
        if !hasFoundingWait { engine.foundingWait = .seconds(3) }

        // The certificates of a node that joins come with the addresses of its cluster.
        let joinFile = CertificateFolder(certificateFolder, of: .node).joinFile
        if !isJoining, joinFile.exists {
            do throws(SecurityError) {
                let text = try joinFile.read().withoutTextMarks.text ?? ""
                join = text.filter { !$0.isWhitespace }
            } catch {
                throw SettingError(setting: "node-certs", problem: "\(error)")
            }
        }

        guard isJoining else {
            guard !members.isEmpty else { throw ServeSetting.cluster.missing }
            guard isWitness else { return }
            throw SettingError(
                setting: "witness",
                problem:
                    "a cluster is founded by nodes with data: start the witness with --join-token, "
                    + "once they serve")
        }
        let own = advertised ?? listen
        if let listed = members.first(where: { $0.name == name })?.address, listed != own {
            throw SettingError(
                setting: "cluster",
                problem: "it lists \(name) at \(listed), but this node advertises \(own): correct "
                    + "the list or --advertise")
        }
    }

    private func checkAddresses() throws(SettingError) {
        if ownAddresses.count > 1, let wildcard = ownAddresses.first(where: \.isWildcard) {
            throw SettingError(
                setting: "advertise",
                problem: "others cannot connect to \(wildcard): name each address of this node")
        }
        let listed = members.flatMap { [$0.address] + $0.others }
        for other in members.flatMap(\.others) where listed.count(where: { $0 == other }) > 1 {
            throw SettingError(
                setting: "cluster", problem: "two nodes have the address \(other): correct the list"
            )
        }
        let web = http.address(beside: listen) ?? listen
        let addresses = listens + advertisedAddresses + [web] + listed
        if isInsecure, let open = addresses.first(where: { !$0.isLoopback }) {
            throw SettingError(
                setting: "insecure",
                problem:
                    "\(open) can be reached from other machines, which needs TLS: use 127.0.0.1 "
                    + "or [::1], or create certificates with `tenon cert`")
        }
    }

    private func checkTestSettings() throws(SettingError) {
        guard distances.isEmpty || takesFaults else {
            throw SettingError(
                setting: "distances",
                problem: "they are for tests: give --enable-fault-injection too")
        }
        guard timerFactor == 1 || takesFaults && (1...100).contains(timerFactor) else {
            throw SettingError(
                setting: "timer-factor",
                problem: "it is for tests: give 1 to 100, and --enable-fault-injection too")
        }
    }
}
