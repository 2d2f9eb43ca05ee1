package import TenonCore

/// The rights of one principal at one time, prepared so that a check is a binary search.
package struct Rights: Sendable {
    /// A prefix that a verb may use in a keyspace.
    private struct Span {
        /// The keyspace and the verb as one number; see ``group(_:_:)``.
        var group: UInt64
        var prefix: Bytes
    }

    /// The principal's duties, in the order of the grants.
    package private(set) var duties: [Duty] = []
    /// The rules in force, each with the name of its role.
    package private(set) var rules: [(role: String, rule: AccessRule)] = []
    /// The next end date of a grant or a rule. From then on, this value is out of date.
    package private(set) var validUntil = WallTime.never
    /// Sorted by group and prefix. No prefix begins with another prefix of its group.
    private var spans: [Span] = []
    /// One bit for each verb that the principal may use on all keys of all keyspaces.
    private var verbsEverywhere: UInt8 = 0

    /// Creates a value without any right.
    package init() {}

    /// Collects the rights that `principal` has at `time`.
    package init(of principal: String, in all: AccessRules, at time: WallTime) {
        for grant in all.grants where grant.principal == principal && time < grant.until {
            validUntil = min(validUntil, grant.until)
            if let duty = Duty(rawValue: grant.role) { duties.append(duty) }
            for rule in all.role(named: grant.role)?.rules ?? [] where time < rule.until {
                validUntil = min(validUntil, rule.until)
                rules.append((grant.role, rule))
            }
        }
        prepareSearch()
    }

    private mutating func prepareSearch() {
        var all: [Span] = []
        for (_, rule) in rules {
            for verb in Verb.allCases where rule.permits(verb) {
                all.append(Span(group: Rights.group(rule.keyspace, verb), prefix: rule.prefix))
                if rule.keyspace == nil, rule.prefix.isEmpty {
                    verbsEverywhere |= 1 << verb.rawValue
                }
            }
        }
        for span in all.sorted(by: { ($0.group, $0.prefix) < ($1.group, $1.prefix) }) {
            if let last = spans.last, last.group == span.group,
                span.prefix.starts(with: last.prefix)
            {
                continue
            }
            spans.append(span)
        }
    }

    private static func group(_ keyspace: KeyspaceID?, _ verb: Verb) -> UInt64 {
        UInt64(keyspace?.rawValue ?? 0) << 8 | UInt64(verb.rawValue)
    }

    /// Whether the principal has neither a duty nor a rule.
    package var isEmpty: Bool { duties.isEmpty && rules.isEmpty }

    /// Whether the principal may use every verb on all keys of all keyspaces of users.
    package var allowsAllData: Bool { verbsEverywhere == 0b1111 }

    /// Whether the principal may use `verb` on all keys of all keyspaces of users.
    package func allowsEverywhere(_ verb: Verb) -> Bool {
        verbsEverywhere & 1 << verb.rawValue != 0
    }

    /// Whether the principal may use `verb` on a key.
    ///
    /// - Complexity: O(log rules), without an allocation.
    package func allows(_ verb: Verb, _ key: Bytes, in keyspace: KeyspaceID) -> Bool {
        guard !keyspace.isSystem else { return false }
        return allowsEverywhere(verb) || span(Rights.group(keyspace, verb), holding: key) != nil
            || span(Rights.group(nil, verb), holding: key) != nil
    }

    /// Whether a single rule allows `verb` on all keys from `lower` up to `upper`.
    package func allows(_ verb: Verb, from lower: Bytes, to upper: Bytes?, in keyspace: KeyspaceID)
        -> Bool
    {
        guard !keyspace.isSystem else { return false }
        return [keyspace, nil].contains { keyspace in
            span(Rights.group(keyspace, verb), holding: lower).map {
                spans[$0].prefix.isPrefix(ofKeysFrom: lower, to: upper)
            } ?? false
        }
    }

    /// Returns the most items per hour that a rule allows for a scan of these keys; nil if there is
    /// no limit.
    package func scanLimit(from lower: Bytes, to upper: Bytes?, in keyspace: KeyspaceID) -> UInt64?
    {
        if allows(.export, from: lower, to: upper, in: keyspace) { return nil }
        let covering = rules.lazy.map(\.rule).filter {
            $0.permits(.scan) && $0.concerns(keyspace)
                && $0.prefix.isPrefix(ofKeysFrom: lower, to: upper)
        }
        return covering.map(\.scanItemsPerHour).max() ?? 0
    }

    /// Returns the index of the span that contains `key`. Only the last span at or before the key
    /// can contain it, because the spans of a group do not overlap.
    private func span(_ group: UInt64, holding key: Bytes) -> Int? {
        var (low, high) = (0, spans.count)
        while low < high {
            let middle = (low + high) / 2
            let other = spans[middle].group
            if other < group || other == group && !(key < spans[middle].prefix) {
                low = middle + 1
            } else {
                high = middle
            }
        }
        guard low > 0, spans[low - 1].group == group, key.starts(with: spans[low - 1].prefix) else {
            return nil
        }
        return low - 1
    }
}

extension Bytes {
    /// Whether all keys from `lower` up to `upper` begin with these bytes.
    fileprivate func isPrefix(ofKeysFrom lower: Bytes, to upper: Bytes?) -> Bool {
        guard lower.starts(with: self) else { return false }
        guard let end = prefixSuccessor else { return true }
        return upper.map { $0 <= end } ?? false
    }
}
