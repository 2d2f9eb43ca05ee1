internal import TenonCore
internal import TenonStore

/// A short transaction of conditions, puts and additions, as offsets into its encoded command.
///
/// Most transactions have this form: no `else`, no scan, no lifetime, and no key that is written
/// twice. Their steps do not depend on each other, so they need no ``TransactionPlan``, and decoding
/// allocates nothing. This type is only a shortcut for the successful case. In every other case it
/// returns nil without any effect, and the caller decodes a ``Transaction``.
struct PlainTransaction {
    private enum Action: UInt8 {
        case check, put, add, adjust
    }

    /// A step has 16 bytes, because each pass over the steps copies them.
    private struct Step {
        var action = Action.put
        private var keyStart: UInt32 = 0
        private var keyEnd: UInt32 = 0
        private var end: UInt32 = 0

        init() {}

        init(_ action: Action, key: Range<Int>, end: Int) {
            self.action = action
            keyStart = UInt32(key.lowerBound)
            keyEnd = UInt32(key.upperBound)
            self.end = UInt32(end)
        }

        var key: Range<Int> { Int(keyStart)..<Int(keyEnd) }
        /// The place of the condition, or of the amount and the bounds.
        var argument: Range<Int> { Int(keyEnd)..<Int(end) }
        /// The place of a put's value, behind its length.
        var value: Range<Int> { Int(keyEnd) + 4..<Int(end) }
    }

    /// The size of the amount and the bounds of an addition.
    private static let additionBytes = 24
    /// The approximate memory of a write beside its key and value.
    private static let writeBytes = 64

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
            steps[place] = Step(.check, key: key, end: reader.position)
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

    @inline(__always)
    private static func write(from reader: inout ByteReader) throws(DecodingError) -> Step? {
        let kind = try reader.uint8()
        if kind == CommandKind.put.rawValue, try reader.uint8() == 0 {
            let key = try reader.field(atMost: Limits.keyBytesMax)
            return Step(
                .put, key: key, end: try reader.field(atMost: Limits.valueBytesMax).endIndex)
        }
        let returnsSum = kind == CommandKind.add.rawValue
        guard returnsSum || kind == CommandKind.adjust.rawValue else { return nil }
        let key = try reader.field(atMost: Limits.keyBytesMax)
        try reader.skip(additionBytes)
        return Step(returnsSum ? .add : .adjust, key: key, end: reader.position)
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
        for place in 0..<count where !bounds.contains(key(place)) { return false }
        return true
    }

    /// Appends the keys that the transaction reads.
    func appendReads(to reads: inout [KeyRead]) {
        if reads.isEmpty { reads.reserveCapacity(count) }
        for place in 0..<count {
            let step = steps[place]
            switch step.action {
            case .check:
                reads.append(KeyRead(key(place), for: .version, if: condition(in: step.argument)))
            case .add, .adjust: reads.append(KeyRead(key(place), for: .answer))
            case .put: if isPart { reads.append(KeyRead(locking: key(place))) }
            }
        }
    }

    // MARK: The apply

    /// Runs the transaction if it succeeds. The caller has checked
    /// ``StateMachine/allowsPlainTransaction(_:)``.
    func apply(
        to machine: StateMachine, within bounds: KeyInterval, at version: Timestamp,
        _ run: inout EntryRun
    ) -> Outcome? {
        let answerBytes = count * Addition.textBytesMax
        guard isInside(bounds), run.hasRoom(forAnswerOf: answerBytes),
            case nil = machine.refusal(ofAnswers: answerBytes, run),
            !machine.expiries.mayExist || !readsExpiringKey(in: machine.store, run.reads),
            let sums = sums(in: machine.store, run.reads)
        else { return nil }
        if run.written.count != count - conditionCount {
            run.written = (conditionCount..<count).map { _ in .written }
        }
        var results = run.written
        for place in conditionCount..<count {
            let step = steps[place]
            let value =
                step.action == .put
                ? Bytes(sharing: buffer, in: step.value)
                : Addition.text(of: sums[place], reusing: &run.digits)
            machine.write(key(place), value, at: version)
            run.workBytes += Self.writeBytes + step.key.count + value.count
            guard step.action == .add else { continue }
            let stored = StoredValue(bytes: value.compacted(), version: version)
            results[place - conditionCount] = .value(stored)
        }
        return .transaction(version: version, succeeded: true, results: results)
    }

    /// Whether a key that the transaction reads has an expiry, which may be due (Rule S12).
    private func readsExpiringKey(in store: Store, _ reads: ReadSet) -> Bool {
        (0..<count).contains { place in
            steps[place].action != .put
                && reads.lifetimeRow(of: key(place), in: store).expiry != nil
        }
    }

    /// Returns the sums of the additions; nil if a condition or an addition fails.
    @inline(__always)
    private func sums(in store: Store, _ reads: ReadSet) -> PerStep<Int64>? {
        var sums = PerStep<Int64>(repeating: 0)
        for place in 0..<count {
            let step = steps[place]
            switch step.action {
            case .put: break
            case .check:
                let wanted = condition(in: step.argument)
                let value = reads.value(
                    of: key(place), withBytesIf: wanted.comparedCount, in: store)
                guard wanted.holds(ofNewest: value) else { return nil }
            case .add, .adjust:
                guard let number = reads.number(of: key(place), in: store),
                    let sum = try? sum(of: number, andAdditionAt: step.argument)
                else { return nil }
                sums[place] = sum
            }
        }
        return sums
    }

    /// Returns nil if the sum is out of bounds.
    @inline(__always)
    private func sum(of number: Int64, andAdditionAt range: Range<Int>) throws(DecodingError)
        -> Int64?
    {
        var reader = ByteReader(buffer, in: range)
        let (sum, overflow) = number.addingReportingOverflow(try reader.integer(Int64.self))
        let (lowest, highest) = (try reader.integer(Int64.self), try reader.integer(Int64.self))
        return !overflow && sum >= lowest && sum <= highest ? sum : nil
    }
}

extension StateMachine {
    /// Whether no lock, term or old rule can affect the running command.
    func allowsPlainTransaction(_ run: EntryRun) -> Bool {
        !hasOpenTransactions && transactions.sums.isEmpty && run.terms.isEmpty && rules.checksBounds
            && rules.allowsEmptyAnswersInFullEntry
    }
}
