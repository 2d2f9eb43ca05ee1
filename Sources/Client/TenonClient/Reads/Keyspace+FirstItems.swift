package import TenonCore
internal import TenonDispatch
internal import TenonWire

/// Scans with a limit. They see one instant, and need only the tablets that they reach (Rule S16).
extension Keyspace {
    /// The first keys of a range, with the tablet and the age of the oldest page.
    package typealias FirstItems = (items: [Item], at: Point?, age: ReadAge)

    /// Reads the first keys of a range, without a hold on its history. All must fit into memory.
    package func firstItems(
        of range: ScanRange, limit: Int, at version: Version? = nil, staleness: Staleness = .none
    ) async throws(TenonError) -> FirstItems {
        try await firstItems(
            of: range, limit: limit, at: version, staleness: staleness, endOfCall(after: nil))
    }

    /// - Parameter weight: the part of ``readBytesMax`` that an item uses up.
    func firstItems(
        of range: ScanRange, limit: Int, at version: Version?, staleness: Staleness = .none,
        _ deadline: Instant, weight: (Item) -> Int = { _ in 0 }
    ) async throws(TenonError) -> FirstItems {
        try Keyspace.check(scanLimit: limit)
        return try await following { () async throws(TenonError) in
            var instant = version.map { (cut: Cut(at: $0), age: ReadAge.newest) }
            // A second read can reach further tablets than the first, whose keys may be gone.
            while true {
                let start = now
                var pages = try UnheldPages(
                    of: range, at: instant?.cut, staleness: staleness, in: self, deadline)
                let items = try await collect(&pages, limit: limit, weight: weight)
                let sections = range.isReversed ? pages.sections.reversed() : pages.sections
                if sections.count > 1, sections.contains(where: \.isChosen),
                    let better = try await self.instant(
                        insteadOf: sections, of: range, staleness, readFrom: start, deadline)
                {
                    instant = better
                    context?.claim?.releaseAll()
                    continue
                }
                // Most reads end in their first tablet, and then need no list of ages.
                if sections.count == 1, instant == nil {
                    return (items, Point(sections[0].point), sections[0].point.age)
                }
                let age = ReadAge.oldest(sections.map(\.point.age) + [instant?.age ?? .newest])
                let oldest = sections.first { $0.point.age == age } ?? sections.first
                return (items, oldest.map { Point($0.point) }, age)
            }
        }
    }

    private func collect(_ pages: inout UnheldPages, limit: Int, weight: (Item) -> Int)
        async throws(TenonError) -> [Item]
    {
        var (items, bytes) = ([Item](), 0)
        while items.count < limit, bytes < readBytesMax,
            let page = try await pages.next(limit: min(limit - items.count, Keyspace.pageLimit))
        {
            // Most reads have one page, which then needs no copy.
            if items.isEmpty { items = page.items } else { items += page.items }
            if readBytesMax < .max { bytes += page.items.reduce(0) { $0 + weight($1) } }
        }
        return items
    }

    /// Returns the versions for a second read of the reached tablets; nil if the sections, which
    /// are in the order of keys, are from one instant.
    private func instant(
        insteadOf sections: [UnheldPages.Section], of range: ScanRange, _ staleness: Staleness,
        readFrom start: Instant, _ deadline: Instant
    ) async throws(TenonError) -> (cut: Cut, age: ReadAge)? {
        let finder = try await InstantFinder(in: self, staleness: staleness, deadline)
        let seen = sections.map(\.point.version)
        let covered = sections.map { CutSearch.Part($0.tablet, ranges: [$0.keys]) }
        if try await finder.confirm(covered, readAt: seen) { return nil }
        let reached = range.keys.clipped(
            to: KeyInterval(lower: sections[0].tablet.lower, upper: sections.last?.tablet.upper))
        let parts = CutSearch.Part.parts(of: [reached], in: try await tablets(deadline))
        let (versions, age) = try await finder.versions(of: parts, insteadOf: seen, readFrom: start)
        return (Cut(of: parts.flatMap(\.probe.ranges), at: versions), age)
    }
}
