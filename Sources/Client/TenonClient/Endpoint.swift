internal import TenonDispatch

/// The address of a node.
public struct Endpoint: Hashable, Sendable, CustomStringConvertible {
    /// A host name, an IPv4 address, or an IPv6 address without brackets.
    public let host: String
    /// The TCP port.
    public let port: Int

    /// Parses `HOST:PORT`. An IPv6 address needs brackets: `[::1]:7501`.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` if the text is not an endpoint.
    public init(_ text: some StringProtocol) throws {
        guard let address = HostAndPort(text) else {
            throw TenonError(
                .invalid, .notApplied,
                "\"\(text)\" is no endpoint; write HOST:PORT, an IPv6 address as [::1]:7501")
        }
        host = address.host
        port = address.port
    }

    /// The endpoint as `HOST:PORT`. An IPv6 address has brackets.
    public var description: String { address.description }

    /// The form that ``Dispatch`` uses.
    var address: HostAndPort { HostAndPort(host: host, port: port) }

    /// Parses a list of endpoints, separated by commas.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` for an empty list or an invalid endpoint.
    public static func list(_ text: some StringProtocol) throws -> [Endpoint] {
        var endpoints: [Endpoint] = []
        for part in text.split(separator: ",") {
            endpoints.append(try Endpoint(String(part.filter { $0 != " " })))
        }
        guard !endpoints.isEmpty else {
            throw TenonError(.invalid, .notApplied, "no endpoint given; write HOST:PORT,…")
        }
        return endpoints
    }
}
