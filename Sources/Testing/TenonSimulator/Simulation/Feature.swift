/// A feature of Tenon or of a layout. A run reaches a feature only if the feature has an effect.
package enum Feature: String, Sendable, CaseIterable {
    /// Workers have run several tablets in one turn.
    case threads
    /// A node has stored data under a key.
    case encryption
    case merges
    /// Load has split a tablet.
    case load
    /// A quota has refused a request.
    case quotas
    /// A leader has dropped `--ack city` by an operator's order.
    case lifts
    /// A value has expired.
    case lifetimes
    /// A keyspace was set to survive a city, and the cities had different numbers of nodes.
    case unevenCities = "uneven-cities"
    /// A site was drained with its voters.
    case switchOvers = "switch-overs"
    /// A node has joined or left.
    case nodeChanges = "node-changes"
    /// The cluster has begun to replace a voter of a dead node.
    case repairs
    /// A node was drained.
    case drains
    /// The directory has listed a node whose log makes no progress.
    case stalledNodes = "stalled-nodes"
    /// The directory has listed a node that is much slower than its peers.
    case slowNodes = "slow-nodes"
    /// A border has divided the keys of a ``KeyRoom``.
    case innerCuts = "inner-cuts"
    /// A client has received a page with keys.
    case scans
    /// A client has received changes.
    case watches
    /// A tablet has voted for a transaction over tablets.
    case transactions
    case staleReads = "stale-reads"
    /// A client behind a load balancer has received an answer through a tunnel.
    case tunnels
    /// Several calls have got their answers in one frame.
    case batches
    /// The heartbeats of the nodes have spoken for a group with work.
    case sharedHeartbeats = "shared-heartbeats"
    /// A read has waited for a page of an index or a filter.
    case pages
    /// A scan skipped deleted keys.
    case deadSpans = "dead-spans"
    /// A follower was sent entries from the archive.
    case archive
    /// A tablet has completed the key of an append.
    case appends

    /// Returns the names of all pairs among `features`, such as `threads+merges`.
    package static func pairs(among features: [Feature]) -> [String] {
        let ordered = allCases.filter(features.contains)
        return ordered.enumerated().flatMap { place, first in
            ordered[(place + 1)...].map { "\(first.rawValue)+\($0.rawValue)" }
        }
    }
}
