internal import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Runs one call of `deleteRange` in one of two forms (Rule D5).
///
/// | Tablets of the range | Form |
/// |---|---|
/// | One, or more than a transaction can span | In parts: a plain write for each tablet |
/// | Any other number | At once: a transaction |
///
/// A split or a merge can change the form between two requests with the same idempotency key. Each
/// form has its own fingerprint, so a tablet that has run one form refuses the other (Rule S3). The
/// repetition then asks for the outcome in the first form.
struct RangeDeleter {
    private typealias Tablets = ArraySlice<TabletDescriptor>

    let keyspace: Keyspace
    let keys: KeyInterval
    let deadline: Instant

    /// Deletes the keys.
    func run() async throws(TenonError) -> RangeDeletion {
        try await keyspace.following { () async throws(TenonError) in
            let tablets = try await keyspace.listedTablets(deadline)
            if needsTransaction(in: tablets) { return try await deleteAtOnceOrResume() }
            return try await deleteInPartsOrRecall(in: tablets)
        }
    }

    /// Whether the nodes know both forms. Until an upgrade is finished, a repetition can reach a
    /// node that deletes only in parts (Rule U1).
    private var hasBothForms: Bool {
        keyspace.knownTabletMap?.logic ?? .oldestLive >= .safeDefaults
    }

    private func needsTransaction(in tablets: Tablets) -> Bool {
        let count = tablets.count { $0.overlaps(from: keys.lower, to: keys.upper) }
        return (2...Limits.transactionTabletsMax).contains(count) && hasBothForms
            && !isPlanted(.rangeDeletedInParts)
    }

    // MARK: At once

    private func deleteAtOnceOrResume() async throws(TenonError) -> RangeDeletion {
        do {
            return try await deleteAtOnce()
        } catch {
            guard error.kind == .invalid, error.outcome == .notApplied else { throw error }
            // Without a conflict, splits may have given the range too many tablets meanwhile.
            let tablets = try await keyspace.listedTablets(deadline)
            let goesInParts =
                error.isKeyConflict ? try await hasBegunInParts() : !needsTransaction(in: tablets)
            guard goesInParts else { throw error }
            return try await deleteInParts(in: tablets)
        }
    }

    private func deleteAtOnce() async throws(TenonError) -> RangeDeletion {
        var sender = keyspace
        if var session = keyspace.context?.session, WriteFingerprint(in: session.sequence) != nil {
            session.sequence = WriteFingerprint(digest: ~session.sequence.rawValue).firstSequence
            sender = keyspace.with(.replacingSession(of: keyspace.context, by: session))
        }
        let step = Operation.deleteRange(from: keys.lower, to: keys.upper)
        let point = try await sender.run(Transaction(conditions: [], then: [step]), deadline).at
        return RangeDeletion(points: [point], at: point)
    }

    /// Whether the caller's session has deleted the first part. The condition of this write never
    /// holds, so it changes no key, and only fetches an earlier outcome.
    private func hasBegunInParts() async throws(TenonError) -> Bool {
        let key = keys.lower.isEmpty ? Bytes("\0") : keys.lower
        do {
            _ = try await keyspace.commit(
                .delete(key: key, condition: .version(.newest)),
                .key(keyspace: keyspace.name, key), deadline)
            return true
        } catch {
            if error.kind == .conditionFailed || error.isKeyConflict { return false }
            throw error.withUnknownOutcome
        }
    }

    // MARK: In parts

    private func deleteInPartsOrRecall(in tablets: Tablets) async throws(TenonError)
        -> RangeDeletion
    {
        let refusal: TenonError
        do {
            return try await deleteInParts(in: tablets)
        } catch {
            guard error.isKeyConflict, error.outcome == .notApplied, hasBothForms else {
                throw error
            }
            refusal = error
        }
        do {
            return try await deleteAtOnce()
        } catch {
            throw error.isKeyConflict ? refusal : error
        }
    }

    /// - Parameter first: the tablets for which the caller has chosen this form.
    /// - Throws: `moved` if the tablets have changed before the first part, so that the caller can
    ///   choose the form again.
    private func deleteInParts(in first: Tablets) async throws(TenonError) -> RangeDeletion {
        var points: [Point] = []
        var rest: Bytes? = keys.lower
        while let position = rest {
            do throws(TenonError) {
                let tablets = points.isEmpty ? first : try await keyspace.listedTablets(deadline)
                let tablet = tablets.first { $0.overlaps(from: position, to: keys.upper) }
                guard let tablet else { break }
                points.append(try await deletePart(of: tablet, from: position))
                rest = tablet.upper.flatMap { keys.contains($0) ? $0 : nil }
            } catch {
                guard !points.isEmpty else { throw error }
                guard error.kind == .moved, error.outcome == .notApplied else {
                    throw error.afterAPart
                }
            }
        }
        guard let last = points.max(by: { $0.version < $1.version }) else {
            throw keyspace.noTablet
        }
        return RangeDeletion(points: points, at: last)
    }

    private func deletePart(of tablet: TabletDescriptor, from position: Bytes)
        async throws(TenonError) -> Point
    {
        let part = tablet.part(from: position, to: keys.upper)
        let (outcome, point) = try await keyspace.commit(
            .deleteRange(from: part.from, to: part.to),
            .clipped(to: tablet, of: keyspace.name),
            deadline)
        guard case .written(let version) = outcome else { throw outcome.unexpectedAnswer }
        return Point(tablet: point.tablet, version: version)
    }
}

extension TenonError {
    fileprivate var isKeyConflict: Bool { reason == .keyConflict(.otherWrite) }
}
