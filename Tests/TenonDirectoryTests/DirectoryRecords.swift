import TenonCore
import TenonWire

@testable import TenonDirectory

/// The records of a directory with three founders and a fourth node, as tablet 1 holds them.
struct DirectoryRecords {
    private var values: [Bytes: StoredValue] = [:]
    private var version: UInt64 = 1

    /// The records before the first change of the founders.
    static var empty: DirectoryRecords {
        var records = DirectoryRecords()
        records.values = [:]
        return records
    }

    init() {
        let nodes = (1...4).map { number in
            Directory.Node(
                id: NodeID(UInt32(number)), name: "n\(number)", address: "10.0.0.\(number):7501",
                locality: "")
        }
        self.init(nodes, founders: 3, logic: .oldestLive)
    }

    init(_ nodes: [Directory.Node], founders: Int, logic: ClusterVersion) {
        let content = InitialDirectory.content(Array(nodes.prefix(founders)), count: 1)
        var change = DirectoryChange(DirectoryState())
        change.put(ClusterLogic(logic))
        for node in nodes { change.put(node) }
        for keyspace in content.keyspaces { change.put(keyspace) }
        for tablet in content.tablets { change.put(tablet) }
        change.put(
            DirectoryNumbers(
                node: NodeID(UInt32(nodes.count) + 1), keyspace: KeyspaceID(2), tablet: TabletID(3))
        )
        take(change)
    }

    mutating func take(_ change: DirectoryChange) {
        version += 1
        for operation in change.operations {
            switch operation {
            case .put(let key, let value, _):
                values[key] = StoredValue(bytes: value, version: Timestamp(version))
            case .delete(let key, _): values[key] = nil
            default: continue
            }
        }
    }

    /// Whether the transaction of a change would apply now.
    func allows(_ change: DirectoryChange) throws -> Bool {
        let current = try state
        return try change.conditions.allSatisfy {
            try current.condition(on: DirectoryKey($0.key)) == $0.condition
        }
    }

    var state: DirectoryState {
        get throws {
            let records = values.sorted { $0.key < $1.key }
                .map { (key: $0.key, value: $0.value) }
            return try DirectoryState(records, at: Timestamp(version))
        }
    }
}
