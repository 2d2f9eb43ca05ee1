import TenonCore
import TenonNodeLoop
import TenonNodeSettings
import TenonStore

/// The progress of the scrubber, which verifies the tables of a tablet.
struct ScrubState {
    /// The table that is being verified; nil between two tables.
    var table: TableScrub?
    /// The number of the last verified table in this pass; 0 before the first table.
    var lastNumber: UInt64 = 0
    /// The number of the newest table at the start of this pass, which ends after this table.
    /// Otherwise, a pass would never end while new tables are written.
    var passEnd: UInt64 = 0
    /// An equal part of the node's rate, in bytes per second.
    var bytesPerSecond: Int
    /// Whether a job is reading a slice.
    var isReading = false
    /// The start of the current pass, or of the next pass; nil until the first upkeep.
    var nextPassAt: Instant?
    /// The earliest time for the next slice. The delay keeps the scrubber within its rate.
    var nextSliceAt = Instant.zero
    var bytesRead: UInt64 = 0

    /// Returns the bytes per second for a tablet of `bytes`, on a node with the rate `nodeRate` and
    /// `nodeBytes` of tables. Each tablet has one share, and one more for each GiB.
    func rate(for bytes: Int, of nodeBytes: Int, nodeRate: Int) -> Int {
        let shares = max(1, nodeRate / bytesPerSecond) << 10
        let (own, all) = (bytes >> 20, max(bytes, nodeBytes) >> 20)
        return max(1, bytesPerSecond * (1_024 + own) / 1_024 * shares / (shares + all))
    }
}

/// The scrubber slowly reads each table from end to end, in regular passes.
///
/// So the replica also finds damage in data that no client reads, while other replicas still have
/// whole copies.
extension Tablet {
    /// The time at which the next slice or pass is due.
    var scrubDeadline: Instant {
        guard scrub.bytesPerSecond > 0, problem == nil, !scrub.isReading else {
            return .distantFuture
        }
        guard let pass = scrub.nextPassAt else { return .zero }
        return max(pass, scrub.nextSliceAt)
    }

    /// The smallest size of a slice, in bytes. A smaller slice is not worth a job.
    private static let scrubSliceBytesMin = 4_096

    /// Starts a job for the next slice, if the slice is due.
    ///
    /// Each pass begins ``NodeConfiguration/scrubInterval`` after the end of the previous pass. The
    /// first pass begins this long after the start of the replica.
    func scrubNext(now: Instant, into output: inout TabletOutput) {
        guard now >= scrubDeadline else { return }
        guard scrub.nextPassAt != nil else {
            return scrub.nextPassAt = now + configuration.scrubInterval
        }
        if scrub.table == nil {
            if scrub.lastNumber == 0 { scrub.passEnd = store.newestTable }
            scrub.table = store.scrub(after: scrub.lastNumber, through: scrub.passEnd)
        }
        guard let table = scrub.table else {
            scrub.lastNumber = 0
            return scrub.nextPassAt = now + configuration.scrubInterval
        }
        scrub.isReading = true
        let rate = scrub.rate(
            for: store.diskBytes, of: store.space.storedBytes,
            nodeRate: configuration.scrubBytesPerSecond)
        let bytes = max(
            Tablet.scrubSliceBytesMin, rate * TurnSchedule.upkeepInterval.wholeMilliseconds / 1_000)
        scrub.nextSliceAt = now + .milliseconds(bytes * 1_000 / rate)
        output.jobs.append(
            (
                .scrubSlice, .bulk,
                {
                    do throws(StoreError) {
                        return .scrubbed(bytes: try table.runSlice(bytes: bytes))
                    } catch {
                        return .storeFailure(error)
                    }
                }
            ))
    }

    /// Continues after a slice without damage. 0 bytes mean that the whole table is verified.
    func scrubbed(bytes: Int) {
        scrub.isReading = false
        scrub.bytesRead += UInt64(bytes)
        if bytes == 0 { endTable() }
    }

    /// Rebuilds the store, because a slice is damaged or cannot be read. If a compaction has
    /// replaced the table meanwhile, the damage does not matter.
    func scrubFailed(_ error: StoreError, into output: inout TabletOutput) {
        scrub.isReading = false
        guard let table = scrub.table, store.hasTable(table.number) else { return endTable() }
        endTable()
        rebuild(because: "the scrubber found \(error)", into: &output)
    }

    private func endTable() {
        scrub.lastNumber = scrub.table?.number ?? scrub.lastNumber
        scrub.table = nil
    }
}
