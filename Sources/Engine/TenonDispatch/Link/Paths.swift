internal import TenonCore
internal import TenonWire

/// The paths to the nodes. A node can have several links: one for each of its addresses, the
/// program's endpoints at which it has answered, and a tunnel. Its calls use the best one.
extension [Link] {
    /// Gives each address of the directory's nodes a link. An address that a node has given up no
    /// longer stands for this node.
    mutating func assignAddresses(of nodes: [Directory.Node]) {
        let listed = nodes.flatMap { node in
            node.addresses.compactMap { HostAndPort($0) }.map { (node: node.id, endpoint: $0) }
        }
        var missing = listed
        for link in indices where !self[link].isTunnel {
            guard let owner = self[link].owner else { continue }
            if let place = missing.firstIndex(where: { $0 == (owner, self[link].endpoint) }) {
                missing.remove(at: place)
            } else {
                self[link].owner = nil
                if listed.contains(where: { $0.node == owner }) { self[link].assign(to: nil) }
            }
        }
        for (node, endpoint) in missing {
            let link =
                firstIndex { $0.owner == nil && !$0.isTunnel && $0.endpoint == endpoint } ?? count
            if link == count { append(Link(endpoint: endpoint)) }
            self[link].own(by: node)
            if self[link].state != .ready || self[link].node == nil { self[link].assign(to: node) }
        }
    }

    /// Marks the best link of a member as ``Link/isChosen``. Among equal links, the choice stays.
    mutating func choose(for node: NodeID) {
        var best: (link: Int, rank: Int)?
        for link in indices where self[link].node == node {
            let rank = 2 * self[link].pathRank + (self[link].isChosen ? 1 : 0)
            if rank > best?.rank ?? -1 { best = (link, rank) }
            self[link].isChosen = false
        }
        // Another node can answer at the only address, for example behind a forwarded port.
        if let link = best?.link ?? tunnel(to: node) { self[link].isChosen = true }
    }

    /// Returns the tunnel to a node, and adds it if necessary. Nil if no node has offered tunnels.
    mutating func tunnel(to node: NodeID) -> Int? {
        if let known = firstIndex(where: { $0.isTunnel && $0.owner == node }) { return known }
        guard let entry = entries(to: node).first else { return nil }
        append(Link(tunnelTo: node, through: entry))
        return count - 1
    }

    /// Returns the endpoints at which a tunnel to a node can begin: those that answer, if any.
    func entries(to node: NodeID) -> [HostAndPort] {
        let all = filter { $0.offersTunnels && ($0.owner != node || $0.node != node) }
        let answering = all.filter(\.isAnswering)
        return (answering.isEmpty ? all : answering).map(\.endpoint)
    }

    /// The links whose refusals speak for the cluster. Behind a proxy, the nodes' own addresses
    /// never answer.
    var decisive: [Link] {
        let hasProxy = contains { $0.wasWelcomed && $0.mayHaveProxy }
        return filter {
            let isOutOfReach = hasProxy && !$0.problem.isEmpty && !$0.isDenied
            return !$0.isTunnel && ($0.isGiven || $0.wasWelcomed || ($0.isChosen && !isOutOfReach))
        }
    }

    /// Returns the problem of a link, for an error message. A tunnel names the direct path's
    /// problem, which the user can repair.
    func complaint(about link: Int) -> String {
        guard self[link].isTunnel else { return self[link].complaint }
        let direct = filter { !$0.isTunnel && $0.node == self[link].node }
        return direct.first { !$0.problem.isEmpty }?.complaint
            ?? direct.first { $0.isDoubtful }.map { "\($0.endpoint) does not answer" }
            ?? self[link].complaint
    }
}

extension Link {
    /// The value of this link among the links to its node.
    fileprivate var pathRank: Int {
        switch state {
        case .ready: isSuspected ? 3 : isTunnel ? 5 : 6
        case .connecting, .greeting: isDoubtful ? 2 : 4
        case .idle, .resting: isTunnel ? 0 : 1
        }
    }
}
