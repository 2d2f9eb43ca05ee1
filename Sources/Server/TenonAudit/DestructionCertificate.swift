package import TenonCore
package import TenonSecurity
package import TenonText
package import TenonWire

/// The proof that a keyspace is destroyed, as a JSON file that a reader checks with `ca.pem` alone.
///
/// Each node signs its own receipt. The officer signs the whole, including the list of the nodes
/// and of the copies that may remain. White space and the order of fields may change.
package struct DestructionCertificate: Sendable {
    /// A member of the cluster.
    package struct Node: Sendable {
        package var id: NodeID
        package var name: String
        package var hasFinished: Bool
        /// The signed receipt; empty if the node has not finished, or runs without certificates.
        package var receipt: Bytes

        package init(_ id: NodeID, name: String, hasFinished: Bool, receipt: Bytes) {
            (self.id, self.name, self.hasFinished, self.receipt) = (id, name, hasFinished, receipt)
        }
    }

    private static let format = "tenon destruction certificate 1"

    package let cluster: String
    package let destruction: EncryptionPlan.Deed
    package var nodes: [Node] = []
    /// The IDs of the destroyed keys of backups.
    package var backupKeys: [String] = []
    /// A sentence for each copy of the data or of a key that may remain.
    package var mayRemain: [String] = []

    package init(of destruction: EncryptionPlan.Deed, cluster: String) {
        (self.destruction, self.cluster) = (destruction, cluster)
    }

    package var isComplete: Bool { !nodes.isEmpty && nodes.allSatisfy(\.hasFinished) }

    /// The content for people.
    package var text: String {
        let rows = nodes.map { node -> [String] in
            let receipt = receipt(of: node)
            return [
                node.name, receipt?.completedAt?.secondsText ?? (node.hasFinished ? "yes" : "NO"),
                receipt?.keyIDs.map { "\($0)" }.joined(separator: " ") ?? "-",
            ]
        }
        let head = [
            "keyspace \(destruction.name) (number \(destruction.keyspace)) of cluster \(cluster): "
                + (isComplete ? "destroyed on all nodes" : "NOT YET destroyed on all nodes"),
            TextTable(header: ["node", "finished", "destroyed keys"], rows: rows).description,
            "may remain:",
        ]
        return (head + mayRemain.map { "  - \(TerminalText.field($0))" }).joined(separator: "\n")
    }

    /// The content that the officer signs.
    package var json: JSON {
        [
            "format": .string(Self.format), "cluster": .string(cluster),
            "keyspace": .string(destruction.name),
            "keyspaceNumber": .integer(destruction.keyspace.rawValue),
            "orderedAtMs": .integer(destruction.generation), "complete": .bool(isComplete),
            "backupKeys": .strings(backupKeys), "mayRemain": .strings(mayRemain),
            "nodes": .array(nodes.map(json(of:))),
        ]
    }

    private func json(of node: Node) -> JSON {
        let receipt = receipt(of: node)
        return [
            "node": .integer(node.id.rawValue), "name": .string(node.name),
            "finished": .bool(node.hasFinished),
            "finishedAt": receipt?.completedAt.map { .string($0.secondsText) } ?? .null,
            "keys": .strings(receipt?.keyIDs.map { "\($0)" } ?? []),
            "receipt": .string(Base64.encode(node.receipt)),
        ]
    }

    /// Returns the content of a node's receipt, without checking its signature.
    package func receipt(of node: Node) -> DestructionReceipt? {
        guard let signed = try? SignedBytes(node.receipt) else { return nil }
        return DestructionReceipt(statement: signed.content, in: cluster)
    }

    private var message: Bytes { Bytes(Array(Self.format.utf8) + Bytes(json.bytes).sha256.array) }

    /// Returns the file. Without an officer, the file has no signature.
    package func file(signedBy officer: Credentials?) throws(SecurityError) -> JSON {
        guard let officer else { return ["certificate": json, "signature": .null] }
        let signature = try SignedBytes.sign(message, as: officer)
        return ["certificate": json, "signature": .string(Base64.encode(signature))]
    }

    /// Reads a file, and checks all its signatures. Further fields are an error, because a reader
    /// could take them as signed.
    package static func verify(_ file: JSON, trusting authorities: [Certificate])
        throws(SecurityError) -> (certificate: DestructionCertificate, officer: Holder)
    {
        guard case .object(let parts) = file, parts.count == 2, let content = file["certificate"],
            let certificate = Self(content),
            certificate.json.hasContent(of: content)
        else { throw SecurityError("it is changed, or is no certificate of destruction") }
        guard let signature = file["signature"]?.asText.flatMap(Base64.decode) else {
            throw SecurityError("it has no signature, like those of clusters with --insecure")
        }
        var verifier = ChainVerifier(trusting: authorities)
        guard let officer = try? verifier.author(of: signature),
            (try? SignedBytes(signature))?.content == certificate.message
        else { throw SecurityError("it is changed, or its authority is not trusted") }
        for node in certificate.nodes where node.hasFinished {
            guard (try? verifier.author(of: node.receipt)) == .node(node.id),
                certificate.receipt(of: node)?.destruction == certificate.destruction
            else { throw SecurityError("\(node.name) has not signed this destruction") }
        }
        return (certificate, officer)
    }

    /// Skips invalid items. The caller finds them when it compares ``json`` with `content`.
    private init?(_ content: JSON) {
        guard let cluster = content["cluster"]?.asText, let name = content["keyspace"]?.asText,
            let number = content["keyspaceNumber"].flatMap({ UInt32($0.text) }),
            let generation = content["orderedAtMs"].flatMap({ UInt64($0.text) })
        else { return nil }
        self.init(
            of: .init(KeyspaceID(number), name: name, generation: generation), cluster: cluster)
        backupKeys = content["backupKeys"]?.asList.compactMap(\.asText) ?? []
        mayRemain = content["mayRemain"]?.asList.compactMap(\.asText) ?? []
        nodes = (content["nodes"]?.asList ?? []).compactMap { item in
            guard let id = item["node"].flatMap({ UInt32($0.text) }),
                let name = item["name"]?.asText,
                let receipt = item["receipt"]?.asText.flatMap(Base64.decode)
            else { return nil }
            return Node(
                NodeID(id), name: name, hasFinished: item["finished"] == .bool(true),
                receipt: receipt)
        }
    }
}

extension DestructionReceipt {
    /// Returns the receipt with the certificates and the signature of its node.
    package func signed(in cluster: String, as node: Credentials) throws(SecurityError) -> Bytes {
        try SignedBytes.sign(statement(in: cluster), as: node)
    }
}

extension JSON {
    /// Whether `other` differs at most in the order of fields. This value has no repeated field,
    /// and its depth bounds the recursion.
    fileprivate func hasContent(of other: JSON) -> Bool {
        switch (self, other) {
        case (.object(let own), .object(let found)):
            own.count == found.count
                && own.allSatisfy { other[$0.name].map($0.value.hasContent) == true }
        case (.array(let own), .array(let found)):
            own.elementsEqual(found) { $0.hasContent(of: $1) }
        default: self == other
        }
    }

    fileprivate var asText: String? { if case .string(let text) = self { text } else { nil } }
    fileprivate var asList: [JSON] { if case .array(let items) = self { items } else { [] } }
}
