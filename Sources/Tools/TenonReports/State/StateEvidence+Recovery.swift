import TenonCore
import TenonOperations
import TenonPlacement
import TenonText
import TenonWire

/// The claims about places, losses, drills, backups and replicas.
extension StateEvidence {
    typealias Claim = StateReport.Claim

    /// The age at which a drill or a verification is overdue, as in the alerts for drills.
    private static let overdueDays = 90

    var layout: Claim {
        let facts = facts
        var claim = Claim(id: "layout", title: "Layout", table: facts.table)
        let cities = Set(facts.nodes.compactMap(\.city)).count
        let centers = Set(facts.nodes.filter { $0.dc != nil }.map { [$0.city, $0.dc] }).count
        let places = "in \(count(centers, "datacenter")) and \(count(cities, "city", "cities"))"
        claim.statement =
            "\(count(facts.nodes.count, "node")) \(cities + centers > 0 ? places : "without places")"
            + ", with release \(facts.releasesText)."
        let silent = status.nodes.filter { $0.status == nil }
        let faulty = status.nodes.filter { $0.status?.counters.faultInjection ?? 0 > 0 }
        for (text, nodes) in [
            ("No answer came from", silent), ("Fault injection is on in", faulty),
        ]
        where !nodes.isEmpty {
            claim.findings.append("\(text) \(nodes.map(\.node.name).joined(separator: ", ")).")
        }
        claim.evidence = [
            "The directory at version \(directory.version), and each node's answer to "
                + "`tenon status`.", "Operators name the places, and Tenon cannot confirm them.",
        ]
        return claim
    }

    var survival: Claim {
        var claim = Claim(id: "survival", title: "Survivable losses")
        claim.statement = "No node has listed all keyspaces. The role operator can see them."
        guard !directory.isClipped else { return claim }
        let check = TopologyCheck(directory, as: status)
        let margins = check.margins
        let smallest = check.smallestPlace
        func noun(_ level: FailureLevel) -> String { level == .node ? smallest : self.noun(level) }
        let survived = FailureLevel.allCases.enumerated().filter { place, _ in
            !margins.isEmpty && margins.allSatisfy { $0.spare[place] ?? 0 > 0 }
        }
        claim.findings = check.risks
        if let level = survived.last?.element {
            claim.statement = "All keyspaces keep serving after the loss of any one \(noun(level))."
        } else {
            let isStopped = margins.contains { $0.spare[0] ?? 0 < 0 }
            claim.statement =
                isStopped
                ? "A keyspace does not serve." : "The loss of a \(smallest) can stop a keyspace."
            if claim.findings.isEmpty { claim.findings = ["A keyspace has no spare voter."] }
        }
        for promise in promises { claim.statement += " " + promise }
        claim.table = ReportTable(
            [
                "Keyspace", "Must survive", "Spare \(smallest)s", "Spare datacenters",
                "Spare cities",
            ],
            margins.map { margin in
                [margin.keyspace, noun(margin.goal)]
                    + margin.spare.map { $0.map { $0 < 0 ? "stopped" : "\($0)" } ?? "unknown" }
            })
        claim.evidence = [
            "Computed from the places of the working voters, as by `tenon topology check`.",
            "Only a drill shows the real behaviour.",
        ]
        return claim
    }

    /// A sentence for each acknowledgement rule in force, and one for the rules that are not.
    private var promises: [String] {
        let strict = directory.keyspaces.filter {
            !$0.isDropped && $0.policy.acknowledgement != .majority
        }
        let rules = Dictionary(grouping: directory.tablets, by: \.keyspace).mapValues {
            Set($0.map(\.acknowledgement.rule))
        }
        let levels = Dictionary(grouping: strict) { keyspace -> FailureLevel? in
            let rule = keyspace.policy.acknowledgement
            return keyspace.lift == nil && rules[keyspace.id] == [rule] ? rule.level : nil
        }
        return [FailureLevel.city, .dc, nil].compactMap { level in
            guard let names = levels[level]?.map(\.name).joined(separator: ", ") else { return nil }
            guard let level else {
                return "The rule --ack of \(names) is lifted or not in force, and promises nothing."
            }
            let place = noun(level)
            return "A write to \(names) is acknowledged only when a second \(place) has it on "
                + "disk (--ack \(level.name)). So the loss of one \(place) loses none of these "
                + "writes, even if it stops the keyspace."
        }
    }

    var drills: Claim {
        var claim = Claim(id: "drills", title: "Drills")
        claim.statement = "No drill of a loss is recorded on this cluster."
        let records = directory.lossDrills
        guard !records.isEmpty else { return claim }
        var unreadable: [String] = []
        let topology = Topology(directory, problems: &unreadable)
        let losses = DrilledLoss.byName(of: topology.places)
        claim.statement = passedDrills(losses, in: topology)
        // A part of the directory does not show which drills are possible.
        if !directory.isClipped,
            let level = TopologyCheck(directory, down: []).levelToRehearse(in: directory),
            records.allSatisfy({ $0.level != level || isOverdue($0.passedAt) })
        {
            claim.findings = ["A drill of the loss of a \(noun(level)) is overdue."]
        }
        claim.findings += records.filter { !$0.hasPassed }.map {
            "The last run of \($0.name) has failed."
        }
        claim.table = ReportTable(
            ["Drill", "Loss of", "Last run", "Result", "Longest pause", "Lost writes"],
            records.map {
                [
                    $0.name, losses[$0.name]?.cell ?? noun($0.level), ReportPage.text(of: $0.ranAt),
                    $0.hasPassed ? "passed" : "failed", "\($0.gap.wholeMilliseconds) ms",
                    "\($0.lost)",
                ]
            })
        claim.evidence =
            ["The results that `tenon drill run` has left in the directory."]
            + records.map { signature(of: $0.name, key: $0.auditDetail, at: $0.ranAt) }
        return claim
    }

    /// Names the passed drills of the largest places, and the places of that size without one.
    private func passedDrills(_ losses: [String: DrilledLoss], in topology: Topology) -> String {
        let passed = directory.lossDrills.filter(\.hasPassed)
        guard let level = passed.map(\.level).max() else {
            return "No drill has passed its last run."
        }
        let sentences = passed.filter { $0.level == level }.map { record in
            let subject = losses[record.name]?.text ?? "drill \(record.name)"
            return "The \(subject) passed \(age(record.passedAt)) ago."
        }
        let lost = passed.compactMap { losses[$0.name] }.filter { !$0.isSwitchOver }.flatMap(
            \.places)
        let open = topology.domains(at: level).filter { !lost.contains($0) }.map(\.description)
        guard !open.isEmpty, level > .node else { return sentences.joined(separator: " ") }
        return sentences.joined(separator: " ")
            + " No result names a sudden loss of \(open.joined(separator: " or "))."
    }

    var backups: Claim {
        var claim = Claim(id: "backups", title: "Backups")
        claim.statement = "No backup agent has reported to this cluster."
        guard let newest = directory.backups.map(\.completeThrough).max() else { return claim }
        claim.statement =
            newest == .zero
            ? "No backup is complete." : "The newest backup is \(age(newest.wallTime)) old."
        claim.findings = directory.backups.compactMap { backup in
            guard backup.completeThrough > .zero else { return "\(backup.name) has no full copy." }
            guard !directory.isLate(backup, at: time) else {
                return "\(backup.name) is behind its schedule."
            }
            return backup.check == nil ? "\(backup.name) has reported no check of its files." : nil
        }
        claim.table = ReportTable(
            ["Backup", "Agent", "Every", "Complete through", "Files checked"],
            directory.backups.map {
                let end = $0.completeThrough
                return [
                    $0.name, $0.agent, $0.interval.text,
                    end == .zero ? "never" : ReportPage.text(of: end.wallTime),
                    $0.check.map { ReportPage.text(of: $0.version.wallTime) } ?? "never",
                ]
            })
        claim.evidence = [
            "The progress that the agents have reported to the directory.",
            "The agents look for missing files, and read some files after each round.",
        ]
        return claim
    }

    /// The results of `tenon verify` and of the scheduled comparison.
    var verification: Claim {
        var claim = orderedVerification
        guard let pass = directory.comparison?.last else { return claim }
        let tablets = count(Int(pass.tablets), "tablet")
        let fact = "A scheduled comparison of \(tablets) ended \(age(pass.time)) ago"
        if claim.evidence.isEmpty {
            claim.statement = fact + "."
            if isOverdue(pass.time) { claim.findings = ["The comparison is overdue."] }
        }
        claim.evidence.append(fact + ", by an unsigned record of the directory.")
        if pass.differing > 0 || pass.incomplete > 0 {
            claim.findings.append("In the scheduled comparison, a replica differed or was silent.")
        }
        return claim
    }

    private var orderedVerification: Claim {
        var claim = Claim(id: "verify", title: "Equal replicas")
        claim.statement = "No comparison of the replicas is recorded on this cluster."
        guard let last = directory.verification else { return claim }
        let tablets = count(Int(last.tablets), "tablet")
        claim.statement =
            last.failed == 0
            ? "The replicas of \(tablets) had the same data \(age(last.ranAt)) ago."
            : "The comparison failed for \(last.failed) of \(tablets), \(age(last.ranAt)) ago."
        if last.failed > 0 { claim.findings = ["A replica differed, was damaged, or was silent."] }
        if isOverdue(last.ranAt) {
            claim.findings.append("The comparison is older than \(Self.overdueDays) days.")
        }
        claim.evidence = [
            "The result that `tenon verify` has left in the directory at "
                + "\(ReportPage.text(of: last.ranAt)).",
            signature(of: "this run", key: VerificationRecord.auditVerb, at: last.ranAt),
        ]
        return claim
    }

    /// Names the audit record of the result that the directory has stored at `moment`.
    func signature(of subject: String, key: String, at moment: WallTime) -> String {
        // An older event belongs to an earlier run.
        guard let result = try? audit.get().results[key],
            result.event.time.later(by: .seconds(5)) >= moment
        else { return "No signed record of \(subject) was read." }
        return
            "The signed audit record \(result.record) has \(subject), by \(result.event.principal)"
            + (result.digests.first.map { ", with the report `\($0)`." } ?? ".")
    }

    /// Whether a drill or a comparison of this moment is too old.
    func isOverdue(_ moment: WallTime) -> Bool {
        moment.later(by: .days(Self.overdueDays)) < time
    }

    /// Returns the time since a moment, such as `3 days`.
    func age(_ moment: WallTime) -> String {
        let seconds = Int((time.milliseconds - min(time, moment).milliseconds) / 1_000)
        let units = [(86_400, "day"), (3_600, "hour"), (60, "minute")]
        let (length, name) = units.first { seconds >= 2 * $0.0 } ?? (1, "second")
        return count(seconds / length, name)
    }

    private func noun(_ level: FailureLevel) -> String { level == .dc ? "datacenter" : level.name }

    /// Returns a number with its noun, such as `3 nodes`.
    func count(_ number: Int, _ one: String, _ many: String? = nil) -> String {
        "\(number) \(number == 1 ? one : many ?? one + "s")"
    }
}
