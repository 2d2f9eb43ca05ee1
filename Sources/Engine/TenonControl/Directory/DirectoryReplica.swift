package import TenonCore
package import TenonDirectory
import TenonNodeLoop
package import TenonReplica
package import TenonWire

/// This node's replica of tablet 1, with the controller that has its decoded content.
///
/// ``DirectoryFollower`` reads the replica into the controller, and ``ControlPlane`` carries out
/// the controller's steps.
package final class DirectoryReplica {
    private let loop: NodeLoop
    private let tablets: TabletTable

    /// Works while this node leads tablet 1.
    var controller = DirectoryController()

    static let directoryMoves = Refusal(
        .unavailable, "the directory is changing: try again", retryAfterMilliseconds: 20)

    init(_ loop: NodeLoop, _ tablets: TabletTable) {
        self.loop = loop
        self.tablets = tablets
    }

    /// This node's replica of tablet 1, while that replica leads and serves; otherwise nil.
    package var led: Tablet? {
        guard let tablet = tablets.peek(.directory), tablet.servesAsLeader else { return nil }
        return tablet
    }

    /// Whether the controller has read all writes that are applied to tablet 1 here.
    func isRead(_ tablet: Tablet) -> Bool {
        controller.stateIndex >= tablet.status.lastWrite
    }

    /// Whether the controller needs no further round. Each turn asks, so `inout` saves a copy of
    /// the controller.
    package var isCalm: Bool {
        { (controller: inout DirectoryController) in controller.isCalm }(&controller)
    }

    /// Whether this node leads the directory. If so, tells the controller the current term.
    func prepare() -> Bool {
        guard let directory = led else { return false }
        controller.lead(in: directory.term)
        return true
    }

    /// Returns a refusal unless `tablet` is the directory, and this node leads it.
    package func refusalUnlessLed(_ tablet: Tablet) -> Refusal? {
        guard tablet.id == .directory else {
            return Refusal(.invalid, "orders go to the directory, not to tablet \(tablet.id)")
        }
        guard tablet.servesAsLeader else { return tablet.notServing }
        guard isRead(tablet) else {
            loop.wantTurn()
            return Self.directoryMoves
        }
        return nil
    }

    /// Whether the state of tablet 1 on this node proves that a tablet has vanished.
    package func isDeleted(_ tablet: TabletID) -> Bool { controller.state.isDeleted(tablet) }

    /// The content of tablet 1, as far as this node has read it.
    package var state: DirectoryState { controller.state }
}
