package import TenonCore
import TenonRaft

extension Tablet {
    /// Hands the leadership to `voter`. Returns false if the voter cannot take over now.
    func handOver(toVoter voter: Member, now: Instant) -> Bool {
        do throws(TransferError) {
            try raft.transferLeadership(to: voter.replica, now: now)
            return true
        } catch {
            reached(.handOverRefused)
            return false
        }
    }

    /// Hands the leadership to the voter with the most log entries, before a graceful stop, or
    /// because this node should not lead. If this voter cannot take over now, the next one is
    /// asked. A witness is never chosen.
    ///
    /// - Parameters:
    ///   - loads: the number of tablets that each node leads. Nodes with fewer tablets come first.
    ///   - mayLead: whether a node may take over.
    package func handOver(
        now: Instant, loads: [NodeID: Int] = [:], to mayLead: (NodeID) -> Bool = { _ in true }
    ) {
        let able = raft.followers
            .filter {
                raft.membership.isVoter($0.member.replica) && !$0.member.isWitness
                    && mayLead($0.member.node)
            }
            .sorted {
                (loads[$0.member.node] ?? 0, $1.match, $0.member.replica)
                    < (loads[$1.member.node] ?? 0, $0.match, $1.member.replica)
            }
        // A voter that did not take over before is asked again only after all others.
        let late = raft.lateTarget
        let ranked =
            able.filter { $0.member.replica != late } + able.filter { $0.member.replica == late }
        for voter in ranked where handOver(toVoter: voter.member, now: now) { return }
        // No voter can take over now. If this node stops, the other voters elect a leader.
    }
}
