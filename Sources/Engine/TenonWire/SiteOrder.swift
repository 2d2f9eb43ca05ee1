package import TenonCore

/// An order for all nodes of a city or a datacenter.
package struct SiteOrder: Hashable, Sendable {
    /// The change of the site's nodes.
    package enum Action: UInt8, CaseIterable, Sendable {
        /// The nodes lead no tablet.
        case drain = 1
        /// The nodes lead no tablet, and each tablet has a majority without them (Rule G2).
        case drainVoters = 2
        /// Ends a drain, or cancels the removal of the whole site.
        case undrain = 3
        /// The nodes leave the cluster.
        case remove = 4

        /// The command that gives the order.
        package var verb: String {
            switch self {
            case .drain, .drainVoters: "site drain"
            case .undrain: "site undrain"
            case .remove: "site remove"
            }
        }
    }

    package let action: Action
    /// For example `shanghai` or `shanghai/sh1`.
    package let site: String

    package init(_ action: Action, _ site: String) { (self.action, self.site) = (action, site) }

    /// The arguments of the command that gives the order.
    package var arguments: String { action == .drainVoters ? "\(site) --voters" : site }

    /// Layout: action 1 · site.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(action.rawValue)
        writer.lengthPrefixed(site)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        guard let action = Action(rawValue: byte) else {
            throw .unknownKind(field: "order for a site", value: UInt64(byte))
        }
        self.init(action, try reader.lengthPrefixedText("site", atMost: Limits.localityBytesMax))
    }
}

extension Directory.Node {
    /// The node's city and datacenter; empty if the locality is unknown or unreadable.
    package var sites: [String] { (try? Locality(parsing: locality))?.sites ?? [] }

    /// Whether each tablet should have a majority without this drained node (Rule G2).
    ///
    /// The record names the node as its own replacement, because released clients refuse a record
    /// with an unknown state.
    package var yieldsMajority: Bool { state == .draining && replacement == id }

    /// Drains the node, and sets ``yieldsMajority``.
    package mutating func yieldMajority() { (state, replacement) = (.draining, id) }
}
