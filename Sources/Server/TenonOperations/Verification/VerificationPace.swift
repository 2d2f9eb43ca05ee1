package import TenonClient
package import TenonCore
package import TenonWire

/// Lets the verifications of several tablets share the line, the status and the directory.
package actor VerificationPace {
    /// The largest number of tablets that are verified at the same time.
    static let tabletsMax = 32
    /// The size of the tablets that a node digests at the same time, in bytes. A larger tablet has
    /// its nodes to itself, because its digest holds its history.
    static let nodeBytesMax: UInt64 = 256 << 20

    /// The window for the pages of all scans.
    nonisolated let window = ReadWindow()
    private let client: TenonClient
    private let statuses = SharedQuestion<StatusReport>()
    private let directories = SharedQuestion<Directory>()
    private var absent = AbsentNodes()

    /// Creates the pace of the verifications through `client`.
    package init(asking client: TenonClient) { self.client = client }

    /// The nodes that no verification should wait for.
    var absentNodes: Set<NodeID> { Set(absent.all.map(\.node.id)) }

    /// Returns a status that is newer than this call. Callers share a question, because each
    /// answer lists all tablets.
    package func status() async throws -> StatusReport {
        try await statuses.answer { try await self.askForStatus() }
    }

    private func askForStatus() async throws -> StatusReport {
        let report = try await StatusReport(
            asking: client, awaitsLosses: false, sparing: absent.all)
        absent.update(from: report, at: .now)
        return report
    }

    /// Returns a new directory. It is not older than the one by which the client routes its calls,
    /// although a single node's can be.
    func directory() async throws -> Directory {
        try await directories.answer { [client] in try await client.describe(notBefore: .zero) }
    }

    /// Divides tablets into groups that are verified one after the other.
    ///
    /// - Parameter bytes: the size of each tablet on disk.
    package static func groups(of tablets: [TabletDescriptor], bytes: [TabletID: UInt64])
        -> [[TabletDescriptor]]
    {
        var groups: [(tablets: [TabletDescriptor], loads: [NodeID: UInt64])] = []
        for tablet in tablets {
            let size = min(bytes[tablet.id] ?? 0, nodeBytesMax)
            let nodes = (tablet.voters + tablet.learners).withData.map(\.node)
            let fitting = groups.indices.suffix(tabletsMax).first { index in
                groups[index].tablets.count < tabletsMax
                    && nodes.allSatisfy { groups[index].loads[$0] ?? 0 <= nodeBytesMax - size }
            }
            let index = fitting ?? groups.count
            if fitting == nil { groups.append(([], [:])) }
            groups[index].tablets.append(tablet)
            for node in nodes { groups[index].loads[node, default: 0] += size }
        }
        return groups.map(\.tablets)
    }
}
