import TenonCore
import TenonPlacement
import TenonWire

/// Orders for all nodes of a city, a datacenter or a host. The nodes change together, so no leadership and
/// no replica moves to a node whose turn comes next.
extension DirectoryState {
    /// Adds the new records of the site's nodes.
    func changeSite(_ order: SiteOrder, _ review: OrderReview, _ change: inout DirectoryChange)
        throws(Refusal)
    {
        let members = directory.nodes(in: order.site)
        guard !members.isEmpty else { throw unknownSite(order.site) }
        var changing = members.filter { $0.state != .leaving }
        if order.action != .undrain {
            try requireOthers(than: changing, for: order)
        } else if changing.isEmpty {
            // The removal of a single node continues. A replaced node has no address.
            changing = members.filter { !$0.address.isEmpty }
        }
        var leaving: [Directory.Node] = []
        for old in changing {
            var node = old
            switch order.action {
            case .drain: node.state = .draining
            case .drainVoters: node.yieldMajority()
            case .undrain: (node.state, node.replacement) = (.serving, NodeID(0))
            case .remove: (node.state, node.replacement) = (.leaving, NodeID(0))
            }
            if node != old { change.put(node) }
            if node.state == .leaving { leaving.append(node) }
        }
        if !leaving.isEmpty { try review.requireRemoval(of: leaving, named: order.site) }
        if !change.isEmpty { change.dependOnNodes() }
    }

    private func unknownSite(_ site: String) -> Refusal {
        let known = Set(directory.nodes.flatMap(\.places)).sorted().prefix(20)
        let remedy =
            known.isEmpty
            ? "start the nodes with --locality city=…,dc=…,host=…"
            : "the sites are \(known.joined(separator: ", "))"
        return invalid("no node is in \(site): \(remedy)")
    }

    /// Checks that the nodes outside a site can take over.
    private func requireOthers(than members: [Directory.Node], for order: SiteOrder) throws(Refusal)
    {
        let others = directory.nodes.filter {
            $0.state != .leaving && !$0.yieldsMajority && !members.contains($0)
        }
        guard others.contains(where: { $0.state == .serving && !$0.isWitness }) else {
            throw invalid("no node outside \(order.site) serves: undrain or add one first")
        }
        if order.action == .drainVoters, Placement.usable(others.map(\.isWitness)) < 2 {
            throw invalid(
                "only \(others[0].name) is left without \(order.site), and a majority needs two "
                    + "nodes: add a node first (tenon node invite), or drain without --voters")
        }
        guard order.action == .remove else { return }
        try requireCopies(without: members, named: order.site)
        try requirePolicies(without: members)
    }
}
