import FoundationEssentials
import Glibc
import SystemPackage
import TenonClient
import TenonCore
import TenonLocalCluster
import TenonWire

/// A flipped bit in a file, and the bytes around the bit.
struct BitFlip: Sendable {
    let path: String
    let offset: Int
    /// The 4 KiB block that contains the bit, as read after the flip.
    private let surroundings: [UInt8]

    private static let surroundingBytes = 4_096

    /// Flips the lowest bit of the byte at `offset`, and syncs the file.
    init(path: String, offset: Int) throws {
        self.path = path
        self.offset = offset
        try BitFlip.turn(path, offset)
        surroundings = try BitFlip.read(path, around: offset)
    }

    /// Whether a snapshot has replaced the damaged file. The node deletes such a file unread.
    func isReplacedBySnapshot(accordingTo log: NodeLog) -> Bool {
        !FileManager.default.fileExists(atPath: path) && log.hasSaid("the snapshot is installed")
    }

    /// Flips the bit back. If the block has changed since the flip, the file was rewritten, and
    /// stays as it is.
    func undo() throws {
        guard FileManager.default.fileExists(atPath: path),
            try BitFlip.read(path, around: offset) == surroundings
        else { return }
        try BitFlip.turn(path, offset)
    }

    private static func turn(_ path: String, _ offset: Int) throws {
        let file = try unsafe FileDescriptor.open(path, .readWrite, options: .closeOnExec)
        defer { try? file.close() }
        guard let byte = try file.read(upTo: 1, at: offset).first else {
            throw ClusterError.badFile(path: path, reason: "it has no byte \(offset)")
        }
        try file.writeAll(toAbsoluteOffset: Int64(offset), [byte ^ 1])
        guard fsync(file.rawValue) == 0 else { throw Errno(rawValue: errno) }
    }

    private static func read(_ path: String, around offset: Int) throws -> [UInt8] {
        let file = try unsafe FileDescriptor.open(path, .readOnly, options: .closeOnExec)
        defer { try? file.close() }
        return try file.read(upTo: surroundingBytes, at: offset - offset % surroundingBytes)
    }
}

/// The data folder of a stopped node, in which the drill looks for a bit to flip.
struct NodeFiles {
    let data: String

    /// The files of all tablets.
    var tables: [(path: String, bytes: Int)] {
        get throws { try LocalFile.files(under: data + "/cell-0/tablets") }
    }

    /// Returns the middle of a random batch of the log. Later batches follow, so recovery must
    /// report damage and not a torn tail (Rule L2). The batch is recent, so no table contains its
    /// entries yet.
    func placeInLog(_ random: inout SeededGenerator) throws -> (path: String, offset: Int) {
        var batches: [UInt64: LogBatch] = [:]
        for (path, _) in try LocalFile.files(under: data + "/cell-0/log") {
            for batch in LogBatch.all(in: try Data(contentsOf: URL(filePath: path)), path) {
                // Recovery writes the last valid batch again, so a batch number can occur twice.
                // The copy with the higher use number counts.
                if batch.use >= batches[batch.number]?.use ?? 0 { batches[batch.number] = batch }
            }
        }
        let newest = batches.keys.max() ?? 0
        let candidates = batches.values.filter {
            $0.bodyBytes > NodeFiles.bodyBytesMin && $0.number + NodeFiles.lastSpared < newest
                && $0.number + NodeFiles.lookedBack > newest
        }.sorted { $0.number < $1.number }
        guard !candidates.isEmpty else {
            throw ClusterError.badFile(path: data, reason: "its log has no batch in the middle")
        }
        let chosen = candidates[Int(random.below(UInt64(candidates.count)))]
        return (chosen.path, chosen.body + chosen.bodyBytes / 2)
    }

    /// Returns the middle of the largest table that a manifest names. An interrupted merge or
    /// snapshot leaves other tables, which the node deletes at its start without reading them.
    func placeInTable() throws -> (path: String, offset: Int) {
        let tables = try tables.filter { try isInManifest($0.path, bytes: $0.bytes) }
        guard let largest = tables.max(by: { $0.bytes < $1.bytes }),
            largest.bytes > NodeFiles.tableBytesMin
        else { throw ClusterError.badFile(path: data, reason: "it has no table yet") }
        return (largest.path, largest.bytes / 2)
    }

    /// Whether the manifest in the same folder has an entry for this file. An entry begins with
    /// the number and the size of a table. `Manifest` in TenonStore shows the layout.
    private func isInManifest(_ path: String, bytes: Int) throws -> Bool {
        let file = URL(filePath: path)
        let manifest = file.deletingLastPathComponent().appending(path: "MANIFEST")
        guard let number = UInt64(file.deletingPathExtension().lastPathComponent),
            FileManager.default.fileExists(atPath: manifest.path)
        else { return false }
        var entry = ByteWriter()
        entry.uint64(number)
        entry.uint64(UInt64(bytes))
        return try Data(contentsOf: manifest).firstRange(of: entry.take()) != nil
    }

    private static let bodyBytesMin = 200
    /// The chosen batch is more than `lastSpared` and less than `lookedBack` batches older than the
    /// newest batch.
    private static let lastSpared: UInt64 = 10
    private static let lookedBack: UInt64 = 60
    private static let tableBytesMin = 64 << 10
}

/// The position of a batch in a segment of the log (Rule L1). `BatchHeader` in TenonLog shows the
/// layout.
private struct LogBatch {
    private static let blockBytes = 4_096
    private static let magic = Data("TENONBAT".utf8)

    var path: String
    /// The offset of the body, in bytes.
    var body: Int
    var bodyBytes: Int
    var number: UInt64
    /// The use number of the segment.
    var use: UInt64

    static func all(in segment: Data, _ path: String) -> [LogBatch] {
        stride(from: 0, to: segment.count - blockBytes, by: blockBytes).compactMap { block in
            guard segment[block..<block + magic.count] == magic else { return nil }
            let headerBytes = Int(integer(in: segment, at: block + 20, bytes: 4))
            let stored = Int(integer(in: segment, at: block + 40, bytes: 4))
            guard block + headerBytes + stored <= segment.count else { return nil }
            return LogBatch(
                path: path, body: block + headerBytes, bodyBytes: stored,
                number: integer(in: segment, at: block + 32, bytes: 8),
                use: integer(in: segment, at: block + 24, bytes: 8))
        }
    }

    /// Reads a little-endian integer.
    private static func integer(in data: Data, at offset: Int, bytes: Int) -> UInt64 {
        data[offset..<offset + bytes].reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }
}

extension DrillFault {
    /// The longest time in which the node must report the damage, in seconds.
    private static let noticeSeconds = 10
    /// The longest time in which the node may repair its data, in seconds.
    private static let repairSeconds = 15
    /// The largest number of flips in a round.
    private static let flipsMax = 3

    /// Kills the first of `nodes`, flips a bit in its files, and starts the node again. The node
    /// must report the damage. If the node does not repair the data in time, it must not serve the
    /// data, and the drill flips the bit back.
    ///
    /// If a snapshot replaces the file before the node reads the bit, the drill flips another bit.
    func flip(in nodes: [LocalCluster.Node], attempt: Int = 1) async throws -> FaultObservation {
        let node = nodes[0]
        var random = SeededGenerator(seed: seed)
        try await end([node])
        let files = NodeFiles(data: cluster.dataPath(of: node))
        let place =
            plan.injection == .flipLog
            ? try files.placeInLog(&random) : try files.placeInTable()
        let flip = try BitFlip(path: place.path, offset: place.offset)
        let log = NodeLog(paths: [cluster.logPath(of: node)])
        try start([node])
        let begin = DrillClock.now
        var seen = FaultObservation()
        guard try await notices(flip, on: node, log) else {
            let isReplaced = flip.isReplacedBySnapshot(accordingTo: log)
            if isReplaced, attempt < DrillFault.flipsMax {
                return try await self.flip(in: nodes, attempt: attempt + 1)
            }
            let cause = isReplaced ? ": snapshots replaced all \(attempt) damaged files" : ""
            seen.problems = ["\(node.name) did not notice the bit in \(place.path)\(cause)"]
            try await restore(node, flip)
            return seen
        }
        let subject = attempt > 1 ? "a snapshot replaced the damaged file; flip \(attempt) " : ""
        let noticed = "\(subject)noticed after \(DrillClock.now.since(begin).seconds) s"
        if try await repairs(node) {
            seen.found = "\(noticed), repaired after \(DrillClock.now.since(begin).seconds) s"
        } else {
            seen.found =
                "\(noticed), not repaired within "
                + "\(DrillFault.repairSeconds) s: out of service until the bit was turned back"
            try await restore(node, flip)
        }
        seen.endedAt = DrillClock.now
        return seen
    }

    private func restore(_ node: LocalCluster.Node, _ flip: BitFlip) async throws {
        try await end([node])
        try flip.undo()
        try start([node])
    }

    /// Whether the node reports the damage in time. A node checks its log at the start, but checks
    /// a table only during a read. So the drill orders content digests, which read all tables.
    private func notices(
        _ flip: BitFlip, on node: LocalCluster.Node, _ log: NodeLog
    ) async throws -> Bool {
        var orders = DigestOrders(tablets: session.tablets)
        let limit = Duration.seconds(DrillFault.noticeSeconds)
        return try await Polling.value(within: limit, every: .milliseconds(200)) { () -> Bool? in
            if flip.isReplacedBySnapshot(accordingTo: log) { return log.hasSaid("damage") }
            if log.hasSaid("damage") { return true }
            guard let status = await session.probe.status(of: session.number(of: node)) else {
                return nil
            }
            if status.tablets.contains(where: { $0.health != "whole" }) { return true }
            if plan.injection == .flipTable { await send(&orders, for: status.tablets) }
            return nil
        } ?? false
    }

    private func send(_ orders: inout DigestOrders, for replicas: [NodeStatus.Tablet]) async {
        for replica in replicas where orders.isDue(for: replica) {
            // A tablet without a leader is asked again at the next poll.
            let answer: Void? = try? await session.probe.client.computeContentDigest(
                of: replica.tablet, timeout: .seconds(1))
            if answer != nil { orders.accepted(for: replica) }
        }
    }

    private func repairs(_ node: LocalCluster.Node) async throws -> Bool {
        try await Polling.holds(within: .seconds(Self.repairSeconds), every: .milliseconds(200)) {
            let tablets = await session.probe.status(of: session.number(of: node))?.tablets ?? []
            return !tablets.isEmpty && tablets.allSatisfy { $0.health == "whole" }
        }
    }
}
