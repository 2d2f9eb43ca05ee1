import TenonCore
import TenonWire
import Testing

@testable import TenonServer

struct RepairTrailTests {
    @Test func `a snapshot counts as a repair only after a damage`() {
        var trail = RepairTrail()
        let events: [Notice.Event] = [
            .snapshotInstalled, .storeDamaged, .leaderElected, .snapshotInstalled,
            .snapshotInstalled, .logRepaired,
        ]
        let verbs = events.map { trail.auditVerb(of: Notice(.info, $0, tablet: TabletID(2), "")) }
        #expect(verbs == [nil, "damage", nil, "repair", nil, "repair"])
    }
}
