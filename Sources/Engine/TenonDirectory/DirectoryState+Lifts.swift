import TenonCore
import TenonWire

/// Orders that lift the acknowledgement rule of a keyspace, and that bring it back (Rule C13).
extension DirectoryState {
    /// The distance of a lift's number from the recorded configurations. A tablet can be a few
    /// configurations ahead of its record.
    private static let liftGap: UInt64 = 256

    /// Lets the tablets of a keyspace commit by a plain majority, without the other site's consent.
    func liftRule(of name: String, _ change: inout DirectoryChange) throws(Refusal) {
        var keyspace = try keyspace(named: name)
        guard !keyspace.isDropped else { throw invalid("\(name) is being dropped") }
        let tablets = directory.tablets.filter { $0.keyspace == keyspace.id }
        // An ordinary change to a plain majority may wait for the other site.
        let rules =
            [keyspace.policy.acknowledgement]
            + tablets.flatMap { [$0.acknowledgement.rule, $0.targetAcknowledgement.rule] }
        guard let rule = rules.first(where: { $0 != .majority }) else {
            throw invalid("\(name) has --ack majority, so there is no rule to lift")
        }
        let highest = (tablets.map(\.configuration) + [keyspace.lift ?? .first]).max() ?? .first
        keyspace.policy.acknowledgement = rule
        keyspace.lift = Generation(highest.rawValue + Self.liftGap)
        change.put(keyspace)
    }

    /// Checks that the tablets of a keyspace can change to `rule` by ordinary steps, which also
    /// ends a lift.
    func requireChange(
        of keyspace: Directory.Keyspace, to rule: AcknowledgementRule, isAlive: (NodeID) -> Bool
    ) throws(Refusal) {
        let name = keyspace.name
        for tablet in directory.tablets where tablet.keyspace == keyspace.id {
            // A leader with an old copy of the directory could lift the restored rule.
            if let lift = keyspace.lift, tablet.configuration < lift, !isPlanted(.liftEndsEarly) {
                throw invalid(
                    "tablet \(tablet.id) has not confirmed the lift yet: see `tenon explain \(name)`"
                        + ", and try again when the tablet has a leader")
            }
            let current = tablet.acknowledgement.rule
            if current != rule, lacksSecondSite(tablet, under: current, isAlive) {
                throw invalid(
                    "no second \(current.name) answers for tablet \(tablet.id), and must agree to "
                        + "the change: to write without it, run `tenon keyspace alter \(name) "
                        + "--ack majority --force`")
            }
            if keyspace.lift != nil, lacksSecondSite(tablet, under: rule, isAlive) {
                throw invalid(
                    "no second \(rule.name) answers for tablet \(tablet.id), so writes would stop: "
                        + "try again when `tenon status` shows both sites")
            }
        }
    }

    private func lacksSecondSite(
        _ tablet: TabletDescriptor, under rule: AcknowledgementRule, _ isAlive: (NodeID) -> Bool
    ) -> Bool {
        guard rule != .majority else { return false }
        let levels = rule == .dc ? ["city", "dc"] : ["city"]
        let sites = tablet.voters.withData.filter { isAlive($0.node) }.map { voter in
            let locality = directory.node(voter.node).flatMap {
                try? Locality(parsing: $0.locality)
            }
            return levels.map { locality?.name(at: $0) }
        }
        return Set(sites).count { $0.last != .some(nil) } < 2
    }
}
