internal import TenonCore
internal import TenonDataDirectory
internal import TenonDirectory
internal import TenonNode
internal import TenonNodeLoop
internal import TenonReplica
internal import TenonStore
internal import TenonWire

extension Check {
    /// A copy of the directory equals the records of tablet 1 at its version, although its node has
    /// only applied changes (Rule D4).
    package static let directoryCopies = Check("copies of the directory are exact")
}

/// Compares each new copy of the directory with a whole scan of tablet 1.
struct DirectoryCopyCheck {
    private struct Moment: Hashable {
        let epoch: Epoch
        let version: Timestamp
    }

    private var scanned: [Moment: Directory] = [:]
    /// The last copy of each node. A host that joins again is a new node, and counts its boots anew.
    private var seen: [NodeID: (boot: BootNumber, version: Timestamp)] = [:]

    /// Returns the difference between a node's new copy and tablet 1; nil if there is none.
    mutating func problem(of node: Node) -> String? {
        let (boot, version) = (node.identity.boot, node.cluster.directory.version)
        // The first copy comes from the disk, where a recovery may have left another history.
        guard let last = seen.updateValue((boot, version), forKey: node.identity.node),
            last.boot == boot, last.version != version
        else { return nil }
        let moment = Moment(epoch: node.identity.epoch, version: version)
        if scanned[moment] == nil { scanned[moment] = Self.scan(of: node, at: version) }
        guard let truth = scanned[moment], case let copy = node.cluster.directory, copy != truth
        else { return nil }
        let own = copy.tablets.first { !truth.tablets.contains($0) }.map { "\($0)" } ?? "none"
        let right = truth.tablets.first { !copy.tablets.contains($0) }.map { "\($0)" } ?? "none"
        return "the directory of version \(version) differs from tablet 1: \(own), not \(right)"
    }

    /// Returns nil unless the node has tablet 1 at this version in memory.
    private static func scan(of node: Node, at version: Timestamp) -> Directory? {
        guard node.probeCount > 0, case let probe = node.probe(0), probe.tablet == .directory,
            probe.lastVersion == version, !probe.isWitness, !probe.isQuarantined,
            !probe.isRebuilding, probe.installing == nil
        else { return nil }
        let all = StoreRange(from: .user(Bytes()), to: nil)
        guard
            case .ready(let page) = node.probeStore(0).scan(
                all, at: .newest, blocks: PinnedBlocks()), page.rest == nil
        else { return nil }
        let records = page.items.map { (key: $0.key.bytes, value: $0.stored) }
        return (try? DirectoryState(records, at: version))?.directory
    }
}
