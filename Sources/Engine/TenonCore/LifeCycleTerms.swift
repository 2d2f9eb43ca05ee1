/// The settings of a keyspace that change the effect of a command (Rule H1).
///
/// The leader adds the terms to each command. So all replicas agree on them, and neither a snapshot
/// nor a split has to carry them.
package struct LifeCycleTerms: Hashable, Sendable {
    /// The default lifetime in milliseconds, and ``heldBit``. One number keeps plain puts cheap.
    private let bits: UInt64

    private static var heldBit: UInt64 { 1 << 63 }

    package init(defaultLifetime: TimeSpan? = nil, isHeld: Bool = false) {
        bits = UInt64(defaultLifetime?.wholeMilliseconds ?? 0) | (isHeld ? Self.heldBit : 0)
    }

    /// Whether the terms change nothing.
    package var isEmpty: Bool { bits == 0 }

    /// Whether the keyspace is under a legal hold, so that no value is due.
    package var isHeld: Bool { bits & Self.heldBit != 0 }

    /// The lifetime of each value whose write names none.
    package var defaultLifetime: TimeSpan? {
        let milliseconds = Int(bits & ~Self.heldBit)
        return milliseconds == 0 ? nil : .milliseconds(milliseconds)
    }

    /// Layout: default lifetime in milliseconds 8 (bit 63 held).
    func encode(to writer: inout ByteWriter) { writer.uint64(bits) }

    init(from reader: inout ByteReader) throws(DecodingError) {
        bits = try reader.uint64()
        guard bits != 0, bits & ~Self.heldBit <= UInt64(Limits.lifetimeMax.wholeMilliseconds) else {
            throw .malformed("the terms of a command")
        }
    }
}

extension Command {
    /// Adds the terms of the keyspace. Additions get the default lifetime as their own.
    package mutating func impose(_ terms: LifeCycleTerms) {
        self.terms = terms
        guard let lifetime = terms.defaultLifetime else { return }
        changeAdditions { $0.lifetime = $0.lifetime ?? lifetime }
    }

    /// Changes each addition of a transaction or a prepare.
    package mutating func changeAdditions(_ change: (inout Addition) -> Void) {
        guard var steps = operation.steps else { return }
        steps.changeAdditions(change)
        if case .step(.prepare(var prepare)) = operation {
            prepare.part = steps
            operation = .step(.prepare(prepare))
        } else {
            operation = .transaction(steps)
        }
    }
}

extension Operation {
    /// The steps of `then` and of `else`, or the operation itself if it is no transaction.
    package var allSteps: [Operation] { steps?.allSteps ?? [self] }

    /// The key and the value of a put or an append; nil for any other operation.
    package var pair: (key: Bytes, value: Bytes)? {
        switch self {
        case .put(let key, let value, _), .putExpiring(let key, let value, _): (key, value)
        case .append(let key, let value): (key.template, value)
        default: nil
        }
    }

    /// Whether any step deletes a key or a range.
    package var mayDelete: Bool {
        allSteps.contains { $0.kind == .delete || $0.kind == .deleteRange }
    }
}
