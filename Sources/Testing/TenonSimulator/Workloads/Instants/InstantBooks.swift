internal import TenonCore

extension Check {
    /// A read over tablets sees whole transactions. Unless it is stale, it also sees all
    /// acknowledged writes, and no write without its causes (Rule S16).
    package static let oneInstant = Check("reads see one instant")
}

/// The writes of an ``InstantWorkload``, and their comparison with each read.
///
/// Versions are compared only within one key. All other orders come from the simulation's time.
struct InstantBooks {
    struct Write {
        var keys: [Bytes]
        var sentAt: Instant
        /// Nil without a known commit.
        var commit: (version: Timestamp, acknowledgedAt: Instant)?
    }

    /// The result of a read.
    struct Sight {
        var reader: String
        var keys: [Bytes]
        var values: [Bytes: StoredValue] = [:]
        var beganAt: Instant
        /// The age that the reader accepts; zero if it is not stale, and nil for any age.
        var ageMax: TimeSpan?

        func lacks(_ write: Write, at version: Timestamp) -> Bool {
            write.keys.contains { keys.contains($0) && values[$0]?.version ?? .zero < version }
        }
    }

    /// The keys between which transfers move money. All begin with zero.
    let accounts: [Bytes]
    /// A write that is no transfer stores its index in each of its keys.
    var writes: [Write] = []

    func violation(in sight: Sight) -> String? {
        let seen: [(number: Int, version: Timestamp)] = sight.keys.compactMap { key in
            guard !accounts.contains(key), let value = sight.values[key] else { return nil }
            return (value.bytes.amount, value.version)
        }
        let text = halfWrite(in: sight, seen) ?? missedWrite(in: sight, seen.map(\.number))
        return text.map { "a \(sight.reader) from \(sight.beganAt) \($0)" }
    }

    private func halfWrite(in sight: Sight, _ seen: [(number: Int, version: Timestamp)]) -> String?
    {
        if let torn = seen.first(where: { sight.lacks(writes[$0.number], at: $0.version) }) {
            return "has only a part of \(writes[torn.number])"
        }
        let amounts = accounts.map { sight.values[$0]?.bytes.amount ?? 0 }
        guard accounts.allSatisfy(sight.keys.contains), amounts.reduce(0, +) != 0 else {
            return nil
        }
        return "has the balances \(amounts), whose sum is not zero"
    }

    private func missedWrite(in sight: Sight, _ seen: [Int]) -> String? {
        guard let ageMax = sight.ageMax else { return nil }
        let latest = seen.map { writes[$0] }.max { $0.sentAt < $1.sentAt }
        for write in writes {
            guard let (version, end) = write.commit, sight.lacks(write, at: version) else {
                continue
            }
            if end + ageMax < sight.beganAt { return "lacks the acknowledged \(write)" }
            if ageMax == .zero, let latest, end <= latest.sentAt {
                return "has \(latest), but not its cause \(write)"
            }
        }
        return nil
    }
}
