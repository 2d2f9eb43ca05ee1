/// The address of a node. Programs know it as an `Endpoint`.
package struct HostAndPort: Hashable, Sendable, CustomStringConvertible {
    /// A host name, an IPv4 address, or an IPv6 address without brackets.
    package let host: String
    /// The TCP port.
    package let port: Int

    /// The address as `HOST:PORT`. An IPv6 address has brackets.
    package var description: String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    /// Creates an address from parts that are already checked.
    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    /// Parses `HOST:PORT` or `[IPv6]:PORT`; nil for any other text.
    ///
    /// - Parameter ports: the valid ports. A listener may also take 0, for any free port.
    package init?(_ text: some StringProtocol, ports: ClosedRange<Int> = 1...65_535) {
        guard let colon = text.lastIndex(of: ":"),
            let port = Int(text[text.index(after: colon)...]), ports.contains(port)
        else { return nil }
        let name = text[..<colon]
        if name.hasPrefix("["), name.hasSuffix("]") {
            host = String(name.dropFirst().dropLast())
        } else {
            // Without brackets, the last part of an IPv6 address could be the port.
            guard !name.contains(":") else { return nil }
            host = String(name)
        }
        guard !host.isEmpty else { return nil }
        self.port = port
    }
}
