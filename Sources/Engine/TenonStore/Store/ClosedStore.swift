package import TenonCore

/// Reads the keys of a store's files, without opening or changing the store.
package enum ClosedStore {
    /// Returns the key that the manifest names; ``KeyID/plain`` if it names none or is unreadable.
    package static func manifestKey(in folder: String, _ fileSystem: any FileSystem) -> KeyID {
        let head = try? fileSystem.open("\(folder)/\(Manifest.fileName)", .read)
            .read(at: 0, count: SealedBox.overheadBytes)
        return SealedBox.key(of: head ?? [])
    }

    /// The purpose of a manifest's ``SealedBox``.
    package static var manifestPurpose: String { Manifest.purpose }

    /// Returns the stamps of the encrypted tables in a decrypted manifest, with their file names.
    package static func stamps(inManifest content: [UInt8]) -> [(file: String, stamp: KeyStamp)] {
        ((try? Manifest(content))?.tables ?? []).compactMap { table in
            table.keyStamp.map { (table.number.fileName, $0) }
        }
    }
}
