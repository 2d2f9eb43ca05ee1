import TenonClient
import TenonCore
import TenonDispatch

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
            do throws(TenonError) {
                window = try await keyspace.expiries(of: rest, at: version)
            } catch  where error.kind == .denied || error.kind == .invalid {
                // The values need only the verb `scan`, and no logic version.
                throw TenonError(
                    error.kind, error.outcome,
                    "the export cannot read the TTLs: \(error.message); --no-ttl exports the "
                        + "values without them")
            }
        }
        return window?[item.key, item.value.version]
    }
}
