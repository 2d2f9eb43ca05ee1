import Foundation
import TenonCore
import TenonNodeLoop
import TenonSimulator
import TenonStore
import TenonWire

@testable import TenonDataDirectory
@testable import TenonNode

/// A simulated cluster with master keys, whose keys, values, border and role contain a canary.
///
/// Its checks throw, so that a test can expect a planted fault to fail one of them.
struct EncryptedCluster {
    struct Violation: Error { let text: String }

    /// No four bytes repeat, so compression keeps the first occurrence in each block as it is.
    static let canary = "q7Zk2mXw9RtBv4Lp"
    static let itemCount = 12

    let cluster: SimulatedCluster

    init(nodes: Int = 3, encrypts: Bool = true) throws {
        var options = ClusterOptions(seed: 70)
        (options.nodeCount, options.spareCount, options.hasMasterKeys) = (nodes, 1, true)
        (options.store.memtableBytesMax, options.retainedLogBytes) = (4 << 10, 0)
        cluster = SimulatedCluster(options)
        try require(cluster.form(), "no cluster")
        try write()
        let rule = AccessRule(keyspaceName: "default", prefix: Bytes(Self.canary), verbs: [.read])
        try direct(.access(.defineRole(AccessRole(name: "r", rules: [rule]), isReplacing: false)))
        try direct(.splitTablet(TabletID(2), at: Bytes(Self.canary + "~")))
        cluster.run(for: .seconds(2))
        if encrypts { try change(.enable(.aes256GCM)) }
    }

    func require(_ isTrue: Bool, _ text: @autoclosure () -> String) throws(Violation) {
        guard isTrue else { throw Violation(text: text()) }
    }

    private func value(_ number: Int) -> String {
        "\(Self.canary)\(number)" + String(repeating: ".", count: 1_000)
    }

    func write() throws {
        for number in 0..<Self.itemCount {
            let version = cluster.put(Bytes("\(Self.canary)\(number)"), Bytes(value(number)))
            try require(version != nil, "put \(number) fails")
        }
    }

    func requireData() throws {
        for number in 0..<Self.itemCount {
            let text = cluster.text(of: Bytes("\(Self.canary)\(number)"))
            try require(text == value(number), "value \(number) is lost")
        }
        for host in cluster.hosts {
            let alarms = host.notices.filter { $0.level == .error }
            try require(alarms.isEmpty, "\(host.name): \(alarms)")
        }
    }

    func direct(_ order: DirectoryOrder) throws {
        let problem = cluster.direct(order)
        try require(problem == nil, problem ?? "")
    }

    func change(_ order: KeyOrder) throws {
        try direct(.key(order))
        try settle()
    }

    /// Whether all running nodes have carried out the last order, and have no work left.
    var isSettled: Bool {
        let nodes = cluster.hosts.compactMap(\.node)
        let revision = nodes.compactMap(\.cluster.directory.encryption?.revision).max()
        return nodes.allSatisfy {
            $0.encryptionStatus?.revision == revision && $0.encryptionStatus?.work == ""
        }
    }

    func settle() throws {
        cluster.run(for: .milliseconds(100))
        try require(
            cluster.run(within: .seconds(30), every: .milliseconds(50)) { isSettled },
            "unfinished: \(cluster.hosts.map(\.node?.encryptionStatus?.work))")
    }

    func restart(_ node: Int) throws {
        if cluster.host(node).isRunning { cluster.cutPower(node, keeping: .nothing) }
        try require(cluster.start(node), "no start: \(cluster.host(node).endReason ?? "")")
    }

    func ledger(of node: Int) throws -> KeyLedger {
        try FolderKeys.read(
            from: SimulatedHost.directory, cluster.host(node).disk, cluster.keyService)?.ledger
            ?? KeyLedger()
    }

    func diskKeys(of node: Int) throws -> Set<Secret> {
        let ledger = try ledger(of: node)
        return Set((ledger.logKeys + ledger.storeKeys).map(\.material))
    }

    /// Returns the answer to a request for the keys of backups; nil after a refusal.
    func keys(_ request: KeyRequest) throws -> [KeyRecord]? {
        if request == .forBackup { try direct(.key(.enrolAgent)) }
        guard case .answer(.document(let bytes)) = cluster.call(.keys(request), tablet: .directory)
        else { return nil }
        return try WireList<KeyRecord>(decoding: bytes).values
    }

    func files(of node: Int) -> [String: [UInt8]] {
        let disk = cluster.host(node).disk
        var (waiting, files) = ([SimulatedHost.directory], [String: [UInt8]]())
        while let path = waiting.popLast() {
            if let names = try? disk.list(path) {
                waiting += names.map { "\(path)/\($0)" }
            } else {
                files[path] = disk.contents(of: path)
            }
        }
        return files
    }

    /// Returns the files of a node that show the canary.
    func leaks(on node: Int) -> [String] {
        let canary = Data(Self.canary.utf8)
        return files(of: node).filter { Data($0.value).range(of: canary) != nil }.keys.sorted()
    }
}
