package import TenonCore

/// A prepare whose steps only adjust numbers, like each part of a transfer (Rule S14).
///
/// Its shares stand for all its steps, so it needs neither an `Operation` nor a plan. The type is
/// only a shortcut: for every other prepare, the caller decodes a `Prepare`.
package struct AdjustingPrepare {
    package let header: TransactionHeader
    let shares: ShareList
    /// The encoded places of the steps.
    private let places: Bytes

    /// The results of a single step with the place 0 or 1, which all transfers share.
    private static let transferResults = (0...1).map { [Vote.Result(place: $0, result: .written)] }

    package var locks: LockRequest { LockRequest(adjusting: shares) }

    /// The results of the steps if all of them succeed.
    var results: [Vote.Result] {
        var (reader, only) = (ByteReader(places), ByteReader(places))
        if places.count == 2, let place = try? only.uint16(), place < Self.transferResults.count {
            return Self.transferResults[Int(place)]
        }
        var results: [Vote.Result] = []
        while !reader.isAtEnd, let place = try? reader.uint16() {
            results.append(Vote.Result(place: place, result: .written))
        }
        return results
    }

    /// Returns the facts for the proposal; nil without a step, or with a key outside `bounds`.
    func check(_ command: CommandHeader, in bounds: KeyInterval) -> CheckedCommand? {
        guard !shares.isEmpty, shares.allSatisfy({ bounds.contains($0.key) }) else { return nil }
        return CheckedCommand(
            session: command.session, keysRead: shares.map { KeyRead($0.key, for: .answer) },
            participants: Array(header.participants))
    }

    /// Decodes the unread bytes of `body`. Returns nil for any other command, and for damage.
    package static func read(_ body: ByteReader, after header: CommandHeader) -> Self? {
        guard header.kind == .prepare, let session = header.session else { return nil }
        var reader = body
        return try? read(from: &reader, session)
    }

    private static func read(from reader: inout ByteReader, _ session: Session)
        throws(DecodingError) -> Self?
    {
        let age = try reader.identifier(Timestamp.self)
        let participants = try Participants(from: &reader)
        // This number counts the conditions, or announces scanned ranges.
        guard try reader.uint32() == 0 else { return nil }
        let count = try reader.count("steps", itemBytes: 5, atMost: Limits.transactionOperationsMax)
        var shares: ShareList = []
        for _ in 0..<count {
            guard try reader.uint8() == CommandKind.adjust.rawValue else { return nil }
            shares.append(.of(try Addition(from: &reader, mayExpire: false)))
        }
        guard try reader.uint32() == 0, reader.remaining == 2 * count else { return nil }
        shares.join()
        return AdjustingPrepare(
            header: TransactionHeader(session, age: age, participants: participants),
            shares: shares, places: reader.rest())
    }
}
