import TenonAudit
import TenonOperations
import TenonWire

/// The claims about encryption, duties and the audit log.
extension StateEvidence {
    var encryption: Claim {
        var claim = Claim(id: "encryption", title: "Encryption")
        let report = EncryptionReport(directory.encryption, status.nodes)
        let usesTLS = facts.hasAuditLog
        claim.statement =
            "In transit: \(usesTLS ? "mutual TLS" : "not encrypted"). At rest: \(report.summary)."
        if !usesTLS { claim.findings.append("The nodes run with --insecure.") }
        if report.plan == nil { claim.findings.append("The data files are in plain form.") }
        claim.findings += report.unsettled.map { "\($0.node.name) \(report.work(of: $0) ?? "")." }
        claim.evidence = [
            "Each node's answer to `tenon status` and `tenon key status`.",
            "The HTTP address, backups and the encryption of whole disks were not examined.",
        ]
        return claim
    }

    var duties: Claim {
        var claim = Claim(id: "duties", title: "Duties")
        switch rules {
        case .failure(let gap): claim.statement = "No access rules were read: \(gap.reason)."
        case .success(var rules):
            rules.grants.removeAll { $0.until <= time }
            let (mixed, safeguards) = (rules.principalsWithMixedDuties, directory.safeguards)
            let holds = safeguards.keyspaces.count { !$0.holds.isEmpty }
            claim.statement =
                "Duties are \(mixed.isEmpty ? "" : "not ")separated. The two-person rule is "
                + "\(safeguards.persons.isEmpty ? "off" : "on"). "
                + "Legal holds protect \(count(holds, "keyspace"))."
            claim.findings = mixed.map { "\($0) combines a duty with another role." }
            claim.table = ReportTable(
                ["Duty", "Principals"],
                Duty.allCases.map { duty in
                    let names = rules.grants.filter { $0.role == duty.rawValue }.map(\.principal)
                    let text = names.sorted().joined(separator: ", ")
                    return [duty.rawValue, names.isEmpty ? "nobody" : text]
                })
            claim.evidence = [
                "The access rules at version \(rules.version): see `tenon access list`.",
                "Tenon cannot tell whether two principals are two persons.",
            ]
        }
        return claim
    }

    var auditLog: Claim {
        var claim = Claim(id: "audit", title: "Audit log")
        switch audit {
        case .failure(let gap): claim.statement = "No audit log was read: \(gap.reason)."
        case .success(let audit):
            claim.statement =
                "The records \(audit.chain.first ?? 0) to \(audit.head.number) are signed and "
                + "complete, with \(audit.chain.eventCount) events."
            if let flaw = audit.flaw {
                (claim.statement, claim.findings) = ("The audit log has a flaw.", ["\(flaw)"])
            }
            if audit.chain.lostEventCount > 0 {
                claim.findings.append("Nodes had to drop \(audit.chain.lostEventCount) events.")
            }
            claim.evidence = [
                "This report has checked the signatures and the chain of digests.",
                "To find later changes, run `tenon audit verify --head \(audit.head.text)`.",
            ]
        }
        return claim
    }
}
