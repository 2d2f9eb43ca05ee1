import TenonCore
import TenonRecovery
import TenonWire

/// The keyspaces of the tablets in a recovery. The record of a plan has only numbers of tablets.
struct KeyspaceNames {
    private var keyspaces: [TabletID: KeyspaceID] = [:]
    private var names: [KeyspaceID: String] = [:]

    init(_ reports: [SurvivorReport]) {
        for report in reports {
            for keyspace in report.directory.keyspaces { names[keyspace.id] = keyspace.name }
            for tablet in report.directory.tablets { keyspaces[tablet.id] = tablet.keyspace }
            for tablet in report.tablets where keyspaces[tablet.tablet] == nil {
                keyspaces[tablet.tablet] = tablet.keyspace
            }
        }
        (names[.directory], names[.audit]) = ("(directory)", "(audit)")
    }

    /// The name of a tablet's keyspace; nil if no report has it.
    subscript(tablet: TabletID) -> String? { keyspaces[tablet].flatMap { names[$0] } }
}
