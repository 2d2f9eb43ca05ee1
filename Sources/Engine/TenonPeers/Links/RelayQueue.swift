import TenonCore
import TenonPeerWire
import TenonRaft
import TenonWire

/// Keeps relayed heartbeats from piling up on a full link (Rule Q5).
///
/// A heartbeat waits behind the appends to show their loss, and one for each group is enough. More
/// would arrive faster than they leave, and delay the next append for seconds.
struct RelayQueue {
    private struct Group: Hashable {
        let (origin, receiver): (NodeID, NodeID)
        let tablet: TabletID
    }

    /// The number of admitted batches.
    private var count = 0
    /// The number of the batch with each group's last heartbeat.
    private var heartbeats: [Group: Int] = [:]

    /// Returns the messages of `batch` that must wait; nil if there are none.
    ///
    /// - Parameter queued: the number of earlier batches that still wait.
    mutating func admit(_ batch: RelayedMessages, behind queued: Int) -> RelayedMessages? {
        if queued == 0 { heartbeats = [:] }
        var batch = batch
        let origin = batch.origin.identity.node
        let receiver = batch.origin.receiver
        batch.messages.removeAll { message in
            guard case .heartbeat = message.body else { return false }
            let group = Group(origin: origin, receiver: receiver, tablet: message.tablet)
            if let number = heartbeats[group], number > count - queued { return true }
            heartbeats[group] = count + 1
            return false
        }
        guard !batch.messages.isEmpty else { return nil }
        count += 1
        return batch
    }
}
