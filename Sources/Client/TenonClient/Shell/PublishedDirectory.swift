internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The client's newest directory, for tasks on any thread.
final class PublishedDirectory: Sendable {
    private struct State {
        var directory: Directory?
        /// The last result of ``tabletMap(of:)``. Each transaction needs a map, and a copy of the
        /// directory counts many references.
        var recent: (keyspace: String, map: TabletMap)?
    }

    private let state = Locked(State())

    /// The directory; nil before the first one.
    var directory: Directory? { state.withLock { $0.directory } }

    /// Replaces the directory.
    func publish(_ directory: Directory?) { state.withLock { $0 = State(directory: directory) } }

    /// Returns the map of a keyspace; nil if the directory has none of its tablets.
    func tabletMap(of name: String) -> TabletMap? {
        state.withLock { state in
            if let recent = state.recent, recent.keyspace == name { return recent.map }
            guard let directory = state.directory, let keyspace = directory.keyspace(named: name),
                let map = TabletMap(of: keyspace.id, in: directory)
            else { return nil }
            state.recent = (name, map)
            return map
        }
    }
}
