import TenonSecurity
internal import NIOCore
import TenonCore

/// A host and a port as users write them: `127.0.0.1:7501`, `[::1]:7501`, `db1.example:7501`.
package struct NetworkAddress: Hashable, Sendable, CustomStringConvertible {
    package var host: String
    package var port: Int

    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// Parses an address.
    ///
    /// - Parameter setting: the name of the setting, for the error.
    /// - Throws: ``SettingError`` with the correct form of an address.
    package init(parsing text: String, setting: String) throws(SettingError) {
        guard let colon = text.lastIndex(of: ":"),
            let port = Int(text[text.index(after: colon)...]),
            (1...65_535).contains(port)
        else {
            throw SettingError(
                setting: setting,
                problem: "\"\(text)\" is no address: write HOST:PORT, an IPv6 host as [::1]:7501")
        }
        var host = String(text[..<colon])
        if host.hasPrefix("["), host.hasSuffix("]") {
            host = String(host.dropFirst().dropLast())
        } else if host.contains(":") {
            throw SettingError(
                setting: setting, problem: "write the IPv6 host of \"\(text)\" in brackets")
        }
        guard !host.isEmpty else {
            throw SettingError(setting: setting, problem: "\"\(text)\" names no host")
        }
        self.init(host: host, port: port)
    }

    /// Parses the addresses of one node, with `,` or `+` between them. The result is not empty.
    static func list(parsing text: String, setting: String) throws(SettingError) -> [Self] {
        var list: [Self] = []
        for item in text.split(
            omittingEmptySubsequences: false, whereSeparator: { ",+".contains($0) })
        {
            list.append(try Self(parsing: String(item), setting: setting))
        }
        guard Set(list).count == list.count, list.count <= Limits.addressesMax,
            text.utf8.count <= Limits.addressBytesMax
        else {
            throw SettingError(
                setting: setting,
                problem: "\"\(text)\": give a node at most \(Limits.addressesMax) different "
                    + "addresses, in at most \(Limits.addressBytesMax) bytes")
        }
        return list
    }

    /// The address in the form that all its spellings share.
    package var canonical: NetworkAddress {
        let name = (try? SocketAddress(ipAddress: host, port: port))?.ipAddress ?? host.lowercased()
        let bare = name.contains(".") ? name.trimmingPrefix("::ffff:") : name[...]
        return NetworkAddress(
            host: String(bare.hasSuffix(".") ? bare.dropLast() : bare), port: port)
    }

    /// Whether the host stands for all addresses of this machine.
    var isWildcard: Bool { host == "0.0.0.0" || host == "::" }

    package var description: String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    /// Whether only this machine can reach the address.
    package var isLoopback: Bool {
        host == "localhost" || (try? SocketAddress(ipAddress: host, port: port))?.isLoopback == true
    }
}

/// A missing or invalid setting. `problem` tells the user how to correct the setting.
package struct SettingError: Error, Hashable, Sendable, CustomStringConvertible {
    package var setting: String
    package var problem: String

    package init(setting: String, problem: String) {
        self.setting = setting
        self.problem = problem
    }

    package var description: String { "\(setting): \(problem)" }
}
