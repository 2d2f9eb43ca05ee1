package import TenonCore
package import TenonWire

/// A small file in the data directory that is replaced as a whole.
///
/// Layout: magic 4 · version 2 · content · CRC-32C of all bytes before 4. With a keyring, these
/// bytes are in a `SealedBox`.
package struct CheckedFile {
    /// The result of a read.
    package enum Content<Value> {
        case missing
        case damaged
        case whole(Value)
    }

    package let name: String
    let magic: UInt32
    private static let formatVersion: UInt16 = 1
    private static let bytesMax = 64 << 20

    /// Replaces the file. Blocks until the new content is durable.
    package func write(
        _ content: some WireValue, in folder: String, _ fileSystem: any FileSystem,
        keyring: (any Keyring)? = nil
    )
        throws(FileError)
    {
        var writer = ByteWriter()
        writer.uint32(magic)
        writer.uint16(CheckedFile.formatVersion)
        content.encode(to: &writer)
        writer.uint32(CRC32C(writer.bytes).rawValue)
        try fileSystem.replace(name, in: folder, with: SealedBox.file(name, writer.take(), keyring))
    }

    /// Reads and checks the file. Blocks.
    package func read<Value: WireValue>(
        from folder: String, _ fileSystem: any FileSystem, keyring: (any Keyring)? = nil
    ) throws(FileError)
        -> Content<Value>
    {
        switch try content(in: folder, fileSystem, keyring) {
        case .missing: return .missing
        case .damaged: return .damaged
        case .whole(let bytes): return (try? Value(decoding: bytes)).map { .whole($0) } ?? .damaged
        }
    }

    /// Reads and checks the file, but does not decode its content. Blocks.
    package func content(
        in folder: String, _ fileSystem: any FileSystem, _ keyring: (any Keyring)?
    ) throws(FileError) -> Content<Bytes> {
        guard try fileSystem.exists("\(folder)/\(name)") else { return .missing }
        let file = try fileSystem.open("\(folder)/\(name)", .read)
        let bytes = try file.read(at: 0, count: min(file.size(), CheckedFile.bytesMax))
        do {
            var reader = try ByteReader.checked(
                SealedBox.open(bytes, purpose: name, with: keyring), magic: magic,
                version: CheckedFile.formatVersion)
            return .whole(reader.rest())
        } catch {
            return .damaged
        }
    }
}

extension FileSystem {
    /// Replaces a file by a durable file with `bytes`. After a crash, the file is old or new.
    package func replace(_ name: String, in folder: String, with bytes: [UInt8]) throws(FileError) {
        let temporary = "\(folder)/\(name).new"
        if try exists(temporary) { try remove(temporary) }
        let file = try open(temporary, .create)
        try file.write(bytes, at: 0)
        try file.sync()
        try rename(temporary, to: "\(folder)/\(name)")
        try syncDirectory(folder)
    }
}

extension CheckedFile {
    /// The file with the node's copy of the access rules.
    package static let rules = CheckedFile(name: "rules", magic: 0x4C55_5254)  // "TRUL"
}
