package import TenonCore

extension KeyspaceOptions.Tag {
    /// In an order, any value lifts the acknowledgement rule. In a record, the value is
    /// ``Directory/Keyspace/lift``.
    package static let lift = Self(20)
}

extension KeyspaceSettings {
    /// The order that lifts the acknowledgement rule of a keyspace (Rule C13).
    package static var lift: KeyspaceSettings {
        var settings = KeyspaceSettings()
        settings.options[number: .lift] = 1
        return settings
    }
}

extension Directory.Keyspace {
    /// The number of the configuration with which each tablet drops its acknowledgement rule; nil
    /// unless an operator has lifted the rule (Rule C13). The policy keeps the rule meanwhile.
    package var lift: Generation? {
        get { options[number: .lift].map { Generation($0) } }
        set { options[number: .lift] = newValue?.rawValue }
    }
}

extension Directory {
    /// This leaves space for other warnings in the status of a node.
    private static let ruleWarningsMax = 4

    /// The tablets that have not reported the lift of their keyspace yet.
    package var pendingLifts: [(tablet: TabletID, number: Generation)] {
        keyspaces.flatMap { keyspace -> [(TabletID, Generation)] in
            guard let number = keyspace.lift, !keyspace.isDropped else { return [] }
            return tablets(of: keyspace.id).filter { $0.configuration < number }
                .map { ($0.id, number) }
        }
    }

    /// Returns the tablets that do not commit by the rule that their keyspace has now.
    package func tabletsWithOtherRule(in keyspace: Keyspace) -> [TabletDescriptor] {
        tablets(of: keyspace.id).filter { tablet in
            let rule = tablet.acknowledgement.rule
            if let lift = keyspace.lift { return tablet.configuration < lift || rule != .majority }
            // A joint configuration reports the stricter of its two rules.
            return rule != keyspace.policy.acknowledgement || tablet.isJoint && rule != .majority
        }
    }

    /// Warnings about the first keyspaces whose writes need fewer sites than their policies ask for.
    package var acknowledgementWarnings: [String] {
        let strict = keyspaces.filter { $0.policy.acknowledgement != .majority && !$0.isDropped }
        return Array(strict.compactMap(acknowledgementWarning).prefix(Self.ruleWarningsMax))
    }

    private func acknowledgementWarning(of keyspace: Keyspace) -> String? {
        let (name, rule) = (keyspace.name, keyspace.policy.acknowledgement)
        let danger = "so the loss of one \(rule.name) can lose acknowledged writes"
        guard keyspace.lift == nil else {
            return "keyspace \(name): --ack \(rule.name) is LIFTED, \(danger). When both sites "
                + "answer, run `tenon keyspace alter \(name) --ack \(rule.name)`"
        }
        let isWeaker = tabletsWithOtherRule(in: keyspace).contains {
            !$0.voters.isEmpty && $0.acknowledgement.rule.rawValue < rule.rawValue
        }
        guard isWeaker else { return nil }
        return "keyspace \(name): --ack \(rule.name) is not in force yet, \(danger). "
            + "See `tenon explain \(name)`"
    }
}
