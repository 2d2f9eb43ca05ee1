import TenonCore
import TenonText
import TenonWire

extension ReplicaSpace {
    /// The titles of ``cells``.
    static let header = ["live", "reclaimable", "retained", "tombstones"]

    /// The figures for a row of a table.
    var cells: [String] {
        [liveBytes, reclaimableBytes, retainedBytes].map(ByteSize.rounded) + ["\(tombstones)"]
    }

    /// The figures for scripts and for the console.
    var json: JSON {
        [
            "liveBytes": .integer(liveBytes), "reclaimableBytes": .integer(reclaimableBytes),
            "retainedBytes": .integer(retainedBytes), "tombstones": .integer(tombstones),
            "purgeBytesLeft": purgeBytesLeft.map { .integer($0) } ?? .null,
            "heldBy": holder?.json ?? .null,
        ]
    }
}

extension HistoryHolder {
    fileprivate var json: JSON {
        [
            "kind": .string("\(kind)"), "name": name.isEmpty ? .null : .string(name),
            "version": .string("\(version)"), "sinceMs": .integer(version.wallTime.milliseconds),
        ]
    }

    fileprivate var subject: String {
        switch kind {
        case .scan: "a scan or an export"
        case .backup: "the backup \(name)"
        case .transaction: "an open transaction"
        case .hold: "a legal hold"
        }
    }
}

extension [NodeStatus.Tablet] {
    /// A sentence for each holder that keeps garbage of these replicas beyond the retention.
    var holderLines: [String] {
        let held = filter { $0.space?.retainedBytes != 0 }.sorted { $0.tablet < $1.tablet }
        let groups = Dictionary(grouping: held) { $0.space?.holder?.subject }
        return groups.values.compactMap { replicas -> String? in
            let sum = ReplicaSpace(sumOf: replicas.compactMap(\.space))
            guard let holder = sum.holder else { return nil }
            let more = replicas.count > 1 ? " and \(replicas.count - 1) more" : ""
            return "\(holder.subject) holds back \(ByteSize.rounded(sum.retainedBytes)) of garbage "
                + "in tablet \(replicas[0].tablet)\(more)"
                + (holder.version == .zero ? "" : ", from version \(holder.version) on")
        }.sorted()
    }
}
