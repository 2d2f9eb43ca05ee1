import TenonOperations
import TenonWire

/// The findings of `tenon status`, under the claims that they contradict.
extension StateEvidence {
    /// Returns the claims with the findings about their subjects.
    func addingFindings(to claims: [Claim]) -> [Claim] {
        let findings = status.verdict()?.findings ?? []
        return claims.map { claim in
            // The access rules give the same finding with more detail.
            if claim.id == "duties", !claim.evidence.isEmpty { return claim }
            var claim = claim
            claim.findings += findings.filter { Self.claim(of: $0.kind) == claim.id }.map(\.text)
            return claim
        }
    }

    /// Returns the claim that a finding contradicts; nil if a claim states the finding by itself.
    private static func claim(of kind: Finding.Kind) -> String? {
        switch kind {
        case .nodeSilent, .faultInjection, .tooFewCopies, .policyMissed, .backupLate: nil
        case .backupDamaged, .node(.backupKey), .node(.plainBackups): "backups"
        case .node(.masterKey), .node(.certificate), .node(.coreDumps): "encryption"
        case .node(.acknowledgement): "survival"
        case .node(.duties): "duties"
        case .node(.auditLog): "audit"
        case .replicaDamaged: "verify"
        case _ where kind.concernsPair: "standby"
        default: kind.severity == .warning ? "layout" : "survival"
        }
    }
}
