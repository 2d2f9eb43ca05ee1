extension KeyspaceOptions.Tag {
    /// The field of ``KeyspaceOptions/splitsByLoad``: 1 for on, 2 for off.
    package static let splitsByLoad = Self(4)
}

extension KeyspaceOptions {
    /// The owner's choice whether load may split tablets; nil if the owner has made none.
    package var splitsByLoad: Bool? {
        get { self[number: .splitsByLoad].map { $0 == 1 } }
        set { self[number: .splitsByLoad] = newValue.map { $0 ? 1 : 2 } }
    }
}

extension KeyspaceSettings {
    /// Creates settings that only turn splits by load on or off.
    package init(splitsByLoad: Bool) {
        self.init()
        options.splitsByLoad = splitsByLoad
    }
}

extension Directory.Keyspace {
    /// Whether load may split the keyspace's tablets (Rule D1).
    package var allowsLoadSplits: Bool { options.splitsByLoad == true && splitAboveBytes > 0 }

    /// Whether the owner has turned splits by load off, and has not merely kept the default.
    package var forbidsLoadSplits: Bool { options.splitsByLoad == false || splitAboveBytes == 0 }
}
