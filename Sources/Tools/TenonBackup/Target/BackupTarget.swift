package import TenonCore

/// The place of a backup's files. A name has the form `FILE` or `FOLDER/FILE`.
package protocol BackupTarget: Sendable, CustomStringConvertible {
    /// Stores a whole file. The file is durable on return, and never visible in part.
    func write(_ name: String, _ bytes: Bytes) async throws

    /// Returns up to `count` bytes of a file from `offset` on; nil if the file does not exist.
    func read(_ name: String, from offset: Int, count: Int) async throws -> Bytes?

    /// Returns the names of all files in a folder, each with the folder, in ascending order.
    func list(_ folder: String) async throws -> [String]

    /// Returns the part of this list that follows the name `start`.
    func list(_ folder: String, after start: String) async throws -> [String]

    /// Removes a file, if it exists.
    func remove(_ name: String) async throws

    /// Returns the target for new files with data of a keyspace, which may have a key of its own.
    func writing(dataOf keyspace: KeyspaceID) -> any BackupTarget
}

extension BackupTarget {
    package func list(_ folder: String, after start: String) async throws -> [String] {
        try await list(folder).filter { $0 > start }
    }

    package func writing(dataOf keyspace: KeyspaceID) -> any BackupTarget { self }
}

/// Returns the target at a location: `s3://BUCKET/PATH`, or the path of a folder.
///
/// - Parameters:
///   - environment: the variables that configure S3, such as `AWS_ACCESS_KEY_ID`.
///   - warn: receives a line now and then while a request is repeated.
package func backupTarget(
    at location: String, environment: [String: String],
    warn: @escaping @Sendable (String) -> Void = { _ in }
) throws
    -> any BackupTarget
{
    if location.hasPrefix("s3://") {
        return try S3Target(location, environment: environment, warn: warn)
    }
    guard !location.isEmpty, location.firstRange(of: "://") == nil else {
        throw BackupError(.refused, "\"\(location)\" is neither a folder nor s3://BUCKET/PATH")
    }
    return FolderTarget(location)
}
