import TenonCore
import TenonTestTraits
import TenonText
import TenonWire
import Testing

@testable import TenonOperations

@Suite(.needs(.optimisedEngine)) struct SurveyTests {
    private let admin = Rights(of: AccessRules.firstPrincipal, in: .founding, at: Sample.time)

    @Test(
        arguments: [
            ([], "normal", [2, 2, 1]), (["n5"], "city-lost", [1, 1, 0]),
            (["n1"], "dc-lost", [1, 1, 0]),
            (["n1", "n2"], "city-lost", [0, 0, 0]),
            (["n1", "n2", "n3"], "majority-lost", [-1, -1, -1]),
        ] as [([String], String, [Int])])
    func `silent nodes decide the mode and the spare failures`(
        down: [String], mode: String, spare: [Int]
    ) throws {
        let check = Sample.survey(down: down).check
        let keyspace = try #require(check.keyspaces.first { $0.name == "k" })
        #expect(ClusterMode(check).rawValue == mode)
        #expect([.node, .dc, .city].map { check.spareFailures(of: keyspace, at: $0) } == spare)
    }

    @Test func `an imagined loss adds to the nodes that are already silent`() throws {
        let shanghai = ["n1", "n2"]
        #expect(try Sample.survey().whatIf(losing: shanghai).text.contains(#""tabletsStopped":0"#))
        let worse = try Sample.survey(down: ["n5"]).whatIf(losing: shanghai).text
        #expect(worse.contains(#""tabletsStopped":1,"mayLoseWrites":true"#))
        #expect(throws: InputError.self) { try Sample.survey().whatIf(losing: ["n9"]) }
    }

    @Test func `absurd figures of another node stop nothing`() {
        let survey = Sample.survey(Sample.directory(tablets: 3)) { status in
            for place in status.tablets.indices { status.tablets[place].bytesOnDisk = .max }
        }
        #expect(survey.overview(for: admin).bytes.count > 0 && survey.statusText.count > 0)
    }

    @Test func `the borders of tablets need the right to read them`() {
        #expect(Sample.survey().overview(for: admin).text.contains("secret"))
        #expect(!Sample.survey().overview(for: Rights()).text.contains("secret"))
    }

    @Test func `of 10,000 tablets, the overview lists the notable ones`() {
        let survey = Sample.survey(Sample.directory(tablets: 10_000)) { status in
            for place in status.tablets.indices { status.tablets[place].bytesOnDisk = 9 }
            status.tablets[7_000].requestsPerSecond = 1
            status.tablets[8_000].health = "quarantined"
            status.tablets[9_000].bytesOnDisk = 10
        }
        let listed = TabletRow.mostNotable(of: TabletRow.all(in: survey)).map(\.tablet.id.rawValue)
        #expect(listed.count == 200 && listed.suffix(3) == [7_002, 8_002, 9_002])
        #expect(survey.overview(for: admin).bytes.count < 64 << 10)
    }
}
