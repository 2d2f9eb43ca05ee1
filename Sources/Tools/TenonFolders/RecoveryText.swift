import TenonCore
import TenonNode
package import TenonRecovery
import TenonReplica
package import TenonText

extension SurvivorReport {
    var json: JSON {
        [
            "kind": "survivor report", "node": .string(name), "number": .integer(node.rawValue),
            "cluster": .string("\(cluster)"), "epoch": .string("\(epoch)"),
            "folder": .string(folder), "tablets": .array(tablets.map(\.json)),
            "record": .string(Base64.encode(Bytes(encoded()))),
        ]
    }
}

extension SurvivorReport.Tablet {
    var json: JSON {
        [
            "tablet": .integer(tablet.rawValue), "replica": .integer(replica.rawValue),
            "keyspace": .integer(keyspace.rawValue), "verdict": .string(verdict.name),
            "reason": .string(verdict.reason), "term": .integer(term.rawValue),
            "commit": .integer(commit.rawValue), "lastIndex": .integer(lastIndex.rawValue),
            "lastTerm": .integer(lastTerm.rawValue),
            "committedAt": .string(committedVersion.text), "lastWriteAt": .string(lastVersion.text),
            "unappliedSplits": .array(splits.map { JSON.integer($0.newTablet.rawValue) }),
        ]
    }
}

extension TornTransaction {
    var json: JSON {
        [
            "version": .string("\(version)"),
            "keeping": .array(keeping.map { JSON.integer($0.rawValue) }),
            "losing": .array(losing.map { JSON.integer($0.rawValue) }),
        ]
    }
}

extension RecoveryPlan {
    /// The plan as text for the operator, from its record alone.
    package var text: String { text(KeyspaceNames([])) }

    /// Returns the plan as text, with the keyspace of each tablet.
    package func text(_ keyspaces: KeyspaceNames) -> String {
        let names = { (nodes: [Node]) in nodes.map(\.name).joined(separator: ", ") }
        let numbers = { (tablets: [TabletID]) in tablets.map { "\($0)" }.joined(separator: ", ") }
        var lines = [
            "cluster \(cluster), epoch \(epoch) to \(newEpoch)", "lost: \(names(lost))",
            "survivors: \(names(survivors))",
        ]
        if !missing.isEmpty {
            lines.append(
                "MISSING: \(names(missing)): neither lost nor reported. Writes that only they have "
                    + "are lost, and they cannot take part until the plan is applied to them.")
        }
        lines += ["", table(keyspaces), ""] + problems
        let outdated = tablets.filter(\.isOutdated).map(\.tablet)
        if !outdated.isEmpty {
            lines.append(
                "OUTDATED: the chosen copy is older than the configuration in the directory: "
                    + "tablet \(numbers(outdated)). If another node may have a newer copy, "
                    + "inspect its folder, and plan again.")
        }
        if !abandoned.isEmpty {
            let losing = Set(abandoned.compactMap { keyspaces[$0] }).sorted()
            lines.append(
                "GIVEN UP, because no copy is left: tablet \(numbers(abandoned))"
                    + (losing.isEmpty ? "" : " of \(losing.joined(separator: ", "))")
                    + ". After the "
                    + "recovery, `tenon tablet abandon` makes the keys usable again.")
        }
        if !newTablets.isEmpty {
            lines.append(
                "RECOVER AGAIN: a survivor has not yet applied the split that creates tablet "
                    + "\(numbers(newTablets)), and the tablet will have no majority. Start the "
                    + "survivors. When `tenon tablet list` shows the tablet, run the recovery once "
                    + "more.")
        }
        lines += unlistedLines + cutLines + tornLines
        if !unchecked.isEmpty {
            lines.append(
                "POSSIBLY TORN: tablet \(numbers(unchecked)) may keep parts of transactions that "
                    + "other tablets lose, and that no log names any more. After the recovery, "
                    + "check the rules that span tablets.")
        }
        lines += completeLines
        if let lossStart = tablets.filter({ !complete.contains($0.tablet) }).map(\.lossStart).min()
        {
            lines.append(
                "Acknowledged writes from \(lossStart.windowStart) until \(lossEnd.text) may be "
                    + "lost. The table shows the start for each tablet. Nobody can count the lost "
                    + "writes from the survivors.")
            lines.append(
                "Legal holds of this time may be lost, too. Start the survivors with --assume-hold "
                    + "KEYSPACE until you have placed them again.")
        }
        if !tablets.isEmpty { lines.append(Self.suspendedRule) }
        lines.append(
            "Your confirmation states that \(names(lost)) are destroyed or disconnected for ever. "
                + "If they still run somewhere, this command cannot stop them.")
        return lines.joined(separator: "\n")
    }

    private static let suspendedRule =
        "Recovered tablets suspend `--ack city` and `--ack dc`: one site acknowledges writes "
        + "alone, until voters in a second site have caught up."

    private var completeLines: [String] {
        guard let start = tablets.filter({ complete.contains($0.tablet) }).map(\.lossStart).min()
        else { return [] }
        return [
            "NONE, UNLESS LIFTED: by their --ack rule, these tablets have every acknowledged write. "
                + "The survivors cannot know whether somebody ran `tenon keyspace alter --ack "
                + "majority --force` in the lost site. Ask its operators: in that case, writes "
                + "from \(start.windowStart) until \(lossEnd.text) may be lost."
        ]
    }

    private var unlistedLines: [String] {
        guard !possiblyUnlisted.isEmpty else { return [] }
        let names = possiblyUnlisted.map(\.name).joined(separator: ", ")
        return [
            "KEEP THE FOLDERS of \(names): a survivor that joined within the window of tablet 1 "
                + "can end as removed, although it has the last copy of a tablet."
        ]
    }

    private var cutLines: [String] {
        let cut = tablets.filter(\.isCut).map { "\($0.tablet)" }
        guard !cut.isEmpty else { return [] }
        return [
            "CUT: tablet \(cut.joined(separator: ", ")) will lose its newest entries, because other "
                + "tablets lack their parts of these transactions. The table includes this loss."
        ]
    }

    /// The number of torn transactions that the text lists. The JSON lists all of them.
    private static let tornLinesMax = 10

    private var tornLines: [String] {
        guard !torn.isEmpty else { return [] }
        let numbers = { (tablets: [TabletID]) in tablets.map { "\($0)" }.joined(separator: ", ") }
        let title =
            "TORN: transactions may be left in only some of their tablets. Check their keys after "
            + "the recovery. --json lists all \(torn.count)."
        return [title]
            + torn.prefix(RecoveryPlan.tornLinesMax).map {
                "  version \($0.version): tablet \(numbers($0.losing)) may lose it"
            }
    }

    private func table(_ keyspaces: KeyspaceNames) -> String {
        // The column is last, so that the other columns keep their places.
        let isNamed = tablets.contains { keyspaces[$0.tablet] != nil }
        let header =
            [
                "tablet", "continues from", "last entry", "voters", "may be lost from", "until",
            ] + (isNamed ? ["keyspace"] : [])
        let rows = tablets.map { tablet in
            [
                "\(tablet.tablet)", name(of: tablet.chosen.node),
                "\(tablet.lastIndex) of term \(tablet.lastTerm)",
                tablet.voters.map { name(of: $0) }.joined(separator: ","),
            ] + window(of: tablet) + (isNamed ? [keyspaces[tablet.tablet] ?? "?"] : [])
        }
        return TextTable(header: header, rows: rows).description
    }

    private func window(of tablet: Tablet) -> [String] {
        complete.contains(tablet.tablet)
            ? ["none, unless lifted", ""] : [tablet.lossStart.windowStart, lossEnd.text]
    }

    /// The entries that the recovery cuts, and the copies that cannot be used.
    private var problems: [String] {
        tablets.flatMap { tablet in
            tablet.copies.compactMap { copy -> String? in
                if !copy.problem.isEmpty { return "tablet \(tablet.tablet): \(copy.problem)" }
                guard let cut = copy.cut else { return nil }
                return "tablet \(tablet.tablet): entries \(cut.lowerBound) to \(cut.upperBound) of "
                    + "\(name(of: copy.member.node)) are cut: no majority is known to have them"
            }
        }
    }

    private func name(of node: NodeID) -> String {
        survivors.first { $0.id == node }?.name ?? "node \(node)"
    }

    package var json: JSON { json(record: .string(Base64.encode(Bytes(encoded())))) }

    /// The description of a plan that lacks a consent, and that no command can apply.
    package var jsonWithoutRecord: JSON { json(record: .null) }

    private func json(record: JSON) -> JSON {
        let names = { (nodes: [Node]) in JSON.array(nodes.map { JSON.string($0.name) }) }
        return [
            "kind": "recovery plan", "cluster": .string("\(cluster)"),
            "epoch": .string("\(epoch)"), "newEpoch": .string("\(newEpoch)"),
            "lost": names(lost), "survivors": names(survivors), "missing": names(missing),
            "lossStart": .string((lossStart ?? .zero).windowStart),
            "lossEnd": .string(lossEnd.text),
            "tablets": .array(tablets.map { json(of: $0) }),
            "abandoned": .array(abandoned.map { JSON.integer($0.rawValue) }),
            "newTablets": .array(newTablets.map { JSON.integer($0.rawValue) }),
            "possiblyTorn": .array(unchecked.map { JSON.integer($0.rawValue) }),
            "torn": .array(torn.map(\.json)), "confirmation": .string(confirmation),
            "record": record,
        ]
    }

    private func json(of tablet: Tablet) -> JSON {
        [
            "tablet": .integer(tablet.tablet.rawValue),
            "from": .string(name(of: tablet.chosen.node)),
            "lastIndex": .integer(tablet.lastIndex.rawValue),
            "lastTerm": .integer(tablet.lastTerm.rawValue),
            "voters": .array(tablet.voters.map { JSON.string(name(of: $0)) }),
            "lossStart": .string(tablet.lossStart.windowStart),
            "lossStartVersion": .string("\(tablet.lossStart)"),
            "lossEnd": .string(lossEnd.text),
            "lastWriteAt": .string(tablet.lastVersion.text),
            "completeUnlessLifted": .bool(complete.contains(tablet.tablet)),
            "outdated": .bool(tablet.isOutdated), "cut": .bool(tablet.isCut),
            "finishedTransactions": .integer(tablet.finishedCount),
            "copies": .array(tablet.copies.map { json(of: $0) }),
        ]
    }

    private func json(of copy: Copy) -> JSON {
        [
            "node": .string(name(of: copy.member.node)),
            "lastIndex": .integer(copy.lastIndex.rawValue),
            "lastTerm": .integer(copy.lastTerm.rawValue), "problem": .string(copy.problem),
            "cutFrom": copy.cut.map { JSON.integer($0.lowerBound.rawValue) } ?? .null,
            "cutThrough": copy.cut.map { JSON.integer($0.upperBound.rawValue) } ?? .null,
        ]
    }
}
