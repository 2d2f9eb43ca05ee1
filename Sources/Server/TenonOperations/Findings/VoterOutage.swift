import TenonCore
import TenonPlacement

/// The voters of some tablets that do not work, by their cause.
struct VoterOutage {
    private let check: TopologyCheck
    private var silent: Set<NodeID> = []
    private var missing: [MissingReplicas.Cause: Set<NodeID>] = [:]
    /// Whether the silent voters alone stop a tablet.
    private var isSilenceFatal = false

    init(_ groups: [TopologyCheck.Group], in check: TopologyCheck) {
        self.check = check
        for group in groups {
            let answering = group.survival.voters.filter { !check.down.contains($0) }
            silent.formUnion(group.survival.voters.filter(check.down.contains))
            if group.survival.verdict(leaving: answering) != .byItself { isSilenceFatal = true }
            for voter in group.missing where !check.down.contains(voter.node) {
                missing[voter.cause, default: []].insert(voter.node)
            }
        }
    }

    /// The names of all these nodes.
    var names: [String] { check.names(of: silent.union(missing.values.joined())) }

    /// The nodes whose copies may never work again.
    var mayBeLost: Set<NodeID> {
        silent.union(missing[.stalled] ?? []).union(missing[.damaged] ?? [])
    }

    /// Returns the main cause of a stop.
    func kind(lacksSite: Bool) -> Finding.Kind {
        if isSilenceFatal { return lacksSite ? .noSecondSite : .noMajority }
        if missing[.stalled] != nil { return .disksStalled }
        return missing[.full] != nil ? .disksFull : .copiesUnusable
    }

    /// The causes as a part of a sentence.
    var text: String {
        causes.map { "\($0.text) \(check.names(of: $0.nodes).listed)" }.joined(separator: ", and ")
    }

    /// The steps that bring the voters back.
    var remedies: [Remedy] { causes.map { $0.remedy(check.names(of: $0.nodes)) } }

    private typealias Cause = (nodes: Set<NodeID>, text: String, remedy: ([String]) -> Remedy)

    private var causes: [Cause] {
        let behind = (missing[.absent] ?? []).union(missing[.lagging] ?? [])
        let all: [Cause] = [
            (silent, "no answer comes from", Remedy.start),
            (missing[.stalled] ?? [], "the disk hangs on", Remedy.checkHost),
            (missing[.full] ?? [], "the disk is full on", Remedy.freeSpace),
            (
                missing[.damaged] ?? [], "a copy is damaged on",
                { _ in .look(["events", "--problems"]) }
            ),
            (behind, "a copy is still catching up on", { .look(["node", "wait"] + $0.prefix(1)) }),
        ]
        return all.filter { !$0.nodes.isEmpty }
    }
}
