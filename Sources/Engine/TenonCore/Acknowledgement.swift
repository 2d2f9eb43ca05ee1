/// The sites in which an entry must be durable before it commits, in addition to a majority of
/// voters (Rule C6).
package enum AcknowledgementRule: UInt8, CaseIterable, Sendable {
    /// A majority suffices, in any site.
    case majority = 0
    /// Voters with data in two datacenters.
    case dc = 1
    /// Voters with data in two cities.
    case city = 2

    package var name: String {
        switch self {
        case .majority: "majority"
        case .dc: "dc"
        case .city: "city"
        }
    }

    /// The level at which the two sites must differ; nil if a majority suffices.
    package var level: FailureLevel? {
        switch self {
        case .majority: nil
        case .dc: .dc
        case .city: .city
        }
    }
}

/// A datacenter or a city, as a number that is valid only within one configuration.
package struct SiteID: NumericIdentifier {
    package let rawValue: UInt8
    package init(_ rawValue: UInt8) { self.rawValue = rawValue }
    /// The site of a voter without a known locality, and of a witness. Such a voter counts for no
    /// site.
    package static let unknown = SiteID(0)
}

/// The commit condition of one set of voters: the rule, and the site of each voter.
package struct Acknowledgement: Hashable, Sendable {
    package let rule: AcknowledgementRule
    /// The site of each voter, in the order of the voters. Empty if a majority suffices.
    package let sites: [SiteID]

    package static let majority = Acknowledgement(.majority, sites: [])

    package init(_ rule: AcknowledgementRule, sites: [SiteID]) {
        self.rule = rule
        self.sites = rule == .majority ? [] : sites
    }

    /// Numbers the places in the order of their first appearance. Equal distributions of voters are
    /// therefore equal values, whatever the names of the places. A nil place is unknown.
    package init<Place: Hashable>(_ rule: AcknowledgementRule, places: [Place?]) {
        var known: [Place] = []
        for case .some(let place) in places where !known.contains(place) { known.append(place) }
        self.init(
            rule,
            sites: places.map { place in
                place.flatMap { known.firstIndex(of: $0) }.map { SiteID(UInt8($0 + 1)) } ?? .unknown
            })
    }

    /// Whether the sites match a set of `count` voters.
    package func fits(voters count: Int) -> Bool {
        rule == .majority ? sites.isEmpty : sites.count == count
    }

    /// The smallest number of voters that remain outside any one site. Below two, the loss of one
    /// voter can stop all writes.
    package var leastElsewhere: Int {
        let known = sites.filter { $0 != .unknown }
        let most = known.map { site in known.count { $0 == site } }.max() ?? 0
        return known.count - most
    }

    /// Whether this rule lets writes continue after the loss of any one voter.
    package var standsLossOfOne: Bool { rule == .majority || leastElsewhere >= 2 }

    /// Layout: rule 1 · count 1 · site 1 each.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(rule.rawValue)
        writer.uint8(UInt8(sites.count))
        for site in sites { writer.identifier(site) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let rule = try AcknowledgementRule(from: &reader)
        let count = Int(try reader.uint8())
        guard count <= [Member].countMax else {
            throw .tooLong(field: "sites", count: count, bound: [Member].countMax)
        }
        guard rule != .majority || count == 0 else {
            throw .malformed("sites that no rule asks for")
        }
        var sites: [SiteID] = []
        for _ in 0..<count { sites.append(try reader.identifier(SiteID.self)) }
        self.init(rule, sites: sites)
    }
}

extension AcknowledgementRule {
    package init(from reader: inout ByteReader) throws(DecodingError) {
        let byte = try reader.uint8()
        guard let rule = AcknowledgementRule(rawValue: byte) else {
            throw .unknownKind(field: "acknowledgement rule", value: UInt64(byte))
        }
        self = rule
    }
}
