package import TenonCore
import TenonWire

/// A list of numbers in the data directory. A missing or damaged file counts as empty.
package struct NumberFile: Sendable {
    /// The tablets that the plan of the last recovery has given up (Rule C10).
    package static let abandonedTablets = NumberFile(name: "abandoned")
    /// The last ``ChangedList`` that named only members (Rule I1).
    static let acceptedList = NumberFile(name: "list")
    /// The number, nonce and first log position of each recent boot (Rule I2).
    static let boots = NumberFile(name: "boots")
    package static let all = [abandonedTablets, acceptedList, boots]

    let name: String

    /// The name and the frame of the file.
    package var file: CheckedFile { CheckedFile(name: name, magic: 0x4D55_4E54) }  // "TNUM"

    /// Layout: count 4 · number 8 for each.
    private struct List: WireValue {
        var numbers: [UInt64] = []

        init(_ numbers: [UInt64]) { self.numbers = numbers }

        init(from reader: inout ByteReader) throws(DecodingError) {
            for _ in 0..<(try reader.count("numbers", itemBytes: 8)) {
                numbers.append(try reader.uint64())
            }
        }

        func encode(to writer: inout ByteWriter) {
            writer.uint32(UInt32(numbers.count))
            for number in numbers { writer.uint64(number) }
        }
    }

    /// Replaces the numbers. An empty list creates no file. Blocks until the list is durable.
    package func write(
        _ numbers: [UInt64], in directory: String, _ fileSystem: any FileSystem,
        keyring: (any Keyring)?
    ) throws(FileError) {
        if numbers.isEmpty, try !fileSystem.exists("\(directory)/\(name)") { return }
        try file.write(List(numbers), in: directory, fileSystem, keyring: keyring)
    }

    /// Deletes the file, if it exists. Blocks until the deletion is durable.
    func remove(from directory: String, _ fileSystem: any FileSystem) throws(FileError) {
        let path = "\(directory)/\(name)"
        if try fileSystem.exists(path) { try fileSystem.remove(path) }
        try fileSystem.syncDirectory(directory)
    }

    /// Returns the numbers. Blocks.
    package func read(
        from directory: String, _ fileSystem: any FileSystem, keyring: (any Keyring)?
    ) throws(FileError) -> [UInt64] {
        let content: CheckedFile.Content<List> = try file.read(
            from: directory, fileSystem, keyring: keyring)
        guard case .whole(let list) = content else { return [] }
        return list.numbers
    }
}
