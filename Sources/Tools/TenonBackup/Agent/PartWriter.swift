import TenonClient
import TenonCore
import TenonWire

/// Copies neighbouring ranges of keys into one part.
struct PartWriter {
    /// The size of the notes that are sorted in memory, in bytes.
    private static let notesBytesMax = 16 << 20

    private let round: Round
    /// The part so far. Its keys are those that are copied and confirmed.
    private var part: Part
    private var values: RunWriter
    private var notes: [BackupItem] = []
    private var notesBytes = 0
    /// The version above which the present tablet's changes are read; nil for values.
    private var after: Timestamp?

    /// Starts a part like `template` at a key.
    init(_ template: Part, at key: Bytes, in round: Round) {
        self.round = round
        part = template
        part.keys = KeyInterval(lower: key, upper: key)
        values = RunWriter(of: template.keyspace, to: round.files)
    }

    /// The first key that is not copied yet; nil at the end of all keys.
    var end: Bytes? { part.keys.upper }

    /// Copies the keys of a tablet, which follow ``end``. A part with values ends early at `deadline`.
    ///
    /// After an error of the cluster, ``finish()`` still returns the part of the earlier calls.
    mutating func copy(_ tablet: TabletDescriptor, until deadline: ContinuousClock.Instant)
        async throws
    {
        precondition(tablet.lower == end, "keys from \(tablet.lower) follow \(part.keys)")
        guard let last = part.after?.wrappedValue else {
            return try await copy(tablet.keys, until: deadline)
        }
        if round.idle.passes(tablet, after: last) { return part.keys.upper = tablet.upper }
        after = round.idle.start(of: tablet, after: last)
        // A short retention may have ended the overlap. The question costs no page.
        if after != last, try await !hasHistory(of: tablet.keys) { after = last }
        do {
            try await copy(tablet.keys, until: deadline)
        } catch let error as TenonError where error.kind == .historyGone && after != last {
            // The changes that count still exist, so the next round copies them.
            throw TenonError(.unavailable, .notApplied, "the history has ended during the copy")
        }
    }

    private func hasHistory(of keys: KeyInterval) async throws -> Bool {
        let question = BackupRequest(.borders, of: keys, after: after, through: part.through)
        do throws(TenonError) {
            _ = try await round.source.backupPage(question, of: part.keyspace)
            return true
        } catch {
            guard error.kind == .historyGone else { throw error }
            return false
        }
    }

    private mutating func copy(_ keys: KeyInterval, until deadline: ContinuousClock.Instant)
        async throws
    {
        var (done, total) = (KeyInterval(lower: keys.lower, upper: keys.lower), BackupDigest())
        while let start = done.upper, start != keys.upper {
            guard done.isEmpty || !part.isBase || .now < deadline else { break }
            let (chunk, digest) = try await copyChunk(
                of: KeyInterval(lower: start, upper: keys.upper), until: deadline)
            try await confirm(digest, of: chunk)
            total.add(digest)
            done.upper = chunk.upper
        }
        if total.count > 0 { try await copyNotes(.expiries, of: done) }
        if !part.isBase { try await copyNotes(.rangeDeletions, of: done) }
        part.digest.add(total)
        part.keys.upper = done.upper
    }

    /// Writes the remaining files. Returns nil if no key was copied.
    mutating func finish() async throws -> Part? {
        guard !part.keys.isEmpty else { return nil }
        part.values = try await values.finish()
        try await writeNotes()
        return part
    }

    private mutating func copyChunk(of keys: KeyInterval, until deadline: ContinuousClock.Instant)
        async throws -> (KeyInterval, BackupDigest)
    {
        var (pages, digest) = (pages(.values, of: keys), BackupDigest())
        while let page = try await pages.next() {
            if isPlanted(.backupSkipsPage), !part.isBase, page.next == nil { continue }
            for item in page.items { digest.add(item) }
            try await values.append(page.items)
            // The lanes share the rate, so together they copy only one chunk beyond the deadline.
            let shares = part.isBase && .now >= deadline ? UInt64(Lanes.width) : 1
            guard digest.bytes >= round.settings.chunkBytes / shares else { continue }
            pages.windDown()
            if let next = page.next, page.position == nil, !pages.hasReadAhead {
                return (KeyInterval(lower: keys.lower, upper: next), digest)
            }
        }
        return (keys, digest)
    }

    /// Compares the copied values with those of a second replica (Rule B1).
    private func confirm(_ copied: BackupDigest, of keys: KeyInterval) async throws {
        guard !isPlanted(.backupSkipsPage) else { return }
        var (pages, digest) = (pages(.digest, of: keys), BackupDigest())
        while let page = try await pages.next() { digest.add(page.digest) }
        guard digest == copied else {
            throw TenonError(
                .unavailable, .notApplied, "two replicas have different values: run `tenon verify`")
        }
    }

    private mutating func copyNotes(_ subject: BackupRequest.Subject, of keys: KeyInterval)
        async throws
    {
        var pages = pages(subject, of: keys)
        while let page = try await pages.next() {
            notes += page.items
            notesBytes += page.items.reduce(0) { $0 + $1.byteCount }
            if notesBytes >= PartWriter.notesBytesMax { try await writeNotes() }
        }
    }

    private mutating func writeNotes() async throws {
        guard !notes.isEmpty else { return }
        var run = RunWriter(of: part.keyspace, to: round.files)
        try await run.append(notes.sorted { $0.key < $1.key })
        part.notes.append(try await run.finish())
        (notes, notesBytes) = ([], 0)
    }

    private func pages(_ subject: BackupRequest.Subject, of keys: KeyInterval) -> Pages {
        let request = BackupRequest(
            subject, of: keys, after: after, through: part.through)
        return Pages(round: round, keyspace: part.keyspace, request: request)
    }
}
