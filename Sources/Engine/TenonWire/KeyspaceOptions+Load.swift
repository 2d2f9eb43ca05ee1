/// The owner's choice whether load may split the tablets of a keyspace (Rule D1).
package enum LoadSplitMode: String, CaseIterable, Sendable {
    /// Only splits that buy processor time, from ``ClusterVersion/safeDefaults`` on. The default.
    case auto
    /// All splits that even out the requests of the nodes.
    case on
    case off
}

extension KeyspaceOptions.Tag {
    /// The field of ``KeyspaceOptions/loadSplits``: 1 for on, 2 for off, and missing for auto.
    package static let splitsByLoad = Self(4)
}

extension KeyspaceOptions {
    /// The mode of splits by load; nil if the options name none.
    package var loadSplits: LoadSplitMode? {
        get { self[number: .splitsByLoad].map { $0 == 0 ? .auto : $0 == 1 ? .on : .off } }
        set { self[number: .splitsByLoad] = newValue.map { $0 == .auto ? 0 : $0 == .on ? 1 : 2 } }
    }
}

extension KeyspaceSettings {
    /// Creates settings that only change the mode of splits by load.
    package init(loadSplits: LoadSplitMode) {
        self.init()
        options.loadSplits = loadSplits
    }
}

extension Directory.Keyspace {
    /// The mode of splits by load. It is off in a keyspace that is never split, such as the audit
    /// log or the keyspace of a gateway.
    package var loadSplits: LoadSplitMode {
        splitAboveBytes > 0 ? options.loadSplits ?? .auto : .off
    }
}
