package import TenonCore
import TenonWire

/// The keyspaces of the tablets in a recovery. The record of a plan has only numbers of tablets.
package struct KeyspaceNames {
    private var keyspaces: [TabletID: KeyspaceID] = [:]
    private var names: [KeyspaceID: String] = [:]

    package init(_ reports: [SurvivorReport]) {
        for copy in reports.flatMap(\.tablets)
        where copy.verdict.isWhole || keyspaces[copy.tablet] == nil {
            keyspaces[copy.tablet] = copy.keyspace
        }
        for directory in reports.map(\.directory).sorted(by: { $0.version < $1.version }) {
            for keyspace in directory.keyspaces { names[keyspace.id] = keyspace.name }
            for tablet in directory.tablets { keyspaces[tablet.id] = tablet.keyspace }
        }
        for copy in reports.flatMap(\.tablets) {
            for split in copy.splits { keyspaces[split.newTablet] = copy.keyspace }
        }
        names[.directory] = "(directory)"
        names[.audit] = "(audit)"
    }

    /// The name of a tablet's keyspace; nil if no report has the tablet.
    package subscript(tablet: TabletID) -> String? { keyspace(of: tablet).map(name) }

    func keyspace(of tablet: TabletID) -> KeyspaceID? { keyspaces[tablet] }

    /// Returns the name of a keyspace, or its number if no survivor knows the name.
    func name(of keyspace: KeyspaceID) -> String { names[keyspace] ?? "\(keyspace.rawValue)" }
}
