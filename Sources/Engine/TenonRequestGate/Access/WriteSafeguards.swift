import TenonCore
package import TenonWire

/// The server's finding about the signature of a write (Rule H3).
package enum SignatureVerdict: Sendable {
    /// The request has no signature, or the server knew of no need for one.
    case unchecked
    case invalid
    indirect case valid(WriteEvidence)
}

/// The checks of a write that its principal has the right to make.
extension KeyspaceSafeguards {
    /// Returns the reason why the keyspace denies a write; nil if there is none.
    func denial(of operation: Operation, by credential: Credential, _ signature: SignatureVerdict)
        -> String?
    {
        // The gateway deletes a key of etcd with a put.
        if !holds.isEmpty, GatewayMark.isOn(operation) {
            return
                "no gateway can serve a keyspace under a legal hold: see `tenon keyspace release`"
        }
        if !holds.isEmpty, operation.mayDelete {
            return
                "the keyspace is under a legal hold, which forbids deletes: see `tenon keyspace describe`"
        }
        guard requiresSignatures else { return nil }
        guard credential.token == nil, !credential.isInsecure else {
            return
                "the keyspace takes only signed writes: connect with a certificate, and without a token"
        }
        guard case .invalid = signature else { return nil }
        return "the signature of the write does not fit the certificate of this connection"
    }

    /// Returns the action of a request that needs two persons; nil if it takes none (Rule H4).
    func coveredAction(of body: RequestBody, _ operation: Operation?) -> GuardedAction.Kind? {
        switch body {
        case .backup(let backup) where backup.subject == .present: return nil
        case .scan, .backup: return guardsExports ? .export : nil
        case .cut(let cut): return guardsExports && !cut.ranges.isEmpty ? .export : nil
        case .watch(let watch):
            return guardsExports && watch.to != watch.from.successor ? .export : nil
        default:
            guard guardsRangeDeletions, let operation else { return nil }
            for case .deleteRange in operation.allSteps { return .deleteRange }
            return nil
        }
    }

    /// Returns the evidence that the audit log must get; nil if the keyspace needs none.
    ///
    /// - Throws: `staleDescriptor` without a signature. The directory tells the client to sign.
    func evidence(_ signature: SignatureVerdict) throws(Refusal) -> WriteEvidence? {
        guard requiresSignatures else { return nil }
        if case .valid(let evidence) = signature { return evidence }
        if isPlanted(.unsignedWritePasses) { return nil }
        throw Refusal(
            .staleDescriptor, "the keyspace takes only signed writes: upgrade an older client")
    }
}
