package import TenonCore
package import TenonStore

/// The reason why a tablet stops. A stopped tablet applies no entries and flushes no data.
package enum KVError: Error, Equatable, Sendable, CustomStringConvertible {
    /// A field of the configuration is outside its bounds. The message names the field.
    case invalidConfiguration(String)
    /// The entry needs logic of a version that this software does not know (Rule S6). A newer
    /// release can apply the entry.
    case unknownLogicVersion(ClusterVersion, at: LogIndex)
    /// No correct leader proposes this committed entry. The cause is a fault in software or
    /// hardware, never a client.
    case corruptEntry(at: LogIndex, DecodingError)
    /// The flush record or a session in the store is damaged, or belongs to another tablet.
    case damagedState(String)
    /// A read of the store failed, or the store has an unknown format.
    case store(StoreError)

    package var description: String {
        switch self {
        case .invalidConfiguration(let reason): "state machine configuration: \(reason)"
        case .unknownLogicVersion(let version, let index):
            "entry \(index) has logic version \(version), this software knows \(ClusterVersion.newest)"
        case .corruptEntry(let index, let error): "entry \(index) is not valid: \(error)"
        case .damagedState(let reason): "system keys: \(reason)"
        case .store(let error): error.description
        }
    }
}

/// The reason why a read is refused.
package enum ReadError: Error, Hashable, Sendable {
    /// The version is below the history floor, even if files still hold the old value (Rule S4).
    case historyGone(floor: Timestamp)
    /// The version is above the tablet's last version, so a later write could still get this
    /// version or a lower one. Before such a read, the leader writes an entry with a higher version
    /// (Rule S8).
    case ahead(last: Timestamp)
    /// The page token is damaged or belongs to another scan.
    case badToken
    /// The key is outside the tablet. The client used an outdated key range.
    case outsideTablet
}

/// The reason why a command is not proposed. This copy of the command never runs here. An earlier
/// copy may have run, and after ``outsideTablet(key:)`` another tablet can run the next copy.
package enum CommandRefusal: Error, Equatable, Sendable {
    /// The bytes are not a command, or a field is longer than its bound.
    case malformed(DecodingError)
    /// Clients may not send this kind of command. A `get` is refused from the leader, too.
    case notForClients
    /// The client's write has no session, so a repetition could run twice (Rule S3).
    case noSession
    /// The write's sequence number is below its own low-water mark, so the client no longer waits
    /// for the write.
    case sessionBelowMark
    /// A key or range is outside the tablet. The client used an outdated key range.
    case outsideTablet(key: Bytes)
    /// The command is larger than the bound of its kind.
    case tooLarge(bytes: Int, bound: Int)
}
