package import TenonClient
package import TenonCore
package import TenonText
package import TenonWire

/// The releases and logic versions of all members, and the next step of an upgrade.
package struct UpgradeState: Sendable, EncodableAsFields {
    /// A member with its status; nil if the node does not answer.
    package typealias Member = (node: Directory.Node, status: NodeStatus?)

    /// The members in the order of their restarts. The directory's leader comes last, so that the
    /// directory changes its leader only once.
    package let members: [Member]
    package let directory: Directory

    package init(_ directory: Directory, statuses: [NodeStatus?]) {
        func leads(_ member: Member) -> Bool {
            member.status?.tablets.contains { $0.tablet == .directory && $0.role == "leader" }
                ?? false
        }
        let all: [Member] = Array(zip(directory.nodes, statuses))
        members = all.filter { !leads($0) } + all.filter(leads)
        self.directory = directory
    }

    /// Asks all members.
    package init(of client: TenonClient) async throws(TenonError) {
        let directory = try await client.describe()
        let answers = await client.askEach(directory.nodes) { node throws(TenonError) in
            try await client.status(of: node.id)
        }
        try answers.requireAnyRight()
        self.init(directory, statuses: answers.map { try? $0.get() })
    }

    /// The newest logic version that any member knows.
    package var newest: ClusterVersion {
        members.compactMap(\.status?.programLogic).max() ?? directory.logic.required
    }

    /// The reasons why no node should be restarted now.
    package var problems: [String] {
        members.flatMap { node, status -> [String] in
            guard let status else { return ["\(node.name) does not answer"] }
            let reasons = status.obstacles + (node.state == .leaving ? ["the node is leaving"] : [])
            return reasons.map { "\(node.name): \($0)" }
        }
    }

    /// The age of the newest backup, as a line for people.
    package var backupText: String {
        let newest = directory.backups.max { $0.completeThrough < $1.completeThrough }
        guard let newest, newest.completeThrough > .zero else {
            return "no agent has reported a backup"
        }
        return "the backup \(newest.name) reaches \(newest.completeThrough.text)"
    }

    /// The members that keep `tenon upgrade finish` from raising the logic version.
    package var behind: [String] {
        members.filter { $0.status.map { $0.programLogic < newest } ?? true }.map(\.node.name)
    }

    /// The state of the upgrade in one line, with the next step.
    package var summary: String {
        let logic = directory.logic
        let start = "logic version \(logic.inForce) is in force"
        if logic.isRising {
            let late = members.filter { $0.status?.folderLogic != logic.required }.map(\.node.name)
            return "\(start); version \(logic.required) waits for \(late.joined(separator: ", "))"
        }
        guard newest > logic.inForce || !behind.isEmpty else {
            return "\(start), and no node knows a newer one"
        }
        return behind.isEmpty
            ? "\(start); all nodes know version \(newest): run `tenon upgrade finish`"
            : "\(start); still to upgrade or to start: \(behind.joined(separator: ", "))"
    }

    package var table: TextTable {
        let rows = members.sorted { $0.node.id < $1.node.id }.map { node, status in
            guard let status else { return [node.name, "no answer", "-", "-", "-"] }
            return [
                node.name, status.release, "\(status.programLogic)", "\(status.folderLogic)",
                "\(status.clientProtocol)",
            ]
        }
        return TextTable(
            header: ["node", "release", "knows", "folder needs", "oldest client protocol"],
            rows: rows)
    }

    package var fields: JSONFields {
        let nodes = members.map { node, status -> JSONFields in
            guard let status else { return ["name": node.name, "reachable": false] }
            return [
                "name": node.name, "reachable": true, "release": status.release,
                "knows": status.programLogic.rawValue, "folderNeeds": status.folderLogic.rawValue,
                "oldestClientProtocol": status.clientProtocol,
            ]
        }
        return [
            "logicVersion": directory.logic.inForce.rawValue, "nodes": nodes,
            "requiredLogicVersion": directory.logic.required.rawValue, "problems": problems,
        ]
    }
}

extension NodeStatus {
    /// The reasons why this node could not stand in for another node that stops now.
    package var obstacles: [String] {
        let damaged = tablets.count { $0.health != "whole" }
        return unreadyReasons + (damaged > 0 ? ["\(damaged) replicas are not whole"] : [])
            + (counters.diskShort > 0 ? ["its disk is full"] : [])
    }
}
