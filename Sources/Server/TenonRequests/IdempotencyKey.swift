import FoundationEssentials
package import TenonClient
package import TenonCore
import TenonSecurity
import TenonText

/// A UUID of version 7, which names the session of a write (Rule S3).
///
/// Source: RFC 9562, section 5.7.
package struct IdempotencyKey: Sendable {
    /// The largest distance by which a key may be ahead of the cluster's time. A key from the
    /// future could raise the session floor of a tablet, which would then refuse other clients.
    private static let leadMax = TimeSpan.seconds(1)

    /// The 32 hexadecimal digits, in lower case.
    private let digits: String
    private let time: WallTime

    /// Reads a UUID, with or without quotes and hyphens. Returns nil for another text.
    package init?(_ text: String) {
        let isQuoted = text.hasPrefix("\"") && text.hasSuffix("\"")
        guard let uuid = UUID(text: isQuoted ? text.dropFirst().dropLast() : text[...]) else {
            return nil
        }
        self.init(bits: uuid.bits)
    }

    /// Returns nil unless the bits are a UUID of version 7.
    package init?(bits: UInt128) {
        guard bits >> 76 & 0xF == 7 else { return nil }
        digits =
            hexadecimal(UInt64(bits >> 64), digits: 16)
            + hexadecimal(UInt64(truncatingIfNeeded: bits), digits: 16)
        time = WallTime(milliseconds: UInt64(bits >> 80))
    }

    /// Runs `attempt` with the session of `write`, which has the write's fingerprint.
    ///
    /// If the first request of the key came before cluster version 6, the tablet has stored its
    /// session without a fingerprint, and refuses. A second attempt in that form gets the outcome.
    package func run<Answer>(
        _ write: Operation, of principal: String, at now: WallTime,
        _ attempt: (Session) async throws(TenonError) -> Answer
    ) async throws(TenonError) -> Answer {
        let plain = try session(of: principal, at: now)
        var marked = plain
        let digest = Bytes(Command(operation: write).encoded()).sha256.array
        marked.sequence = WriteFingerprint(digest: Self.number(digest[..<8])).firstSequence
        for session in [marked, plain] {
            do throws(TenonError) {
                return try await attempt(session)
            } catch {
                switch error.keyConflict {
                case nil: throw error
                case .otherForm: continue
                case .otherWrite:
                    let remedy = ": give each write a new Idempotency-Key, and repeat it unchanged"
                    throw TenonError(.invalid, error.outcome, error.message + remedy)
                }
            }
        }
        throw TenonError(
            .sessionExpired, .unknown,
            "two requests with this Idempotency-Key met during an upgrade: read their keys")
    }

    /// Whether the key is too far ahead of the cluster's time.
    package func isAhead(of now: WallTime) -> Bool { time > now.later(by: Self.leadMax) }

    /// Returns the session without a fingerprint. Its client is derived from the principal, too. So
    /// no principal can read the outcome of another principal's write by repeating its key.
    package func session(of principal: String, at now: WallTime) throws(TenonError) -> Session {
        guard !isAhead(of: now) else {
            throw TenonError(
                .invalid, .notApplied,
                "the Idempotency-Key is ahead of the cluster's time, \(now.text): correct the "
                    + "client's clock")
        }
        let digest = Bytes("\(digits) \(principal)").sha256.array
        return Session(
            client: ClientID(high: Self.number(digest[..<8]), low: Self.number(digest[8..<16])),
            sequence: SequenceNumber(1), firstIssue: Timestamp(time),
            lowWaterMark: WriteFingerprint.mark)
    }

    private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
        bytes.reduce(0) { $0 << 8 | UInt64($1) }
    }
}

extension TenonError {
    /// The reason why a tablet has refused the idempotency key; nil for all other errors.
    fileprivate var keyConflict: WriteFingerprint.Conflict? {
        if case .keyConflict(let conflict) = reason { conflict } else { nil }
    }
}

extension JSONRequest.Work {
    /// The operation whose digest is the fingerprint of this work; nil for a read. All releases
    /// must derive the same operation, or a repetition at another node would be refused.
    package var write: Operation? {
        switch self {
        case .put(let key, let value, let condition):
            .put(key: key, value: value, condition: condition)
        case .putExpiring(let key, let value, let lifetime, let condition):
            .transaction(
                Transaction(
                    conditions: [KeyCondition(key: key, condition: condition)],
                    then: [.putExpiring(key: key, value: value, lifetime: lifetime)]))
        case .add(_, let spelt): spelt
        case .delete(let key, let condition): .delete(key: key, condition: condition)
        case .deleteRange(let from, let to): .deleteRange(from: from, to: to)
        case .transaction(_, _, let spelt): .transaction(spelt)
        case .get, .getWithLifetime, .getMany, .scan, .page, .snapshot, .refused: nil
        case .receipt, .table, .queue: nil
        }
    }

    /// Throws if the work is a write that an idempotency key could not protect.
    package func checkForIdempotencyKey() throws(TenonError) {
        guard case .table(let request) = self, request.commitsChanges else { return }
        throw TenonError(
            .invalid, .notApplied,
            "changeRecords takes no idempotency key: add \"within\":{}, and commit its answer with "
                + "a txn")
    }
}
