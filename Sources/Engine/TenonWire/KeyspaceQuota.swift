extension KeyspaceOptions.Tag {
    /// The fields of ``KeyspaceQuota``.
    package static let rateMax = Self(1)
    package static let bytesMax = Self(2)
    package static let weight = Self(3)
}

/// The limits of a keyspace, and its share of a busy node (Docs/Design/Overload.md).
package struct KeyspaceQuota: Hashable, Sendable {
    /// The largest values of the settings.
    package static let rateBound: UInt64 = 100_000_000
    package static let bytesBound: UInt64 = 1 << 60
    package static let weightBound: UInt64 = 100

    /// Requests per second in the whole cluster; nil without a limit.
    package let rateMax: UInt64?
    /// Bytes of one copy of the live data; nil without a limit.
    package let bytesMax: UInt64?
    /// The keyspace's share of a busy node, relative to the weights of other busy keyspaces.
    package let weight: UInt64

    /// Reads the quota. A value outside its bounds counts as missing.
    package init(_ options: KeyspaceOptions = KeyspaceOptions()) {
        func value(_ tag: KeyspaceOptions.Tag, upTo bound: UInt64) -> UInt64? {
            options[number: tag].flatMap { (1...bound).contains($0) ? $0 : nil }
        }
        rateMax = value(.rateMax, upTo: Self.rateBound)
        bytesMax = value(.bytesMax, upTo: Self.bytesBound)
        weight = value(.weight, upTo: Self.weightBound) ?? 1
    }

    /// Whether the keyspace has a limit, whose use the nodes must add up.
    package var hasLimit: Bool { rateMax != nil || bytesMax != nil }

    /// Returns the remedy for a value outside its bounds; nil if all values are valid.
    package static func problem(in options: KeyspaceOptions) -> String? {
        func exceeds(_ tag: KeyspaceOptions.Tag, _ bound: UInt64) -> Bool {
            options[tag] != nil && options[number: tag] ?? .max > bound
        }
        if exceeds(.rateMax, rateBound) {
            return "--max-rate: give 1 to \(rateBound) requests per second, or none"
        }
        if exceeds(.bytesMax, bytesBound) { return "--max-bytes: give up to 1048576TiB, or none" }
        return exceeds(.weight, weightBound) ? "--weight: give 1 to \(weightBound)" : nil
    }
}

extension Directory.Keyspace {
    package var quota: KeyspaceQuota { KeyspaceQuota(options) }
}
