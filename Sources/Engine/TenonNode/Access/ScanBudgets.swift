import TenonCore

/// The items that each principal has scanned on this node in its current hour.
///
/// A scan reserves its whole page, and returns the unused part with its answer. So many scans at
/// once cannot exceed the limit.
final class ScanBudgets {
    /// One hour of one principal.
    fileprivate final class Hour {
        let end: Instant
        var used: UInt64 = 0
        var reserved: UInt64 = 0

        init(from start: Instant) { end = start + .seconds(3_600) }
    }

    /// The items that one scan may return.
    struct Reservation {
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

    /// Reserves up to `items` items.
    func reserve(_ items: Int, for principal: String, limit: UInt64, now: Instant) -> Verdict {
        let hour = currentHour(of: principal, now: now)
        guard hour.used < limit else { return .spent }
        guard hour.reserved < limit - hour.used else { return .busy }
        let granted = min(UInt64(items), limit - hour.used - hour.reserved)
        hour.reserved += granted
        return .granted(Reservation(hour: hour, items: Int(granted)))
    }

    private func currentHour(of principal: String, now: Instant) -> Hour {
        if let hour = hours[principal], now < hour.end { return hour }
        // Tidy: the order does not change which entries remain.
        hours = hours.filter { now < $0.value.end }
        let hour = Hour(from: now)
        hours[principal] = hour
        return hour
    }
}
