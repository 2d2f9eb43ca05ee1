package import TenonCore

/// The faults that a scenario can draw, with their frequency and duration.
package struct FaultMix: Sendable {
    package typealias Weights = [(kind: FaultKind, weight: Int)]

    /// The relative frequency of each kind. A list keeps the order, so equal seeds draw equal
    /// faults.
    package var weights: Weights
    /// The longest time between the starts of two faults. The average is half of this time.
    package var gapMax = TimeSpan.seconds(2)
    /// The shortest and the longest duration of a fault.
    package var lasts = TimeSpan.milliseconds(50)...TimeSpan.seconds(3)
    /// Groups of nodes that fail together, because they are in the same datacenter or city.
    package var sites: [[Int]] = []
    /// The highest number of nodes whose disks lose data in a run. ``FaultDrawing`` lowers the
    /// number to a minority of the nodes.
    package var damagedMax = 0
    /// The longest value that clients write while a node is absent, in bytes.
    package var valueBytesMax = 1 << 20

    /// Whether an old copy of a folder reaches only the nodes that were absent. They must then ask
    /// the other nodes to expose the copy (Rule I2).
    var hidesCopies = false

    /// Whether the mix contains faults of clocks.
    var hasWrongClocks: Bool {
        let kinds: [FaultKind] = [.clockJump, .clockLeap, .clockDrift, .clockFar, .clockFarAll]
        return weights.contains { kinds.contains($0.kind) }
    }

    /// Processes and machines that stop and start again.
    package static let processes: Weights = [
        (.crash, 4), (.crashAll, 1), (.stop, 2), (.powerCut, 4), (.powerCutAll, 1),
        (.dieWriting, 8), (.pause, 4),
    ]
    /// Links that fail.
    package static let network: Weights = [
        (.oneWay, 3), (.cutPair, 3), (.isolate, 4), (.flap, 2), (.slow, 3), (.loss, 4),
        (.narrow, 1), (.reset, 4), (.resetClients, 2),
    ]
    /// Partitions that need five nodes.
    package static let shapes: Weights = [
        (.quorumLoss, 4), (.constrainedElection, 4), (.chain, 3),
    ]
    /// Disks that fail calls, stall or fill up, but keep all synced data.
    package static let disks: Weights = [
        (.failedSync, 3), (.failedWrite, 2), (.shortWrite, 2), (.diskFull, 3), (.diskStall, 4),
    ]
    /// Disks that lose or damage synced data.
    package static let damage: Weights = [
        (.rot, 5), (.rotHeader, 2), (.misdirectedWrite, 2), (.flippedRead, 2), (.failedRead, 2),
    ]
    /// Data folders that are deleted or replaced by older copies.
    package static let folders: Weights = [
        (.wipe, 2), (.wipeSeveral, 1), (.rollBack, 2),
    ]
    /// Clocks that are wrong by hours or years, on a minority of the nodes or on all nodes.
    package static let farClocks: Weights = [(.clockFar, 6), (.clockFarAll, 2)]
    /// Groups of faults that a sweep can add to any scenario.
    static let companions: [Weights] = [
        processes, network, disks,
        [(.split, 6), (.handOver, 2), (.crash, 2)],
        [(.isolate, 4), (.narrow, 4), (.handOver, 2), (.diskStall, 1)],
        [(.change, 4), (.move, 4), (.diskFull, 4)],
    ]
    /// Clocks that are wrong by seconds or run at a wrong pace.
    package static let clocks: Weights = [
        (.clockJump, 2), (.clockLeap, 2), (.clockDrift, 3),
    ]
}

/// Draws a schedule of faults from a seed.
struct FaultDrawing {
    private var generator: SeededGenerator
    private let mix: FaultMix
    private let nodeCount: Int
    /// The nodes that may lose data in this run: always a minority.
    private var victims: [Int] = []
    /// The nodes whose clocks may be far off in this run: always a minority.
    private var clockVictims: [Int] = []

    init(_ mix: FaultMix, nodeCount: Int, seed: UInt64) {
        self.mix = mix
        self.nodeCount = nodeCount
        generator = SeededGenerator(seed: seed ^ 0x5EED_FA17)
        let bound = min(mix.damagedMax, (nodeCount - 1) / 2)
        let count = bound == 0 ? 0 : Int(generator.below(UInt64(bound + 1)))
        victims = drawDistinctNodes(count)
        guard mix.weights.contains(where: { $0.kind == .clockFar }) else { return }
        clockVictims = drawDistinctNodes((nodeCount - 1) / 2)
    }

    /// Draws the faults that begin within `span`, in order. Removes combinations that no cluster
    /// could survive.
    mutating func schedule(over span: TimeSpan) -> FaultSchedule {
        var events: [FaultSchedule.Event] = []
        var time = 0
        let end = span.wholeMilliseconds
        while true {
            time += Int(generator.below(UInt64(mix.gapMax.wholeMilliseconds))) + 1
            guard time < end else { break }
            let lasts = min(drawLength(), end - time)
            guard let fault = drawFault() else { continue }
            events.append(FaultSchedule.Event(beginsAt: time, lasts: lasts, fault))
        }
        var schedule = FaultSchedule(events).survivable()
        for event in schedule.events where schedule.isAlone(event) {
            schedule.events += drawAbsence(for: event)
        }
        schedule.events.sort { $0.beginsAt < $1.beginsAt }
        return schedule
    }

    // MARK: One fault

    private mutating func drawFault() -> Fault? {
        let total = mix.weights.reduce(0) { $0 + $1.weight }
        var place = Int(generator.below(UInt64(total)))
        for candidate in mix.weights {
            if place < candidate.weight { return draw(candidate.kind) }
            place -= candidate.weight
        }
        return nil
    }

    private mutating func draw(_ kind: FaultKind) -> Fault? {
        switch kind {
        case .crash: .crash(drawTarget())
        case .crashAll: .crash(.nodes(drawSeveral()))
        case .stop: .stop(drawTarget())
        case .powerCut: .powerCut(drawTarget(), drawSurvival())
        case .powerCutAll: .powerCut(.nodes(drawSeveral()), drawSurvival())
        case .dieWriting: drawDeath()
        case .pause: .pause(drawTarget())
        case .handOver:
            .handOver(.leader, to: drawNode(), lateMilliseconds: 20 + draw(below: 300))
        case .wipe: .wipe(.nodes([drawNode()]))
        case .wipeSeveral:
            // The empty nodes are a majority, which must not found a second cluster (Rule I1).
            .wipe(.nodes(drawDistinctNodes(nodeCount / 2 + 1).sorted()))
        case .rollBack: .rollBack(.nodes([drawNode()]))
        case .oneWay, .cutPair, .isolate, .reject, .quorumLoss, .constrainedElection, .chain:
            drawPartition(kind)
        case .flap, .slow, .slowNode, .loss, .narrow, .reset, .resetClients: drawLink(kind)
        case .failedSync, .failedWrite, .shortWrite, .failedRead, .flippedRead,
            .misdirectedWrite, .diskFull, .diskStall, .rot, .rotHeader:
            drawDisk(kind)
        case .change: .change(seed: generator.next())
        case .move: .move(seed: generator.next())
        case .ambush: .ambush
        case .split: .split(seed: generator.next())
        case .policy: .policy(seed: generator.next())
        case .keyspace: .keyspace(seed: generator.next())
        case .absence:
            .absence(
                drawTarget(), mebibytes: 8 << draw(below: 5),
                valueBytes: max(10, mix.valueBytesMax >> draw(below: 4)))
        case .stranger: .stranger(drawNode(), seed: generator.next())
        case .deafClient: .deafClient(requests: 48, valueBytes: 2 << 20)
        case .loseSite: .crash(.nodes(drawSite()))
        case .cutSite: drawSiteCut()
        case .clockJump, .clockLeap, .clockDrift, .clockFar, .clockFarAll: drawClock(kind)
        }
    }

    /// Half of the draws choose among the next four operations, to strike the write that is under
    /// way.
    private mutating func drawDeath() -> Fault {
        let operations = draw(below: coin() ? 4 : 60)
        return .dieAt(
            drawTarget(), operations: operations, draw(below: 4) == 0 ? nil : drawSurvival())
    }

    private mutating func drawPartition(_ kind: FaultKind) -> Fault {
        let isBreaking = coin()
        let (one, other) = drawPair()
        switch kind {
        case .oneWay: return .cut([FaultWay(one, other)], isBreaking: isBreaking)
        case .isolate: return .isolate(drawTarget())
        case .reject:
            // The other nodes are a majority without this node.
            let majority = nodeCount / 2 + 1
            return .reject(drawTarget(), others: majority + draw(below: nodeCount - majority))
        case .quorumLoss: return .cut(waysExceptWith([one]), isBreaking: isBreaking)
        case .constrainedElection:
            // `other` is isolated. The remaining nodes can communicate only through `one`.
            let ways = waysExceptWith([one]) + [FaultWay(one, other), FaultWay(other, one)]
            return .cut(ways, isBreaking: isBreaking)
        case .chain: return .cut(waysOffChain(), isBreaking: isBreaking)
        default:
            return .cut([FaultWay(one, other), FaultWay(other, one)], isBreaking: isBreaking)
        }
    }

    private mutating func drawLink(_ kind: FaultKind) -> Fault {
        let (one, other) = drawPair()
        var disturbance = Disturbance()
        if coin() { disturbance.node = NodeID(UInt32(one)) }
        switch kind {
        case .flap: return .flap(one, other, everyMilliseconds: 20 + draw(below: 400))
        case .reset: return .reset(from: one, to: other)
        case .resetClients: return .resetClients(one)
        case .slow: disturbance.delayMax = .milliseconds(5 + draw(below: 300))
        case .slowNode:
            disturbance.node = NodeID(UInt32(one))
            disturbance.delayMax = .milliseconds(100 + draw(below: 300))
        case .narrow: disturbance.bytesPerSecond = 20_000 + draw(below: 500_000)
        default:
            disturbance.lostPerMille = draw(below: 300)
            disturbance.repeatedPerMille = draw(below: 200)
            disturbance.overtakenPerMille = draw(below: 300)
            disturbance.delayMax = .milliseconds(draw(below: 50))
        }
        return .disturb(disturbance)
    }

    private mutating func drawDisk(_ kind: FaultKind) -> Fault? {
        let path = coin() ? "/log/" : "/tablets/"
        let skip = draw(below: 20)
        switch kind {
        case .failedSync:
            return .disk(drawTarget(), DiskFault(.failSync, on: path, skip: skip))
        case .failedWrite:
            return .disk(drawTarget(), DiskFault(.failWrite, on: path, skip: skip))
        case .shortWrite:
            return .disk(drawTarget(), DiskFault(.shortWrite, on: path, skip: skip))
        case .diskFull: return .diskFull(drawTarget(), slackBytes: draw(below: 256 << 10))
        case .diskStall: return .diskStall(drawTarget())
        default: break
        }
        guard let victim = victims.isEmpty ? nil : victims[draw(below: victims.count)] else {
            return nil
        }
        let target = FaultTarget.nodes([victim])
        switch kind {
        case .failedRead:
            return .disk(target, DiskFault(.failRead, on: "/tablets/", skip: skip))
        case .flippedRead:
            return .disk(target, DiskFault(.flipRead, on: "/tablets/", skip: skip))
        case .misdirectedWrite:
            let distance = 4_096 * (1 + draw(below: 4))
            return .disk(
                target, DiskFault(.misdirect(byBytes: distance), on: path, skip: skip))
        default:
            let places: [RotPlace] = kind == .rotHeader ? [.batch] : [.log, .table, .manifest]
            let place = places[draw(below: places.count)]
            return .rot(victim, place, seed: generator.next())
        }
    }

    private mutating func drawClock(_ kind: FaultKind) -> Fault {
        let node = drawNode()
        switch kind {
        case .clockLeap: return .clockJump(node, milliseconds: coin() ? 1_000 : -1_000)
        case .clockDrift: return .clockDrift(node, perMillion: draw(below: 4_001) - 2_000)
        case .clockFar:
            let victim = clockVictims[draw(below: clockVictims.count)]
            return .clockShift(
                .nodes([victim]), milliseconds: drawFarStep(), isAccepted: false)
        case .clockFarAll:
            return .clockShift(
                .nodes(Array(1...nodeCount)), milliseconds: drawFarStep(), isAccepted: coin())
        default:
            let step = 1 << draw(below: 14)
            return .clockJump(node, milliseconds: coin() ? step : -step)
        }
    }

    /// One hour ahead, one hour behind, or ten years ahead, in milliseconds.
    private mutating func drawFarStep() -> Int {
        [3_600_000, -3_600_000, 315_360_000_000][draw(below: 3)]
    }

    // MARK: Parts

    private mutating func draw(below bound: Int) -> Int { Int(generator.below(UInt64(bound))) }
    private mutating func coin() -> Bool { generator.below(2) == 0 }
    private mutating func drawNode() -> Int { 1 + draw(below: nodeCount) }

    private mutating func drawPair() -> (Int, Int) {
        let one = drawNode()
        let step = 1 + draw(below: nodeCount - 1)
        return (one, (one - 1 + step) % nodeCount + 1)
    }

    private mutating func drawTarget() -> FaultTarget {
        draw(below: 3) == 0 ? .leader : .nodes([drawNode()])
    }

    /// All nodes in half of the cases, otherwise two nodes.
    private mutating func drawSeveral() -> [Int] {
        if coin() { return Array(1...nodeCount) }
        let (one, other) = drawPair()
        return [one, other].sorted()
    }

    private mutating func drawSite() -> [Int] { mix.sites[draw(below: mix.sites.count)] }

    private mutating func drawSiteCut() -> Fault {
        let site = drawSite()
        let others = (1...nodeCount).filter { !site.contains($0) }
        return .cut(FaultWay.between(site, and: others), isBreaking: coin())
    }

    /// Draws the absence of other nodes for half of the faults of the kind `rollBack` (Rule I2).
    ///
    /// 1. The other nodes go down before the struck node begins its last boot with the newer
    ///    folder.
    /// 2. They return after the struck node has restarted with the older copy.
    /// 3. Together with the struck node, they are a majority that has not seen the newer folder.
    private mutating func drawAbsence(for event: FaultSchedule.Event) -> [FaultSchedule.Event] {
        guard case .rollBack(.nodes(let struck)) = event.fault, draw(below: 2) == 0 else {
            return []
        }
        let others = (1...nodeCount).filter { !struck.contains($0) }
        let away = drawn(nodeCount / 2, of: others)
        guard !away.isEmpty, event.beginsAt > 50 else { return [] }
        let lasts = 50 + event.lasts / 2 + draw(below: max(event.lasts / 4, 1))
        let absence = FaultSchedule.Event(
            beginsAt: event.beginsAt - 50, lasts: lasts, .crash(.nodes(away)))
        guard mix.hidesCopies else { return [absence] }
        let ways = FaultWay.between(struck, and: others.filter { !away.contains($0) })
        let (half, cut) = (event.lasts / 2, Fault.cut(ways, isBreaking: true))
        return [absence, .init(beginsAt: event.beginsAt + half, lasts: half, cut)]
    }

    private mutating func drawn(_ count: Int, of nodes: [Int]) -> [Int] {
        var left = nodes
        while left.count > count { left.remove(at: draw(below: left.count)) }
        return left
    }

    private mutating func drawDistinctNodes(_ count: Int) -> [Int] {
        var nodes: [Int] = []
        while nodes.count < count {
            let node = drawNode()
            if !nodes.contains(node) { nodes.append(node) }
        }
        return nodes
    }

    private mutating func drawSurvival() -> Survival {
        [.nothing, .everything, .random, .random][draw(below: 4)]
    }

    /// Draws a duration. Short durations are more likely than long durations.
    private mutating func drawLength() -> Int {
        let least = mix.lasts.lowerBound.wholeMilliseconds
        let width = mix.lasts.upperBound.wholeMilliseconds - least
        return least + min(draw(below: width + 1), draw(below: width + 1))
    }

    /// All directions between nodes, except from and to `hubs`.
    private func waysExceptWith(_ hubs: [Int]) -> [FaultWay] {
        let others = (1...nodeCount).filter { !hubs.contains($0) }
        return others.flatMap { from in
            others.filter { $0 != from }.map { FaultWay(from, $0) }
        }
    }

    /// All directions except between neighbours in a random chain of nodes.
    private mutating func waysOffChain() -> [FaultWay] {
        var chain = Array(1...nodeCount)
        for place in chain.indices.reversed() { chain.swapAt(place, draw(below: place + 1)) }
        return chain.indices.flatMap { from in
            chain.indices.filter { abs($0 - from) > 1 }.map { FaultWay(chain[from], chain[$0]) }
        }
    }
}
