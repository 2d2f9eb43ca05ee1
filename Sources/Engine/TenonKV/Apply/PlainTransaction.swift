internal import TenonCore
internal import TenonStore

/// A short transaction of conditions, puts and additions, as offsets into its encoded command.
///
/// Most transactions have this form: no `else`, no scan, no lifetime, and no key that is written
/// twice. Their steps do not depend on each other, so they need no ``TransactionPlan``, and decoding
/// allocates nothing. This type is only a shortcut for the successful case. In every other case it
/// returns nil without any effect, and the caller decodes a ``Transaction``.
struct PlainTransaction {
    private enum Action {
        /// The place of an encoded condition.
        case check(Range<Int>)
        case put(Range<Int>)
        case add(Int64, lowest: Int64, highest: Int64, returnsSum: Bool)
    }

    private struct Step {
        var key = 0..<0
        var action = Action.put(0..<0)
    }

    private typealias PerStep<Element> = InlineArray<8, Element>

    private let buffer: [UInt8]
    /// The conditions, followed by the writes.
    private var steps = PerStep(repeating: Step())
    private var count = 0
    private var conditionCount = 0
    /// Whether this is the part of a prepare, which only ``appendReads(to:)`` serves.
    private let isPart: Bool

    // MARK: Decoding

    /// Decodes the unread bytes of `body`: the body of a transaction, or of a prepare if `isPart`.
    init?(_ body: ByteReader, isPart: Bool = false) {
        self.isPart = isPart
        var reader = body
        let bytes = reader.rest()
        buffer = bytes.storage
        reader = body
        guard (try? decode(from: &reader)) == true else { return nil }
    }

    private mutating func decode(from reader: inout ByteReader) throws(DecodingError) -> Bool {
        if isPart {
            _ = try reader.identifier(Timestamp.self)
            try reader.skip(16 * reader.count("list of tablets", itemBytes: 16))
        }
        // The mark of scanned ranges is a very high count.
        conditionCount = Int(try reader.uint32())
        guard conditionCount <= steps.count else { return false }
        for place in 0..<conditionCount {
            let key = try reader.field(atMost: Limits.keyBytesMax)
            _ = try Condition(from: &reader)
            steps[place] = Step(key: key, action: .check(key.upperBound..<reader.position))
        }
        count = conditionCount + Int(try reader.uint32())
        guard count <= steps.count else { return false }
        for place in conditionCount..<count {
            guard let step = try PlainTransaction.write(from: &reader) else { return false }
            for earlier in conditionCount..<place where areEqual(steps[earlier].key, step.key) {
                return false
            }
            steps[place] = step
        }
        let placeBytes = isPart ? 2 * (count - conditionCount) : 0
        return try reader.uint32() == 0 && reader.remaining == placeBytes
    }

    private static func write(from reader: inout ByteReader) throws(DecodingError) -> Step? {
        guard let kind = CommandKind(rawValue: try reader.uint8()) else { return nil }
        if kind == .put, try reader.uint8() == 0 {
            return Step(
                key: try reader.field(atMost: Limits.keyBytesMax),
                action: .put(try reader.field(atMost: Limits.valueBytesMax)))
        }
        guard kind == .add || kind == .adjust else { return nil }
        return Step(
            key: try reader.field(atMost: Limits.keyBytesMax),
            action: .add(
                try reader.integer(Int64.self), lowest: try reader.integer(Int64.self),
                highest: try reader.integer(Int64.self), returnsSum: kind == .add))
    }

    private func areEqual(_ one: Range<Int>, _ other: Range<Int>) -> Bool {
        Bytes(sharing: buffer, in: one) == Bytes(sharing: buffer, in: other)
    }

    @inline(__always)
    private func key(_ place: Int) -> Bytes { Bytes(sharing: buffer, in: steps[place].key) }

    private func condition(in range: Range<Int>) -> Condition {
        var reader = ByteReader(buffer, in: range)
        do {
            return try Condition(from: &reader)
        } catch {
            preconditionFailure("a condition cannot be decoded a second time: \(error)")
        }
    }

    // MARK: Before the apply

    /// Whether all keys lie in `bounds`.
    func isInside(_ bounds: KeyInterval) -> Bool {
        (0..<count).allSatisfy { bounds.contains(key($0)) }
    }

    /// Appends the keys that the transaction reads.
    func appendReads(to reads: inout [KeyRead]) {
        if reads.isEmpty { reads.reserveCapacity(count) }
        for place in 0..<count {
            switch steps[place].action {
            case .check(let range):
                reads.append(KeyRead(key(place), for: .version, if: condition(in: range)))
            case .add: reads.append(KeyRead(key(place), for: .answer))
            case .put: if isPart { reads.append(KeyRead(locking: key(place))) }
            }
        }
    }

    // MARK: The apply

    /// Runs the transaction if it succeeds. The caller has checked
    /// ``StateMachine/allowsPlainTransaction(_:)``.
    func apply(to machine: StateMachine, at version: Timestamp, _ run: inout EntryRun) -> Outcome? {
        let answerBytes = count * Addition.textBytesMax
        guard isInside(machine.bounds), run.hasRoom(forAnswerOf: answerBytes),
            case nil = machine.refusal(ofAnswers: answerBytes, run),
            !machine.expiries.mayExist || !readsExpiringKey(in: machine.store, run.reads),
            let sums = sums(in: machine.store, run.reads)
        else { return nil }
        let before = machine.store.memtableBytes
        if run.written.count != count - conditionCount {
            run.written = (conditionCount..<count).map { _ in .written }
        }
        var results = run.written
        for place in conditionCount..<count {
            switch steps[place].action {
            case .check: break
            case .put(let value):
                machine.write(key(place), Bytes(sharing: buffer, in: value), at: version)
            case .add(_, _, _, let returnsSum):
                let sum = Addition.text(of: sums[place], reusing: &run.digits)
                machine.write(key(place), sum, at: version)
                guard returnsSum else { break }
                let stored = StoredValue(bytes: sum.compacted(), version: version)
                results[place - conditionCount] = .value(stored)
            }
        }
        run.workBytes += machine.store.memtableBytes - before
        return .transaction(version: version, succeeded: true, results: results)
    }

    /// Whether a key that the transaction reads has an expiry, which may be due (Rule S12).
    private func readsExpiringKey(in store: Store, _ reads: ReadSet) -> Bool {
        (0..<count).contains { place in
            if case .put = steps[place].action { return false }
            return reads.lifetimeRow(of: key(place), in: store).expiry != nil
        }
    }

    /// Returns the sums of the additions; nil if a condition or an addition fails.
    private func sums(in store: Store, _ reads: ReadSet) -> PerStep<Int64>? {
        var sums = PerStep<Int64>(repeating: 0)
        for place in 0..<count {
            switch steps[place].action {
            case .put: break
            case .check(let range):
                let wanted = condition(in: range)
                let value = reads.value(
                    of: key(place), withBytesIf: wanted.comparedCount, in: store)
                guard wanted.holds(ofNewest: value) else { return nil }
            case .add(let amount, let lowest, let highest, _):
                guard let number = reads.number(of: key(place), in: store) else { return nil }
                let (sum, overflow) = number.addingReportingOverflow(amount)
                guard !overflow, sum >= lowest, sum <= highest else { return nil }
                sums[place] = sum
            }
        }
        return sums
    }
}

extension StateMachine {
    /// Whether no lock, term or old rule can affect the running command.
    func allowsPlainTransaction(_ run: EntryRun) -> Bool {
        !hasOpenTransactions && transactions.sums.isEmpty && run.terms.isEmpty && rules.checksBounds
            && rules.allowsEmptyAnswersInFullEntry
    }
}

extension ByteReader {
    /// Skips a length and that many bytes. Returns the place of these bytes in the buffer.
    @inline(__always)
    fileprivate mutating func field(atMost bound: Int) throws(DecodingError) -> Range<Int> {
        let count = Int(try uint32())
        guard count <= bound else { throw .tooLong(field: "step", count: count, bound: bound) }
        try skip(count)
        return position - count..<position
    }
}
