internal import TenonChecker
internal import TenonCore
internal import TenonDispatch
internal import TenonWire

extension Check {
    /// A scan returns each key once and in order, with the writes from before its start (Rule M7).
    package static let scannedOnce = Check("each key is scanned once")
    /// An export finds the lifetime of each value (Rule M7).
    package static let exportedLifetimes = Check("an export has all lifetimes")
}

/// Scans and exports with the steps of the client library, in ranges that borders may cut.
///
/// Client 0 writes, and each value states its lifetime in days. The other clients scan forward,
/// scan in reverse, and export.
final class ExportWorkload: Workload {
    static let name = "exports"
    private static let keyCount = 24
    private static let day = TimeSpan.seconds(86_400)

    /// A scan or an export that is under way.
    private struct Reading {
        let scan: ScanRequest
        /// The oldest version that each key may have, in the order of keys.
        let expected: [(key: Bytes, version: Timestamp)]
        var place: ScanPlace?
        var isScanned = false
        var items: [ScanItem] = []
        /// The newest version of a page.
        var version = Timestamp.zero
        /// The items of an export whose lifetimes are not compared yet.
        var waiting: [ScanItem] = []
        var walk: ExpiryWalk?
    }

    private enum Step {
        case write(key: Bytes)
        case page(ScanStep)
        case expiries(BackupStep)
    }

    let clientCount = 5
    private let rooms: [KeyRoom]
    private var generator: SeededGenerator
    private var acknowledged: [Bytes: Timestamp] = [:]
    private var readings: [Int: Reading] = [:]
    private var steps: [Int: Step] = [:]
    private var failure: CheckFailure?

    init(_ parameters: WorkloadParameters) {
        rooms = KeyRoom.rooms(of: ExportWorkload.name, in: parameters)
        generator = SeededGenerator(seed: parameters.seed)
    }

    func failures(in sections: KeySections) -> [CheckFailure] { failure.map { [$0] } ?? [] }

    private func fail(_ check: Check, _ message: String) {
        failure = failure ?? CheckFailure(check, message)
    }

    // MARK: Calls

    func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment)
        -> WorkloadCall?
    {
        guard failure == nil, !moment.isClosing || readings[place] != nil else { return nil }
        // The steps compare keys with the borders of the directory.
        client.stretch = Stretch()
        let tablets = client.knownDirectory?.tablets.filter { $0.keyspace == .default } ?? []
        guard place > 0, !tablets.isEmpty else { return write(by: client, at: place) }
        let reading = readings[place] ?? begin(isReversed: place == 2, isExport: place > 2)
        readings[place] = reading
        if let request = reading.walk?.request {
            guard let tablet = tablets.last(where: { $0.lower <= request.keys.lower }) else {
                return nil
            }
            let step = BackupStep(of: request, in: tablet)
            steps[place] = .expiries(step)
            return call(.backup(step.request), to: tablet)
        }
        do throws(CallError) {
            let step = try ScanStep(of: reading.scan, at: reading.place, in: tablets)
            steps[place] = .page(step)
            return call(.scan(step.request), to: step.tablet)
        } catch {
            fail(.scannedOnce, error.message)
            return nil
        }
    }

    private func call(_ body: RequestBody, to tablet: TabletDescriptor) -> WorkloadCall {
        var call = WorkloadCall(body, tablet: tablet.id)
        call.generation = tablet.generation
        return call
    }

    private func write(by client: SimulatedClient, at place: Int) -> WorkloadCall? {
        let room = generator.pick(rooms)
        let key = room.key(Int(generator.below(UInt64(ExportWorkload.keyCount))))
        // Each replaced lifetime makes the walks of the exports longer.
        guard acknowledged[key] == nil || generator.happens(percent: 20) else { return nil }
        let days = UInt8(generator.below(8))
        let put: Operation =
            days == 0
            ? .put(key: key, value: [days], condition: .none)
            : .putExpiring(key: key, value: [days], lifetime: ExportWorkload.day * Int(days))
        steps[place] = .write(key: key)
        let body = client.write(.transaction(Transaction(conditions: [], then: [put])))
        return WorkloadCall(body, tablet: room.tablet)
    }

    private func begin(isReversed: Bool, isExport: Bool) -> Reading {
        let room = generator.pick(rooms)
        let keys = (Int(generator.below(4))..<ExportWorkload.keyCount - Int(generator.below(4)))
        let expected = keys.map(room.key).compactMap { key in
            acknowledged[key].map { (key: key, version: $0) }
        }
        var scan = ScanRequest(
            from: room.key(keys.lowerBound), to: room.key(keys.upperBound),
            limit: 1 + Int(generator.below(12)), isReversed: isReversed,
            at: isExport ? expected.map(\.version).max() : nil)
        // The hold of a scan that a fault has ended would prevent all later merges of the run.
        scan.holdsHistory = false
        return Reading(scan: scan, expected: expected)
    }

    // MARK: Answers

    func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        switch (steps.removeValue(forKey: place), result) {
        case (.write(let key), .answer(.outcome(.transaction(let version, true, _), _))):
            acknowledged[key] = max(acknowledged[key] ?? version, version)
        case (.page(let step), .answer(.page(let items, let next, let point))):
            update(place) {
                $0.items += items
                if $0.scan.at != nil { $0.waiting = items }
                $0.version = max($0.version, point.version)
                $0.place = step.place(after: next)
                $0.isScanned = $0.place == nil
            }
        case (.expiries(let step), .answer(.document(let bytes))):
            guard let page = try? BackupPage(decoding: bytes) else {
                return fail(.exportedLifetimes, "a page of expiries cannot be read")
            }
            update(place) { $0.walk?.take(step.completing(page)) }
        case (_, .notApplied(let refusal?)) where [.historyGone, .invalid].contains(refusal.reason):
            // After a step of the clocks, only a version that the client has chosen is invalid.
            if refusal.reason == .invalid, let reading = readings[place], reading.scan.at == nil {
                fail(.scannedOnce, refusal.message)
            }
            readings[place] = nil
        default: break
        }
    }

    private func update(_ place: Int, _ change: (inout Reading) -> Void) {
        guard var reading = readings.removeValue(forKey: place) else { return }
        change(&reading)
        checkOrder(of: reading)
        checkLifetimes(of: &reading)
        guard reading.isScanned, reading.waiting.isEmpty else { return readings[place] = reading }
        checkCompleteness(of: reading)
    }

    private func checkOrder(of reading: Reading) {
        let keys = reading.items.map(\.key)
        let range = KeyInterval(lower: reading.scan.from, upper: reading.scan.to)
        let isOrdered = zip(keys, keys.dropFirst()).allSatisfy {
            reading.scan.isReversed ? $0 > $1 : $0 < $1
        }
        if !isOrdered || !keys.allSatisfy(range.contains) {
            fail(.scannedOnce, "a scan of \(range) has returned \(keys)")
        }
    }

    /// Compares the lifetimes that the window has, and begins a walk for the next window.
    private func checkLifetimes(of reading: inout Reading) {
        guard let version = reading.scan.at, reading.walk?.request == nil else { return }
        while let item = reading.waiting.first {
            guard let window = reading.walk?.window, window.keys.contains(item.key) else {
                let rest = KeyInterval(lower: item.key, upper: reading.scan.to)
                return reading.walk = ExpiryWalk(of: rest, at: version)
            }
            reading.waiting.removeFirst()
            // The simulation's check of liveness writes longer values at borders.
            let days = item.value.bytes.count == 1 ? Int(item.value.bytes[0]) : 0
            let due = item.value.version.wallTime.later(by: ExportWorkload.day * days)
            let found = window[item.key, item.value.version]
            guard found != (days == 0 ? nil : due) else { continue }
            fail(
                .exportedLifetimes,
                "\(item.key) of version \(item.value.version) lives for \(days) days, but the "
                    + "export at \(version) has \(found.map { "\($0)" } ?? "no end")")
        }
    }

    private func checkCompleteness(of reading: Reading) {
        for (key, oldest) in reading.expected {
            let found = reading.items.first { $0.key == key }?.value.version
            // Only a step of the clocks lets a value expire within a run.
            let mayBeGone =
                oldest.wallTime.later(by: ExportWorkload.day) <= reading.version.wallTime
            if found.map({ $0 < oldest }) ?? !mayBeGone {
                fail(.scannedOnce, "a scan has missed the write of \(key) at \(oldest)")
            }
        }
    }
}
