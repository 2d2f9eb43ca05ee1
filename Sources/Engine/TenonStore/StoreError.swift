package import TenonCore

/// An error of the store. Each case says how the caller reacts.
package enum StoreError: Error, Hashable, Sendable, CustomStringConvertible {
    /// A field of the configuration is out of bounds. Correct the configuration.
    case invalidConfiguration(String)
    /// A checksum or a structure is wrong, a file is missing, or a merge cannot read its input. The
    /// store returns none of the damaged data. The replica stops serving until its store is rebuilt
    /// from its peers (Rule L7).
    case damaged(file: String, reason: String)
    /// The disk is full. The job has removed its unfinished files, and the store is unchanged. Run
    /// the job again when the disk has space (Rule L6).
    case noSpace(path: String)
    /// The manifest could not be written or synced. The old or the new manifest may be on disk, so
    /// the process ends (Rule L6).
    case manifestFailed(FileError)
    /// A file call failed, either while writing a file that no manifest names yet, or while reading
    /// a table. The store is unchanged.
    case file(FileError)
    /// The file has an unknown format version, algorithm or key ID. Another version of Tenon wrote
    /// the file, and can still read it. So the caller must not replace the store.
    case unknownFormat(file: String, version: Int)
    /// The store has more tables than the manifest of a snapshot can name. Split the tablet.
    case tooManyTables(Int)
    /// The receiver of a snapshot got a chunk out of order, or a chunk with wrong content. Start
    /// the transfer again.
    case badChunk(String)
    /// The keyring lacks the key of a file. The store is unchanged, and the caller must not replace
    /// it. Try again with other keys.
    case key(file: String, KeyError)

    package var description: String {
        switch self {
        case .invalidConfiguration(let reason): "store configuration: \(reason)"
        case .damaged(let file, let reason): "\(file) is damaged: \(reason)"
        case .noSpace(let path): "no space for \(path)"
        case .manifestFailed(let error): "manifest: \(error)"
        case .file(let error): error.description
        case .unknownFormat(let file, let version):
            "\(file) has format \(version), which this program does not know: start the program "
                + "that wrote it"
        case .tooManyTables(let count):
            "\(count) tables are too many for a snapshot: split the tablet"
        case .key(let file, let error): "\(file): \(error)"
        case .badChunk(let reason): "snapshot chunk: \(reason)"
        }
    }

    /// Converts the error of a key. A wrong tag is damage (Rule L8).
    init(_ error: KeyError, in file: String) {
        self =
            error == .tampered ? .damaged(file: file, reason: "\(error)") : .key(file: file, error)
    }

    /// Converts the error of a call on a file that no manifest names yet (Rule L6).
    init(unreferenced error: FileError) {
        self = error.reason == .noSpace ? .noSpace(path: error.path) : .file(error)
    }
}
