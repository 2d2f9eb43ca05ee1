/// The result of a command, which is the same on every replica.
package enum Outcome: Hashable, Sendable {
    /// A put or a deleteRange took effect at `version`.
    case written(version: Timestamp)
    /// A delete took effect. `found` tells whether the key had a value.
    case deleted(version: Timestamp, found: Bool)
    /// The condition did not hold. `current` is the value of the key.
    case conditionFailed(current: StoredValue?)
    /// A transaction ran. `succeeded` tells whether its conditions held.
    case transaction(version: Timestamp, succeeded: Bool, results: [OperationResult])
    /// The first attempt was before the session floor. The tablet does not know whether the write
    /// ran before, and will never run the write (Rule S3).
    case sessionExpired
    /// A late copy of a write that the client has ended (Rule S3). This copy does not run, and an
    /// earlier copy may not have run either. No caller waits for this outcome.
    case duplicate
    /// A command that only leaders propose was applied.
    case upkeep(version: Timestamp)
    /// The command breaks a rule that replicas check when they apply the command.
    case refused(reason: String)
    /// The command did not run, and the tablet does not remember the command. Another copy may
    /// still run, in this tablet or in another tablet.
    case notRun(Obstacle)
    /// The tablet has voted yes for a transaction over tablets (Rule S10).
    indirect case voted(Vote)
    /// The tablet has voted no, because another participant did not want to wait for its vote.
    case declined
    /// The parts of a deleteRange that have run, as a normal list, and the version of the last part
    /// (Rule M4). Only session tables have this outcome: a client gets `written`.
    case rangesDeleted(version: Timestamp, [KeyInterval])

    /// The reason why a command did not run.
    package enum Obstacle: UInt8, Hashable, Sendable {
        /// A key lies outside the tablet. The node tells the client to ask the right tablet.
        case outsideTablet = 1
        /// The time of the client's first attempt is too far ahead of the tablet's time (Rule S3).
        case firstIssuedAhead = 2
        /// An open transaction locks a key of the command, or too many transactions are open.
        case locked = 3
    }
}

/// The result of one step of a transaction.
public enum OperationResult: Hashable, Sendable {
    /// The result of a `put`, an `adjust` or a `deleteRange`.
    case written
    /// The result of a `delete`: whether the key had a value.
    case deleted(found: Bool)
    /// The result of a `get`, which is nil if the key has no value. For an `add`, the new value.
    case value(StoredValue?)
    /// The condition of this step did not hold, so this step was skipped.
    case conditionFailed(current: StoredValue?)
}

extension Outcome {
    /// The longest reason, in bytes.
    private static let reasonBytesMax = 1_024

    /// Layout: kind 1 · body.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .written(let version):
            writer.uint8(1)
            writer.identifier(version)
        case .deleted(let version, let found):
            writer.uint8(2)
            writer.identifier(version)
            writer.flag(found)
        case .conditionFailed(let current):
            writer.uint8(3)
            current.encode(to: &writer)
        case .transaction(let version, let succeeded, let results):
            writer.uint8(4)
            writer.identifier(version)
            writer.flag(succeeded)
            writer.uint32(UInt32(results.count))
            for result in results { result.encode(to: &writer) }
        case .sessionExpired: writer.uint8(5)
        case .duplicate: writer.uint8(6)
        case .upkeep(let version):
            writer.uint8(7)
            writer.identifier(version)
        case .refused(let reason):
            writer.uint8(8)
            writer.lengthPrefixed(reason, cutAt: Outcome.reasonBytesMax)
        case .notRun(let obstacle):
            writer.uint8(9)
            writer.uint8(obstacle.rawValue)
        case .voted(let vote):
            writer.uint8(10)
            vote.encode(to: &writer)
        case .declined: writer.uint8(11)
        case .rangesDeleted(let version, let ranges):
            writer.uint8(12)
            writer.identifier(version)
            ranges.encodeScanned(to: &writer)
        }
    }

    package func encoded() -> Bytes {
        var writer = ByteWriter(capacity: 16)
        encode(to: &writer)
        return Bytes(writer.take())
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1: self = .written(version: try reader.identifier(Timestamp.self))
        case 2:
            let version = try reader.identifier(Timestamp.self)
            self = .deleted(version: version, found: try reader.flag("found"))
        case 3: self = .conditionFailed(current: try StoredValue?.decode(from: &reader))
        case 4:
            let version = try reader.identifier(Timestamp.self)
            let succeeded = try reader.flag("succeeded")
            let count = try reader.count(
                "results", itemBytes: 1, atMost: Limits.transactionOperationsMax)
            var results: [OperationResult] = []
            results.reserveCapacity(count)
            for _ in 0..<count { results.append(try OperationResult(from: &reader)) }
            self = .transaction(version: version, succeeded: succeeded, results: results)
        case 5: self = .sessionExpired
        case 6: self = .duplicate
        case 7: self = .upkeep(version: try reader.identifier(Timestamp.self))
        case 8:
            self = .refused(
                reason: try reader.lengthPrefixedText("reason", atMost: Outcome.reasonBytesMax))
        case 9:
            let byte = try reader.uint8()
            guard let obstacle = Obstacle(rawValue: byte) else {
                throw .unknownKind(field: "obstacle", value: UInt64(byte))
            }
            self = .notRun(obstacle)
        case 10: self = .voted(try Vote(from: &reader))
        case 11: self = .declined
        case 12:
            let version = try reader.identifier(Timestamp.self)
            self = .rangesDeleted(
                version: version, try reader.ranges(atMost: Limits.transactionRangesMax))
        default: throw .unknownKind(field: "outcome", value: UInt64(kind))
        }
    }
}

extension OperationResult {
    /// The value that the result returns to the client; nil if there is none.
    package var storedValue: StoredValue? {
        switch self {
        case .value(let value), .conditionFailed(let value): value
        case .written, .deleted: nil
        }
    }

    /// Returns the result with `change` applied to its value.
    package func mapValue(_ change: (StoredValue) -> StoredValue) -> OperationResult {
        switch self {
        case .value(let value): .value(value.map(change))
        case .conditionFailed(let current): .conditionFailed(current: current.map(change))
        case .written, .deleted: self
        }
    }

    /// Layout: kind 1 · body.
    package func encode(to writer: inout ByteWriter) {
        switch self {
        case .written: writer.uint8(1)
        case .deleted(let found):
            writer.uint8(2)
            writer.flag(found)
        case .value(let value):
            writer.uint8(3)
            value.encode(to: &writer)
        case .conditionFailed(let current):
            writer.uint8(4)
            current.encode(to: &writer)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let kind = try reader.uint8()
        switch kind {
        case 1: self = .written
        case 2: self = .deleted(found: try reader.flag("found"))
        case 3: self = .value(try StoredValue?.decode(from: &reader))
        case 4: self = .conditionFailed(current: try StoredValue?.decode(from: &reader))
        default: throw .unknownKind(field: "result", value: UInt64(kind))
        }
    }
}
