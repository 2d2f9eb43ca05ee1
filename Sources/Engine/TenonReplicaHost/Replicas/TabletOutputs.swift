import TenonCore
import TenonNodeLoop
import TenonPeers
import TenonRaft
package import TenonReplica
import TenonRequestGate
import TenonWaiting

/// Passes the output of replicas to the log, the links, the jobs and the clients.
///
/// The events of a visit, such as a split that is due, concern higher components. `TabletVisits`
/// passes them on.
package final class TabletOutputs {
    private let loop: NodeLoop
    private let peers: Peers
    private let gate: RequestGate
    private let tablets: TabletTable
    private let space: SharedSpace
    private let holds: HoldSpread
    private let readRounds: ReadRounds
    private let archive: LogArchive

    init(
        _ loop: NodeLoop, _ peers: Peers, _ gate: RequestGate, _ tablets: TabletTable,
        _ space: SharedSpace, _ holds: HoldSpread, _ readRounds: ReadRounds, _ archive: LogArchive
    ) {
        self.loop = loop
        self.peers = peers
        self.gate = gate
        self.tablets = tablets
        self.space = space
        self.holds = holds
        self.readRounds = readRounds
        self.archive = archive
    }

    /// Lets a replica start work outside of a visit. Returns false if its store is too busy.
    @discardableResult
    func start(_ work: TabletWork, on tablet: Tablet) -> Bool {
        guard let output = tablet.start(work) else { return false }
        carryOut(output, of: tablet)
        return true
    }

    /// Lets `body` change a replica outside of a visit, and carries out the replica's output.
    func with(_ tablet: Tablet, _ body: (inout TabletOutput) -> Void) {
        var output = TabletOutput()
        body(&output)
        carryOut(output, of: tablet)
    }

    /// Carries out what a replica has returned outside of a visit, and schedules a visit.
    package func carryOut(_ output: TabletOutput, of tablet: Tablet) {
        precondition(!output.hasEvents, "tablet \(tablet.id) has events outside of a visit")
        tablets.touch(tablet)
        pass(output, of: tablet)
    }

    /// Passes on the records, messages, jobs and answers of a replica.
    package func pass(_ output: TabletOutput, of tablet: Tablet) {
        output.check(isOf: tablet)
        if !output.replies.isEmpty { gate.deliver(output.replies) }
        if !output.records.isEmpty || !output.tickets.isEmpty {
            loop.log.append(output.records, completing: output.tickets)
        }

        for message in output.messages {
            guard let node = tablet.node(of: message.to) else { continue }
            // A new leader must know the holds of scans before it gets this vote (Rule S4).
            if case .voteAnswer(granted: true) = message.body {
                holds.tell(candidate: node, of: tablet)
            }
            if peers.send(message, to: node) {
                tablet.perform(.noteHeartbeatPassed(to: message.to))
            }
        }
        if let round = output.sharedRound { readRounds.add(round, of: tablet) }
        for (node, message) in output.nodeMessages { peers.send(message, to: node) }

        for job in output.jobs {
            // A split also fills the folder of the new tablet.
            let other = job.lane == .read ? nil : tablet.status.newReplica.storeInMaking?.tablet
            loop.start(
                .tablet(tablet.id, tablet.replica, job.purpose), lane: job.lane, alsoUsing: other,
                perform: job.perform)
        }

        if !output.notices.isEmpty { loop.effects.notices += output.notices }
        for stretch in output.trimmed { archive.take(stretch, of: tablet) }

        if output.wantsCompaction { space.queueCompaction(of: tablet) }
        if output.wantsTurn {
            loop.wantTurn()
            tablets.touch(tablet)
        }
        if let halt = output.halt { loop.effects.halt = halt }
    }
}
