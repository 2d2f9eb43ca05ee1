import TenonCore
package import TenonWire

/// The words for the reasons why a move does not end.
extension MoveObstacle {
    /// Returns the obstacle and its remedy as a sentence, for commands that wait for a move.
    package func text(in directory: Directory) -> String {
        let steps = remedies(in: directory).map(\.text).joined(separator: ", or ")
        return "\(directory.label(of: keyspace)): \(reason(in: directory)): \(steps)"
    }

    /// Returns the tablets that wait, and the cause.
    func reason(in directory: Directory) -> String {
        let subject = "tablet \(tablet)" + (tablets > 1 ? " and \(tablets - 1) more" : "")
        let name = nodeName(in: directory)
        let copy = "a copy of \(subject)" + (name.map { " from \($0)" } ?? "")
        return switch cause {
        case .noNode: "no working node in a fitting place can take \(copy)"
        case .noSpace: "no fitting node has the space for \(copy)"
        case .noQuorum: "too few voters of \(subject) work to change the members"
        case .noProgress:
            "the new copy of \(subject)\(name.map { " on \($0)" } ?? "") does not advance"
        case .notStarted: "too few of the first members of \(subject) answer"
        default: "a move of \(subject) waits for a reason that this program does not know"
        }
    }

    /// Returns the steps that remove the obstacle, the cheapest first.
    func remedies(in directory: Directory) -> [Remedy] {
        switch cause {
        case .noNode:
            starts(in: directory) + drainedNodes(in: directory).prefix(1).map(Remedy.undrain)
                + [.addNode]
        case .noSpace: [.freeSpace([])]
        case .noQuorum, .notStarted: [.start([])]
        case .noProgress: [.checkHost(nodeName(in: directory).map { [$0] } ?? [])]
        default: [.look(["repair", "status"])]
        }
    }

    /// Advises to start the absent nodes that the keyspace may use. A move can wait for them.
    private func starts(in directory: Directory) -> [Remedy] {
        guard let keyspace = directory.keyspace(keyspace) else { return [] }
        let absent = directory.nodes.filter {
            $0.state == .serving && $0.id != node && keyspace.admits($0)
                && directory.repair.troubles(of: $0.id).contains(.absent)
        }
        return absent.isEmpty ? [] : [.start(absent.map(\.name))]
    }

    /// Returns the drained nodes that may have a copy of the tablet, and have none. If only a drain
    /// asks for the move, an undrain is no remedy.
    private func drainedNodes(in directory: Directory) -> [String] {
        guard let keyspace = directory.keyspace(keyspace),
            let tablet = directory.tablets.first(where: { $0.id == tablet })
        else { return [] }
        let members = Set((tablet.voters + tablet.learners).map(\.node))
        let holders = members.compactMap { directory.node($0) }
        if holders.contains(where: \.yieldsMajority), holders.allSatisfy(keyspace.admits) {
            return []
        }
        return directory.nodes.filter { $0.state == .draining && !members.contains($0.id) }
            .filter { !$0.isWitness && keyspace.admits($0) }.map(\.name)
    }

    private func nodeName(in directory: Directory) -> String? {
        node == NodeID(0) ? nil : directory.node(node)?.name ?? "node \(node)"
    }
}
