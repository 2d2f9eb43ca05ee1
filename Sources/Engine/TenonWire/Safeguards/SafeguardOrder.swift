package import TenonCore

/// A change of the ``Safeguards``. It may be repeated.
package enum SafeguardOrder: Hashable, Sendable {
    /// Sets the lifetime of later values whose writes name none; nil removes it.
    case setDefaultLifetime(keyspace: String, TimeSpan?)
    case hold(keyspace: String, name: String)
    case release(keyspace: String, name: String)
    case requireSignatures(keyspace: String, Bool)
    /// Names the persons of the two-person rule. An empty list switches the rule off.
    case setPersons([String])
    /// Approves an action in the sender's name, for a time.
    case approve(GuardedAction, TimeSpan)
    /// Deletes all approvals of an action.
    case withdraw(GuardedAction)
    /// Extends the two-person rule to `deleteRange` or `export` in a keyspace, or to `prune`.
    case cover(GuardedAction.Kind, keyspace: String)
    /// Switches the two-person rule off in the name of ``BreakGlass/principal``.
    case breakGlass(reason: String)
}

extension SafeguardOrder: WireValue {
    /// Layout: kind 1 · associated values in the order of the case.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .setDefaultLifetime(let keyspace, let lifetime):
            writer.uint8(1)
            writer.lengthPrefixed(keyspace)
            writer.optional(lifetime: lifetime)
        case .hold(let keyspace, let name):
            writer.uint8(2)
            writer.lengthPrefixed(keyspace)
            writer.lengthPrefixed(name)
        case .release(let keyspace, let name):
            writer.uint8(3)
            writer.lengthPrefixed(keyspace)
            writer.lengthPrefixed(name)
        case .requireSignatures(let keyspace, let isRequired):
            writer.uint8(4)
            writer.lengthPrefixed(keyspace)
            writer.flag(isRequired)
        case .setPersons(let persons):
            writer.uint8(5)
            writer.list(persons)
        case .approve(let action, let span):
            writer.uint8(6)
            action.encode(to: &writer)
            writer.uint64(UInt64(span.wholeMilliseconds))
        case .withdraw(let action):
            writer.uint8(7)
            action.encode(to: &writer)
        case .cover(let kind, let keyspace):
            writer.uint8(8)
            writer.uint8(kind.rawValue)
            keyspace.encode(to: &writer)
        case .breakGlass(let reason):
            writer.uint8(9)
            reason.encode(to: &writer)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1:
            self = .setDefaultLifetime(
                keyspace: try reader.name(), try reader.flag("lifetime") ? reader.lifetime() : nil)
        case 2: self = .hold(keyspace: try reader.name(), name: try reader.name())
        case 3: self = .release(keyspace: try reader.name(), name: try reader.name())
        case 4:
            self = .requireSignatures(keyspace: try reader.name(), try reader.flag("signatures"))
        case 5: self = .setPersons(try reader.list("persons", atMost: Safeguards.personsMax))
        case 6: self = .approve(try GuardedAction(from: &reader), try reader.lifetime())
        case 7: self = .withdraw(try GuardedAction(from: &reader))
        case 8: self = .cover(try reader.choice("action"), keyspace: try reader.name())
        case 9: self = .breakGlass(reason: try String(from: &reader))
        default: throw .unknownKind(field: "safeguard order", value: UInt64(kind))
        }
    }
}
