internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// The keyspace in whose history a watch position or a page token lies (Rule S11).
///
/// A name is not enough. After a drop or a restore, the same name stands for other changes.
struct TokenOrigin: Hashable, Sendable {
    let cluster: ClusterID
    /// A cluster never uses the number of a keyspace again.
    let keyspace: KeyspaceID
}

extension TokenOrigin {
    private static let formatWithoutOrigin: UInt8 = 1
    private static let formatWithOrigin: UInt8 = 2

    /// Writes the start of a token. Layout: format 1 · only in format 2: cluster, keyspace.
    static func encode(_ origin: TokenOrigin?, to writer: inout ByteWriter) {
        guard let origin else { return writer.uint8(formatWithoutOrigin) }
        writer.uint8(formatWithOrigin)
        writer.identifier(origin.cluster)
        writer.identifier(origin.keyspace)
    }

    /// Reads the start of a token. Returns nil for a token without an origin.
    static func decode(from reader: inout ByteReader) throws(DecodingError) -> TokenOrigin? {
        switch try reader.uint8() {
        case formatWithoutOrigin: nil
        case formatWithOrigin:
            TokenOrigin(
                cluster: try reader.identifier(ClusterID.self),
                keyspace: try reader.identifier(KeyspaceID.self))
        case let format: throw .unknownKind(field: "format of a token", value: UInt64(format))
        }
    }

    /// Returns the error for a token of this origin that is used in the keyspace `name`.
    fileprivate func error(for subject: String, usedIn name: String, _ directory: Directory)
        -> TenonError
    {
        if cluster == directory.cluster, let other = directory.keyspace(keyspace) {
            return TenonError(
                .invalid, .notApplied,
                "\(subject) belongs to the keyspace \"\(other.name)\", not to \"\(name)\"")
        }
        let cause =
            cluster == directory.cluster
            ? "another keyspace than the present \"\(name)\", as after a drop"
            : "the cluster \(cluster), not to \(directory.cluster), as after a restore"
        return TenonError(
            .historyGone, .notApplied, "\(subject) belongs to \(cause): read the keys again"
        ).because(.historyReplaced)
    }
}

extension Keyspace {
    /// The tablets of a keyspace, and the origin of their versions.
    struct Lineage {
        /// The tablets in the order of keys; never empty.
        let tablets: [TabletDescriptor]
        let origin: TokenOrigin
    }

    /// Returns the tablets of this keyspace, if they continue the history of `expected`.
    ///
    /// - Parameter subject: the name of the token, for the error.
    func lineage(continuing expected: TokenOrigin?, of subject: String, _ deadline: Instant)
        async throws(TenonError) -> Lineage
    {
        var requestsLeft = Dispatch.directoriesToCheck
        while true {
            let tablets = try await tablets(deadline)
            guard let keyspace = tablets.first?.keyspace else { throw noTablet }
            let directory = try await client.directory(deadline: deadline)
            let origin = TokenOrigin(cluster: directory.cluster, keyspace: keyspace)
            guard let expected, expected != origin else {
                return Lineage(tablets: tablets, origin: origin)
            }
            guard requestsLeft > 0 else {
                throw expected.error(for: subject, usedIn: name, directory)
            }
            // The token can be newer than this client's directory.
            requestsLeft -= 1
            _ = try await client.describe(deadline: deadline)
        }
    }
}
