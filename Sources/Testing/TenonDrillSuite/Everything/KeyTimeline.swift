import TenonClient
import TenonCore

/// The successive values of one key, as a watch has reported them.
struct KeyTimeline: Equatable {
    /// The key from one version on.
    struct State: Equatable {
        let version: Version
        /// Nil if the key has no value.
        let value: Bytes?
        /// The earliest version at which the value may expire; nil without a lifetime.
        var due: Version?
        /// Whether a call of the load has caused this state.
        var hasCause = false
        /// The first tick at which a caller knew this state or a later one.
        fileprivate var knownAt = Int.max

        var stored: StoredValue? { value.map { StoredValue(bytes: $0, version: version) } }
    }

    /// The states in the order of versions. Deletions of a key without a value make no state.
    private(set) var states = [State(version: .zero, value: nil, hasCause: true)]

    /// Adds a change that is newer than all states.
    mutating func append(_ value: Bytes?, at version: Version) {
        guard value != nil || states.last?.value != nil else { return }
        states.append(State(version: version, value: value))
    }

    /// The state that is current at a version.
    subscript(version: Version) -> State {
        get { states[place(of: version)] }
        set { states[place(of: version)] = newValue }
    }

    /// Notes that a caller knew the state at `version` when its call ended.
    mutating func noteKnown(_ version: Version, at tick: Int) {
        for place in (0...place(of: version)).reversed() {
            guard states[place].knownAt > tick else { return }
            states[place].knownAt = tick
        }
    }

    /// Whether a caller knew a state after `version` before this tick.
    func isOutdated(_ version: Version, at tick: Int) -> Bool {
        states.dropFirst(place(of: version) + 1).first.map { $0.knownAt < tick } ?? false
    }

    private func place(of version: Version) -> Int {
        var (low, high) = (0, states.count)
        while high - low > 1 {
            let middle = (low + high) / 2
            if states[middle].version <= version { low = middle } else { high = middle }
        }
        return low
    }
}
