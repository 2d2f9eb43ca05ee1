import TenonCore

/// The steps of one round that even out the load of the nodes (Docs/Design/Load.md).
///
/// The load of a node is the sum of the tablets that it leads. A busy node gives a tablet to the
/// idlest node that the tablet's policy allows. If no tablet fits there, the directory splits one.
/// Before that, ``GroupSpread`` uses whole sets of free nodes.
struct LoadRound {
    /// The number of nodes, and of each node's tablets, that a search examines, busiest first.
    private static let examinedMax = 32

    /// A tablet, and a much idler node that may lead it. Nodes and tablets are indexes in the
    /// planner.
    private struct Relief {
        var place: Int
        var entry: LoadBook.Entry
        var to: Int
        /// The voter that makes way for a replica on the new node; nil if that node has a voter.
        var leaving: NodeID?
        /// The difference between the loads of both nodes.
        var gap: Int
        /// The mean and the highest load of the nodes that may lead the tablet.
        var peers: (mean: Int, highest: Int)

        /// Whether moving this rate narrows the gap. The gap may reverse, but then it has halved.
        func fits(_ rate: Int) -> Bool { rate > 0 && rate * 4 <= gap * 3 }
    }

    private(set) var planner: Planner
    private(set) var history: MoveHistory
    private let now: Instant
    /// The requests per second of each node, after all moves that are under way.
    private var rates: [Int] = []
    /// The tablets of each node that have load, busiest first.
    private var led: [[(place: Int, entry: LoadBook.Entry)]] = []
    /// The tablets for which ``GroupSpread`` has a step, now or soon. They take no other step.
    private var spreading: Set<Int> = []
    /// The tablets that must leave the free nodes to others, and so take no split or copy.
    private var yielding: Set<Int> = []

    init(_ planner: Planner, _ history: MoveHistory, now: Instant) {
        self.planner = planner
        self.history = history
        self.now = now
    }

    /// Adds the steps to ``planner``, and the wanted splits to ``history``.
    mutating func run() {
        history.loadSteps.endSplits(among: planner.tablets, in: &history.load, now: now)
        if history.loadSteps.hasMoves {
            for place in planner.tablets.indices { continueMove(place) }
        }
        guard history.loadSteps.beginSearch(now: now) else { return }
        history.load.expire(now: now)
        history.loadSteps.expire(isBusy: history.load.isBusy, now: now)
        if history.load.isBusy, !isPlanted(.loadIgnored) {
            sumLoads()
            noteFollowers()
            spreadGroups()
        }
        let busiestFirst = rates.indices.sorted { (rates[$1], $0) < (rates[$0], $1) }
        let uneven = busiestFirst.prefix(LoadRound.examinedMax).filter { !reliefs(of: $0).isEmpty }
        if history.loadSteps.note(isUneven: !uneven.isEmpty, now: now) {
            for node in uneven.prefix(Placement.transfersMax) { relieve(node) }
        }
        if !rates.isEmpty, history.loadSteps.isResting(now: now) { moveFollower() }
    }

    /// The busiest tablets of each node.
    private var busy: [FollowerRelief.Busy] {
        led.flatMap { $0.prefix(LoadRound.examinedMax) }.map { ($0.place, $0.entry.rate) }
    }

    private mutating func moveFollower() {
        let full = FollowerRelief.fullNodes(of: planner, history)
        guard !full.isEmpty, yielding.isEmpty else { return }
        FollowerRelief(of: busy, ledRates: rates, planner)
            .relieve(full, &planner, &history, now: now)
    }

    private mutating func sumLoads() {
        rates = planner.nodes.map { history.load.otherRate(of: $0.id) }
        led = rates.map { _ in [] }
        for (place, tablet) in planner.tablets.enumerated() {
            let leader = history.loadSteps.destination(of: tablet.id) ?? tablet.leader
            guard let entry = history.load[tablet.id],
                let node = planner.index(of: leader) ?? planner.index(of: entry.node)
            else { continue }
            rates[node] += entry.rate
            if history.load.isPlacedByLoad(tablet.id, now: now) { led[node].append((place, entry)) }
        }
        for node in led.indices { led[node].sort { $0.entry.rate > $1.entry.rate } }
    }

    // MARK: Busy followers

    private mutating func noteFollowers() {
        let (nodes, processors) = (planner.nodes, history.load.processors)
        for (place, rate) in busy where rate >= history.load.partRateMin {
            let tablet = planner.tablets[place]
            let followers = planner.nodesWithData(of: tablet).filter { rates[$0] * 8 < rate }
            history.loadSteps.followers.note(
                tablet, leader: processors.busyPercent(of: tablet.leader),
                followers: followers.map { processors.busyPercent(of: nodes[$0].id) }, now: now)
        }
    }

    private mutating func spreadGroups() {
        var spread = GroupSpread(of: busy, ledRates: rates, planner, history.loadSteps.followers)
        for busy in spread.tablets {
            let tablet = planner.tablets[busy.place]
            let peers = possibleLeaders(of: tablet)
            if peers.count > 1, spread.isSpread(busy.place, among: peers, planner) {
                history.loadSteps.followers.noteSpread(tablet.id, now: now)
            }
            guard let step = spread.step(for: busy, &planner, history) else { continue }
            if take(step, of: busy.place) { spreading.insert(busy.place) }
        }
        if !spreading.isEmpty || history.loadSteps.followers.isSpreading(now: now) {
            yielding = Set(spread.tablets.map(\.place))
        }
    }

    /// Begins a step if its time has come. Returns false if the step is impossible.
    private mutating func take(_ step: GroupSpread.Step, of place: Int) -> Bool {
        let (tablet, book) = (planner.tablets[place], history.loadSteps.followers)
        let patience = book.isSpreading(now: now) ? .zero : FollowerRelief.fullMin
        let isReady =
            isFree(place) && history.loadSteps.isSettled(now: now)
            && tablet.voters.contains { history.load.processors.isFull($0.node, for: patience) }
        switch step {
        case .exchange(let leaving, let to):
            guard isReady, planner.hasTurn(tablet, to: [to]) else { break }
            planner.exchange(place, planner.nodes[leaving].id, for: to)
            history.loadSteps.noteMoveToFreeNode(of: tablet.id, now: now)
        case .split(let rate):
            guard let cut = cut(of: place, near: rate, where: { $0 * 2 >= rate }) else {
                return false
            }
            if isReady, book.isSettled(now: now) { split(place, at: cut, isForFreeNodes: true) }
        case .wait: break
        }
        return true
    }

    // MARK: The policy

    /// Returns the nodes that the policy prefers as much as the best voter of a tablet.
    private mutating func possibleLeaders(of tablet: Placement.Tablet) -> [Int] {
        let view = planner.view(of: tablet)
        let able = planner.ableToTake.filter {
            planner.nodes[$0].mayLead && planner.nodes[$0].health.isFitToLead && view.admits($0)
        }
        if isPlanted(.loadIgnoresPolicy) { return able }
        let best = planner.places(tablet.voters).filter(able.contains).map(view.rank).min()
        return able.filter { view.rank(of: $0) == best }
    }

    /// Returns the voter that a replica on the node `to` can replace without harm to the policy;
    /// nil if there is none. The leader is the last choice.
    private mutating func voterToReplace(in tablet: Placement.Tablet, by to: Int) -> NodeID? {
        let (possible, nodes) = (planner.replaceableVoters(of: tablet, by: to), planner.nodes)
        func rank(_ node: Int) -> (Int, Int) {
            (nodes[node].id == tablet.leader ? 0 : 1, planner.replicaCounts[node])
        }
        return possible.max { rank($0) < rank($1) }.map { nodes[$0].id }
    }

    // MARK: The search

    private func isUneven(_ from: Int, _ to: Int) -> Bool {
        rates[from] * 100 > rates[to] * history.loadSteps.unevenPercent(now: now)
            && rates[from] - rates[to] >= history.load.partRateMin
    }

    /// Returns the tablets of a node that a much idler node may lead, busiest tablet first.
    private mutating func reliefs(of from: Int) -> [Relief] {
        guard planner.nodes[from].mayLead, rates.indices.contains(where: { isUneven(from, $0) })
        else { return [] }
        return led[from].prefix(LoadRound.examinedMax).compactMap {
            relief(of: from, by: $0.place, $0.entry)
        }
    }

    private mutating func relief(of from: Int, by place: Int, _ entry: LoadBook.Entry) -> Relief? {
        let tablet = planner.tablets[place]
        let peers = possibleLeaders(of: tablet)
        guard peers.contains(from) else { return nil }
        let voters = planner.places(tablet.voters)
        // A voter needs no copy of the data, so its gap counts a third more.
        func appeal(_ node: Int) -> Int {
            (rates[from] - rates[node]) * (voters.contains(node) ? 4 : 3)
        }
        let idle = peers.filter {
            isUneven(from, $0) && history.takesLoad(planner.nodes[$0].id)
                && planner.nodes[$0].health.takesLoad
        }
        for to in idle.sorted(by: { appeal($0) > appeal($1) }) {
            let leaving = voters.contains(to) ? nil : voterToReplace(in: tablet, by: to)
            guard voters.contains(to) || leaving != nil else { continue }
            let loads = peers.map { rates[$0] }
            return Relief(
                place: place, entry: entry, to: to, leaving: leaving, gap: rates[from] - rates[to],
                peers: (max(1, loads.reduce(0, +) / loads.count), loads.max() ?? 0))
        }
        return nil
    }

    /// Takes at most one step for a node.
    private mutating func relieve(_ from: Int) {
        let all = reliefs(of: from)
        let fitting = all.filter { $0.fits($0.entry.rate) }
        let movable = fitting.filter {
            isFree($0.place) && history.loadSteps.mayMove($0.entry.latest.id)
                && ($0.leaving == nil || !yielding.contains($0.place))
        }
        // The sum of the squares of all loads falls by twice this product.
        func gain(_ relief: Relief) -> Int128 {
            Int128(relief.entry.rate) * Int128(relief.gap - relief.entry.rate)
        }
        if let best = movable.max(by: { gain($0) < gain($1) }) { return move(best, from: from) }
        // A tablet that fits but must wait is no reason for further tablets.
        guard !fitting.contains(where: { $0.entry.rate * 8 >= $0.gap }) else { return }
        for relief in all where isFree(relief.place) && !yielding.contains(relief.place) {
            if split(relief, from: from) { return }
        }
    }

    private func isFree(_ place: Int) -> Bool {
        !planner.isHandled[place] && !planner.tablets[place].isHeld && !spreading.contains(place)
    }

    // MARK: Splits

    /// Asks for a split, if the tablet has a cut that helps.
    private mutating func split(_ relief: Relief, from: Int) -> Bool {
        let whole = planner.tablets[relief.place]
        let (rate, mean) = (relief.entry.rate, relief.peers.mean)
        // A tablet with the load of several nodes is divided between them. A smaller correction
        // waits for exact rates.
        let shares = (rate + mean / 2) / mean
        let isAmongBusiest = rates[from] == relief.peers.highest || rates[from] * 8 > mean * 9
        guard shares >= 2 || isAmongBusiest && history.loadSteps.isSettled(now: now) else {
            return false
        }
        // A correction makes a small tablet. A full node would spend more on its rounds than the
        // correction wins.
        let isReceiverFull = history.load.processors.isFull(planner.nodes[relief.to].id, for: .zero)
        guard shares >= 2 || !isReceiverFull || whole.loadSplits == .unconditional else {
            return false
        }
        let needsGain = whole.loadSplits != .unconditional && !isPlanted(.loadSplitsWithoutGain)
        if needsGain, history.loadSteps.followers.isSpread(whole.id) { return false }
        let wanted = shares >= 2 ? rate * (shares / 2) / shares : relief.gap / 2
        guard let cut = cut(of: relief.place, near: wanted, where: relief.fits) else {
            return false
        }
        split(relief.place, at: cut)
        // No other node should cut a part for the same idle node.
        rates[from] -= cut.smallerPart(of: rate)
        rates[relief.to] += cut.smallerPart(of: rate)
        return true
    }

    /// Returns the cut that pays, and whose smaller part comes closest to the rate `wanted`.
    private mutating func cut(of place: Int, near wanted: Int, where fits: (Int) -> Bool)
        -> LoadReport.Cut?
    {
        let whole = planner.tablets[place]
        guard let entry = history.load[whole.id] else { return nil }
        let gain = LoadSplitGain(
            of: whole, leader: entry.node,
            peers: possibleLeaders(of: whole).map { planner.nodes[$0].id }, history.load.processors)
        let (rate, partRateMin) = (entry.rate, history.load.partRateMin)
        func miss(_ cut: LoadReport.Cut) -> Int { abs(cut.smallerPart(of: rate) - wanted) }
        return entry.latest.cuts.filter {
            let part = $0.smallerPart(of: rate)
            return part >= partRateMin && fits(part) && gain.pays($0)
        }.min { miss($0) < miss($1) }
    }

    private mutating func split(_ place: Int, at cut: LoadReport.Cut, isForFreeNodes: Bool = false)
    {
        guard let tablet = history.load[planner.tablets[place].id]?.latest else { return }
        history.loadSteps.want(
            LoadSplit(
                tablet: tablet.id, generation: tablet.generation, cut: cut,
                isForFreeNodes: isForFreeNodes))
        planner.isHandled[place] = true
    }

    // MARK: Moves

    private mutating func move(_ relief: Relief, from: Int) {
        let node = planner.nodes[relief.to].id
        if let leaving = relief.leaving {
            guard planner.hasTurn(planner.tablets[relief.place], to: [relief.to]) else { return }
            planner.exchange(relief.place, leaving, for: relief.to)
        }
        reached(.movedByLoad)
        history.loadSteps.beginMove(of: relief.entry.latest.id, to: node, now: now)
        rates[from] -= relief.entry.rate
        rates[relief.to] += relief.entry.rate
        continueMove(relief.place)
    }

    /// Transfers the leadership of a moving tablet as soon as its new node has a voter.
    private mutating func continueMove(_ place: Int) {
        let tablet = planner.tablets[place]
        guard let node = history.loadSteps.destination(of: tablet.id) else { return }
        guard tablet.leader != node, let to = planner.index(of: node),
            possibleLeaders(of: tablet).contains(to),
            !history.progress.isOverdue(tablet.id, now: now),
            (tablet.voters + tablet.target).contains(where: { $0.node == node })
        else {
            return history.loadSteps.endMove(
                of: tablet.id, hasFailed: tablet.leader != node, now: now)
        }
        planner.isHandled[place] = true
        guard tablet.isSettled else {
            return history.loadSteps.prolongMove(of: tablet.id, now: now)
        }
        if history.loadSteps.beginRequest(for: tablet.id, now: now) {
            planner.transfer(place, to: to)
        }
    }
}
