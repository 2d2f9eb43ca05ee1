import TenonCore
import TenonWire

/// Orders about keys and data outside the cluster, as changes of the ``KeyCustody``.
extension DirectoryState {
    func changeCustody(_ order: CustodyOrder, at time: WallTime, _ change: inout DirectoryChange)
        throws(Refusal)
    {
        var custody = directory.custody
        switch order {
        case .setRecipient(var recipient):
            guard !recipient.isSameKey(as: custody.recipient) else { return }
            try requireName(recipient.fingerprint, of: "recovery key")
            // Nodes report their revision, so a command learns which of them know the key.
            let plan = try nextPlan(for: .custody(order), at: time)
            change.put(plan)
            recipient.generation = plan.revision
            custody.recipient = recipient
        case .notePlace(let place):
            guard !custody.places.contains(place) else { return }
            custody.places.removeAll { $0.agent == place.agent }
            if custody.places.appendDroppingOldest(place) { custody.hasForgotten = true }
        case .noteOrigin(let name, let source):
            let origin = KeyspaceOrigin(try keyspace(named: name).id, name: name, source: source)
            guard !custody.origins.contains(origin) else { return }
            if custody.origins.appendDroppingOldest(origin) { custody.hasForgotten = true }
        }
        change.put(custody)
    }

    /// Keeps the name of a keyspace that is being dropped, because its keys remain.
    func rememberDrop(of keyspace: Directory.Keyspace, _ change: inout DirectoryChange) {
        guard let plan = directory.encryption else { return }
        var custody = directory.custody
        _ = custody.dropped.appendDroppingOldest(
            .init(keyspace.id, name: keyspace.name, generation: plan.revision))
        change.put(custody)
    }
}

extension Array where Element: WireValue {
    /// Appends an item within ``KeyCustody/listBytesMax``. Returns whether older items had to go.
    fileprivate mutating func appendDroppingOldest(_ item: Element) -> Bool {
        append(item)
        var excess = WireList(self).encoded().count - KeyCustody.listBytesMax
        guard excess > 0 else { return false }
        while excess > 0 { excess -= removeFirst().encoded().count }
        return true
    }
}
