import TenonClient
import TenonCore

/// The conditions under which an undo keeps the indexes of tables right.
///
/// A commit changes a record together with its entries, so a whole commit usually suffices. But an
/// index may be newer than the commit. And after a record was deleted without its entries, another
/// record may have taken its unique value.
struct TableGuards {
    /// The present values of the schemas and the entries; without the keys that have none.
    private var values: [Bytes: StoredValue] = [:]
    private var tables: [Bytes: StoredTable] = [:]
    /// The entries that some step changes, so that only the transaction can check them.
    private var changing: Set<Bytes> = []
    /// The schemas that some step brings back.
    private var returning: Set<Bytes> = []
    private let own: OwnWrites

    init(for steps: UndoSteps, in subject: UndoSubject) async throws {
        own = steps.own
        let all = steps.ofCommits.values.joined()
        for step in all where step.after == nil {
            guard let old = step.before, StoredTable(schema: old.bytes, at: step.key) != nil else {
                continue
            }
            returning.insert(step.key)
        }
        try await read(Set(all.compactMap { StoredTable.schemaKey(for: $0.key) }), subject)
        for (key, value) in values { tables[key] = StoredTable(schema: value.bytes, at: key) }
        guard !tables.isEmpty else { return }
        let entries = Set(all.flatMap(entries).map(\.key))
        changing = entries.intersection(all.map(\.key))
        try await read(entries.subtracting(changing), subject)
    }

    private mutating func read(_ wanted: Set<Bytes>, _ subject: UndoSubject) async throws {
        guard !wanted.isEmpty else { return }
        let keys = Array(wanted)
        for (key, value) in zip(keys, try await subject.cluster.values(of: keys, in: subject.name))
        {
            values[key] = value
        }
    }

    private func entries(for step: UndoStep) -> [StoredTable.Entry] {
        guard let record = step.before, let schema = StoredTable.schemaKey(for: step.key) else {
            return []
        }
        return tables[schema]?.uniqueEntries(of: record.bytes, at: step.key) ?? []
    }

    /// Whether a key belongs to a table that exists now.
    func isInTable(_ key: Bytes) -> Bool {
        !tables.isEmpty && StoredTable.schemaKey(for: key).flatMap { tables[$0] } != nil
    }

    /// Returns the keys of a commit's steps in tables, and the schemas whose entries it has written.
    func writtenKeys(of steps: [UndoStep]) -> Set<Bytes> {
        guard !tables.isEmpty else { return [] }
        return Set(
            steps.flatMap { step -> [Bytes] in
                guard let schema = StoredTable.schemaKey(for: step.key), let table = tables[schema]
                else { return [] }
                return table.entries.contains(step.key) ? [step.key, schema] : [step.key]
            })
    }

    /// Returns the conditions of a step on other keys; nil if the step would damage an index.
    ///
    /// - Parameter written: the ``writtenKeys(of:)`` of the commit.
    func conditions(for step: UndoStep, of commit: ChosenCommit, written: Set<Bytes>)
        -> [KeyCondition]?
    {
        guard let schema = StoredTable.schemaKey(for: step.key) else { return [] }
        // A deletion over many tablets consists of several commits.
        let isDeletion = commit.deletedRanges.covers(step.key)
        guard let table = tables[schema], let version = values[schema]?.version else {
            // The indexes of a deleted table may have changed before its deletion.
            guard isDeletion || !returning.contains(schema) else { return nil }
            // A deleted table must not get a new writer before it is whole again.
            let isDeleted = values[schema] == nil && commit.deletedRanges.covers(schema)
            return isDeleted && step.key != schema ? [.init(key: schema, condition: .absent)] : []
        }
        guard step.key != schema else { return nil }
        guard version <= commit.version else {
            return isDeletion && own.mayHave(version) ? [] : nil
        }
        let leavesEntries = step.after == nil && !written.contains(schema)
        guard !leavesEntries || !table.hasUnknownEntry(step.key) else { return nil }
        var conditions = [KeyCondition(key: schema, condition: .version(version))]
        for (key, reference) in entries(for: step)
        where !written.contains(key) && !commit.deletedRanges.covers(key) {
            guard changing.contains(key) || values[key]?.bytes == reference else { return nil }
            conditions.append(KeyCondition(key: key, condition: .value(reference)))
        }
        return conditions
    }
}
