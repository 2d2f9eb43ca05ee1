import TenonCore
import TenonDataDirectory
import TenonNodeLoop
import TenonNodeSettings
import TenonReplica
import TenonStore
import TenonWire

/// Gives the keys of this node to new replicas and to incoming snapshots (Rule K1).
///
/// `NodeKeys` in TenonControl runs the jobs of the ``vault``.
package final class StoreKeys {
    private let loop: NodeLoop

    /// Nil if the node has no master key.
    package var vault: KeyVault?

    init(_ loop: NodeLoop) {
        self.loop = loop
        vault = loop.configuration.keyProvider.map { KeyVault($0, found: loop.folderKeys) }
    }

    /// Whether a new replica would get a key, or needs none. Otherwise the node prepares the key.
    func prepareKey(of keyspace: KeyspaceID) -> Bool {
        guard let usable = loop.folderKeys else { return true }
        let hasKey = !usable.records(of: keyspace).isEmpty
        if hasKey { vault?.filesChanged() } else { vault?.reviewSoon() }
        return hasKey
    }

    /// Gives a store the keys that have become usable while a job opened the store.
    func updateKeys(of store: Store, in keyspace: KeyspaceID) {
        if let keyring = loop.folderKeys?.keyring(of: keyspace) { store.use(keyring: keyring) }
        vault?.filesChanged()
    }

    /// Takes the keys of an incoming snapshot. Returns false if this node cannot use them now.
    func borrow(_ foreign: [KeyRecord], for tablet: Tablet) -> Bool {
        vault?.filesChanged()
        guard !foreign.isEmpty else { return true }
        let ciphers = loop.configuration.keyProvider?.ciphers ?? []
        guard loop.folderKeys != nil, foreign.allSatisfy({ ciphers.contains($0.cipher) }) else {
            return false
        }
        return vault?.change { $0.borrow(foreign, of: tablet.keyspace) } ?? false
    }

    /// Whether all keys of this node are on its disk.
    var areSaved: Bool { vault?.isSaved == true }
}
