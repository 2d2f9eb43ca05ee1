internal import Foundation

/// Searches all files below a folder for a text. A node may use the folder meanwhile.
package struct CanarySearch: Sendable {
    private static let pieceBytes = 4 << 20

    private let canary: Data

    package init(_ canary: String) { self.canary = Data(canary.utf8) }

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
        var window = Data()
        while let piece = try file.read(upToCount: Self.pieceBytes), !piece.isEmpty {
            window = Data(window.suffix(canary.count)) + piece
            if window.range(of: canary) != nil { return true }
        }
        return false
    }
}
