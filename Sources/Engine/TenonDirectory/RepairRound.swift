import TenonCore
import TenonPlacement
import TenonWire

/// Decides which nodes lose their voters in a round of the controller, and derives the progress
/// for the ``RepairRecord`` (Rule R2).
struct RepairRound {
    let directory: Directory
    let findings: [NodeID: FailureDetector.Finding]
    /// The time of the cluster; nil if unknown.
    let time: WallTime?

    /// Returns a node with its problems, in the planner's form.
    func planned(_ node: Directory.Node, isAlive: Bool) -> Placement.Node {
        let finding = findings[node.id] ?? FailureDetector.Finding()
        // The links to a frozen process stay open.
        let works = finding.troubles.isDisjoint(with: [.absent, .stalled])
        var planned = Placement.Node(node, isAlive: isAlive && works)
        planned.health.losesVoters = phase(of: node, finding.troubles) == .copying
        planned.health.isExpectedBack =
            !finding.isWorking
            && [.off, .paused, .drained, .cityLost].contains(phase(of: node, .absent))
        planned.health.hasLowSpace = finding.troubles.contains(.lowSpace)
        planned.health.isInCrashLoop = finding.troubles.contains(.crashLoop)
        planned.health.isSick = !finding.troubles.isDisjoint(with: [.stalled, .slow])
        planned.health.disk = finding.disk
        return planned
    }

    private func phase(of node: Directory.Node, _ troubles: RepairRecord.Troubles)
        -> RepairRecord.Phase
    {
        let isOut = !troubles.isDisjoint(with: [.absent, .stalled])
        guard isOut || troubles.contains(.nearlyFull), node.state != .leaving else {
            return .unneeded
        }
        guard directory.repair.delay > .zero, !isPlanted(.deadNodeKeepsVoters) else { return .off }
        if !isPlanted(.repairIgnoresMaintenance) {
            if directory.repair.pausedUntil != nil { return .paused }
            if node.state != .serving { return .drained }
        }
        guard isOut else { return .copying }
        if isCityLost(of: node), !isPlanted(.repairCopiesLostCity) { return .cityLost }
        let isLost = troubles.contains(.dead) || findings[node.id]?.isStalledTooLong == true
        return isLost ? .copying : .waiting
    }

    private func isCityLost(of node: Directory.Node) -> Bool {
        func city(_ node: Directory.Node) -> String? {
            (try? Locality(parsing: node.locality))?.name(at: "city")
        }
        guard let own = city(node) else { return false }
        return !directory.nodes.contains {
            findings[$0.id]?.isWorking == true && (node.isWitness || !$0.isWitness)
                && city($0) == own
        }
    }

    /// Returns the record after a round with these steps; nil if the record stays as it is.
    func record(after steps: [Placement.Step], of placement: Placement) -> RepairRecord? {
        guard !findings.isEmpty else { return nil }
        var record = directory.repair
        if let end = record.pausedUntil, let time, time >= end { record.pausedUntil = nil }
        record.nodes = directory.nodes.compactMap { node in
            guard let troubles = findings[node.id]?.troubles, !troubles.isEmpty else { return nil }
            var entry = RepairRecord.Node(
                id: node.id, troubles: troubles, phase: phase(of: node, troubles))
            guard entry.phase != .unneeded else { return entry }
            let left = placement.tablets.filter { $0.voters.contains { $0.node == node.id } }
            let before = directory.repair.nodes.first { $0.id == node.id }
            (entry.copiesLeft, entry.copies) = (left.count, max(left.count, before?.copies ?? 0))
            if left.isEmpty {
                entry.phase = .done
            } else if entry.phase == .copying, !steps.contains(where: \.changesVoters),
                !left.contains(where: \.isHeld)
            {
                entry.phase = .blocked
            }
            return entry
        }
        return record == directory.repair ? nil : record
    }
}

extension FailureDetector.Finding {
    /// Whether the node answers, and its log makes progress.
    var isWorking: Bool { isHeard && !troubles.contains(.stalled) }
}

extension Placement.Step {
    fileprivate var changesVoters: Bool {
        if case .transfer = self { false } else { true }
    }
}

extension DirectoryState {
    /// Returns the record of repairs after an operator's order.
    func repair(after order: RepairOrder, at time: WallTime) throws(Refusal) -> RepairRecord {
        var record = directory.repair
        switch order {
        case .delay(let span):
            guard span == .zero || RepairRecord.delays.contains(span) else {
                throw invalid("--after: give a time from 1s to 30d")
            }
            record.delay = span
        case .pause(let span):
            guard span <= RepairRecord.pauseMax else {
                throw invalid("--for: give at most 7d, or run `tenon repair off`")
            }
            record.pausedUntil = span == .zero ? nil : time.later(by: span)
        }
        return record
    }
}
