import TenonCore
import TenonPlacement
import TenonWire

extension RequestSample {
    /// Stands for the open end of a range.
    private static let lastKey = Bytes([UInt8](repeating: 0xFF, count: 4))

    /// Describes a request by the beginnings of its keys; nil if it has no keys.
    ///
    /// - Parameter number: any number that varies. It chooses among several partners.
    init?(of body: RequestBody, on tablet: TabletID, keyBytesMax: Int, number: Int) {
        let request = KeysOfRequest(body)
        // A border at a template would lie among the future keys of its sequence (Rule S15).
        let keys = request.keys.map { AppendedKey(template: $0)?.sequence.lower ?? $0 }
        guard let lowest = keys.min(), let highest = keys.max() else { return nil }
        func beginning(_ key: Bytes) -> Bytes { key[0..<min(key.count, keyBytesMax)].compacted() }
        self.init(beginning(lowest)...beginning(highest), kind: request.kind)
        let ends = request.ranges.flatMap { [$0.lower, $0.upper ?? RequestSample.lastKey] }
        if let first = ends.min(), let last = ends.max() {
            reach = beginning(min(first, lowest))...beginning(max(last, highest))
        }
        let others = request.participants.filter { $0.tablet != tablet }
        if !others.isEmpty { partner = others[number % others.count].tablet }
    }
}

/// The keys and the ranges that a request uses.
private struct KeysOfRequest {
    var kind = RequestSample.Kind.read
    var keys: [Bytes] = []
    var ranges: [KeyInterval] = []
    var participants: [Participant] = []

    init(_ body: RequestBody) {
        switch body {
        case .get(let key, _, _), .lifetime(let key, _): keys = [key]
        case .getMany(let many, _, _): keys = many
        case .scan(let scan):
            // Most scans end at their limit, so their work lies at their start.
            keys = scan.isReversed ? [scan.to].compactMap { $0 } : [scan.from]
            ranges = [KeyInterval(lower: scan.from, upper: scan.to)]
        case .write(let command):
            var reader = ByteReader(command)
            // The node refuses a malformed command later.
            if let operation = (try? Command(from: &reader))?.operation { add(write: operation) }
        default: break
        }
    }

    private mutating func add(write operation: Operation) {
        guard let steps = operation.steps else {
            kind = .write
            return add(step: operation)
        }
        kind = .transaction
        keys = steps.conditions.map(\.key) + steps.scanned.map(\.lower)
        ranges = steps.scanned
        for step in steps.then + steps.else { add(step: step) }
        if case .step(.prepare(let prepare)) = operation { participants = prepare.participants }
    }

    private mutating func add(step: Operation) {
        if case .deleteRange(let from, let to) = step {
            keys += [from, to ?? from]
            ranges.append(KeyInterval(lower: from, upper: to))
        } else if let key = step.key {
            keys.append(key)
        }
    }
}
