package import TenonCore

/// Keeps refusals quick while a node has more requests than it can serve (Rule Q1).
///
/// Answers leave at the end of a turn, and the turns of such a node are long. So refusals get a
/// short turn of their own, and the other turns do less work before the node reads its sockets.
package struct Shedding {
    /// The time after a refusal for which the node counts as overloaded.
    private static let memory = TimeSpan.milliseconds(500)

    private var until = Instant.zero
    private var hasUnsentRefusals = false
    private var wasTurnShort = false

    package func isActive(now: Instant) -> Bool { now < until }

    mutating func noteRefusal(now: Instant) {
        until = now + Self.memory
        hasUnsentRefusals = true
    }

    /// Returns whether the turn is short. At least every second turn does its work.
    mutating func beginTurn() -> Bool {
        wasTurnShort = exchange(&hasUnsentRefusals, with: false) && !wasTurnShort
        return wasTurnShort
    }
}
