internal import Foundation
internal import TenonCore
internal import TenonStore

/// Searches all files below a folder for a text. A node may use the folder meanwhile.
///
/// The search also decompresses the log, tables and backups, as a thief without keys could.
package struct CanarySearch: Sendable {
    private static let pieceBytes = 4 << 20
    /// A shorter piece of base64 would appear by chance.
    private static let base64BytesMin = 8

    /// The text, and its base64 at each alignment. Manifests of backups have keys in base64.
    private let forms: [Data]

    package init(_ canary: String) {
        let encoded = (0..<3).map { skipped in
            let rest = canary.utf8.dropFirst(skipped)
            return Data(rest.prefix(rest.count / 3 * 3)).base64EncodedData()
        }
        forms = [Data(canary.utf8)] + encoded.filter { $0.count >= Self.base64BytesMin }
    }

    /// Returns the paths of the files that contain the text. Follows symbolic links.
    ///
    /// - Throws: if a file cannot be read, because that file could contain the text.
    package func files(in folder: String) throws -> [String] {
        guard LocalFile.exists(folder) else {
            throw ClusterError.badSetting("\(folder) is missing")
        }
        var (waiting, seen, found) = ([folder], Set<String>(), [String]())
        while let next = waiting.popLast() {
            let path = URL(fileURLWithPath: next).resolvingSymlinksInPath().path
            guard seen.insert(path).inserted else { continue }
            do {
                let type = try FileManager.default.attributesOfItem(atPath: path)[.type]
                if type as? FileAttributeType == .typeDirectory {
                    let names = try FileManager.default.contentsOfDirectory(atPath: path)
                    waiting += names.map { "\(path)/\($0)" }
                } else if type as? FileAttributeType == .typeRegular, try isInFile(path) {
                    found.append(path)
                }
            } catch let error as CocoaError
                where [.fileNoSuchFile, .fileReadNoSuchFile].contains(error.code)
            {
                continue  // The node has deleted the file.
            }
        }
        return found.sorted()
    }

    private func isInFile(_ path: String) throws -> Bool {
        let file = try FileHandle(forReadingFrom: URL(fileURLWithPath: path))
        defer { try? file.close() }
        let wanted = path.hasSuffix(".json") ? forms : [forms[0]]
        var (window, start, batches) = (Data(), 0, [Int]())
        while let piece = try file.read(upToCount: Self.pieceBytes), !piece.isEmpty {
            window = Data(window.suffix(2 * forms[0].count)) + piece
            if wanted.contains(where: { window.range(of: $0) != nil }) { return true }
            batches += stride(from: 0, to: piece.count, by: PlainFrame.batchAlignment)
                .filter { piece.dropFirst($0).starts(with: PlainFrame.batchMagic.array) }
                .map { start + $0 }
            start += piece.count
        }
        return try batches.contains { try isInFrames(PlainFrame.batch, of: file, at: $0, count: 1) }
            || isInFrames(PlainFrame.tableBlock, of: file)
            || isInFrames(PlainFrame.backupItems, of: file)
    }

    /// Searches up to `count` adjacent frames, whose headers `parse` reads.
    private func isInFrames(
        _ parse: (Bytes) -> PlainFrame?, of file: FileHandle, at start: Int = 0, count: Int = .max
    ) throws -> Bool {
        func read(_ count: Int, at offset: Int) throws -> Bytes {
            try file.seek(toOffset: UInt64(offset))
            return Bytes([UInt8](try file.read(upToCount: count) ?? Data()))
        }
        var offset = start
        for _ in 0..<count {
            guard let frame = parse(try read(PlainFrame.peekBytes, at: offset)) else { break }
            let stored = try read(frame.storedBytes, at: offset + frame.headerBytes)
            offset += frame.headerBytes + frame.storedBytes
            guard let content = frame.content(of: stored) else { continue }
            if isIn(content) || BlockKeys.contains(in: content, where: isIn) { return true }
        }
        return false
    }

    private func isIn(_ bytes: [UInt8]) -> Bool {
        bytes.count >= forms[0].count && Data(bytes).range(of: forms[0]) != nil
    }
}
