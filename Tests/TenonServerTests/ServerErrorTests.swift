import TenonTestTraits
import TenonWire
import TenonCore
import TenonAuthority
import Foundation
import Logging
import Testing

@testable import TenonServer

/// The errors after which systemd must start a node again, and the others.
@Suite(.waits) struct ServerErrorTests {
    /// Returns the error of a node that cannot start; nil if the node has started.
    private func startError(_ name: String, listen: String) async throws -> ServerError? {
        let data = FileManager.default.temporaryDirectory.path + "/tenon-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: data) }
        let (authority, certificates) = (Authority(data + "/ca"), data + "/certs")
        try authority.create()
        try authority.issueFolder(for: .node(NodeID(1)), in: certificates)

        let settings = try ServeSettings.load(
            flags: [
                "name": name, "data": data + "/node", "listen": listen, "cluster": "n1=\(listen)",
                "allow-volatile": "true", "node-certs": certificates,
            ], file: nil)
        do {
            _ = try await TenonServer(settings: settings, logger: Logger(label: "test")).begin()
            return nil
        } catch let error as ServerError {
            return error
        }
    }

    @Test func `an address that does not exist yet is worth a restart`() async throws {
        // No host has this address, which is reserved for documents.
        let error = try #require(try await startError("n1", listen: "192.0.2.1:7501"))
        #expect(!error.isFinal, "\(error)")
    }

    @Test func `a node that its own list does not name is not worth a restart`() async throws {
        let error = try #require(try await startError("n2", listen: "127.0.0.1:7501"))
        #expect(error.isFinal, "\(error)")
    }
}
