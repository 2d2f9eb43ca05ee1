import FoundationEssentials
import SystemPackage
internal import TenonCore
internal import TenonLocalCluster
internal import TenonStore
import TenonText
package import TenonWire

/// Searches all files below a folder for a text. A node may use the folder meanwhile.
///
/// The search also decompresses the log, tables and backups, as a thief without keys could. With
/// keys, it decrypts them.
package struct CanarySearch: Sendable {
    private static let pieceBytes = 4 << 20
    /// A shorter piece of base64 would appear by chance.
    private static let base64BytesMin = 8

    /// The text, and its base64 at each alignment. Manifests of backups have keys in base64.
    private let forms: [[UInt8]]
    private let encrypted: EncryptedFiles

    package init(_ canary: String, keys: [KeyRecord] = []) {
        encrypted = EncryptedFiles(keys)
        let encoded = (0..<3).map { skipped in
            let rest = canary.utf8.dropFirst(skipped)
            return Array(Data(rest.prefix(rest.count / 3 * 3)).base64EncodedData())
        }
        forms = [Array(canary.utf8)] + encoded.filter { $0.count >= Self.base64BytesMin }
    }

    /// Returns the paths of the files that contain the text.
    package func files(in folder: String) throws -> [String] { try search(folder).found }

    /// Returns the files that contain the text, and the other files with encrypted parts that the
    /// keys do not open. Follows symbolic links.
    ///
    /// - Throws: if a file cannot be read, because that file could contain the text.
    package func search(_ folder: String) throws -> (found: [String], closed: [String]) {
        guard LocalFile.exists(folder) else {
            throw ClusterError.badSetting("\(folder) is missing")
        }
        var (waiting, seen, found) = ([folder], Set<String>(), [String]())
        var closed: [String] = []
        while let next = waiting.popLast() {
            let path = URL(fileURLWithPath: next).resolvingSymlinksInPath().path
            guard seen.insert(path).inserted else { continue }
            do {
                let type = try FileManager.default.attributesOfItem(atPath: path)[.type]
                if type as? FileAttributeType == .typeDirectory {
                    let names = try FileManager.default.contentsOfDirectory(atPath: path)
                    waiting += names.map { "\(path)/\($0)" }
                } else if type as? FileAttributeType == .typeRegular {
                    let isFound = try isInFile(path)
                    if isFound == true { found.append(path) }
                    if isFound == nil { closed.append(path) }
                }
            } catch let error as CocoaError
                where [.fileNoSuchFile, .fileReadNoSuchFile].contains(error.code)
            {
                continue  // The node has deleted the file.
            } catch Errno.noSuchFileOrDirectory {
                continue
            }
        }
        return (found.sorted(), closed.sorted())
    }

    /// Returns nil if the text may be in a part that does not decrypt.
    private func isInFile(_ path: String) throws -> Bool? {
        let file = try FileDescriptor.open(FilePath(path), .readOnly, options: .closeOnExec)
        defer { try? file.close() }
        let size = Int(try file.seek(offset: 0, from: .end))
        func read(_ count: Int, _ offset: Int) throws -> Bytes {
            var bytes = [UInt8](repeating: 0, count: max(0, min(count, size - offset)))
            let filled = try unsafe bytes.withUnsafeMutableBytes {
                try unsafe file.read(fromAbsoluteOffset: Int64(offset), into: $0)
            }
            bytes.removeLast(bytes.count - filled)
            return Bytes(bytes)
        }

        // Search the bytes as they are, and note where batches of the log may begin.
        let wanted = path.hasSuffix(".json") ? forms : [forms[0]]
        var window: [UInt8] = []
        var start = 0
        var batches: [Int] = []
        while case let piece = try read(Self.pieceBytes, start).array, !piece.isEmpty {
            window = window.suffix(2 * forms[0].count) + piece
            if wanted.contains(where: window.contains(text:)) { return true }
            batches += stride(from: 0, to: piece.count, by: PlainFrame.batchAlignment)
                .filter { piece.dropFirst($0).starts(with: PlainFrame.batchMagic.array) }
                .map { start + $0 }
            start += piece.count
        }

        // Then decrypt and decompress the file, according to its kind.
        let head = try read(SealedBox.overheadBytes, 0)
        if SealedBox.key(of: head.array) != .plain {
            guard let content = encrypted.boxes(try read(start, 0).array, at: path) else {
                return nil
            }
            if wanted.contains(where: content.contains(text:)) { return true }
            return try isInFrames(PlainFrame.backupItems) { count, offset in
                Bytes(Array(content.dropFirst(offset).prefix(count)))
            }
        }
        if try isInFrames(PlainFrame.tableBlock, read) || isInFrames(PlainFrame.backupItems, read) {
            return true
        }
        guard EncryptedFiles.isTable(head) else { return try isInBatches(at: batches, read) }
        return try encrypted.table(at: path, bytes: start, read, has: isInBlock)
    }

    private func isInBatches(at offsets: [Int], _ read: EncryptedFiles.Reader) throws -> Bool? {
        var isComplete = true
        for offset in offsets {
            if PlainFrame.batch(try read(PlainFrame.peekBytes, offset)) != nil {
                if try isInFrames(PlainFrame.batch, at: offset, count: 1, read) { return true }
            } else if let content = try encrypted.batch(at: offset, read) {
                if isIn(content) { return true }
            } else {
                isComplete = false
            }
        }
        return isComplete ? false : nil
    }

    /// Searches up to `count` adjacent frames, whose headers `parse` reads.
    private func isInFrames(
        _ parse: (Bytes) -> PlainFrame?, at start: Int = 0, count: Int = .max,
        _ read: EncryptedFiles.Reader
    ) throws -> Bool {
        var offset = start
        for _ in 0..<count {
            guard let frame = parse(try read(PlainFrame.peekBytes, offset)) else { break }
            let stored = try read(frame.storedBytes, offset + frame.headerBytes)
            offset += frame.headerBytes + frame.storedBytes
            if let content = frame.content(of: stored), isInBlock(content) { return true }
        }
        return false
    }

    private func isInBlock(_ content: [UInt8]) -> Bool {
        isIn(content) || BlockKeys.contains(in: content, where: isIn)
    }

    private func isIn(_ bytes: [UInt8]) -> Bool {
        bytes.contains(text: forms[0])
    }
}

extension [UInt8] {
    /// Searches eight bytes at a time. A log has hundreds of megabytes.
    fileprivate func contains(text: [UInt8]) -> Bool {
        guard let first = text.first else { return false }
        let search = ByteSearch(for: first, first)
        var index = search.index(in: self[...], from: 0)
        while index < count {
            if self[index...].starts(with: text) { return true }
            index = search.index(in: self[...], from: index + 1)
        }
        return false
    }
}
