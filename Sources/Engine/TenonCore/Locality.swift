/// The place of a node, from the largest region to the smallest: `city=shanghai,dc=sh1,host=h7`.
///
/// The levels `city`, `dc` and `host` name nodes that can be lost together (``FailureLevel``).
/// Tenon stores and shows all other levels, but the planner ignores them.
package struct Locality: Hashable, Sendable, CustomStringConvertible {
    /// A level with its name, for example `city=shanghai`.
    package struct Tier: Hashable, Sendable {
        package var level: String
        package var name: String
    }

    package let tiers: [Tier]

    /// The locality of a node whose operator gave none.
    package static let unknown = Locality(tiers: [])

    private init(tiers: [Tier]) { self.tiers = tiers }

    /// - Parameter text: Tiers of the form `LEVEL=NAME`, separated by commas. An empty text gives
    ///   ``unknown``.
    package init(parsing text: String) throws(LocalityError) {
        guard text.utf8.count <= Limits.localityBytesMax else {
            throw LocalityError(
                problem: "it is longer than \(Limits.localityBytesMax) bytes: use shorter names")
        }
        var tiers: [Tier] = []
        for item in text.split(separator: ",", omittingEmptySubsequences: false)
        where !text.isEmpty {
            let parts = item.split(separator: "=", omittingEmptySubsequences: false)
            guard parts.count == 2, !parts[0].isEmpty, !parts[1].isEmpty else {
                throw LocalityError(
                    problem: "\"\(item)\" is not of the form LEVEL=NAME, as in city=shanghai")
            }
            guard !item.contains("/"), !item.contains(where: \.isWhitespace) else {
                throw LocalityError(problem: "\"\(item)\" has a slash or a space in it")
            }
            let tier = Tier(level: String(parts[0]), name: String(parts[1]))
            guard !tiers.contains(where: { $0.level == tier.level }) else {
                throw LocalityError(problem: "it has two tiers \(tier.level): give one")
            }
            tiers.append(tier)
        }
        self.init(tiers: tiers)
    }

    /// Returns the name at `level`; nil if the locality has no such level.
    package func name(at level: String) -> String? {
        tiers.first { $0.level == level }?.name
    }

    /// The names of the sites that contain the node: `shanghai` and `shanghai/sh1`. Without a city,
    /// a datacenter has only its own name.
    package var sites: [String] {
        let (city, datacenter) = (name(at: "city"), name(at: "dc"))
        guard let city, let datacenter else { return [city ?? datacenter].compactMap { $0 } }
        return [city, "\(city)/\(datacenter)"]
    }

    /// The name of the node's host after the name of its site, as in `shanghai/sh1/h7`. Nil if the
    /// locality names no host: the node then counts as a host of its own (Rule G4).
    package var host: String? {
        name(at: "host").map { (sites.suffix(1) + [$0]).joined(separator: "/") }
    }

    /// The ``sites`` and then the ``host``.
    package var places: [String] { sites + [host].compactMap { $0 } }

    package var description: String {
        tiers.map { "\($0.level)=\($0.name)" }.joined(separator: ",")
    }
}

/// The reason why a text is no valid locality, and the correction.
package struct LocalityError: Error, Hashable, Sendable {
    package let problem: String
}
