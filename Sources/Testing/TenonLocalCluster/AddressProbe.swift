internal import NIOCore
internal import NIOPosix
package import TenonClient

/// Finds out whether a process listens at an address. `tenon recover` asks this before it treats a
/// node as lost.
package enum AddressProbe {
    private static let timeout = TimeAmount.seconds(1)
    /// The longest wait for a name. A slow name server must not let a running node seem lost.
    private static let lookUpTimeout = TimeAmount.seconds(30)

    /// Whether the name server leaves open where `host` is, so that no probe can reach it.
    package static func isInDoubt(_ host: String, among names: HostNames = .system) async -> Bool {
        do {
            let loop = MultiThreadedEventLoopGroup.singleton.next()
            _ = try await names.addresses(of: host, within: lookUpTimeout, on: loop).get()
            return false
        } catch {
            return error as? HostNames.Failure != .unknown
        }
    }

    /// Whether a process accepts a connection at the address within one second. A frozen process
    /// counts, because the kernel accepts connections for it, and the process may continue.
    package static func answers(at host: String, port: Int) async -> Bool {
        do {
            let loop = MultiThreadedEventLoopGroup.singleton.next()
            _ = try await HostNames.system.addresses(
                of: host, within: lookUpTimeout, on: loop
            ).get()
            let channel = try await ClientBootstrap(group: loop)
                .connect(to: host, port: port, within: timeout, on: loop).get()
            channel.close(promise: nil)
            return true
        } catch {
            return false  // Refused, unreachable or silent.
        }
    }
}
