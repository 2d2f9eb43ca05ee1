package import TenonCore
import TenonNodeSettings
package import TenonWire

/// The addresses at which this node looks for the other nodes.
///
/// The directory records an address for each node. But after all nodes have moved, the directory
/// cannot change before they have met. So a peer can have a second address, the *hint*, from
/// this node's own `--cluster` list. The node tries both addresses in turns.
///
/// The record and the hint can each come with addresses in further networks. The server tries
/// those in turns with the current address.
///
/// A hello never adds an address. Otherwise, a copy of a running peer's folder could draw this node
/// into a second majority. ``PeerRegistry`` checks every process that answers (Rules I1, I2).
package struct AddressBook: Sendable {
    /// The number of failed connections after which the node tries a peer's other address.
    static let attemptsMax = 6

    private struct Entry {
        var recorded: String
        /// Empty if there is no hint.
        var hint: String
        /// The one of both addresses that the accepted peer has named last; nil if it named none.
        var confirmed: String?
        /// The address to which the node connects now; empty if the peer has none.
        var current: String
        var failuresLeft = AddressBook.attemptsMax
        var isLinked = false
        /// The address in the hello of the process at the other end of the link.
        var claimed = ""
        /// The addresses in further networks that belong to ``recorded`` and to ``hint``.
        var besideRecorded: [String] = []
        var besideHint: [String] = []

        /// The address to try after ``current``.
        var other: String? { [hint, recorded].first { !$0.isEmpty && $0 != current } }

        mutating func turn(to address: String) {
            current = address
            failuresLeft = AddressBook.attemptsMax
        }

        /// Changes to a new address. A working link stays, so a copy of a running peer's folder
        /// does not draw this node away from the peer.
        mutating func prefer(_ address: String) {
            guard address != current else { return }
            if isLinked { failuresLeft = 0 } else { turn(to: address) }
        }
    }

    /// The address that this node names in its hellos; empty if it names none.
    package let own: String
    private let me: NodeID
    private let listed: [ClusterMember]
    /// Whether this node has a new address, so that its `--cluster` list is probably newer than its
    /// directory.
    private let hasMoved: Bool
    private var entries: [NodeID: Entry] = [:]

    init(of me: NodeID, _ configuration: NodeConfiguration, nodes: [Directory.Node]) {
        self.me = me
        listed = configuration.members
        let address =
            listed.first { $0.name == configuration.name }?.address ?? configuration.address
        let isWildcard = address.hasPrefix("0.0.0.0:") || address.hasPrefix("[::]:")
        own = isWildcard || address.utf8.count > Limits.addressBytesMax ? "" : address
        hasMoved = !own.isEmpty && nodes.contains { $0.id == me && $0.address != address }
        setNodes(nodes)
    }

    /// The other nodes in the order of their numbers, each with the address to connect to.
    package var wanted: [(node: NodeID, address: String)] {
        entries.keys.sorted().compactMap { node in address(of: node).map { (node, $0) } }
    }

    /// Returns the address to connect to; nil if this node knows none.
    package func address(of node: NodeID) -> String? {
        entries[node].flatMap { $0.current.isEmpty ? nil : $0.current }
    }

    /// Returns the peer's addresses in further networks, which belong to ``address(of:)``.
    package func otherAddresses(of node: NodeID) -> [String] {
        guard let entry = entries[node] else { return [] }
        let recorded = entry.current == entry.recorded ? entry.besideRecorded : []
        let hinted = entry.current == entry.hint ? entry.besideHint : []
        return recorded + hinted.filter { !recorded.contains($0) }
    }

    /// Returns the address that the directory should record; nil unless the peer is accepted, and
    /// has named this address on a working link.
    package func confirmedAddress(of node: NodeID) -> String? {
        guard node != me else { return own.isEmpty ? nil : own }
        guard let entry = entries[node], entry.isLinked, entry.confirmed == entry.hint else {
            return nil
        }
        return entry.claimed == entry.hint ? entry.hint : nil
    }

    /// Whether the peer may run at another address than the current one.
    package func isInDoubt(_ node: NodeID) -> Bool {
        entries[node].map { !$0.isLinked && $0.other != nil } ?? false
    }

    /// Takes the nodes of a new directory.
    package mutating func setNodes(_ nodes: [Directory.Node]) {
        let before = entries
        entries = [:]
        for node in nodes where node.id != me {
            var entry = before[node.id] ?? newEntry(for: node)
            if entry.recorded != node.address {
                // A new record also replaces a hint that only repeated the old record.
                if entry.hint == entry.recorded {
                    entry.hint = ""
                    entry.confirmed = nil
                }
                entry.recorded = node.address
                entry.prefer(node.address)
            }
            entry.besideRecorded = node.otherAddresses
            entries[node.id] = entry
        }
    }

    private func newEntry(for node: Directory.Node) -> Entry {
        let member = listed.first { $0.name == node.name }
        let hint = member?.address
        return Entry(
            recorded: node.address, hint: hint ?? "",
            current: hasMoved ? hint ?? node.address : node.address,
            besideHint: member?.otherAddresses ?? [])
    }

    /// Notes a hello, also before the end of its inquiry. The last hello before ``linkUp(_:)``
    /// comes from the other end of the link.
    package mutating func greeted(by hello: PeerHello) {
        guard entries[hello.identity.node]?.isLinked == false else { return }
        entries[hello.identity.node]?.claimed = hello.address
    }

    /// Lets a peer that has passed all checks of its identity choose between its two addresses.
    package mutating func accepted(_ hello: PeerHello) {
        guard var entry = entries[hello.identity.node], !hello.address.isEmpty,
            [entry.hint, entry.recorded].contains(hello.address), entry.confirmed != hello.address
        else { return }
        entry.confirmed = hello.address
        entry.prefer(hello.address)
        entries[hello.identity.node] = entry
    }

    /// Notes that the link for consensus works.
    package mutating func linkUp(_ node: NodeID) { entries[node]?.isLinked = true }

    /// Notes that the link for consensus was closed, or could not be opened.
    package mutating func linkDown(_ node: NodeID) {
        guard var entry = entries[node] else { return }
        entry.isLinked = false
        entry.failuresLeft -= 1
        if entry.failuresLeft <= 0 { entry.turn(to: entry.other ?? entry.current) }
        entries[node] = entry
    }
}
