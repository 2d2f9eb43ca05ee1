internal import NIOCore
internal import NIOPosix
import TenonClient

/// Finds out whether a process listens at an address. `tenon recover` asks this before it treats a
/// node as lost.
package enum AddressProbe {
    private static let timeout = TimeAmount.seconds(1)
    /// The longest wait for a name. A slow name server must not let a running node seem lost.
    private static let lookUpTimeout = TimeAmount.seconds(30)

    /// Whether the name server leaves open where `address` is, so that no probe can reach it.
    package static func isInDoubt(_ address: NetworkAddress) async -> Bool {
        await isInDoubt(address.host, among: .system)
    }

    static func isInDoubt(_ host: String, among names: HostNames) async -> Bool {
        do {
            let loop = MultiThreadedEventLoopGroup.singleton.next()
            _ = try await names.addresses(of: host, within: lookUpTimeout, on: loop).get()
            return false
        } catch {
            return error as? HostNames.Failure != .unknown
        }
    }

    /// Whether a process accepts a connection at `address` within one second. A frozen process
    /// counts, because the kernel accepts connections for it, and the process may continue.
    package static func answers(at address: NetworkAddress) async -> Bool {
        do {
            let loop = MultiThreadedEventLoopGroup.singleton.next()
            _ = try await HostNames.system.addresses(
                of: address.host, within: lookUpTimeout, on: loop
            ).get()
            let channel = try await ClientBootstrap(group: loop)
                .connect(to: address.host, port: address.port, within: timeout, on: loop).get()
            channel.close(promise: nil)
            return true
        } catch {
            return false  // Refused, unreachable or silent.
        }
    }
}
