import Foundation
import TenonCore
import Testing

@testable import TenonLocalCluster

@Suite("Topologies of local clusters")
struct TopologyFileTests {
    private static let root = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    private static let places = """
        {"nodes": [{"name": "n1", "city": "sh", "dc": "a"}, {"name": "n2", "city": "sh", "dc": "b"},
        {"name": "n3", "city": "bj", "dc": "a"}],
        "roundTrips": [{"between": ["sh", "bj"], "milliseconds": 15}], "roundTripBetweenDatacenters": 2}
        """

    private func read(_ text: String, isOnlyPlan: Bool = false, warn: (String) -> Void = { _ in })
        throws -> TopologyFile
    {
        let path = NSTemporaryDirectory() + "tenon-topology-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: path) }
        try text.write(toFile: path, atomically: true, encoding: .utf8)
        return try TopologyFile.read(from: path, isOnlyPlan: isOnlyPlan, warn: warn)
    }

    private func complaint(_ text: String) -> String {
        do {
            _ = try read(text)
            return ""
        } catch {
            return "\(error)"
        }
    }

    @Test func `nodes share the hosts that a file or a number names`() throws {
        let file = try read(Self.places.replacing(#""dc": "b""#, with: #""dc": "b", "host": "x""#))
        #expect(file.nodes.prefix(2).map(\.locality) == ["city=sh,dc=a", "city=sh,dc=b,host=x"])
        var layout = ClusterLayout(
            addresses: (1...7).map { "127.0.0.1:\($0)" }, tablets: nil, serveOptions: [])
        #expect(throws: ClusterError.self) { try layout.spread(overHosts: 8) }
        try layout.spread(overHosts: 3)
        #expect(layout.hostCount == 3 && layout.nodes(onHost: "h2").map(\.name) == ["n4", "n5"])
    }

    @Test("Distances there and back are the round trip, and each node gets its own")
    func distances() throws {
        let file = try read(TopologyFileTests.places)
        #expect(file.nodes.map(file.distances) == ["2=1,3=7", "1=1,3=7", "1=8,2=8"])
        var layout = ClusterLayout(
            addresses: ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"], tablets: nil,
            serveOptions: [])
        #expect(!layout.stands(on: file))
        layout.spread(over: file)
        #expect(layout.stands(on: file) && layout.takesFaults)
        let arguments = layout.serveArguments(of: layout.nodes[2], data: "/d")
        #expect(
            arguments.suffix(5) == [
                "--locality", "city=bj,dc=a", "--distances", "1=8,2=8", "--enable-fault-injection",
            ])
    }

    @Test(
        "What is wrong in a topology is said, with what to write",
        arguments: [
            ("\"dc\": \"b\"", "\"room\": \"b\"", "\"dc\" is missing in \"nodes\", place 2"),
            ("\"n2\"", "\"n1\"", "two nodes are called n1"),
            ("\"n2\"", "\"x\"", "call it n2"),
            ("\"city\": \"bj\"", "\"city\": \"\"", "n3 has no usable city"),
            ("\"bj\"], ", "\"sz\"], ", "there is no city sz; there are bj, sh"),
            ("\"bj\"], ", "\"sh\"], ", "between two cities, not between sh and sh"),
            ("{\"between\": [\"sh\", \"bj\"], \"milliseconds\": 15}", "", "between bj and sh"),
            ("15}", "51}", "50 at the most"), ("\"b\"", "\"b,rack=1\"", "leave the comma out"),
            ("15}", "\"far\"}", "\"milliseconds\""),
            ("{\"nodes\"", "\"nodes\"", "not JSON"),
            ("\"b\"}", "\"b\", \"Witness\": true}", "place 2; the nearest field is \"witness\""),
            ("Datacenters", "DataCenters", "the nearest field is \"roundTripBetweenDatacenters\""),
            ("15}", "0.8}", "place 1 must be a whole number, not 0.8"),
            ("\"n3\",", "\"n3\"", "at line 2, column 15"),
        ])
    func complaints(place: String, wrong: String, words: String) {
        let text = TopologyFileTests.places.replacingOccurrences(of: place, with: wrong)
        #expect(text != TopologyFileTests.places)
        let said = complaint(text)
        #expect(said.contains(words), "\(said)")
    }

    @Test func `notes keep a file working, and a long line gets a warning`() throws {
        let noted = Self.places.replacing("\"b\"}", with: "\"b\", \"rack\": 7, \"_note\": 1,}")
        var warnings: [String] = []
        #expect(try read("// Plan\n" + noted) { warnings.append($0) } == read(Self.places))
        _ = try read(Self.places.replacing("15", with: "300"), isOnlyPlan: true) {
            warnings.append($0)
        }
        _ = try read(Self.places.replacing("15", with: "301"), isOnlyPlan: true) {
            warnings.append($0)
        }
        try #require(warnings.count == 2)
        #expect(warnings[0].contains("\"rack\" is unknown in \"nodes\", place 2"))
        #expect(warnings[1].contains("at most 300 ms"))
    }

    @Test(
        "The topologies that are shipped can be read",
        arguments: ["1x3", "three-rooms", "2-2-1", "3-3-3", "two-cities", "two-cities-witness"])
    func shipped(name: String) throws {
        let path = TopologyFileTests.root.appending(path: "deploy/topologies/\(name).json").path
        #expect(try TopologyFile.read(from: path).nodes.count >= 3)
    }
}
