import TenonCore
import TenonOperations
import TenonText
import TenonWire

/// The claims about the pair, and about the drills of a change of roles and of an undo.
extension StateEvidence {
    /// The role, the lag and the last comparison; nil without a partner.
    var standby: Claim? {
        guard let pair = PairState(of: directory, at: time) else { return nil }
        let pairing = pair.pairing
        var claim = Claim(id: "standby", title: "Standby")
        claim.statement = "This cluster has the role \(pairing.role.name) in a pair."
        claim.evidence = ["The record of the pair in the directory, as in `tenon standby status`."]
        var cells = [
            ("Role", pairing.role.name), ("Term", "\(pair.newestTerm)"),
            ("Partner", "\(pairing.partner)"),
        ]
        if let progress = pair.progress {
            claim.statement += " \(lagText(of: pair)) \(comparisonText(of: progress))"
            claim.findings = gaps(in: progress)
            claim.evidence.append("The last report of the follower, which is not signed.")
            cells += [
                ("Lag", pair.lag.map(seconds) ?? "no copy"), ("Delay", seconds(progress.delay)),
                (
                    "Last comparison",
                    progress.comparison.map { ReportPage.text(of: $0.beganAt.wallTime) } ?? "never"
                ),
            ]
        } else if pairing.role == .standby {
            // The directory shows the follower only to principals with a duty.
            claim.evidence = []
        } else {
            claim.statement +=
                " Only the report of its partner at \(pairing.partnerEndpoints) shows that a "
                + "standby follows."
        }
        claim.table = ReportTable(cells.map(\.0), [cells.map(\.1)])
        return claim
    }

    private func lagText(of pair: PairState) -> String {
        pair.lag.map { "It is \(seconds($0)) behind the primary." } ?? "It has no whole copy."
    }

    private func comparisonText(of progress: StandbyProgress) -> String {
        guard let result = progress.comparison else { return "It has not been compared." }
        let ago = "\(age(result.beganAt.wallTime)) ago"
        guard result.differences == 0 else {
            return "\(count(Int(clamping: result.differences), "key")) differed \(ago)."
        }
        return "A comparison of \(count(Int(clamping: result.records), "value")) found no "
            + "difference \(ago)."
    }

    /// Returns the missing evidence. The problems of the pair are findings of the status.
    private func gaps(in progress: StandbyProgress) -> [String] {
        guard progress.readAt > .zero else { return ["The standby cannot be promoted yet."] }
        guard let result = progress.comparison else {
            return ["No comparison with the primary is recorded."]
        }
        return isOverdue(result.beganAt.wallTime) ? ["The comparison is overdue."] : []
    }

    /// The measured RPO and RTO; nil if the cluster has neither a partner nor such a result.
    var recoveryDrills: Claim? {
        let records = directory.drills.filter(\.isOfRecovery)
        guard !records.isEmpty || directory.pairing?.isPaired == true else { return nil }
        var claim = Claim(id: "recovery", title: "Recovery drills")
        claim.statement = "No switch-over, promotion or undo is recorded as a drill."
        guard !records.isEmpty else { return claim }
        claim.statement = records.map(result).joined(separator: " ")
        claim.findings = records.compactMap { record in
            guard record.hasPassed else { return "The last run of \(record.name) has failed." }
            return isOverdue(record.passedAt) ? "The drill \(record.name) is overdue." : nil
        }
        claim.table = ReportTable(
            ["Drill", "Last run", "Result", "RPO", "RTO"],
            records.map {
                [
                    $0.name, ReportPage.text(of: $0.ranAt), $0.hasPassed ? "passed" : "failed",
                    recoveryPoint(of: $0), recoveryTime(of: $0),
                ]
            })
        claim.evidence =
            ["The results that `tenon drill run` has left in the directory."]
            + records.map { signature(of: $0.name, key: $0.auditDetail, at: $0.ranAt) }
        return claim
    }

    private func result(of record: DrillRecord) -> String {
        let start = "The drill \(record.name)"
        guard record.hasPassed else { return "\(start) failed \(age(record.ranAt)) ago." }
        return "\(start) passed \(age(record.ranAt)) ago (RPO: \(recoveryPoint(of: record)); "
            + "RTO: \(recoveryTime(of: record)))."
    }

    /// A failed drill may have ended before it read the writes back.
    private func recoveryPoint(of record: DrillRecord) -> String {
        guard record.lost == 0 else {
            return "the last " + count(Int(clamping: record.lost), "write")
        }
        return record.hasPassed ? "0" : "not measured"
    }

    private func recoveryTime(of record: DrillRecord) -> String {
        record.gap > .zero ? seconds(record.gap) : "not measured"
    }

    private func seconds(_ span: TimeSpan) -> String {
        "\(JSON.decimal(Double(span.wholeMilliseconds) / 1_000, digits: 2).text) s"
    }
}
