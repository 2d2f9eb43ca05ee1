package import TenonCore
import TenonWire

/// The items that each principal has scanned on this node in its current hour.
///
/// A scan reserves its whole page, and returns the unused part with its answer. So many scans at
/// once cannot exceed the limit. A note in the log keeps the counts over a restart.
package final class ScanBudgets {
    /// One hour of one principal.
    fileprivate final class Hour {
        let end: Instant
        var used: UInt64 = 0
        var reserved: UInt64 = 0

        init(until end: Instant) { self.end = end }
    }

    /// The items that one scan may return.
    package struct Reservation {
        fileprivate let hour: Hour
        let items: Int

        /// Ends the reservation, and counts the items that the scan has returned.
        func settle(returned: Int) {
            precondition(returned <= items, "a scan of \(items) items returned \(returned)")
            hour.reserved -= UInt64(items)
            hour.used += UInt64(returned)
        }
    }

    enum Verdict {
        case granted(Reservation)
        /// Scans under way have reserved the rest of the limit.
        case busy
        case spent
    }

    /// Only principals with a rule get an entry, so the access rules bound this table.
    private var hours: [String: Hour] = [:]
    /// The note from before the restart, until the first scan.
    private var oldNote: Bytes
    private var nextNote = Instant.distantFuture
    private var lastNote: Instant?

    /// The metadata key of the note, beside that of ``LossNote``.
    package static let key: UInt64 = 1 << 60 | 0x5CA
    private static let period = TimeSpan.seconds(3_600)
    /// The shortest time between two notes. A crash forgets the scans of this time.
    private static let noteInterval = TimeSpan.seconds(1)
    /// The size from which a note omits the principals with the fewest items, in bytes.
    private static let noteBytesMax = 3 << 10

    init(note: Bytes = Bytes()) { oldNote = note }

    /// Continues the hours from before the restart.
    func resume(at time: WallTime, now: Instant) {
        var reader = ByteReader(exchange(&oldNote, with: Bytes()))
        while !reader.isAtEnd, let name = try? reader.name(), let end = try? reader.time(),
            let used = try? reader.uint64()
        {
            guard time < end else { continue }
            let left = min(Int(end.milliseconds - time.milliseconds), Self.period.wholeMilliseconds)
            hours[name] = Hour(until: now + .milliseconds(left))
            hours[name]?.used = used
        }
    }

    package func isNoteDue(now: Instant) -> Bool { now >= nextNote }

    /// Returns the note. Scans under way count with their whole pages, until the next note.
    ///
    /// Layout, for each principal: name · end 8 · items 8.
    package func takeNote(at time: WallTime, now: Instant) -> Bytes {
        lastNote = now
        nextNote = .distantFuture
        var writer = ByteWriter()
        let ranked = hours.sorted { ($0.value.used, $0.key) > ($1.value.used, $1.key) }
        for (name, hour) in ranked where now < hour.end && writer.count < Self.noteBytesMax {
            writer.lengthPrefixed(name)
            writer.time(time.later(by: hour.end.since(now)))
            writer.uint64(hour.used + hour.reserved)
            if hour.reserved > 0 { nextNote = now + Self.noteInterval }
        }
        return Bytes(writer.take())
    }

    /// Reserves up to `items` items.
    func reserve(_ items: Int, for principal: String, limit: UInt64, now: Instant) -> Verdict {
        let hour = currentHour(of: principal, now: now)
        guard hour.used < limit else { return .spent }
        guard hour.reserved < limit - hour.used else { return .busy }
        let granted = min(UInt64(items), limit - hour.used - hour.reserved)
        hour.reserved += granted
        nextNote = lastNote.map { $0 + Self.noteInterval } ?? now
        return .granted(Reservation(hour: hour, items: Int(granted)))
    }

    private func currentHour(of principal: String, now: Instant) -> Hour {
        if let hour = hours[principal], now < hour.end { return hour }
        // Tidy: the order does not change which entries remain.
        hours = hours.filter { now < $0.value.end }
        let hour = Hour(until: now + Self.period)
        hours[principal] = hour
        return hour
    }
}
