import TenonCore

/// The injected fault that makes a node deaf and mute for its clients.
///
/// TCP never loses a frame and then continues, so a client waits for each answer while the node
/// answers its pings. A connection that has lost a frame must therefore end after the fault.
struct ClientCut {
    /// The fate of a frame.
    enum Verdict { case pass, drop, close }

    var isActive = false
    private var broken: Set<ConnectionID> = []

    /// Decides about a frame in either direction.
    mutating func judge(on connection: ConnectionID) -> Verdict {
        guard isActive else { return broken.contains(connection) ? .close : .pass }
        broken.insert(connection)
        return .drop
    }

    mutating func closed(_ connection: ConnectionID) { broken.remove(connection) }
}
