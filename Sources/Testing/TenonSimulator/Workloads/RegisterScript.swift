package import TenonChecker
internal import TenonCore

/// Operations on a few keys: reads, writes, and conditional writes and deletes. Some reads cover
/// all keys of a room, and some use the version of an earlier answer.
package struct RegisterScript: WorkloadScript {
    package static let name = "registers"
    package static let clientCount = 4
    private static let keyCount = 3

    private let rooms: [KeyRoom]
    private var generator: SeededGenerator
    private var values = ValueMaker("r")
    /// The last value of each key that a client saw, by the index of the client. Conditions of the
    /// client's next operations expect these values.
    private var seen: [[Bytes: StoredValue]]
    /// The version of the last answer to any client, by tablet.
    private var points: [TabletID: Timestamp] = [:]

    package init(rooms: [KeyRoom], seed: UInt64) {
        self.rooms = rooms
        generator = SeededGenerator(seed: seed)
        seen = Array(repeating: [:], count: RegisterScript.clientCount)
    }

    package mutating func next(at place: Int) -> ScriptStep? {
        let room = generator.pick(rooms)
        let key = room.key(Int(generator.below(UInt64(RegisterScript.keyCount))))
        switch generator.below(20) {
        case 0..<6: return ScriptStep(.get(key: key), in: room)
        case 6: return ScriptStep(.get(key: key), in: room, asOf: points[room.tablet])
        case 7: return ScriptStep(.getMany(keys: room.keys(Self.keyCount)), in: room)
        case 8..<13:
            let value = values.next(paddingMax: 200, using: &generator)
            return ScriptStep(.put(key: key, value: value), in: room)
        case 13..<17:
            let value = values.next(using: &generator)
            let expect = condition(of: key, at: place)
            return ScriptStep(.compareAndSet(key: key, value: value, expect: expect), in: room)
        case 17:
            let expect = condition(of: key, at: place)
            return ScriptStep(.compareAndDelete(key: key, expect: expect), in: room)
        default: return ScriptStep(.delete(key: key), in: room)
        }
    }

    private mutating func condition(of key: Bytes, at place: Int) -> Condition {
        if generator.happens(percent: 10) { return .present }
        guard let last = seen[place][key] else { return .absent }
        return generator.happens(percent: 30) ? .value(last.bytes) : .version(last.version)
    }

    package mutating func ended(_ operation: HistoryOperation, at place: Int) {
        if let at = operation.at { points[at.tablet] = at.version }
        guard let key = operation.key, operation.asOf == nil else { return }
        switch operation.read {
        case .value(let bytes)?:
            seen[place][key] = operation.version.map { StoredValue(bytes: bytes, version: $0) }
        case .absent?: seen[place][key] = nil
        case nil: break
        }
    }
}
