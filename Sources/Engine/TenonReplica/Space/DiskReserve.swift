import TenonCore
import TenonStore

/// Keeps enough of the disk free for the way out of a full disk (Rule L6).
///
/// A delete frees space only after a flush and a purge, and both write tables. So the node refuses
/// other writes while the disk has less than this *reserve*:
///
///     unflushed data + the largest table + a margin for deletes and for writes under way
package struct DiskReserve {
    /// The time between two measurements while the node writes or lacks space, and otherwise.
    private static let busyInterval = TimeSpan.milliseconds(200)
    private static let idleInterval = TimeSpan.seconds(5)

    /// The space for merges, which all stores of the node share.
    let space = MergeSpace()
    /// The reserve at the last measurement, in bytes.
    package private(set) var bytes = 0
    /// The free space above the reserve at the last measurement, in bytes.
    package private(set) var spareBytes = Int.max
    /// The size of the largest replica at the last measurement, in bytes.
    package private(set) var largestStore = 0
    private let marginBytes: Int
    private var isMeasuring = false
    private var measuredAt: Instant?
    /// The bytes that the log had written at the last measurement, and their growth before it.
    private var logBytes = (total: 0, growth: 0)

    init(_ configuration: StoreConfiguration) { marginBytes = configuration.memtableBytesMax / 2 }

    /// The bytes that the disk can take until it is nearly full; nil before the first measurement.
    package var bytesForCopies: Int? { spareBytes == .max ? nil : max(0, spareBytes - bytes) }

    /// Whether the disk has less than the reserve.
    package var isShort: Bool { space.isShort }

    /// Returns whether the caller must measure the free space now.
    ///
    /// - Parameter written: all bytes that the log has written.
    mutating func beginMeasurementIfDue(logBytes written: Int, now: Instant) -> Bool {
        let isBusy = isShort || written != logBytes.total || space.isInUse
        let interval = isBusy ? DiskReserve.busyInterval : DiskReserve.idleInterval
        guard !isMeasuring, measuredAt.map({ now >= $0 + interval }) ?? true else { return false }
        logBytes = (written, measuredAt == nil ? 0 : written - logBytes.total)
        isMeasuring = true
        measuredAt = now
        return true
    }

    /// Takes the free space of the disk; nil if the measurement has failed.
    mutating func measured(freeBytes: Int?, _ needs: SpaceNeeds) {
        isMeasuring = false
        guard let freeBytes else { return }
        let flushBytes = needs.unflushed + marginBytes
        // Writes continue until the next measurement. After a shortage, they return only with some
        // space to spare, so that the leaders do not move back and forth.
        bytes = flushBytes + needs.largestTable + (isShort ? marginBytes / 2 : logBytes.growth)
        spareBytes = max(0, freeBytes - bytes)
        largestStore = needs.largestStore
        space.storedBytes = needs.stored
        space.update(
            freeBytes: freeBytes - needs.promised, flushBytes: flushBytes,
            isShort: freeBytes < bytes - needs.borrowed && !isPlanted(.fullLogPassesForWritten))
    }
}
