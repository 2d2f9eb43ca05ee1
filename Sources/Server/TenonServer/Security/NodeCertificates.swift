internal import Dispatch
import TenonCore
import TenonSecurity
import TenonWire

/// The certificates of this node, which follow the files in its folder.
///
/// Any thread may read the current certificates. Files are read and written on a queue of their
/// own, so no event loop waits for the disk.
final class NodeCertificates: Sendable {
    private struct State {
        var credentials: Credentials
        /// The last content of the files, even if the node has refused it.
        var lastRead: Credentials
        /// The key for the next certificate. The key reaches the disk together with the
        /// certificate.
        var nextKey: PrivateKey?
        /// The reason why the files cannot be used; nil if they are in use.
        var fileProblem: String?
    }

    let folder: CertificateFolder
    private let state: Locked<State>
    private let queue = DispatchQueue(label: "tenon.certificates")

    /// Reads the certificates of `node`. Blocks.
    init(in path: String, of node: NodeID, at time: WallTime) throws(ServerError) {
        folder = CertificateFolder(path, of: .node)
        guard folder.exists else {
            throw ServerError(
                "\(path) has no node.pem: copy this node's folder from `tenon cert node` there. "
                    + "For a test on one machine, give --insecure", isFinal: true)
        }
        do throws(SecurityError) {
            let found = try folder.load()
            try NodeCertificates.check(found, of: .node(node), in: found.domain, at: time)
            state = Locked(State(credentials: found, lastRead: found))
        } catch {
            // Not final: the clock may be set in a moment, or a file may be half copied.
            throw ServerError("the certificates in \(path) cannot be used: \(error)")
        }
    }

    var current: Credentials { state.withLock { $0.credentials } }
    var fileProblem: String? { state.withLock { $0.fileProblem } }

    /// Checks that the other nodes would accept the certificate, as far as this node can tell.
    private static func check(
        _ new: Credentials, of holder: Holder, in domain: String, at time: WallTime
    ) throws(SecurityError) {
        guard new.holder == holder else {
            throw SecurityError("the certificate is for \(new.holder), and this is \(holder)")
        }
        guard new.domain == domain else {
            throw SecurityError("the certificate belongs to another cluster")
        }
        if let problem = new.certificate.problem(at: time) { throw SecurityError(problem) }
        guard try new.chain.isIssued(by: new.authorities, asNode: true) else {
            throw SecurityError(
                "no authority in ca.pem has issued the certificate for serverAuth and clientAuth")
        }
    }

    private func check(_ new: Credentials, at time: WallTime) throws(SecurityError) {
        try NodeCertificates.check(new, of: current.holder, in: current.domain, at: time)
    }

    private func use(_ new: Credentials) throws(SecurityError) {
        let kept =
            isPlanted(.oldAuthorityTrusted)
            ? current.authorities.filter { !new.authorities.has($0) } : []
        let used =
            kept.isEmpty
            ? new
            : try Credentials(chain: new.chain, key: new.key, authorities: new.authorities + kept)
        state.withLock { $0.credentials = used }
    }

    /// Reads the files again, and then calls `done`. Invalid files leave the old certificates in
    /// use.
    func reload(at time: WallTime, _ done: @escaping @Sendable () -> Void) {
        queue.async { [self] in
            do throws(SecurityError) {
                let found = try folder.load(reusing: state.withLock { $0.lastRead })
                state.withLock { $0.lastRead = found }
                if !found.equals(current) {
                    try check(found, at: time)
                    try use(found)
                }
                state.withLock { $0.fileProblem = nil }
            } catch {
                state.withLock { $0.fileProblem = "\(error)" }
            }
            done()
        }
    }

    // MARK: Renewal

    /// A step of `tenon cert renew` or `tenon cert ca rotate`.
    enum Change {
        case createKey
        case certificate(pem: Bytes)
        case authorities(pem: Bytes)
    }

    /// Carries out a change, and then calls `done` with the answer for the client.
    func perform(_ change: Change, at time: WallTime, _ done: @escaping @Sendable (Answer) -> Void)
    {
        queue.async { [self] in
            do throws(SecurityError) {
                done(.document(try perform(change, at: time)))
            } catch {
                done(
                    .refusal(
                        Refusal(.invalid, "\(current.holder) keeps its certificates: \(error)")))
            }
        }
    }

    private func perform(_ change: Change, at time: WallTime) throws(SecurityError) -> Bytes {
        let new: Credentials
        switch change {
        case .createKey:
            let key = try PrivateKey()
            state.withLock { $0.nextKey = key }
            return try key.publicKey.pem()
        case .certificate(let pem):
            guard let key = state.withLock({ $0.nextKey }) else {
                throw SecurityError("the node has restarted: repeat the command")
            }
            new = try Credentials(
                chain: [Certificate](pem: pem), key: key, authorities: current.authorities)
        case .authorities(let pem):
            new = try Credentials(
                chain: current.chain, key: current.key,
                authorities: [Certificate](pem: pem).approvedRoots(by: current.authorities))
        }
        try check(new, at: time)
        try folder.save(new)
        try use(new)
        return Bytes()
    }
}
