package import TenonCore

/// An action that needs two persons while the two-person rule is on (Rule H2).
package struct GuardedAction: Hashable, Sendable, WireValue, CustomStringConvertible {
    package enum Kind: UInt8, CaseIterable, Sendable {
        case drop = 1
        case destroy = 2
        case release = 3
        case trim = 4
        case exportKey = 5
        case switchOff = 6
        /// Lets a principal fetch the keys of backups. An agent is no person, so two persons approve.
        case backup = 7
        /// Lifts the acknowledgement rule of a keyspace (Rule C13).
        case lift = 20
        case deleteRange = 10
        /// Any read of a range: a scan, a watch or a backup.
        case export = 11
        /// Lets a program delete and read ranges of a keyspace.
        case exempt = 12
        /// Lets agents remove the rounds of backups that are older than a time.
        case prune = 13
        /// Reverts commits (Rule B7). Only from ``ClusterVersion/safeDefaults`` on.
        case undo = 14
        /// Promotes a standby, or ends a pair (Rule B8). From the same version on.
        case promote = 15

        /// The name on the command line.
        package var name: String {
            switch self {
            case .drop: "drop"
            case .destroy: "destroy"
            case .release: "release"
            case .trim: "trim"
            case .exportKey: "export-key"
            case .switchOff: "off"
            case .backup: "backup"
            case .lift: "lift"
            case .deleteRange: "delete-range"
            case .export: "export"
            case .exempt: "exempt"
            case .prune: "prune"
            case .undo: "undo"
            case .promote: "promote"
            }
        }

        /// The meanings of the action's arguments.
        package var parameters: [String] {
            switch self {
            case .drop, .destroy, .lift, .undo: ["KEYSPACE"]
            case .release: ["KEYSPACE", "HOLD"]
            case .trim: ["RECORD"]
            case .backup: ["PRINCIPAL"]
            case .deleteRange, .export: ["KEYSPACE"]
            case .exempt: ["KEYSPACE", "PRINCIPAL"]
            case .prune: ["KEEP"]
            case .exportKey, .switchOff, .promote: []
            }
        }

        package var endsKeyspace: Bool { self == .drop || self == .destroy }

        /// Whether the nodes check the approval at each request for data.
        package var concernsData: Bool {
            self == .deleteRange || self == .export || self == .exempt
        }

        /// Whether the action has a ``GuardedAction/number``.
        package var isNumbered: Bool { endsKeyspace || concernsData }

        /// Whether a program takes the action, so that two persons approve it until a withdrawal.
        package var isStanding: Bool { self == .backup || self == .exempt || self == .prune }

        /// Whether approvals of the action are stored in the later part of ``Safeguards``.
        var isInLaterPart: Bool { rawValue > Kind.backup.rawValue }
    }

    package let kind: Kind
    /// One name or number for each of the kind's parameters.
    package let arguments: [String]
    /// The keyspace of the action, because a name can pass to a later keyspace. In an order,
    /// nil stands for the keyspace that has the name now.
    package private(set) var number: KeyspaceID?

    package init(_ kind: Kind, _ arguments: String...) { self.init(kind, arguments: arguments) }

    package init(_ kind: Kind, arguments: [String]) {
        precondition(
            arguments.count == kind.parameters.count, "\(arguments) for \(kind.parameters)")
        (self.kind, self.arguments) = (kind, arguments)
    }

    /// The name of the keyspace that the action concerns; nil if there is none.
    package var keyspace: String? { kind.parameters.first == "KEYSPACE" ? arguments.first : nil }

    /// Returns the action with this ``number``, if it needs one and has none yet.
    package func bound(to id: KeyspaceID?) -> GuardedAction {
        var copy = self
        if kind.isNumbered, !isPlanted(.approvalFitsNamesake) { copy.number = number ?? id }
        return copy
    }

    /// Whether `other` is this action. Without a ``number``, all keyspaces of the name match.
    package func covers(_ other: GuardedAction) -> Bool { bound(to: other.number) == other }

    /// The action as `tenon approval give` takes it.
    package var description: String {
        let words = ([kind.name] + arguments).joined(separator: " ")
        return number.map { "\(words) --number \($0)" } ?? words
    }

    /// Layout: kind 1 · arguments · (flag 1, number 4) if the kind is numbered.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(kind.rawValue)
        for argument in arguments { writer.lengthPrefixed(argument) }
        guard kind.isNumbered else { return }
        writer.flag(number != nil)
        if let number { writer.identifier(number) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind: Kind = try reader.choice("action")
        var arguments: [String] = []
        for _ in kind.parameters { arguments.append(try reader.name()) }
        self.init(kind, arguments: arguments)
        if kind.isNumbered, try reader.flag("number") {
            number = try reader.identifier(KeyspaceID.self)
        }
    }
}

/// The consent of one person to one action, which another person may then take once.
package struct Approval: Hashable, Sendable, WireValue {
    package var action: GuardedAction
    package var person: String
    /// The first moment at which the approval no longer counts.
    package var until: WallTime

    /// The longest time for which an approval counts.
    package static let lifetimeMax = TimeSpan.days(7)

    package init(_ action: GuardedAction, by person: String, until: WallTime) {
        self.action = action
        self.person = person
        self.until = until
    }

    /// Whether this is one of the two approvals of an agent, which count until their withdrawal.
    package var isStanding: Bool { until == .never }

    /// Layout: action · person · until 8.
    package func encode(to writer: inout ByteWriter) {
        action.encode(to: &writer)
        writer.lengthPrefixed(person)
        writer.time(until)
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        action = try GuardedAction(from: &reader)
        person = try reader.name()
        until = try reader.time()
    }
}

extension Safeguards {
    /// Returns the name under which a credential counts for the two-person rule.
    ///
    /// Only a certificate counts: the role `security` can create a token for any name.
    package func person(of credential: Credential) throws(Refusal) -> String {
        guard let name = credential.certifiedName, persons.contains(name)
        else {
            throw Refusal(
                .denied,
                "the two-person rule is on: act with the certificate of one of its persons, and "
                    + "without a token; see `tenon approval list`")
        }
        return name
    }

    /// Whether the two-person rule lets a credential fetch the keys of backups. As for persons,
    /// only a certificate counts.
    package func admitsAgent(_ credential: Credential) -> Bool {
        guard !persons.isEmpty else { return true }
        guard let name = credential.certifiedName
        else { return false }
        return approvals.contains {
            $0.action == GuardedAction(.backup, name)
                && ($0.isStanding || isPlanted(.agentApprovedByOne))
        }
    }

    /// Returns the approval that lets `actor` take an action; nil if the rule is off.
    ///
    /// - Throws: `denied` if the action needs an approval, and has none.
    package func approval(of action: GuardedAction, for actor: Credential, at time: WallTime)
        throws(Refusal) -> Approval?
    {
        guard !persons.isEmpty else { return nil }
        let name = try person(of: actor)
        let found = approvals.first {
            $0.action == action && time < $0.until
                && ($0.person != name || isPlanted(.ownApprovalCounts))
        }
        guard let found else {
            throw Refusal(
                .denied,
                "the two-person rule is on: a person other than \(name) must first run "
                    + "`tenon approval give \(action)`; if nobody is left, see `tenon approval "
                    + "break-glass`")
        }
        return found
    }
}
