import TenonCore
import TenonPlacement
import TenonWire

/// Gives each city, each datacenter and each host one spelling in the directory.
///
/// `Shanghai` and `shanghai` are one city. As two, they would seem to survive each other's loss.
struct SiteSpelling {
    /// The spelling of each site, by its name in lower case.
    private var spellings: [String: String] = [:]
    /// The sites that policies name. These keep their spelling, or the policy would lose its nodes.
    private var named: Set<String> = []

    init(_ directory: Directory) {
        let sites = directory.keyspaces.filter { !$0.isDropped }.flatMap {
            $0.policy.homes.map(\.city) + $0.policy.failover + $0.onlyIn
        }.flatMap { [LeaderPreference.city(of: $0), $0] }
        named = Set(sites)
        for site in sites + directory.nodes.flatMap(\.places) { learn(site) }
    }

    private mutating func learn(_ site: String) {
        if spellings[site.lowercased()] == nil { spellings[site.lowercased()] = site }
    }

    /// Returns the text of a locality, with the known spellings of its places.
    mutating func respelled(_ text: String) -> String {
        guard let locality = try? Locality(parsing: text) else { return text }
        var names: [String: String] = [:]
        let levels = ["city", "dc", "host"].filter { locality.name(at: $0) != nil }
        for (level, site) in zip(levels, locality.places) where !named.contains(site) {
            learn(site)
            names[level] = spellings[site.lowercased()]?.split(separator: "/").last.map(String.init)
        }
        let result = locality.tiers.map { "\($0.level)=\(names[$0.level] ?? $0.name)" }
            .joined(separator: ",")
        return result.utf8.count <= Limits.localityBytesMax ? result : text
    }
}
