import TenonCore
import TenonDirectory
import TenonNodeLoop
import TenonPeerWire
import TenonPeers
import TenonRaft
import TenonReplica
import TenonRequestGate
import TenonWire

/// Raises the floor of the access rules in the tablets that are led here (Rule P1).
///
/// `RulesSpread` in TenonControl describes the whole way of a revocation.
package final class RulesFloors {
    private let loop: NodeLoop
    private let peers: Peers
    private let access: AccessCheck
    private let tablets: TabletTable

    /// Tablets led here whose rules floor may be too low.
    private var floorsDue: Set<TabletID> = []

    /// The number of tablets that a round wakes for a new floor (Rule C9).
    private static let floorsPerRound = 128

    init(_ loop: NodeLoop, _ peers: Peers, _ access: AccessCheck, _ tablets: TabletTable) {
        self.loop = loop
        self.peers = peers
        self.access = access
        self.tablets = tablets
    }

    /// Lets the next round check all tablets that are led here, because the rules have a new floor.
    package func checkAll() { floorsDue.formUnion(tablets.all.filter(\.isLeader).map(\.id)) }

    /// Lets the next round check the floor of a tablet that is led here.
    func checkFloor(of tablet: TabletID) { floorsDue.insert(tablet) }

    /// Proposes the floor of the rules in the tablets that are led here.
    package func raiseFloors() {
        let floor = access.copy.rules.floor
        var proposals = 0
        for id in floorsDue.sorted() where proposals < Self.floorsPerRound {
            guard let tablet = tablets.peek(id), id != .directory, tablet.isLeader,
                tablet.status.rulesFloor < floor
            else {
                floorsDue.remove(id)
                continue
            }
            guard tablet.servesAsLeader, isSaved(floor, byVotersOf: tablet) else { continue }
            if tablets.prepare(id)?.perform(.raiseRulesFloor(to: floor)) == true { proposals += 1 }
        }
    }

    /// Whether a majority of a tablet's voters has rules of `version` on disk.
    private func isSaved(_ version: Timestamp, byVotersOf tablet: Tablet) -> Bool {
        isPlanted(.floorBeforeRules)
            || tablet.membership.hasQuorum { voter in
                guard let node = tablet.node(of: voter) else { return false }
                return version
                    <= (node == loop.id
                        ? access.copy.savedVersion : access.copy.savedVersion(of: node))
            }
    }

    /// Tells the directory's leader the floors of the tablets in `reports`.
    func reportFloors(beside reports: [TabletDescriptor]) {
        let floors = reports.compactMap { report -> FloorReport? in
            guard let tablet = tablets.peek(report.id) else { return nil }
            let floor = tablet.status.appliedRulesFloor
            guard floor > .zero else { return nil }
            return FloorReport(tablet: tablet.id, generation: tablet.generation, floor: floor)
        }
        if !floors.isEmpty { peers.tell(.access(.floors(floors)), to: loop.cluster.leader) }
    }
}
