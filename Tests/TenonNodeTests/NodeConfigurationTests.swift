import TenonCore
import Testing

@testable import TenonNodeSettings

/// The checks of a node's settings.
@Suite struct NodeConfigurationTests {
    @Test func `the name of a founder has at least one byte, and at most the limit`() {
        let areValid = [0, 1, Limits.nameBytesMax, Limits.nameBytesMax + 1].map { count in
            let name = String(repeating: "n", count: count)
            let members = ClusterMember.ranked([(name, "10.0.0.1:7501")])
            return (try? NodeConfiguration(name: name, members: members).validate()) != nil
        }
        #expect(areValid == [false, true, true, false])
    }
}
