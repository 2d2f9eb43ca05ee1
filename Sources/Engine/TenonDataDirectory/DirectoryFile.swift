package import TenonCore
package import TenonWire

/// The file `directory` in the data directory: the newest copy of the directory that the node has
/// seen.
///
/// After a start, the node finds the addresses of the other nodes in this file. An old copy does no
/// harm, and a damaged copy counts as missing.
package enum DirectoryFile {
    /// The name and the frame of the file.
    package static let file = CheckedFile(name: "directory", magic: 0x5249_4454)  // "TDIR"

    /// Replaces the file. Blocks until the new copy is durable.
    package static func write(
        _ content: Directory, in directory: String, fileSystem: any FileSystem,
        keyring: (any Keyring)? = nil
    ) throws(FileError) {
        try file.write(content, in: directory, fileSystem, keyring: keyring)
    }

    /// Returns the copy in the file; nil if the file is missing or damaged. Blocks.
    package static func read(
        from directory: String, fileSystem: any FileSystem, keyring: (any Keyring)? = nil
    ) throws(FileError)
        -> Directory?
    {
        let content: CheckedFile.Content<Directory> = try file.read(
            from: directory, fileSystem, keyring: keyring)
        switch content {
        case .whole(let copy): return copy
        case .damaged: reached(.directoryFileDamaged)
        case .missing: break
        }
        return nil
    }
}
