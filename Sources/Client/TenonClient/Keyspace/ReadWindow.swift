internal import TenonCore
package import TenonWire

/// The number of pages that the tasks of a backup or a verification have under way together.
///
/// Nodes do not pace their answers. Pages beyond the capacity of a line wait in its buffer, and the
/// heartbeats of nodes behind them. So the window grows with each timely answer, and a large answer
/// that is late halves it.
package final class ReadWindow: Sendable {
    private struct State {
        var width = 2
        var underWay = 0
        /// The number of times that the window was halved.
        var halvings = 0
        var waiters: [CheckedContinuation<Int, Never>] = []
        /// The fastest answer of each group of nodes, which differ in distance.
        var fastest: [[NodeID?]: Duration] = [:]
    }

    /// The largest number of requests under way.
    package static let widthMax = 32
    /// The time that an answer may take longer than the fastest one.
    private static let queueingMax = Duration.milliseconds(150)
    /// The size below which an answer does not fill a line, in bytes.
    private static let smallBytes = 16 << 10

    private let state = Locked(State())

    /// Creates a window without a measurement.
    package init() {}

    /// The number of requests that may be under way.
    package var width: Int { state.withLock { $0.width } }
    /// The number of tasks that wait for a place.
    package var waiting: Int { state.withLock { $0.waiters.count } }

    /// Runs `request` as soon as the window has a place. `bytes` returns the size of its answer.
    package func read<Page>(
        from tablet: TabletDescriptor?, bytes: (Page) -> Int, _ request: () async throws -> Page
    ) async throws -> Page {
        let ticket = await enter()
        defer { leave() }
        let start = ContinuousClock.now
        let page = try await request()
        note(ticket, bytes: bytes(page), from: tablet, after: start.duration(to: .now))
        return page
    }

    /// Waits for a place, in the order of the calls. Returns the ticket for
    /// ``note(_:bytes:from:after:)``.
    package func enter() async -> Int {
        await withCheckedContinuation { waiter in
            state.withLock { $0.waiters.append(waiter) }
            admit()
        }
    }

    /// Gives a place back.
    package func leave() {
        state.withLock { $0.underWay -= 1 }
        admit()
    }

    /// Adapts the width to an answer, before its task leaves.
    package func note(
        _ ticket: Int, bytes: Int, from tablet: TabletDescriptor?, after time: Duration
    ) {
        let nodes: [NodeID?] = [tablet?.leader] + (tablet?.voters.map(\.node) ?? [])
        state.withLock { state in
            let fastest = min(state.fastest[nodes] ?? time, time)
            state.fastest[nodes] = fastest
            // One queue delays all requests under way, so only later requests count again.
            guard ticket == state.halvings else { return }
            if time <= fastest + Self.queueingMax {
                if state.underWay >= state.width {
                    state.width = min(state.width + 1, Self.widthMax)
                }
            } else if bytes >= Self.smallBytes {
                (state.width, state.halvings) = (max(1, state.width / 2), state.halvings + 1)
            }
        }
    }

    private func admit() {
        let (admitted, ticket) = state.withLock { state in
            let admitted = Array(state.waiters.prefix(max(0, state.width - state.underWay)))
            state.waiters.removeFirst(admitted.count)
            state.underWay += admitted.count
            return (admitted, state.halvings)
        }
        for waiter in admitted { waiter.resume(returning: ticket) }
    }
}
