internal import TenonCore

extension Check {
    /// In the order of versions, a transfer succeeds exactly if it keeps its bounds (Rule S14).
    package static let boundsKept = Check("balances keep their bounds")
    /// Each balance that a client sees is the sum of the transfers up to its version (Rule S14).
    package static let sumsExact = Check("balances are the sums of their transfers")
}

/// Replays the transfers of a ``PaydayWorkload`` in the order of their versions, and compares the
/// balances with all answers.
struct PaydayBooks {
    /// A transaction that has run. Its additions have different keys.
    struct Transfer {
        let additions: [Addition]
        let sentAt: Instant
        /// Nil if only the receipt shows the outcome.
        var answeredAt: Instant?
        var version = Timestamp.zero
        var succeeded = true
    }

    struct Read {
        let key: Bytes
        let value: StoredValue?
        let version: Timestamp
        /// The start of a linearizable read; nil for a stale read.
        let sentAt: Instant?
    }

    var transfers: [Transfer] = []
    var reads: [Read] = []
    var watches: [(key: Bytes, after: Timestamp, batch: ChangeBatch)] = []

    func failures() -> [CheckFailure] {
        var found: [CheckFailure] = []
        var values: [Bytes: [StoredValue]] = [:]
        var writers: [Bytes: [Transfer]] = [:]
        for transfer in transfers.sorted(by: { $0.version < $1.version }) {
            let sums = transfer.additions.compactMap { $0.sum(with: values[$0.key]?.last) }
            guard transfer.succeeded == (sums.count == transfer.additions.count) else {
                let before = transfer.additions.map { values[$0.key]?.last?.bytes ?? "0" }
                return [CheckFailure(.boundsKept, "\(transfer) finds the balances \(before)")]
            }
            for (key, sum) in zip(transfer.additions.map(\.key), sums) where transfer.succeeded {
                if values[key]?.last?.version == transfer.version { values[key]?.removeLast() }
                values[key, default: []].append(StoredValue(bytes: sum, version: transfer.version))
                writers[key, default: []].append(transfer)
            }
        }
        for read in reads {
            let expected = values[read.key]?.last { $0.version <= read.version }
            if read.value != expected {
                found.append(CheckFailure(.sumsExact, "\(read) lacks \(expected?.bytes ?? "nil")"))
            } else if let missed = PaydayBooks.missed(by: read, of: writers[read.key] ?? []) {
                found.append(CheckFailure(.linearizability, "\(read) misses \(missed)"))
            }
        }
        for (key, after, batch) in watches {
            let expected = (values[key] ?? [])
                .filter { $0.version > after && $0.version <= batch.through }
                .map { VersionedChange(.put(key: key, value: $0.bytes), at: $0.version) }
            guard batch.changes != expected else { continue }
            found.append(CheckFailure(.sumsExact, "a watch reports \(batch), not \(expected)"))
        }
        return Array(found.prefix(1))
    }

    /// Returns a transfer that `read` lacks, although it had ended before the start of the read, or
    /// of a transfer that the read has.
    private static func missed(by read: Read, of ordered: [Transfer]) -> Transfer? {
        guard let sentAt = read.sentAt else { return nil }
        let start = ordered.lazy.filter { $0.version <= read.version }.map(\.sentAt).reduce(
            sentAt, max)
        return ordered.first { $0.version > read.version && ($0.answeredAt ?? start) < start }
    }
}
