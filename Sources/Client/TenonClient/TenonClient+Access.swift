package import TenonCore
internal import TenonDispatch
internal import TenonSecurity
package import TenonWire

/// Access rules and certificates, for the `tenon` command and other tools of this package.
extension TenonClient {
    /// The name in the client's certificate; nil without TLS, or if a token names the principal.
    package var certifiedName: String? {
        guard configuration.token == .empty,
            let credentials = try? configuration.certificateFolder(for: endpoints)?.load(),
            case .client(let name)? = credentials.chain.first?.holder
        else { return nil }
        return name
    }

    /// The time between two questions about the progress of a change.
    private static let progressInterval = Duration.milliseconds(20)

    /// Requests the access rules from the directory's leader.
    package func accessReport() async throws(TenonError) -> AccessReport {
        try await perform(.ask(.accessReport), .tablet(.directory), timeout: nil).value()
    }

    /// Changes the access rules, and waits until the change is in force (Rule P1).
    ///
    /// - Returns: the last report, which lists the nodes and tablets that have not confirmed the
    ///   change within `patience`. Nil if the change has taken this client's right to ask.
    /// - Throws: an error with the outcome `unknown` if no report of the committed change arrives.
    package func changeAccess(_ order: AccessOrder, patience: Duration = .seconds(30)) async throws
        -> AccessReport?
    {
        let version = try await direct(.access(order))
        let deadline = ContinuousClock.now + patience
        var last: AccessReport?
        repeat {
            do throws(TenonError) {
                let report = try await accessReport()
                // A deposed leader reports the rules from before the change.
                if report.directoryVersion >= version { last = report }
            } catch {
                if error.kind == .denied { return nil }
                guard error.kind == .unavailable else { throw error.withUnknownOutcome }
            }
            if let last, last.isInForce { return last }
            try await Task.sleep(for: TenonClient.progressInterval)
        } while ContinuousClock.now < deadline
        guard let last else {
            throw TenonError(
                .unavailable, .unknown,
                "the change is committed, but its progress is unknown: repeat the command")
        }
        return last
    }

    /// Sends a request about certificates or the audit log to a node, and returns its answer.
    @discardableResult
    package func ask(_ request: SecurityRequest, of node: NodeID) async throws(TenonError) -> Bytes
    {
        try await perform(.ask(.security(request)), .node(node), timeout: nil).bytes()
    }

    /// Returns the digest under which the audit log records a key.
    package func auditDigest(of key: Bytes) async throws(TenonError) -> Bytes {
        try Keyspace.check(key)
        return try await perform(.ask(.security(.digest(key: key))), .anywhere, timeout: nil)
            .bytes()
    }

    /// Requests the certificate of a node.
    package func certificateReport(of node: NodeID) async throws(TenonError) -> CertificateReport {
        try await Answer.document(ask(.showCertificate, of: node)).value()
    }

    /// Requests the newest audit record of each node. Calls `silent` for nodes that do not answer.
    package func auditHeads(silent: (Directory.Node) -> Void = { _ in }) async throws(TenonError)
        -> [AuditHead]
    {
        var heads: [AuditHead] = []
        for node in try await describe().nodes {
            do {
                heads.append(try await Answer.document(ask(.auditHead, of: node.id)).value())
            } catch {
                guard error.kind == .unavailable else { throw error }
                silent(node)
            }
        }
        return heads
    }
}

extension Answer {
    func bytes() throws(TenonError) -> Bytes {
        guard case .document(let bytes) = self else { throw unexpectedAnswer }
        return bytes
    }

    func value<Value: WireValue>() throws(TenonError) -> Value {
        let bytes = try bytes()
        do {
            return try Value(decoding: bytes)
        } catch {
            throw TenonError(.invalid, .notApplied, "the node's answer cannot be read: \(error)")
        }
    }
}
