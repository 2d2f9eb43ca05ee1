import Foundation
import TenonServer
import TenonTestTraits
import Testing

@testable import TenonLocalCluster

@Suite(.waits) struct ServeOptionTests {
    private let folder = NSTemporaryDirectory() + "tenon-options-\(UUID().uuidString)"

    /// A request for a node whose process ends at once.
    private func request(_ options: String...) -> LocalCluster.Request {
        var request = LocalCluster.Request(nodes: 1, serveOptions: options)
        request.program = "/bin/false"
        return request
    }

    @Test func `a start that fails leaves no zombie`() async throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        _ = try? await LocalCluster.start(directory: folder, as: request("--insecure"))
        let text = try String(contentsOfFile: folder + "/n1/pid", encoding: .utf8)
        #expect(!FileManager.default.fileExists(atPath: "/proc/" + text.prefix { $0 != " " }))
    }

    @Test func `a serve option replaces the saved option of its name, and others stay`() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        _ = try LocalCluster.make(in: folder, as: request("--retention", "1s", "--insecure"))
        let again = try LocalCluster.make(
            in: folder, as: request("--retention", "5s", "--enable-fault-injection"))
        #expect(
            again.layout.serveOptions == [
                "--insecure", "--retention", "5s", "--enable-fault-injection",
            ])
    }

    @Test func `a serve option that the nodes refuse is not saved`() async throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let made = try LocalCluster.make(in: folder, as: request("--retention", "1s"))
        // A node that has served before has this file.
        let data = made.dataPath(of: made.layout.nodes[0])
        try LocalFile.makeFolder(data)
        try LocalFile.write("", to: data + "/node")
        await #expect(throws: ClusterError.self) {
            try await LocalCluster.start(directory: folder, as: request("--retenton", "1s"))
        }
        #expect(try LocalCluster.open(directory: folder).layout == made.layout)
    }

    @Test(arguments: ServeSetting.all.filter { $0.kind == .flag }.map(\.name))
    func `true sets a flag, and false removes it`(flag: String) throws {
        func options(_ settings: String...) throws -> [String] {
            try ClusterLayout.serveOptions(settings: settings)
        }
        var layout = ClusterLayout(
            addresses: [], tablets: nil, serveOptions: try options("\(flag)=true", "slow=false"))
        #expect(layout.serveOptions == ["--\(flag)", "--slow", "false"])
        layout.merge(serveOptions: try options("\(flag)=false"))
        #expect(layout.serveOptions == ["--slow", "false"])
        layout.merge(serveOptions: try options(flag, "\(flag)=false"))
        #expect(layout.serveOptions == ["--slow", "false"])
        #expect(throws: ClusterError.self) { try options("\(flag)=maybe") }
    }
}
