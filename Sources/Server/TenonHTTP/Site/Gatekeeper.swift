import NIOHTTP1
internal import Synchronization
import TenonCore
package import TenonSecurity
import TenonText
package import TenonWire

/// The properties of a connection that decide about its requests.
struct Transport {
    /// The IP address of the client.
    var address: String
    /// Whether the client has connected to a loopback address of this machine.
    var isLoopback: Bool
    var isEncrypted = false
    /// The client's certificate; nil if the client has presented none.
    var peer: TLSPeer?
}

/// The principal behind a request.
final class Visitor: Sendable {
    let name: String
    let rights: Rights
    /// The service token of the request; empty for none.
    let token: Secret
    /// The next end date of the token or of a right.
    let validUntil: WallTime

    init(
        name: String = "", rights: Rights = Rights(), token: Secret = .empty,
        validUntil: WallTime = .never
    ) {
        self.name = name
        self.rights = rights
        self.token = token
        self.validUntil = validUntil
    }
}

/// Decides whether a request may run. Any thread may use it.
///
/// The node passes each new version of the access rules, so a request needs no turn of the node's
/// event loop.
package final class Gatekeeper: Sendable {
    /// A login or a denial, for the audit log.
    package struct Visit: Hashable, Sendable {
        package var principal: String
        package var address: String
        /// The reason of a denial; nil for a login.
        package var denial: String?
    }

    /// The largest number of different visits between two calls of ``takeVisits()``.
    private static let visitsMax = 256

    /// Returns the node's current certificates; nil for a node with `--insecure`.
    let credentials: (@Sendable () -> Credentials)?
    private let hosts: [String]
    private let acceptsTokenAlone: Bool
    private let rules = Locked<AccessRules?>(nil)
    /// The number of calls of ``adopt(_:)``.
    private let edition = Atomic(0)
    private let visits = Locked<[Visit: Int]>([:])

    /// - Parameters:
    ///   - hosts: the names of proxies, which may appear in `Host` and `Origin`.
    ///   - acceptsTokenAlone: whether a client on the network needs no certificate.
    package init(
        credentials: (@Sendable () -> Credentials)?, hosts: [String], acceptsTokenAlone: Bool
    ) {
        self.credentials = credentials
        self.hosts = hosts.map { $0.lowercased() }
        self.acceptsTokenAlone = acceptsTokenAlone
    }

    package func adopt(_ new: AccessRules) {
        rules.withLock { $0 = new }
        edition.add(1, ordering: .releasing)
    }

    /// Removes and returns the visits since the last call, each with its number.
    package func takeVisits() -> [Visit: Int] { visits.withLock { exchange(&$0, with: [:]) } }

    func note(_ visit: Visit) {
        guard credentials != nil else { return }
        visits.withLock { visits in
            // Strangers cause denials, and must not displace the logins.
            let bound = visit.denial == nil ? 2 * Self.visitsMax : Self.visitsMax
            let isListed = visits[visit] != nil || visits.count < bound
            let rest = Visit(
                principal: "", address: "other addresses",
                denial: visit.denial.map { _ in "several reasons" })
            visits[isListed ? visit : rest, default: 0] += 1
        }
    }

    /// Checks a request, unless the `last` admission of its connection still covers the request.
    func admit(
        _ headers: HTTPHeaders, needing need: Resource.Need, on transport: Transport,
        at time: WallTime, after last: inout Admission?
    ) throws(Response) -> Visitor {
        let grounds = Admission.Grounds(headers, need, rules: edition.load(ordering: .acquiring))
        if let last, last.covers(grounds, at: time), acceptsCertificate(of: transport, at: time) {
            return last.visitor
        }
        let visitor = try admit(headers, needing: need, on: transport, at: time)
        last = Admission(of: visitor, on: grounds)
        return visitor
    }

    private func acceptsCertificate(of transport: Transport, at time: WallTime) -> Bool {
        guard let peer = transport.peer, let credentials else { return true }
        guard let rules = rules.withLock({ $0 }) else { return false }
        return peer.problem(at: time, credentials().authorities, rules) == nil
    }

    /// Checks a request, and returns its principal. ``Admission/Grounds`` must contain each header
    /// that this function reads.
    ///
    /// - Throws: the answer for a request that may not run.
    func admit(
        _ headers: HTTPHeaders, needing need: Resource.Need, on transport: Transport,
        at time: WallTime
    )
        throws(Response) -> Visitor
    {
        guard transport.isEncrypted || transport.isLoopback else {
            throw .malformed("this address requires TLS: use https://")
        }
        try checkOrigin(headers, needing: need, transport)
        guard let credentials else {
            return Visitor(
                name: AccessRules.firstPrincipal,
                rights: Rights(of: AccessRules.firstPrincipal, in: .founding, at: time))
        }
        if need == .nothing { return Visitor() }
        guard transport.peer != nil || transport.isLoopback || acceptsTokenAlone else {
            throw deny(
                .unauthorized,
                "this address requires a client certificate: see `tenon cert client`",
                transport)
        }
        guard let rules = rules.withLock({ $0 }) else { throw .starting }
        if let problem = transport.peer?.problem(at: time, credentials().authorities, rules) {
            throw deny(.unauthorized, problem, transport)
        }
        let visitor = try identify(headers, transport, by: rules, at: time)
        try require(need, of: visitor, transport)
        return visitor
    }

    private func identify(
        _ headers: HTTPHeaders, _ transport: Transport, by rules: AccessRules, at time: WallTime
    ) throws(Response) -> Visitor {
        let words = headers.first(name: "Authorization")?.split(separator: " ") ?? []
        let token = words.count == 2 && words[0].lowercased() == "bearer" ? Bytes(words[1]) : nil
        let principal: Principal
        if let token, token.count <= ClientHello.tokenBytesMax {
            principal = Principal(token: token.sha256, by: rules, at: time)
        } else if let peer = transport.peer, words.isEmpty {
            principal = Principal(peer.credential, by: rules, at: time)
        } else {
            throw deny(.unauthorized, Self.tokenNeeded, transport)
        }
        if let problem = principal.problem { throw deny(.unauthorized, problem, transport) }
        return Visitor(
            name: principal.name, rights: principal.rights, token: token.map(Secret.init) ?? .empty,
            validUntil: principal.validUntil)
    }

    private static let tokenNeeded =
        "this path needs the header `Authorization: Bearer TOKEN`: see `tenon access token create`"

    private func require(_ need: Resource.Need, of visitor: Visitor, _ transport: Transport)
        throws(Response)
    {
        if need == .token, visitor.token == .empty {
            throw deny(.unauthorized, Self.tokenNeeded, transport, principal: visitor.name)
        }
        if need == .duty, visitor.rights.duties.isEmpty {
            throw deny(
                .forbidden, "\(visitor.name) lacks the role monitor: see `tenon access grant`",
                transport, principal: visitor.name)
        }
    }

    /// Records a denial, and returns its answer.
    private func deny(
        _ status: HTTPResponseStatus, _ reason: String, _ transport: Transport,
        principal: String = ""
    ) -> Response {
        note(Visit(principal: principal, address: transport.address, denial: reason))
        let response = Response(status, error: "denied", reason)
        return status == .unauthorized ? response.with("WWW-Authenticate", "Bearer") : response
    }

    // MARK: Web pages of other sites

    /// Refuses requests that a foreign web page has made a browser send.
    ///
    /// A browser adds its client certificate to such requests, and a node with `--insecure` takes
    /// everybody for `admin`. A foreign name can also resolve to the loopback address, and the
    /// page then counts as the node's own. Only `Host` reveals this.
    private func checkOrigin(
        _ headers: HTTPHeaders, needing need: Resource.Need, _ transport: Transport
    )
        throws(Response)
    {
        let host = headers.first(name: "Host")?.lowercased()
        if let host, !transport.isEncrypted, !isOwn(Self.name(inAuthority: host[...])) {
            throw deny(
                .forbidden, "the header Host names another site: see `tenon serve --http-host`",
                transport)
        }
        // A link on another site may lead to the console or to a runbook.
        let isForeign =
            if let origin = headers.first(name: "Origin")?.lowercased() {
                !isOwn(origin: origin, host: host)
            } else {
                (need == .duty || need == .token)
                    && ["cross-site", "same-site"].contains(headers.first(name: "Sec-Fetch-Site"))
            }
        if isForeign {
            throw deny(.forbidden, "a page of another site has sent the request", transport)
        }
    }

    private func isOwn(_ name: Substring) -> Bool {
        let isLoopback =
            name == "localhost" || name == "[::1]"
            || name.hasPrefix("127.") && name.allSatisfy { $0.isNumber || $0 == "." }
        return isLoopback || hosts.contains(String(name))
    }

    private func isOwn(origin: String, host: String?) -> Bool {
        guard let scheme = ["http://", "https://"].first(where: origin.hasPrefix) else {
            return false
        }
        let authority = origin.dropFirst(scheme.count)
        return String(authority) == host
            || hosts.contains(String(Self.name(inAuthority: authority)))
    }

    /// Returns `HOST` of `HOST:PORT` or of `HOST`.
    private static func name(inAuthority text: Substring) -> Substring {
        guard !text.hasSuffix("]"), let colon = text.lastIndex(of: ":") else { return text }
        return text[..<colon]
    }
}

extension TLSPeer {
    /// Returns the reason why the certificate of an open connection is no longer accepted.
    fileprivate func problem(at time: WallTime, _ authorities: [Certificate], _ rules: AccessRules)
        -> String?
    {
        if credential.holder.isNode { return "\(credential.holder) may not act as a client" }
        if expiresAt <= time {
            return "the certificate expired on \(expiresAt.secondsText): "
                + credential.holder.remedyAfterExpiry
        }
        return problem(trusting: authorities, rules.revocations)
    }
}
