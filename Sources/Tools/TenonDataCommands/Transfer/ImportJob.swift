import TenonClient
import TenonTerminal
import TenonText

/// An import in progress. Several batches of records are written at the same time.
struct ImportJob {
    private typealias Record = ImportBatch.Record

    /// A batch with its result.
    private typealias Ended = (records: [Record], result: ImportTarget.Ended)

    private let target: ImportTarget
    let skipsBad: Bool
    private var source: ImportSource
    private var written = 0
    private var kept = 0
    private var refused = 0
    /// Whether a record is written, or has an unknown result.
    private(set) var mayHaveWritten = false
    /// The records of the next batch.
    private var batch: ImportBatch
    private var keysInFlight = KeysInFlight()
    private var running = 0

    init(_ source: ImportSource, target: ImportTarget, skipsBad: Bool, inFlightMax: Int) {
        self.target = target
        self.source = source
        self.skipsBad = skipsBad
        batch = ImportBatch(recordsMax: max(1, inFlightMax / BulkPace.widthMax))
    }

    /// Writes all records. After the first error, no further batch starts. With ``skipsBad``,
    /// errors of single records do not stop the import. Batches in flight end before the call
    /// returns, and can write records of later lines.
    ///
    /// - Parameter checked: the number of records that the check has read; nil for a stream.
    mutating func run(checked: Int?) async throws {
        let watch = Stopwatch()
        let puts = await withTaskGroup(of: Ended.self) { group -> Result<Void, any Error> in
            do {
                while let record = try await source.next() {
                    try await add(record, &group)
                    if source.read % 1_024 == 0 { show(watch) }
                }
                try await startBatch(&group)
                try await drain(&group)
                return .success(())
            } catch {
                // Counts the results of the batches in flight before the caller reports the error.
                while let ended = await group.next() { try? take(ended) }
                return .failure(error)
            }
        }
        Console.progressEnded()
        try puts.get()
        guard source.read == checked ?? source.read else {
            throw InputError("the file has changed since its check: import the finished file")
        }
        try source.requireRecords(good: written + kept, refused: refused)
    }

    /// Adds a record to the next batch. A full batch starts first.
    private mutating func add(_ record: Record, _ group: inout TaskGroup<Ended>) async throws {
        if !batch.hasRoom(for: record) { try await startBatch(&group) }
        keysInFlight.note(record.key)
        while keysInFlight.mayContain(record.key), let ended = await group.next() {
            try take(ended)
        }
        batch.append(record)
    }

    private mutating func startBatch(_ group: inout TaskGroup<Ended>) async throws {
        guard !batch.records.isEmpty else { return }
        while running >= target.pace.width, let ended = await group.next() {
            try take(ended)
        }
        let records = batch.take()
        keysInFlight.add(records)
        running += 1
        group.addTask { [target] in (records, await target.put(records)) }
    }

    /// Counts the result of a batch.
    ///
    /// - Throws: the first error that the import must not skip.
    private mutating func take(_ batch: Ended) throws {
        let ended = batch.result
        running -= 1
        keysInFlight.remove(batch.records)
        written += ended.written
        kept += ended.kept
        refused += ended.failures.count
        if ended.written > 0 || ended.failures.contains(where: { $0.error.outcome == .unknown }) {
            mayHaveWritten = true
        }
        if let (line, error) = ended.failures.first(where: { !skipsBad || !$0.error.isOfARecord }) {
            throw error.inLine(line)
        }
        for (line, error) in ended.failures {
            Console.note("line \(line) refused: \(error.message)")
        }
    }

    private mutating func drain(_ group: inout TaskGroup<Ended>) async throws {
        while let ended = await group.next() { try take(ended) }
    }

    private func show(_ watch: Stopwatch) {
        let rate = Int(Double(source.read) / max(watch.seconds, 0.001))
        Console.progress("\(source.read) read, \(written) written, \(rate)/s")
    }

    /// Writes the last line of an import. After an error, `read` can exceed the sum of the other
    /// numbers, because some records then were not sent or have an unknown result.
    func report(seconds: Double) {
        Console.note(
            "read \(source.read) written \(written) skipped \(source.skipped) "
                + "refused \(refused) \(target.rule == .keep ? "kept \(kept) " : "")"
                + "seconds \(JSON.decimal(seconds, digits: 3).text)")
    }
}
