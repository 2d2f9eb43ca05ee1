import Foundation
import TenonAuthority
import TenonCore
import TenonSecurity
import TenonText
import TenonWire

/// A CA in a temporary folder.
final class TestAuthority: Sendable {
    let folder = Authority(NSTemporaryDirectory() + "tenon-ca-\(UUID())")

    init() throws { try folder.create() }

    deinit { try? FileManager.default.removeItem(atPath: folder.path) }

    func node(_ number: UInt32 = 1) throws -> Credentials {
        try folder.newCredentials(for: .node(NodeID(number)))
    }

    func client(_ name: String = "payments") throws -> Credentials {
        try folder.newCredentials(for: .client(name))
    }
}
