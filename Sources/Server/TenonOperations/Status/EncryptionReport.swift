package import TenonCore
package import TenonText
package import TenonWire

/// How far the nodes of a cluster have followed the plan for encryption at rest.
package struct EncryptionReport: Sendable {
    /// Nil while encryption is off.
    package let plan: EncryptionPlan?
    package let nodes: [StatusReport.Node]

    package init(_ plan: EncryptionPlan?, _ nodes: [StatusReport.Node]) {
        (self.plan, self.nodes) = (plan, nodes)
    }

    /// Returns the work that a node has left; nil if it has none.
    package func work(of node: StatusReport.Node) -> String? {
        guard let status = node.status else { return "does not answer" }
        guard let own = status.encryption else { return "has no --master-key" }
        if status.masterKey?.canStart == false { return "could not start again" }
        guard let plan else { return nil }
        guard own.ciphers.contains(plan.cipher.name) else { return "lacks \(plan.cipher.name)" }
        if !own.work.isEmpty { return own.work }
        return own.revision < plan.revision ? "waits for the order" : danger(of: status)
    }

    /// Returns the reason why a node would not start, now or after the end of an old master key.
    private func danger(of status: NodeStatus) -> String? {
        if status.masterKey?.canStart == false { return "could not start again" }
        if status.masterKey?.needsOldKey == true { return "needs --old-master-key" }
        return replacer(of: status) == nil ? nil : "needs a replaced master key"
    }

    /// Returns a node that has given up the master key of another node. Only the name of a key
    /// from a file means the same key on all nodes.
    private func replacer(of status: NodeStatus) -> Directory.Node? {
        guard let name = status.encryption?.masterKey, name.hasPrefix(WrappedKey.fileKeyPrefix)
        else { return nil }
        return nodes.first { $0.status?.masterKey?.replaced.contains(name) == true }?.node
    }

    /// The ``unfinished`` nodes, and the nodes whose next start is in danger (Rule K5).
    package var unsettled: [StatusReport.Node] {
        let late = Set(unfinished.map(\.node.id))
        return nodes.filter { late.contains($0.node.id) || $0.status.flatMap(danger) != nil }
    }

    /// The nodes that have not carried out all orders.
    package var unfinished: [StatusReport.Node] {
        nodes.filter { $0.status?.encryption?.revision ?? 0 < plan?.revision ?? 0 }
    }

    /// Whether a node that answers can still make progress.
    package var isBusy: Bool {
        unfinished.contains { $0.status?.encryption?.ciphers.contains(cipherName) == true }
    }

    /// Returns the reasons why answering nodes could not use a cipher.
    package func obstacles(to cipher: Cipher) -> [String] {
        nodes.compactMap(\.status).compactMap { status in
            guard let own = status.encryption else {
                return "\(status.name) has no master key: restart it with --master-key"
            }
            if status.masterKey?.canWrap == false {
                return "the master key of \(status.name) fails: see `tenon key status`"
            }
            return own.ciphers.contains(cipher.name)
                ? nil : "\(status.name): \(KeyError.unsupported(cipher))"
        }
    }

    private var cipherName: String { plan?.cipher.name ?? "" }

    /// The parts of the answering nodes' bytes, in percent and rounded down.
    private var shares: (encrypted: Int, current: Int) {
        var (current, outdated, plain) = (0.0, 0.0, 0.0)
        for status in nodes.compactMap(\.status) {
            current += Double(status.encryption?.currentBytes ?? 0)
            outdated += Double(status.encryption?.outdatedBytes ?? 0)
            let stored = [status.counters.tabletBytesOnDisk, status.counters.logBytesReserved]
            plain +=
                status.encryption.map { Double($0.plainBytes) }
                ?? stored.reduce(1) { $0 + Double($1) }
        }
        let all = max(1, current + outdated + plain)
        return (Int((current + outdated) / all * 100), Int(current / all * 100))
    }

    /// One line, such as `aes-256-gcm, 83 % encrypted; n3 rewrites tables`.
    package var summary: String {
        guard plan != nil else { return "not encrypted" }
        let (encrypted, current) = shares
        let late = unsettled.prefix(3).map { "; \($0.node.name) \(work(of: $0) ?? "")" }
        return "\(cipherName), \(encrypted) % encrypted"
            + (current < encrypted ? ", \(current) % with the newest keys" : "") + late.joined()
            + (unsettled.count > late.count ? "; and \(unsettled.count - late.count) more" : "")
    }

    package var text: String {
        let rows = nodes.map { node -> [String] in
            let own = node.status?.encryption
            let sizes = [own?.currentBytes, own?.outdatedBytes, own?.plainBytes]
            return [node.node.name, own?.masterKey.isEmpty == false ? own?.masterKey ?? "" : "-"]
                + sizes.map { plan == nil ? "-" : $0.map { ByteSize.rounded($0) } ?? "-" }
                + [work(of: node) ?? (plan == nil ? "ready" : "done")]
        }
        let header = ["node", "opened by", "newest keys", "older keys", "plain", "state"]
        let table = TextTable(header: header, rows: rows).description
        return (["at rest: \(summary)", table] + warnings).joined(separator: "\n")
    }

    private var warnings: [String] {
        // A warning of an older release has no kind, and may be about keys.
        let kinds: [NodeWarning.Kind] = [.masterKey, .backupKey, .plainBackups, .unknown]
        let own = nodes.flatMap { $0.status?.problems ?? [] }.filter { kinds.contains($0.kind) }
            .map(\.text)
        let outdated = nodes.compactMap(\.status).compactMap { status in
            replacer(of: status).map {
                "keys of \(status.name): \($0.name) has replaced this node's master key: put a "
                    + "new key before it in the key file, and run `tenon key rewrap`"
            }
        }
        return Set(own + outdated).sorted()
    }

    package var json: JSON {
        [
            "cipher": plan == nil ? .null : .string(cipherName),
            "complete": .bool(plan != nil && unsettled.isEmpty),
            "encryptedPercent": .integer(shares.encrypted),
            "newestKeysPercent": .integer(shares.current),
            "rotatedAtMs": plan.flatMap { $0.generation > 0 ? JSON.integer($0.generation) : nil }
                ?? .null,
            "warnings": .strings(warnings), "nodes": .array(nodes.map(json(of:))),
        ]
    }

    private func json(of node: StatusReport.Node) -> JSON {
        let own = node.status?.encryption
        return [
            "name": .string(node.node.name), "work": work(of: node).map(JSON.string) ?? .null,
            "masterKey": own.map { .string($0.masterKey) } ?? .null,
            "canStart": (node.status?.masterKey).map { JSON.bool($0.canStart) } ?? .null,
            "newestKeysBytes": own.map { .integer($0.currentBytes) } ?? .null,
            "olderKeysBytes": own.map { .integer($0.outdatedBytes) } ?? .null,
            "plainBytes": own.map { .integer($0.plainBytes) } ?? .null,
        ]
    }
}
