import SwiftProtobuf
import TenonCore

/// The session with etcd: a connection that can be replaced, and a token that is renewed.
package final class EtcdSession: Sendable {
    private let connect: @Sendable () async throws -> EtcdConnection
    private let signIn: @Sendable (inout EtcdConnection) async throws -> Void
    private let held: Locked<EtcdConnection>

    /// Connects, and signs in if a login is given.
    package init(
        login: (user: String, password: String)?,
        connect: @escaping @Sendable () async throws -> EtcdConnection
    ) async throws {
        self.connect = connect
        signIn = {
            if let login { try await $0.authenticate(user: login.user, password: login.password) }
        }
        held = Locked(try await connect())
        try await renewToken()
    }

    var current: EtcdConnection { held.withLock { $0 } }

    /// Ends all calls.
    package func close() { current.close() }

    /// Ends all calls, and connects again.
    func reconnect() async throws {
        close()
        let new = try await connect()
        held.withLock { $0 = new }
        try await renewToken()
    }

    /// Sends one message, and returns the only answer.
    func call<Answer: Message>(_ method: String, _ request: some Message) async throws -> Answer {
        do {
            return try await current.call(method, request)
        } catch MigrationError.etcd(_, .staleToken) {
            try await renewToken()
            return try await current.call(method, request)
        }
    }

    private func renewToken() async throws {
        var connection = current
        try await signIn(&connection)
        held.withLock { $0 = connection }
    }
}
