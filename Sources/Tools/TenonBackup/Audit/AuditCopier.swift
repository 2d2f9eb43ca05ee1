import TenonAudit
import TenonCore

/// Adds the new records of the audit log to an ``AuditArchive``.
struct AuditCopier {
    /// The size of the records at which a file is full, in bytes.
    private let fileBytes: Int
    /// The last file, as the target has it; nil if the target must be read first.
    private var last: AuditFile?

    init(fileBytes: Int) { self.fileBytes = fileBytes }

    /// The place of the last file that the target has; nil if unknown.
    var lastFile: AuditFile.Place? { last.flatMap { $0.records.isEmpty ? nil : $0.place } }

    /// Copies the records up to the present end of the log. A long log takes several calls, so
    /// that it does not delay the next round.
    ///
    /// - Parameter deadline: the time after which no further page is read; nil for none.
    mutating func copy(
        from source: any BackupSource, in epoch: Epoch, to target: any BackupTarget,
        until deadline: ContinuousClock.Instant?
    ) async throws {
        guard let head = try await source.lastAuditNumber() else { throw BackupError.noAuditor }
        var file = try await takeLastFile(of: epoch, in: target)
        var bytes = file.records.reduce(0) { $0 + $1.wrappedValue.count }
        var isStored = true
        while file.end <= head {
            let page = try await source.auditRecords(from: file.end)
            for record in page {
                // A trim may have removed records before they were copied.
                if bytes >= fileBytes || record.number != file.end {
                    if !isStored { try await file.write(to: target, as: file.place.path) }
                    file = AuditFile(
                        place: AuditFile.Place(epoch: epoch, first: record.number),
                        previous: file.records.isEmpty ? file.previous : file.place)
                    bytes = 0
                }
                file.records.append(Stored(wrappedValue: record.bytes))
                (bytes, isStored) = (bytes + record.bytes.count, false)
            }
            guard !page.isEmpty, deadline.map({ .now < $0 }) ?? true else { break }
        }
        if !isStored { try await file.write(to: target, as: file.place.path) }
        last = file
    }

    /// Returns the file to continue. A damaged file begins again with its first record.
    private mutating func takeLastFile(of epoch: Epoch, in target: any BackupTarget) async throws
        -> AuditFile
    {
        if let known = last.take(), known.place.epoch == epoch { return known }
        let archive = AuditArchive(in: target)
        let places = try await archive.places().filter { $0.epoch == epoch }
        let place = places.last ?? AuditFile.Place(epoch: epoch, first: 1)
        return try await archive.file(at: place)
            ?? AuditFile(place: place, previous: places.dropLast().last)
    }
}
