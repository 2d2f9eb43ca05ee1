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

        /// The name on the command line.
        package var name: String {
            switch self {
            case .drop: "drop"
            case .destroy: "destroy"
            case .release: "release"
            case .trim: "trim"
            case .exportKey: "export-key"
            case .switchOff: "off"
            }
        }

        /// The meanings of the action's arguments.
        package var parameters: [String] {
            switch self {
            case .drop, .destroy: ["KEYSPACE"]
            case .release: ["KEYSPACE", "HOLD"]
            case .trim: ["RECORD"]
            case .exportKey, .switchOff: []
            }
        }
    }

    package let kind: Kind
    /// One name or number for each of the kind's parameters.
    package let arguments: [String]

    package init(_ kind: Kind, _ arguments: String...) { self.init(kind, arguments: arguments) }

    package init(_ kind: Kind, arguments: [String]) {
        precondition(
            arguments.count == kind.parameters.count, "\(arguments) for \(kind.parameters)")
        (self.kind, self.arguments) = (kind, arguments)
    }

    /// The name of the keyspace that the action concerns; nil if there is none.
    package var keyspace: String? { kind == .trim ? nil : arguments.first }

    /// The action as `tenon approval give` takes it.
    package var description: String { ([kind.name] + arguments).joined(separator: " ") }

    /// Layout: kind 1 · arguments.
    package func encode(to writer: inout ByteWriter) {
        writer.uint8(kind.rawValue)
        for argument in arguments { writer.lengthPrefixed(argument) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind: Kind = try reader.choice("action")
        var arguments: [String] = []
        for _ in kind.parameters { arguments.append(try reader.name()) }
        self.init(kind, arguments: arguments)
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
        guard case .client(let name) = credential.holder, credential.token == nil,
            !credential.isInsecure, persons.contains(name)
        else {
            throw Refusal(
                .denied,
                "the two-person rule is on: act with the certificate of one of its persons, and "
                    + "without a token; see `tenon approval list`")
        }
        return name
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
                    + "`tenon approval give \(action)`")
        }
        return found
    }
}
