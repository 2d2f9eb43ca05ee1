import NIOCore
import SwiftProtobuf
import Synchronization
import TenonCore
import TenonEtcd
import TenonEtcdMessages
import TenonSecurity

/// Passes the requests of one connection to the executor, each with the permit of its sender.
final class Reception: Sendable {
    /// The time after which a connection without an admitted request closes.
    static let loginTimeMax = TimeAmount.seconds(30)
    /// The most tokens of a connection. A refused token keeps its place for a second.
    private static let tokensMax = 16
    private static let tokenBytesMax = 1_024
    /// The memory of a request that waits for its permit, besides its bytes.
    private static let overheadBytes = 512

    let line: ClientLine
    let service: EtcdService
    let router: CallRouter
    let pages: StatusPages
    private let access: AccessControl?
    private let chain = Locked<[Certificate]>([])
    private let permits = Locked<[String: EventLoopFuture<Permit>]>([:])
    private let loginTimer: Locked<Scheduled<Void>?>

    init(_ line: ClientLine, _ service: EtcdService, _ switchboard: Switchboard) {
        (self.line, self.service, access) = (line, service, switchboard.access)
        (router, pages) = (switchboard.router, StatusPages(switchboard: switchboard))
        loginTimer = Locked(line.close(in: Self.loginTimeMax))
    }

    /// Whether the client needs no login, or has a valid certificate.
    var isKnown: Bool {
        let chain = chain.withLock { $0 }
        return access.map { !chain.isEmpty && $0.certificates.trusts(chain) } ?? true
    }

    /// Takes the verified certificates of the client.
    func meet(_ found: [Certificate]) { chain.withLock { $0 = found } }

    /// Takes an error that has ended the connection before its first request.
    func noteFailure(_ error: any Error) {
        guard error is SecurityError else { return }
        let address = line.channel.remoteAddress?.ipAddress ?? "a client"
        access?.certificates.handshakes.note(error, from: address)
    }

    /// Takes the whole body of a call in JSON. Returns the number of its requests.
    func accept(json body: ByteBuffer, of exchange: Exchange) -> Int {
        let requests = exchange.method.hasManyRequests ? MessageBody.requests(inJSON: body) : [body]
        for request in requests { accept(request, of: exchange) }
        return requests.count
    }

    /// Takes a request on the event loop. The requests of an exchange keep their order.
    func accept(_ bytes: ByteBuffer, of exchange: Exchange) {
        let body = MessageBody(bytes: bytes, isJSON: exchange.isJSON)
        router.metrics.receivedBytes.add(bytes.readableBytes, ordering: .relaxed)
        do {
            try RequestParts.check(body, of: exchange.method, router.limits)
        } catch {
            return exchange.fail(error)
        }
        if exchange.method == .checkHealth || exchange.method == .watchHealth {
            if isKnown { loginTimer.withLock { $0.take() }?.cancel() }
            return exchange.run(holding: body.byteCount) { [pages] in
                try await pages.reportHealth(body.decoded(), to: exchange)
            }
        }
        guard let access else { return submit(body, exchange, .everything) }
        if case .authenticate = exchange.method { return authenticate(body, exchange, access) }
        let size = bytes.readableBytes + Self.overheadBytes
        line.hold(size)
        permit(for: exchange.token, access).whenComplete { [self] result in
            line.hold(-size)
            switch result {
            case .success(let permit): submit(body, exchange, permit)
            case .failure(let error): exchange.fail(error as? EtcdError ?? .timedOut)
            }
        }
    }

    private func submit(_ body: MessageBody, _ exchange: Exchange, _ permit: Permit) {
        loginTimer.withLock { $0.take() }?.cancel()
        do {
            try router.route(body, of: exchange, permit)
        } catch {
            if error == .leaderChanged { exchange.refuse() } else { exchange.fail(error) }
        }
    }

    /// The password is a service token, which also serves as etcd's token at every gateway.
    private func authenticate(_ body: MessageBody, _ exchange: Exchange, _ access: AccessControl) {
        do throws(EtcdError) {
            let token = (try body.decoded() as EtcdAuthenticateRequest).password
            guard !token.isEmpty else { throw .wrongPassword }
            permit(for: token, access).whenComplete { result in
                if case .failure(let error) = result {
                    let error = error as? EtcdError ?? .timedOut
                    return exchange.fail(error == .invalidToken ? .wrongPassword : error)
                }
                var response = EtcdAuthenticateResponse()
                response.token = token
                exchange.send(response)
            }
        } catch {
            exchange.fail(error)
        }
    }

    private func permit(for token: String, _ access: AccessControl) -> EventLoopFuture<Permit> {
        if let known = permits.withLock({ $0[token] }) { return known }
        let loop = line.channel.eventLoop
        guard token.utf8.count <= Self.tokenBytesMax else {
            return loop.makeFailedFuture(EtcdError.invalidToken)
        }
        guard permits.withLock({ $0.count }) < Self.tokensMax else {
            return loop.makeFailedFuture(EtcdError.tooManyRequests)
        }
        let promise = loop.makePromise(of: Permit.self)
        permits.withLock { $0[token] = promise.futureResult }
        Task {
            await access.admit(chain.withLock { $0 }, token: token, on: line, promise)
            try? await Task.sleep(for: .seconds(1))
            permits.withLock { $0[token] = nil }
        }
        return promise.futureResult
    }
}
