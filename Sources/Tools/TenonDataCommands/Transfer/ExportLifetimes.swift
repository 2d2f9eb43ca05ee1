import TenonClient
import TenonCore
import TenonDispatch
import TenonTerminal

/// The lifetimes of the values of an export, at the export's version.
struct ExportLifetimes {
    private let keyspace: Keyspace
    private let end: Bytes?
    private let version: Version
    private var window: ExpiryWindow?

    init(of range: ScanRange, at version: Version, in keyspace: Keyspace) {
        self.keyspace = keyspace
        self.version = version
        end = range.to
    }

    /// Returns the end of an item's lifetime; nil if there is none. Ask in the order of keys.
    mutating func expiry(of item: Item) async throws(TenonError) -> WallTime? {
        if window?.keys.contains(item.key) != true {
            let rest = KeyInterval(lower: item.key, upper: end)
            window = ExpiryWindow(of: rest)
            do throws(TenonError) {
                window = try await keyspace.expiries(of: rest, at: version)
            } catch  where error.kind == .denied || error.kind == .invalid {
                // The verb `scan` suffices for an export, and so does a logic version below 3.
                Console.note(
                    "warning: the export lacks lifetimes: \(error.message); "
                        + "confirm with --no-lifetimes")
            }
        }
        return window?[item.key, item.value.version]
    }
}
