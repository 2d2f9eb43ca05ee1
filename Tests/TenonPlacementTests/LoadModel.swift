import TenonCore
import TenonPlacement

/// A cluster under load, of which only the planner and the samples are real. Keys are the numbers
/// below 65,536, and each measured rate has an error of up to 10 %.
struct LoadModel {
    private struct Range {
        var lower: Int
        var generation = Generation.first
        var samples = KeySamples()
        /// False in the second in which a leader begins to measure.
        var isSampling = false
    }

    var placement: Placement
    var history = MoveHistory()
    /// The requests per second of all clients. The threshold is 2,500.
    var rate = 20_000
    /// Maps evenly spread numbers to the keys of requests. The function must not fall.
    var key: (Int) -> Int = { $0 }
    /// The requests per second that a node can lead. Clients wait for the fullest node.
    var capacity = Int.max >> 20
    /// The work of a follower, in percent of its leader's work.
    var followerPercent = 0
    /// Whether the directory allows only the splits that buy processor time.
    var isAutomatic = false
    /// Whether the directory allows any split.
    var isSplittable = true
    /// The share of the requests that are transactions with a second key anywhere in the tablet.
    var transferPercent: UInt64 = 0
    var batchCount = 1
    /// A node that never takes over a leadership.
    var refusing: NodeID?
    private(set) var transfers = 0
    private(set) var copies = 0
    private var ranges = [Range(lower: 0)]
    private var now = Instant.zero
    private var random: SeededGenerator

    init(
        nodes: [Placement.Node], voters: [UInt32] = [1, 2, 3], policy: Placement.Policy = .init(),
        seed: UInt64 = 1
    ) {
        let tablet = Placement.Tablet(
            id: TabletID(2), replicas: voters.count,
            voters: voters.map { Member(replica: ReplicaID(UInt64($0)), node: NodeID($0)) },
            nextReplica: ReplicaID(100), leader: NodeID(1), policy: policy)
        placement = Placement(nodes: nodes, tablets: [tablet])
        random = SeededGenerator(seed: seed)
    }

    init(nodeCount: UInt32, seed: UInt64 = 1) {
        self.init(nodes: (1...nodeCount).map { Placement.Node(id: NodeID($0)) }, seed: seed)
    }

    /// The number of splits, transfers and copies so far.
    var steps: Int { ranges.count - 1 + transfers + copies }

    /// The true share of each node in the load, of 65,536.
    var loads: [Int] {
        placement.nodes.map { node in led(by: node.id).reduce(0) { $0 + numbers(of: $1).count } }
    }

    /// The work of each node, in the unit of ``loads``.
    private var works: [Int] {
        let shares = ranges.indices.map { numbers(of: $0).count }
        return placement.nodes.map { node in
            zip(placement.tablets, shares).reduce(0) { sum, next in
                let (tablet, share) = next
                if tablet.leader == node.id { return sum + share }
                let follows = tablet.voters.contains { $0.node == node.id }
                return follows ? sum + share * followerPercent / 100 : sum
            }
        }
    }

    /// The requests per second that the cluster serves.
    var served: Int { min(rate, capacity * 65_536 / max(1, works.max() ?? 0)) }

    mutating func run(seconds: Int) {
        for tick in 0..<seconds * 4 {
            now = now + .milliseconds(250)
            for node in placement.nodes where Int(node.id.rawValue) % 4 == tick % 4 {
                let report = report(of: node.id)
                history.load.take(report, from: node.id, threshold: 2_500, now: now)
            }
            let automatic: LoadSplitRight = ranges.count == 1 ? .first : .further
            for place in ranges.indices {
                let right = isAutomatic ? automatic : .unconditional
                placement.tablets[place].loadSplits = isSplittable ? right : .denied
            }
            for step in placement.steps(&history, now: now) { perform(step) }
            for split in history.loadSteps.takeSplits() { perform(split) }
        }
    }

    /// Splits the only tablet at these keys, as an operator would.
    mutating func addTablets(at borders: [Int]) {
        for border in borders {
            placement.tablets.append(placement.tablets[0])
            placement.tablets[ranges.count].id = TabletID(UInt64(ranges.count) + 2)
            ranges.append(Range(lower: border))
        }
    }

    /// Gives a tablet these voters. The first one leads.
    mutating func placeTablet(_ place: Int, on nodes: [Int]) {
        placement.tablets[place].voters = nodes.enumerated().map {
            Member(replica: ReplicaID(UInt64($0) + 1), node: NodeID(UInt32($1)))
        }
        placement.tablets[place].leader = NodeID(UInt32(nodes[0]))
    }

    /// Gives the directory a new leader, which first gets the last report of each node.
    mutating func changeDirectoryLeader() {
        history = MoveHistory()
        var known = placement
        for place in known.tablets.indices { known.tablets[place].leader = NodeID(0) }
        for node in placement.nodes {
            let report = report(of: node.id)
            history.load.take(report, from: node.id, threshold: 2_500, now: now)
            for place in led(by: node.id) { known.tablets[place].leader = node.id }
            for step in known.steps(&history, now: now) { perform(step) }
        }
    }

    private func led(by node: NodeID) -> [Int] {
        ranges.indices.filter { placement.tablets[$0].leader == node }
    }

    /// Returns the numbers that ``key`` maps into a tablet.
    private func numbers(of place: Int) -> Swift.Range<Int> {
        func first(from border: Int) -> Int {
            var (low, high) = (0, 65_536)
            while case let middle = (low + high) / 2, low < high {
                if key(middle) < border { low = middle + 1 } else { high = middle }
            }
            return low
        }
        let lower = ranges[place].lower
        let upper = ranges.map { $0.lower }.filter { $0 > lower }.min() ?? 65_536
        return first(from: lower)..<first(from: upper)
    }

    private mutating func report(of node: NodeID) -> LoadReport {
        let (served, work) = (served, works[Int(node.rawValue) - 1])
        return LoadReport(
            tablets: led(by: node).map { measure($0, of: served) },
            busyPercent: served * work * 100 / 65_536 / capacity)
    }

    private mutating func drawSample(among numbers: Swift.Range<Int>) -> RequestSample {
        let isTransfer = transferPercent > 0 && random.below(100) < transferPercent
        let keys = (0..<(isTransfer ? 2 : 1)).map { _ in
            let key = key(numbers.lowerBound + Int(random.below(UInt64(numbers.count))))
            return Bytes([UInt8(key / 256), UInt8(key % 256)])
        }.sorted()
        var sample = RequestSample(keys[0]...keys[keys.count - 1])
        sample.kind = isTransfer ? .transaction : .read
        sample.batchCount = batchCount
        return sample
    }

    private mutating func measure(_ place: Int, of served: Int) -> LoadReport.Tablet {
        let numbers = numbers(of: place)
        let exact = served * numbers.count / 65_536
        if exact == 0 { ranges[place].samples = KeySamples() }
        for _ in 0..<min(exact, KeySamples.perSecond) where ranges[place].isSampling {
            let sample = drawSample(among: numbers)
            ranges[place].samples.add(sample)
        }
        ranges[place].isSampling = true
        return LoadReport.Tablet(
            id: placement.tablets[place].id, generation: ranges[place].generation,
            rate: exact * (90 + Int(random.below(21))) / 100, cuts: ranges[place].samples.cuts())
    }

    private mutating func perform(_ step: Placement.Step) {
        switch step {
        case .retarget(let id, let target, _, let next):
            copies += 1
            placement.tablets[Int(id.rawValue) - 2].target = target
            placement.tablets[Int(id.rawValue) - 2].nextReplica = next
        case .advance(let id):
            let tablet = placement.tablets[Int(id.rawValue) - 2]
            placement.tablets[Int(id.rawValue) - 2].voters = tablet.target
            guard !tablet.target.contains(where: { $0.node == tablet.leader }) else { return }
            perform(.transfer(id, to: tablet.target[0].node))
        case .settled(let id): placement.tablets[Int(id.rawValue) - 2].target = []
        case .transfer(let id, let node) where node != refusing:
            let place = Int(id.rawValue) - 2
            transfers += 1
            placement.tablets[place].leader = node
            ranges[place] = Range(lower: ranges[place].lower, generation: ranges[place].generation)
        default: break
        }
    }

    private mutating func perform(_ split: LoadSplit) {
        let (place, key) = (Int(split.tablet.rawValue) - 2, split.cut.key.array + [0])
        var tablet = placement.tablets[place]
        tablet.id = TabletID(UInt64(ranges.count) + 2)
        placement.tablets.append(tablet)
        ranges[place] = Range(lower: ranges[place].lower, generation: split.generation.next)
        ranges.append(
            Range(lower: Int(key[0]) * 256 + Int(key[1]), generation: split.generation.next))
        history.loadSteps.began(split, newTablet: tablet.id, now: now)
    }
}
