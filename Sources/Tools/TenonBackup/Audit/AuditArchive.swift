package import TenonAudit
import TenonClient
package import TenonCore

/// Consecutive records of the audit log, as the file `audit/EPOCH-FIRST`.
///
/// The agent extends the last file until it is full. A recovery can cut the log, so each epoch of
/// the cluster gets a copy of its own.
struct AuditFile: SealedFile {
    /// The folder of the files.
    static let name = "audit"

    /// The epoch and the number of the first record, which together name a file.
    struct Place: Codable, Hashable, Sendable {
        @Stored var epoch: Epoch
        var first: UInt64

        var path: String { "\(AuditFile.name)/\(UInt64(epoch.rawValue).padded)-\(first.padded)" }
    }

    var place: Place
    /// The previous file of the epoch, so that its loss is noticed; nil for the first file.
    var previous: Place?
    var records: [Stored<Bytes>] = []

    /// The number after the last record.
    var end: UInt64 { place.first + UInt64(records.count) }
}

/// The audit log in a backup. No removal of old rounds touches these files.
package struct AuditArchive: Sendable {
    private let target: any BackupTarget

    package init(in target: any BackupTarget) { self.target = target }

    /// Passes the records of an epoch to `body`, in their order.
    ///
    /// - Parameter epoch: nil for the newest epoch.
    package func read(epoch: Epoch?, _ body: (AuditLog.Stored) async throws -> Void) async throws {
        let all = try await places()
        let wanted = all.filter { $0.epoch == epoch ?? all.last?.epoch }
        guard !wanted.isEmpty else {
            throw BackupError(
                .refused,
                all.isEmpty
                    ? "\(target) has no audit log: its agent needs the role auditor"
                    : "\(target) has the audit log only for the epochs \(Set(all.map(\.epoch)).sorted())"
            )
        }
        for (number, place) in wanted.enumerated() {
            let file = try await checkedFile(at: place, after: wanted[..<number].last)
            for (number, record) in zip(place.first..., file.records) {
                try await body(AuditLog.Stored(number: number, bytes: record.wrappedValue))
            }
        }
    }

    /// Returns a line for each file that is damaged, or missing after another.
    ///
    /// - Parameter last: the last file that the agent has written; nil if unknown.
    func problems(through last: AuditFile.Place?) async throws -> [String] {
        let all = try await places()
        let end = last.flatMap { all.contains($0) ? nil : "\(target)/\($0.path) is missing" }
        let inner = try await Array(all.indices).map(width: Catalog.readsMax) { number -> String? in
            do {
                _ = try await checkedFile(at: all[number], after: all[..<number].last)
                return nil
            } catch let error as BackupError where error.kind == .damaged {
                return error.description
            }
        }
        return (inner + [end]).compactMap(\.self)
    }

    /// Lists the files, the oldest first.
    func places() async throws -> [AuditFile.Place] {
        try await target.list(AuditFile.name).compactMap { path in
            let parts = path.dropFirst(AuditFile.name.count + 1).split(separator: "-")
            guard parts.count == 2, let epoch = Epoch(storedText: String(parts[0])),
                let first = UInt64(parts[1]), first < Limits.numberBound
            else { return nil }
            return AuditFile.Place(epoch: epoch, first: first)
        }
    }

    /// Returns nil if the file is damaged or missing.
    func file(at place: AuditFile.Place) async throws -> AuditFile? {
        var damaged: [String] = []
        let file = try await AuditFile.read(place.path, from: target, damaged: &damaged)
        return file?.place == place ? file : nil
    }

    private func checkedFile(at place: AuditFile.Place, after listed: AuditFile.Place?) async throws
        -> AuditFile
    {
        guard let file = try await file(at: place) else {
            let isLocked = (target as? EncryptedTarget)?.lockedFiles.contains(place.path) == true
            let problem = isLocked ? "needs another key: \(Catalog.keyRemedy)" : "is damaged"
            throw BackupError(.damaged, "\(target)/\(place.path) \(problem)")
        }
        if let previous = file.previous, listed?.epoch == place.epoch, listed != previous {
            throw BackupError(.damaged, "\(target)/\(previous.path) is missing")
        }
        return file
    }
}
