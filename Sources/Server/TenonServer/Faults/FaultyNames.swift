internal import Glibc
import TenonClient
package import TenonCore

/// A name server that can fall silent, for a node with `--enable-fault-injection`.
///
/// Each peer gets a name here, even if it has an IP address. A look-up blocks while a file in the
/// data folder marks the peer. Unlike a fault order, the file outlasts a restart of the node.
package struct FaultyNames: Sendable {
    /// The time between two checks of a mark.
    private static let pauseMicroseconds: UInt32 = 20_000

    /// The resolver for the results of ``name(of:at:)``.
    let resolver: HostNames

    init(dataDirectory: String) {
        resolver = HostNames { name in
            let number = name.prefix { $0 != "@" }
            let mark = Self.mark(of: NodeID(UInt32(number) ?? 0), in: dataDirectory)
            while unsafe access(mark, F_OK) == 0 { usleep(Self.pauseMicroseconds) }
            return HostNames.askSystem(String(name.dropFirst(number.count + 1)))
        }
    }

    /// Returns the path of the file that keeps the name of `peer` from resolving.
    package static func mark(of peer: NodeID, in dataDirectory: String) -> String {
        "\(dataDirectory)/silent-name-\(peer)"
    }

    /// Returns the name of a peer, such as `2@127.0.0.1`.
    func name(of peer: NodeID, at host: String) -> String { "\(peer.rawValue)@\(host)" }
}
