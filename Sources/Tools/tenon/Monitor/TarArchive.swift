import TenonCore

/// An archive of files in memory.
///
/// Source: POSIX.1-2017, pax, "ustar Interchange Format".
struct TarArchive {
    private static let blockBytes = 512
    /// The longest name of a file, and of its folder, in bytes.
    private static let nameBytesMax = 100
    private static let folderBytesMax = 155

    private let time: WallTime
    private var content: [UInt8] = []

    /// - Parameter time: the time of modification of all files.
    init(at time: WallTime) { self.time = time }

    /// The archive, with the two empty blocks that end it.
    var bytes: [UInt8] { content + [UInt8](repeating: 0, count: 2 * Self.blockBytes) }

    /// Adds a file that only its owner may read.
    mutating func add(_ name: String, in folder: String, _ bytes: [UInt8]) {
        var header = [UInt8](repeating: 0, count: Self.blockBytes)
        func set(_ text: some Collection<UInt8>, at offset: Int) {
            header.replaceSubrange(offset..<offset + text.count, with: text)
        }
        func set(_ number: Int, digits: Int, at offset: Int) {
            let octal = String(number, radix: 8)
            set((String(repeating: "0", count: digits - octal.count) + octal).utf8, at: offset)
        }
        set(name.utf8.prefix(Self.nameBytesMax), at: 0)
        set(0o600, digits: 7, at: 100)
        for ownerAt in [108, 116] { set(0, digits: 7, at: ownerAt) }
        set(bytes.count, digits: 11, at: 124)
        set(Int(time.milliseconds / 1_000), digits: 11, at: 136)
        // The checksum counts its own field as spaces. The type 0 is a regular file.
        set("        0".utf8, at: 148)
        set("ustar\u{0}00".utf8, at: 257)
        set(folder.utf8.prefix(Self.folderBytesMax), at: 345)
        set(header.reduce(0) { $0 + Int($1) }, digits: 7, at: 148)
        let padding = (Self.blockBytes - bytes.count % Self.blockBytes) % Self.blockBytes
        content += header + bytes + [UInt8](repeating: 0, count: padding)
    }
}
