internal import TenonCore

/// Chooses the next compaction below level 0. It keeps level 1 free for new data.
///
/// Each ``Stripe`` stacks its runs from the deepest level upwards. A new run moves onto the stack
/// without being rewritten. Only a full stack merges its newest runs, and the whole stack is merged
/// when the newer runs are as large as the oldest. So the size of a compaction does not depend on
/// the size of the store, and a byte is rewritten far less often than if each level were merged
/// into the next.
///
/// Source: Mathieu et al., "Competitive data-structure dynamization", 2021, on stacks of bounded
/// depth.
struct StripePicker {
    /// The next compaction of a stripe.
    private enum Step: Equatable {
        /// The run at this index sinks unchanged.
        case move(run: Int)
        /// This many of the newest runs become one.
        case merge(runs: Int)
    }

    /// A merge includes the next older run unless it is this many times as large as the newer ones.
    private static let sizeFactor = 2

    private let levels: Levels
    private let configuration: StoreConfiguration

    init(_ levels: Levels, _ configuration: StoreConfiguration) {
        self.levels = levels
        self.configuration = configuration
    }

    /// Returns the bytes that wait for compactions in `stripes`.
    static func bytesWaiting(in stripes: [Stripe]) -> Int {
        stripes.reduce(0) { $0 + (step(of: $1) == nil ? 0 : $1.runs[0].bytes) }
    }

    /// The bytes that wait for compactions. A small store keeps all its tables in level 1.
    var bytesWaiting: Int {
        let isSmall = !levels.isDeep && levels.stripeBytesWaiting <= configuration.levelBytesBase
        return isSmall ? 0 : levels.stripeBytesWaiting
    }

    /// Returns the next compaction that needs at most `bytesFree`; nil if there is none. Moves come
    /// first, and then the stripe with the most new data.
    func plan(bytesFree: Int) -> CompactionPlan? {
        guard bytesWaiting > 0 else { return nil }
        if let moves = moves() { return moves }
        let bytesMax = min(bytesFree, configuration.mergeBytesMax)
        let due = levels.stripes.indices.compactMap { place -> (place: Int, runs: Int)? in
            guard case .merge(let runs) = Self.step(of: levels.stripes[place]) else { return nil }
            return (place, runs)
        }
        func rank(_ place: Int) -> (Int, Int) {
            let newest = levels.stripes[place].runs[0]
            return (newest.level == 1 ? -newest.bytes : 0, place)
        }
        for (place, count) in due.sorted(by: { rank($0.place) < rank($1.place) }) {
            let runs = levels.stripes[place].runs.prefix(count)
            if Self.bytes(of: runs) <= bytesMax {
                return merges(due.drop { $0.place < place }, bytesMax: bytesMax)
            }
            if let piece = piece(of: runs, bytesFree: bytesFree) { return piece }
        }
        return nil
    }

    private static func step(of stripe: Stripe) -> Step? {
        let runs = stripe.runs
        if runs.count > 1, stripe.bytes >= 2 * runs[runs.count - 1].bytes {
            return .merge(runs: runs.count)
        }
        guard runs[0].level == 1 else { return nil }
        if let run = runs.indices.last(where: { runs[$0].level < place(above: $0 + 1, in: stripe) })
        {
            return .move(run: run)
        }
        var count = 2
        while count < runs.count, runs[count].bytes <= sizeFactor * bytes(of: runs[..<count]) {
            count += 1
        }
        return .merge(runs: count)
    }

    /// Returns the deepest level above the run at `index`; the last level if there is no such run.
    private static func place(above index: Int, in stripe: Stripe) -> Int {
        (index < stripe.runs.count ? stripe.runs[index].level : StoreConfiguration.levelsMax) - 1
    }

    private static func bytes(of runs: ArraySlice<Stripe.Run>) -> Int {
        runs.reduce(0) { $0 + $1.bytes }
    }

    /// Returns all due moves into one level; nil if no move is due.
    private func moves() -> CompactionPlan? {
        var target: Int?
        var moving: [Stripe.Run] = []
        for stripe in levels.stripes {
            guard case .move(let run) = Self.step(of: stripe) else { continue }
            let level = Self.place(above: run + 1, in: stripe)
            target = target ?? level
            if level == target { moving.append(stripe.runs[run]) }
        }
        return target.map { CompactionPlan(moving: tables(of: moving), to: $0) }
    }

    /// Returns the merge of the first stripe. Small merges into the same level share the job,
    /// because each job writes the manifest.
    private func merges(_ due: ArraySlice<(place: Int, runs: Int)>, bytesMax: Int)
        -> CompactionPlan?
    {
        var target: Int?
        var merged: [Stripe.Run] = []
        var borders: [[UInt8]] = []
        var bytes = 0
        for (place, count) in due {
            let stripe = levels.stripes[place]
            let level = Self.place(above: count, in: stripe)
            let sum = bytes + Self.bytes(of: stripe.runs[..<count])
            guard
                target == nil || level == target && sum <= min(bytesMax, configuration.stripeBytes)
            else { continue }
            target = level
            merged += stripe.runs[..<count]
            borders.append(stripe.lower)
            bytes = sum
        }
        return target.map { CompactionPlan(merging: tables(of: merged), to: $0, borders: borders) }
    }

    /// Returns a part of a merge that is too large: a table of the second oldest run joins the
    /// oldest run. Returns nil if even this needs more than `bytesFree`.
    private func piece(of runs: ArraySlice<Stripe.Run>, bytesFree: Int) -> CompactionPlan? {
        let (newer, older) = (runs[runs.count - 2], runs[runs.count - 1])
        let table = levels.tables[newer.level][newer.places.lowerBound]
        let run = levels.tables[older.level]
        let below = Array(run[Levels.overlapping(table.lower, table.upper, in: run)])
        guard table.entry.bytes + Levels.bytes(of: below) <= bytesFree else { return nil }
        return CompactionPlan(
            merging: below.isEmpty ? [[table]] : [[table], below], to: older.level,
            borders: levels.stripeBorders(every: configuration.stripeBytes))
    }

    /// Returns the tables of `runs`, which are in key order, as one list for each level.
    private func tables(of runs: [Stripe.Run]) -> [[Table]] {
        var lists = levels.tables.map { _ in [Table]() }
        for run in runs { lists[run.level] += levels.tables(of: run) }
        return lists.filter { !$0.isEmpty }
    }
}
