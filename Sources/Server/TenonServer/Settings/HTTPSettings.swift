/// The settings of a node's second address.
package struct HTTPSettings: Hashable, Sendable {
    /// The value of `--http`.
    enum Choice: Hashable {
        case standard
        case off
        case address(NetworkAddress)
    }

    /// The distance of the default port from the port of `--listen`.
    static let portDistance = 100

    var choice = Choice.standard
    /// The names of proxies, from `--http-host`.
    var hosts: [String] = []
    /// Whether a client on the network needs no certificate, if it has a service token.
    var acceptsTokenAlone = false

    /// Whether the operator has named no address. A node then also starts without the address.
    var isDefault: Bool { choice == .standard }

    /// Returns the address; nil if it is off. The default port can be above the highest port.
    func address(beside listen: NetworkAddress) -> NetworkAddress? {
        switch choice {
        case .standard: NetworkAddress(host: "127.0.0.1", port: listen.port + Self.portDistance)
        case .off: nil
        case .address(let address): address
        }
    }

    /// Returns the start of the URLs at `address`, such as `https://10.0.0.1:7601`. If the node
    /// listens on all its addresses, the host is that of `advertised`.
    static func origin(of address: NetworkAddress, advertised: NetworkAddress) -> String {
        var named = address
        if ["0.0.0.0", "::"].contains(address.host) { named.host = advertised.host }
        return (named.isLoopback ? "http://" : "https://") + named.description
    }
}
