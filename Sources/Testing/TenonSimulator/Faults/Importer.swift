internal import TenonCore
internal import TenonDirectory
internal import TenonWire

/// A program that writes many long values to all tablets, as fast as the cluster accepts them.
///
/// Each key is written only once. At the end of a run, each key therefore shows whether its write
/// was lost, or ran although it was refused.
final class Importer {
    /// A write, whose result can be checked after all faults are healed.
    struct Import {
        let key: Bytes
        let tablet: TabletID
        /// The expected value; nil if the client was told that the write did not run.
        var value: Bytes?
        /// The length of the value as the cluster stores it, in bytes.
        let valueBytes: Int
        var hasKnownResult = false
    }

    private static let clientCount = 24
    private static let patience = TimeSpan.seconds(4)

    private unowned let cluster: SimulatedCluster
    private let tablets: [TabletDescriptor]
    private var idle: [SimulatedClient] = []
    private var imports: [Import] = []
    /// The lengths of the values whose writes have not begun, in bytes.
    private var ordered: [Int] = []
    private var underWay = 0

    init(_ cluster: SimulatedCluster) {
        self.cluster = cluster
        tablets = InitialDirectory.tablets(count: cluster.options.tabletCount)
    }

    /// Orders writes of about `mebibytes` MiB in total, in values of `valueBytes` bytes.
    func order(mebibytes: Int, valueBytes: Int) {
        order(bytes: mebibytes << 20, valueBytes: valueBytes, clients: Importer.clientCount)
    }

    /// Orders writes of about `kibibytes` KiB in total, whose entries fit into the smallest log.
    func orderBallast(kibibytes: Int) {
        order(bytes: kibibytes << 10, valueBytes: 4_000, clients: 2)
    }

    private func order(bytes: Int, valueBytes: Int, clients: Int) {
        cluster.longestFaultValue = max(cluster.longestFaultValue, valueBytes)
        let recordBytes = valueBytes + cluster.options.clients.stretch.keyBytes
        ordered += Array(repeating: valueBytes, count: max(1, bytes / recordBytes))
        let wanted = min(clients, ordered.count)
        while idle.count + underWay < wanted { idle.append(cluster.makeClient()) }
        startIdle()
    }

    /// Cancels the writes that have not begun.
    func stop() { ordered = [] }

    var isUsed: Bool { !imports.isEmpty }
    var isIdle: Bool { underWay == 0 }

    private func startIdle() {
        while !ordered.isEmpty, let client = idle.popLast() {
            begin(with: client, valueBytes: ordered.removeLast())
        }
    }

    private func begin(with client: SimulatedClient, valueBytes: Int) {
        let place = imports.count
        let tablet = tablets[place % tablets.count]
        let border = KeyRoom.border(of: "import", inTabletFrom: tablet.lower)
        let key = Bytes(border.array + Array("/\(place)".utf8))
        let value = Bytes("i\(place)")
        imports.append(
            Import(key: key, tablet: tablet.id, value: value, valueBytes: valueBytes))
        client.stretch.valueBytes = valueBytes
        client.stretch.longOneIn = 1
        underWay += 1
        client.start(
            client.write(.put(key: key, value: value, condition: .none)), tablet: tablet.id,
            within: Importer.patience
        ) { [self] result in
            switch result {
            case .answer(.outcome(.written, _)): imports[place].hasKnownResult = true
            case .notApplied: (imports[place].value, imports[place].hasKnownResult) = (nil, true)
            default: break
            }
            underWay -= 1
            idle.append(client)
            startIdle()
        }
    }

    /// Selects up to `count` writes with a known result, spread evenly over all writes.
    func samples(atMost count: Int) -> [Import] {
        let known = imports.filter(\.hasKnownResult)
        let step = (known.count + count - 1) / count
        return stride(from: 0, to: known.count, by: max(1, step)).map { known[$0] }
    }
}
