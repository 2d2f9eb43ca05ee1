package import TenonText
import TenonWire

/// The resources that the cluster has used for each operation, between two status reports.
package struct CostReport: EncodableAsFields {
    /// The served reads and writes.
    package let operations: UInt64
    private let cpuMicroseconds: UInt64
    private let diskBytes: UInt64
    private let networkBytes: UInt64
    /// Nil unless all machines report their energy.
    private let microjoules: UInt64?

    /// Compares the nodes that have answered both times, and have not restarted in between.
    package init(from first: StatusReport, to second: StatusReport) {
        let pairs = second.nodes.compactMap { node -> Pair? in
            guard let after = node.status,
                let before = first.nodes.first(where: { $0.node.id == node.node.id })?.status,
                before.boot == after.boot
            else { return nil }
            let host = node.node.address.split(separator: ":").dropLast().joined(separator: ":")
            return Pair(host: host, before: before.counters, after: after.counters)
        }
        operations = pairs.rise(\.operations)
        cpuMicroseconds = pairs.rise(\.cpuMicroseconds)
        diskBytes = pairs.rise(\.logBytesWritten) + pairs.rise(\.storeBytesWritten)
        networkBytes = pairs.rise(\.networkBytesSent)
        // Each node reports the energy of its whole machine, so each machine counts once.
        let machines = Dictionary(grouping: pairs, by: \.host).values.compactMap(\.first)
        let isMeasured = !pairs.isEmpty && pairs.allSatisfy { $0.after.energyMicrojoules > 0 }
        microjoules = isMeasured ? machines.rise(\.energyMicrojoules) : nil
    }

    private func each(_ total: UInt64) -> JSON {
        .decimal(Double(total) / Double(operations), digits: 1)
    }

    package var fields: JSONFields {
        [
            "operations": operations, "cpuMicrosPerOperation": each(cpuMicroseconds),
            "diskBytesPerOperation": each(diskBytes),
            "networkBytesPerOperation": each(networkBytes),
            "microjoulesPerOperation": microjoules.map(each),
        ]
    }

    package var text: String {
        guard operations > 0 else {
            return "no operation was served: repeat the command while the cluster has load"
        }
        let energy = microjoules.map { "\(each($0).text) µJ" } ?? "not measurable on these machines"
        return """
            for each of \(operations) operations, on all nodes together:
              processor  \(each(cpuMicroseconds).text) µs
              disk       \(each(diskBytes).text) bytes written
              network    \(each(networkBytes).text) bytes sent
              energy     \(energy)
            """
    }
}

/// The counters of a node in both reports.
private struct Pair {
    let host: String
    let before: NodeStatus.Counters
    let after: NodeStatus.Counters
}

extension [Pair] {
    fileprivate func rise(_ counter: (NodeStatus.Counters) -> UInt64) -> UInt64 {
        reduce(0) { $0 &+ (counter($1.after) - Swift.min(counter($1.after), counter($1.before))) }
    }
}
