/// The order in which sites should lead a tablet: its home, and then the sites for a failover.
///
/// If the home is a datacenter, the rest of its city comes before all other cities.
package struct LeaderPreference: Sendable {
    private var order: [String] = []

    package init(home: String?, failover: [String]) {
        var named = [home].compactMap { $0 } + failover
        if let city = home.map(Self.city), city != home, !named.contains(city) {
            named.insert(city, at: named.prefix { Self.city(of: $0) == city }.count)
        }
        for site in named where !order.contains(site) { order.append(site) }
    }

    /// Returns the number of sites that should lead before a node in `sites`; 0 at home.
    package func rank(of sites: [String]) -> Int {
        order.firstIndex(where: sites.contains) ?? order.count
    }

    /// Returns the city of a site: `shanghai` for `shanghai/sh1`.
    package static func city(of site: String) -> String { String(site.prefix { $0 != "/" }) }
}
