internal import NIOCore

/// The links that still use this node's previous certificate.
///
/// A renewal revokes that certificate when the node has answered, so the answer waits for them.
///
/// `@unchecked Sendable`: only the node's event loop uses the variables.
final class OutdatedLinks: @unchecked Sendable {
    /// The longest wait, within a client's usual timeout. Silent and older peers move no link.
    private static let waitMax = TimeAmount.seconds(3)

    private var links: Set<ObjectIdentifier> = []
    /// A repeated request does not prolong the wait.
    private var deadline = NIODeadline.distantPast
    private var waiting: (action: () -> Void, timer: Scheduled<Void>)?

    func insert(_ link: any SecuredConnection) {
        links.insert(ObjectIdentifier(link))
        deadline = .now() + Self.waitMax
    }

    func remove(_ link: any SecuredConnection) {
        if links.remove(ObjectIdentifier(link)) != nil, links.isEmpty { endWait() }
    }

    /// Runs `action` when no link is left, at the deadline, or when another action begins to wait.
    func whenGone(on loop: any EventLoop, _ action: @escaping () -> Void) {
        endWait()
        guard !links.isEmpty else { return action() }
        waiting = (action, loop.scheduleTask(deadline: deadline) { self.endWait() })
    }

    private func endWait() {
        guard let (action, timer) = waiting.take() else { return }
        timer.cancel()
        action()
    }
}
