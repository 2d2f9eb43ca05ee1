package import TenonCore
import TenonRaft
package import TenonWire

/// Flow control of entries to followers. ``PeerLinks`` limits the bytes that wait on each link.
extension Node {
    /// Notes how many bytes for a peer the server still holds, because the socket has not taken
    /// them. The server reports this after each frame that it has taken, written or dropped.
    package func linkHolds(_ node: NodeID, _ stream: PeerStream, unwrittenBytes: Int) {
        guard stream == .consensus else { return }
        if peers.holds(unwrittenBytes, for: node) { wantTurn() }
    }

    /// Resumes tablets that waited for a busy link, if the link takes entries again.
    func resumeAfterLinks() {
        for id in peers.takeResumed() {
            if let tablet = tablets.peek(id) { tablets.touch(tablet) }
        }
    }

    /// Tells a leader how many bytes of entries the links to its followers take in this turn.
    func noteLinkSpace(_ tablet: Tablet) {
        guard tablet.raft.role == .leader, !tablet.raft.isResting else { return }
        tablet.raft.noteLinkSpace { peers.freeBytes(to: heartbeats.via($0) ?? $0) }
    }

    /// Makes a tablet wait for the links that did not take all of its entries.
    func awaitLinks(_ tablet: Tablet) {
        for node in tablet.raft.nodesBehindBusyLinks {
            reached(.entriesAwaitedLink)
            peers.wait(tablet.id, for: heartbeats.via(node) ?? node)
        }
    }
}
