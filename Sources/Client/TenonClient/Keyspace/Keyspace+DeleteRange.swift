package import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Deletions of ranges.
extension Keyspace {
    /// Deletes all keys from `from` up to `to`, which is not included.
    ///
    /// The deletion is atomic within each tablet. After an error, some tablets may be done already;
    /// you can repeat the call.
    ///
    /// - Throws: The same errors as ``put(_:_:if:timeout:)``.
    @discardableResult
    public func deleteRange(
        from: some BytesConvertible, to: some BytesConvertible, timeout: Duration? = nil
    ) async throws -> RangeDeletion {
        try await deleteRange(from: from.tenonBytes, to: .some(to.tenonBytes), timeout: timeout)
    }

    /// Deletes the keys from `from` and below `to`; nil means the end of the keyspace.
    @_disfavoredOverload @discardableResult
    public func deleteRange(
        from: some BytesConvertible, to: Bytes?, timeout: Duration? = nil
    ) async throws -> RangeDeletion {
        try await deleteRange(from: from.tenonBytes, to: to, timeout: timeout)
    }

    /// Deletes all keys with a prefix, like
    /// ``deleteRange(from:to:timeout:)-(_,BytesConvertible,_)``.
    ///
    /// - Throws: ``TenonError/Kind/invalid`` for an empty prefix: see ``deleteAll(timeout:)``.
    @discardableResult
    public func deleteRange(
        prefix: some BytesConvertible, timeout: Duration? = nil
    ) async throws -> RangeDeletion {
        let range = prefix.prefixRange
        guard !range.from.isEmpty else { throw TenonError.emptyPrefix }
        return try await deleteRange(from: range.from, to: range.to, timeout: timeout)
    }

    /// Deletes all keys of the keyspace, like
    /// ``deleteRange(from:to:timeout:)-(_,BytesConvertible,_)``.
    @discardableResult
    public func deleteAll(timeout: Duration? = nil) async throws -> RangeDeletion {
        try await deleteRange(from: Bytes(), to: nil, timeout: timeout)
    }

    /// Deletes all keys from `from` up to `to`, which is not included. A `to` of nil means the end
    /// of the keyspace.
    @discardableResult
    package func deleteRange(
        from: Bytes, to: Bytes?, timeout: Duration? = nil
    ) async throws(TenonError) -> RangeDeletion {
        try Keyspace.check(from: from, to: to)
        let deadline = client.deadline(after: timeout)
        var points: [Point] = []
        var rest: Bytes? = from
        while let position = rest {
            do throws(TenonError) {
                let tablets = try await tablets(deadline)
                guard let tablet = tablets.first(where: { $0.overlaps(from: position, to: to) })
                else { break }
                points.append(try await deletePart(of: tablet, from: position, to: to, deadline))
                rest = tablet.upper.flatMap { upper in
                    to.map { upper < $0 } ?? true ? upper : nil
                }
            } catch {
                // The tablet was split before it deleted anything: send the deletion to the new
                // tablets.
                if error.kind == .moved, error.outcome == .notApplied { continue }
                throw points.isEmpty ? error.settled : error.afterAPart
            }
        }
        guard let last = points.max(by: { $0.version < $1.version }) else { throw noTablet }
        return RangeDeletion(points: points, at: last)
    }

    private func deletePart(
        of tablet: TabletDescriptor, from: Bytes, to: Bytes?, _ deadline: Instant
    ) async throws(TenonError) -> Point {
        let part = tablet.part(from: from, to: to)
        let (outcome, point) = try await commit(
            .deleteRange(from: part.from, to: part.to), .part(tablet.id, tablet.generation),
            deadline)
        guard case .written(let version) = outcome else { throw outcome.unexpectedAnswer }
        return Point(tablet: point.tablet, version: version)
    }
}

extension TenonError {
    /// The refusal of a deletion whose prefix may be empty by accident.
    static let emptyPrefix = TenonError(
        .invalid, .notApplied,
        "the prefix is empty, and would delete all keys: give a prefix, or call deleteAll")
}
