internal import NIOCore
import TenonCore
import TenonWire

/// Starts and ends the faults that a test or drill requests from this node.
///
/// `@unchecked Sendable`: only the driver's event loop uses this object. Other threads read the
/// state of disk and clock, which have their own locks.
final class NodeFaults: @unchecked Sendable {
    /// The part of the node that a fault affects. Each part has at most one fault at a time.
    private enum Matter: Hashable {
        case link(NodeID)
        case clients
        case disk
        case clock
    }

    /// A current fault: the number of its request, and the timer that ends the fault.
    private struct Ending {
        let number: UInt64
        let task: Scheduled<Void>?
    }

    /// The permanent one-way delay to each node, in milliseconds. So nodes on one machine can
    /// behave as if they were in different cities.
    private let distances: [NodeID: UInt32]
    private let disk: DiskSwitches
    private let clock: FaultyClock<SystemClock>
    private var inForce: [Matter: Ending] = [:]
    private var linkFaults: [NodeID: LinkDisorder] = [:]
    private var ordersTaken: UInt64 = 0
    var clientCut = ClientCut()
    /// Runs when the fault of a link begins, changes or ends.
    var linksChanged: () -> Void = {}

    /// - Parameter distances: the one-way delay to each node, in milliseconds.
    init(
        disk: DiskSwitches, clock: FaultyClock<SystemClock>, distances: [NodeID: UInt32] = [:]
    ) {
        self.distances = distances
        self.disk = disk
        self.clock = clock
    }

    var count: Int { inForce.count }

    /// Returns the fault of the link to `node`, with the permanent delay added. A fault for this
    /// node has precedence over a fault for all nodes.
    func fault(ofLinkTo node: NodeID) -> LinkDisorder? {
        let ordered = linkFaults[node] ?? linkFaults[NodeID(0)]
        guard let distance = distances[node] else { return ordered }
        var fault = ordered ?? LinkDisorder(peer: node)
        fault.delayMilliseconds += distance
        return fault
    }

    /// Starts a fault, which replaces an earlier fault of the same part.
    func take(_ order: FaultOrder, on loop: any EventLoop) {
        loop.preconditionInEventLoop()
        let matter = NodeFaults.matter(of: order.fault)
        inForce[matter]?.task?.cancel()
        ordersTaken += 1
        let number = ordersTaken
        let task =
            order.milliseconds == 0
            ? nil
            : loop.scheduleTask(in: .milliseconds(Int64(order.milliseconds))) {
                if self.inForce[matter]?.number == number { self.end(matter) }
            }
        inForce[matter] = Ending(number: number, task: task)
        begin(order.fault)
    }

    /// Ends all faults.
    func clear() {
        for (matter, ending) in inForce {
            ending.task?.cancel()
            end(matter)
        }
    }

    private static func matter(of fault: FaultOrder.Fault) -> Matter {
        switch fault {
        case .link(let link): .link(link.peer)
        case .clientsCut: .clients
        case .disk: .disk
        case .clock: .clock
        }
    }

    private func begin(_ fault: FaultOrder.Fault) {
        switch fault {
        case .link(let link):
            linkFaults[link.peer] = link
            linksChanged()
        case .clientsCut: clientCut.isActive = true
        case .disk(let fault): disk.fault = fault
        case .clock(let fault): clock.fault = fault
        }
    }

    private func end(_ matter: Matter) {
        inForce[matter] = nil
        switch matter {
        case .link(let peer):
            linkFaults[peer] = nil
            linksChanged()
        case .clients: clientCut.isActive = false
        case .disk: disk.fault = nil
        case .clock: clock.fault = nil
        }
    }
}
