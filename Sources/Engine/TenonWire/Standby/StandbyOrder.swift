package import TenonCore

/// A change of the ``Pairing`` or of the ``StandbyProgress``. Only from
/// ``ClusterVersion/safeDefaults`` on.
package enum StandbyOrder: Hashable, Sendable {
    /// Begins a pair, or changes its endpoints, its follower and its key.
    case pair(Pairing)
    /// Ends the pair. The cluster then takes writes on its own.
    case unpair
    /// Takes a step, if the pairing still has this stamp.
    case step(Pairing.Step, from: Timestamp)
    /// Records the report of the follower process with this number.
    case report(StandbyProgress, run: UInt32)
    case wish(StandbyProgress.Wishes)
    /// Takes over the primary's rights and safeguards, with the numbers of the standby's keyspaces.
    case mirror(AccessRules, run: UInt32)

    /// The words for the audit log.
    package var auditText: (verb: String, detail: String) {
        switch self {
        case .pair(let pairing):
            (
                "standby create",
                "\(pairing.role.name) beside \(pairing.partner), follower \(pairing.follower), "
                    + "key \(pairing.recipient?.fingerprint ?? "none")"
            )
        case .unpair: ("standby remove", "")
        case .step(let step, _): ("standby role", step.name)
        case .report(let progress, _): ("standby run", progress.host)
        case .wish(let wishes): ("standby wish", wishes.until.map { "until \($0)" } ?? "")
        case .mirror(let rules, _): ("standby rules", "version \(rules.version) of the primary")
        }
    }
}

extension StandbyOrder: WireValue {
    /// Layout: kind 1 · associated values in the order of the case.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .pair(let pairing):
            writer.uint8(1)
            pairing.encode(to: &writer)
        case .unpair: writer.uint8(2)
        case .step(let step, let stamp):
            writer.uint8(3)
            step.encode(to: &writer)
            writer.identifier(stamp)
        case .report(let progress, let run):
            writer.uint8(4)
            progress.encode(to: &writer)
            writer.uint32(run)
        case .wish(let wishes):
            writer.uint8(5)
            wishes.encode(to: &writer)
        case .mirror(let rules, let run):
            writer.uint8(6)
            rules.encode(to: &writer)
            writer.uint32(run)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        switch try reader.uint8() {
        case 1: self = .pair(try Pairing(from: &reader))
        case 2: self = .unpair
        case 3: self = .step(try Pairing.Step(from: &reader), from: try reader.version())
        case 4: self = .report(try StandbyProgress(from: &reader), run: try reader.uint32())
        case 5: self = .wish(try StandbyProgress.Wishes(from: &reader))
        case 6: self = .mirror(try AccessRules(from: &reader), run: try reader.uint32())
        case let kind: throw .unknownKind(field: "standby order", value: UInt64(kind))
        }
    }
}
