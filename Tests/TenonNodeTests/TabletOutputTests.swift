import TenonCore
import Testing

@testable import TenonReplica

@Suite struct TabletOutputTests {
    @Test func `an output that serves the next tablet keeps nothing`() {
        var output = TabletOutput()
        (output.halt, output.wantsTurn, output.commands) = ("halt", true, 1)
        output.removeAll()
        #expect(output.halt == nil && !output.wantsTurn && !output.hasApplied)
        #expect(Mirror(reflecting: output).children.count == 29, "`isEmpty` must list each part")
    }
}
