internal import TenonCore

/// The state of a register.
struct RegisterState: Hashable {
    /// The number of the value in the ``ValueTable``; 0 for no value.
    var value: Int
    /// The version of the write; 0 while unknown, because the writer got no answer.
    var version: UInt64

    static let initial = RegisterState(value: 0, version: 0)
}

/// Assigns numbers to the values of one key, so that the search compares integers.
struct ValueTable {
    private var numbers: [Bytes: Int] = [:]

    mutating func number(_ value: Bytes) -> Int {
        if let number = numbers[value] { return number }
        numbers[value] = numbers.count + 1
        return numbers.count
    }

}

/// A condition of a write, with numbers in place of values.
enum RegisterCondition: Hashable {
    case none
    case absent
    case present
    case version(UInt64)
    case value(Int)

    init(_ condition: Condition, values: inout ValueTable) {
        self =
            switch condition {
            case .none: .none
            case .absent: .absent
            case .present: .present
            case .version(let version): .version(version.rawValue)
            case .value(let bytes): .value(values.number(bytes))
            }
    }

    /// Whether the condition holds. Nil if this depends on a version that no answer has reported.
    func holds(in state: RegisterState) -> Bool? {
        switch self {
        case .none: true
        case .absent: state.value == 0
        case .present: state.value != 0
        case .value(let value): state.value == value
        case .version(let version):
            if state.value == 0 {
                false
            } else if state.version == 0 {
                nil
            } else {
                state.version == version
            }
        }
    }
}

/// An observation of a register, with numbers in place of values.
enum RegisterSight: Hashable {
    /// The value (0 for none) and its version (0 if the answer does not report the version).
    case read(value: Int, version: UInt64)
    case present
    case holds(RegisterCondition)
    case fails(RegisterCondition)

    init(_ sight: Footprint.Sight, values: inout ValueTable) {
        self =
            switch sight {
            case .absent: .read(value: 0, version: 0)
            case .present: .present
            case .value(let bytes, let version):
                .read(value: values.number(bytes), version: version?.rawValue ?? 0)
            case .holds(let condition): .holds(RegisterCondition(condition, values: &values))
            case .fails(let condition): .fails(RegisterCondition(condition, values: &values))
            }
    }

    /// Whether an operation can make this observation in `state`.
    func mayBe(of state: RegisterState) -> Bool {
        switch self {
        case .read(let value, let version):
            value == state.value
                && (value == 0 || version == 0 || state.version == 0 || version == state.version)
        case .present: state.value != 0
        case .holds(let condition): condition.holds(in: state) != false
        case .fails(let condition): condition.holds(in: state) != true
        }
    }
}

/// The part of an operation that concerns one register: its observations and its change.
struct RegisterAction {
    var sights: [RegisterSight]
    /// The new state; nil if the operation changes nothing.
    var left: RegisterState?

    /// Returns the state after the operation, or nil if `state` contradicts the observations.
    func applied(to state: RegisterState) -> RegisterState? {
        for sight in sights where !sight.mayBe(of: state) { return nil }
        if let left { return left }
        guard state.version == 0, state.value != 0 else { return state }
        // The read reports the version of a write that got no answer. Later reads must report the
        // same version.
        for case .read(_, let version) in sights where version != 0 {
            return RegisterState(value: state.value, version: version)
        }
        return state
    }

    /// The version that the operation read; nil if the answer does not report the version.
    var versionSeen: UInt64? {
        for case .read(let value, let version) in sights where value != 0 && version != 0 {
            return version
        }
        return nil
    }

    var changesState: Bool { left != nil }

    /// Whether the answer can depend on a write without naming the value of this write.
    var dependsBlindly: Bool {
        var isRead = false
        var isBlind = false
        for sight in sights {
            switch sight {
            case .read: isRead = true
            case .present, .holds(.present), .holds(.version), .fails: isBlind = true
            case .holds: break
            }
        }
        return isBlind && !isRead
    }

    /// The values that the operation read, or compared in a condition.
    var valuesLookedFor: [Int] {
        sights.compactMap { sight in
            switch sight {
            case .read(let value, _), .holds(.value(let value)), .fails(.value(let value)): value
            case .present, .holds, .fails: nil
            }
        }
    }

    func writes(oneOf values: [Int]) -> Bool { left.map { values.contains($0.value) } ?? false }
}
