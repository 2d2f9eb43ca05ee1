import TenonCore
import TenonWire

/// The samples of a node from the last ``Hotspot/window``, in fixed memory.
struct SampleWindow: Sendable {
    /// A node draws about 1,500 requests and as many conflicts in a window.
    private static let samplesMax = 8_192
    /// The hotspots of each kind that a node reports.
    private static let reportedMax = 32
    /// A single sample can stand for thousands of requests, of which its key may have had only one.
    private static let keySamplesMin = 3

    private var samples = FIFO<(time: ContinuousClock.Instant, sample: LoadSample)>()

    mutating func add(_ new: [LoadSample], at time: ContinuousClock.Instant) {
        for sample in new {
            if samples.count == Self.samplesMax { _ = samples.removeFirst() }
            samples.append((time, sample))
        }
    }

    /// Forgets the samples before the window, so that no key stays in memory.
    mutating func advance(to time: ContinuousClock.Instant) {
        let start = time - .milliseconds(Hotspot.window.wholeMilliseconds)
        while !samples.isEmpty, samples[0].time < start { _ = samples.removeFirst() }
    }

    /// Returns the largest hotspots of each kind, with only the keys for which `isReadable` holds.
    func hotspots(showing isReadable: (Bytes, KeyspaceID) -> Bool) -> [Hotspot] {
        var sums = HotspotSums()
        for place in 0..<samples.count {
            for part in Self.parts(of: samples[place].sample) { sums.add(part) }
        }
        let largest = Hotspot.Kind.allCases.flatMap {
            sums.largest(Self.reportedMax, of: $0, partsMin: $0 == .key ? Self.keySamplesMin : 1)
        }
        return largest.map {
            var hotspot = $0
            let ends = hotspot.keys.map { [$0.lowerBound, $0.upperBound] } ?? []
            let mayRead = ends.allSatisfy { isReadable($0, hotspot.subject.keyspace) }
            if !mayRead, !isPlanted(.hotspotShowsKeys) { hotspot.keys = nil }
            return hotspot
        }
    }

    /// Returns the sample's share in each of its subjects.
    private static func parts(of sample: LoadSample) -> [Hotspot] {
        func part(_ subject: Hotspot.Subject, keys: ClosedRange<Bytes>? = nil) -> Hotspot {
            var part = Hotspot(subject)
            (part.count, part.countOfSource) = (sample.weight, sample.weight)
            part.writes = sample.kind == .write ? sample.weight : 0
            part.requestBytes = sample.requestBytes * sample.weight
            (part.source, part.keys) = (sample.source, keys)
            return part
        }
        let (keyspace, tablet) = (sample.keyspace, sample.tablet)
        let ofKeys = sample.keys.map { key in
            let subject = Hotspot.Subject(
                sample.kind == .conflict ? .conflict : .key, keyspace: keyspace, tablet: tablet,
                keyDigest: key.digest)
            return part(subject, keys: key.beginning...key.beginning)
        }
        guard sample.kind != .conflict else { return ofKeys }
        let keys = sample.keys.map(\.beginning).sorted()
        let span = keys.isEmpty ? nil : keys[0]...keys[keys.count - 1]
        return ofKeys + [
            part(Hotspot.Subject(.principal, principal: sample.source.principal)),
            part(Hotspot.Subject(.keyspace, keyspace: keyspace)),
            part(Hotspot.Subject(.range, keyspace: keyspace, tablet: tablet), keys: span),
        ]
    }
}
