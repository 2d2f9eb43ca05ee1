import TenonSecurity
internal import NIOCore
import TenonCore
import TenonDispatch
package import TenonText

/// A host and a port as users write them: `127.0.0.1:7501`, `[::1]:7501`, `db1.example:7501`.
package struct NetworkAddress: Hashable, Sendable, CustomStringConvertible {
    package var host: String
    package var port: Int

    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// Parses an address. The error shows the correct form.
    package init(parsing text: String) throws(InputError) {
        guard let address = HostAndPort(text) else {
            throw InputError(
                "\"\(text)\" is no address: write HOST:PORT, an IPv6 host as [::1]:7501")
        }
        self.init(host: address.host, port: address.port)
    }

    /// Parses the addresses of one node, with `,` or `+` between them. The result is not empty.
    static func list(parsing text: String) throws(InputError) -> [Self] {
        var list: [Self] = []
        for item in text.split(
            omittingEmptySubsequences: false, whereSeparator: { ",+".contains($0) })
        {
            list.append(try Self(parsing: String(item)))
        }
        guard Set(list).count == list.count, list.count <= Limits.addressesMax,
            text.utf8.count <= Limits.addressBytesMax
        else {
            throw InputError(
                "\"\(text)\": give a node at most \(Limits.addressesMax) different "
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

    package var description: String { HostAndPort(host: host, port: port).description }

    /// Whether only this machine can reach the address.
    package var isLoopback: Bool {
        host == "localhost" || (try? SocketAddress(ipAddress: host, port: port))?.isLoopback == true
    }
}
