package import TenonCore
package import TenonPlacement
import TenonSecurity
import TenonText
import TenonWire

/// The loss that a drill of a deployed cluster has rehearsed.
///
/// The directory keeps only the name of a result. So the name states the place and the operator's
/// steps, as in `custom-lift-city-beijing`.
package struct DrilledLoss: Hashable, Sendable {
    /// The beginning of all names.
    private static let drill = "custom"

    let places: [FailureDomain]
    /// Whether the majorities had left the place before its loss.
    let isSwitchOver: Bool
    /// Whether writes continued only under a lifted acknowledgement rule.
    let isLifted: Bool

    package init(_ places: [FailureDomain], isSwitchOver: Bool = false, isLifted: Bool = false) {
        (self.places, self.isSwitchOver, self.isLifted) = (places, isSwitchOver, isLifted)
    }

    /// Returns the losses of each of the `places`, by the names of their results.
    static func byName(of places: [FailureDomain]) -> [String: Self] {
        let steps = [(false, false), (false, true), (true, false), (true, true)]
        let all = places.flatMap { place in
            steps.map { Self([place], isSwitchOver: $0, isLifted: $1) }
        }
        return Dictionary(all.map { ($0.name, $0) }) { one, _ in one }
    }

    /// The level of the largest place.
    package var level: FailureLevel { places.map(\.level).max() ?? .node }
    private var placesText: String { places.map(\.description).joined(separator: " and ") }

    /// The loss for people, as in `loss of city beijing with a lift`.
    package var text: String {
        "\(isSwitchOver ? "planned switch-over" : "loss") of \(placesText)"
            + (isLifted ? " with a lift" : "")
    }

    /// The loss in a table, as in `city shanghai (switch-over, lift)`.
    var cell: String {
        let steps = (isSwitchOver ? ["switch-over"] : []) + (isLifted ? ["lift"] : [])
        return placesText + (steps.isEmpty ? "" : " (\(steps.joined(separator: ", ")))")
    }

    private var name: String {
        let exact = places.map(\.name).joined(separator: " ")
        let simple = String(exact.prefix(64).map { Limits.isName(String($0)) ? $0 : "_" })
        // The digest separates places whose simple names are equal.
        let digest = simple == exact ? "" : "-\(Bytes(placesText).sha256.hexadecimalText.prefix(8))"
        let steps = (isSwitchOver ? "-switch-over" : "") + (isLifted ? "-lift" : "")
        let kind = places.allSatisfy(\.isHost) ? "host" : level.name
        return "\(Self.drill)\(steps)-\(kind)-\(simple)\(digest)"
    }

    /// Returns the name under which the cluster keeps the result.
    ///
    /// The directory deletes no record. If it fills up, new places share a record for each level:
    /// first those that pass, so that failures still find room.
    package func recordName(hasPassed: Bool, beside kept: [String]) -> String {
        let reserve = hasPassed ? DrillRecord.keptMax / 2 : FailureLevel.allCases.count
        return kept.contains(name) || kept.count + reserve < DrillRecord.keptMax
            ? name : "\(Self.drill)-\(level.name)"
    }
}
