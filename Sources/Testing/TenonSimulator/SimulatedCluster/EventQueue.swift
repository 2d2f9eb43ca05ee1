internal import TenonCore

/// The future events of a simulation, in the order of their time. Events of the same time keep the
/// order in which they were added.
///
/// The queue is a binary heap of plain numbers, and the actions are in a separate array. Heap moves
/// therefore change no reference counts. A simulation spends a tenth of its time in this queue.
struct EventQueue {
    private struct Event: HeapElement {
        let due: UInt64
        let order: UInt64
        let slot: Int

        func precedes(_ other: Event) -> Bool {
            due != other.due ? due < other.due : order < other.order
        }
    }

    private var heap = Heap<Event>()
    private var tasks: [Action?] = []
    private var freeSlots: [Int] = []
    private var nextOrder: UInt64 = 0

    /// An event's action with its owner.
    struct Action {
        /// The process that owns the event. If this process has ended, the simulation skips the
        /// event. Nil if no process owns the event.
        let owner: SimulatedProcess?
        let action: () -> Void
    }

    /// The time of the next event; nil if the queue is empty.
    var nextDue: Instant? { heap.first.map { Instant(nanoseconds: $0.due) } }

    /// Adds an event.
    ///
    /// - Complexity: O(log n).
    mutating func enter(
        at due: Instant, for owner: SimulatedProcess? = nil, _ action: @escaping () -> Void
    ) {
        let entry = Action(owner: owner, action: action)
        let slot: Int
        if let free = freeSlots.popLast() {
            slot = free
            tasks[slot] = entry
        } else {
            slot = tasks.count
            tasks.append(entry)
        }
        heap.insert(Event(due: due.nanoseconds, order: nextOrder, slot: slot))
        nextOrder += 1
    }

    /// Removes the next event.
    ///
    /// - Complexity: O(log n).
    mutating func removeFirst() -> Action {
        let first = heap.removeFirst()
        guard let task = tasks[first.slot].take() else {
            preconditionFailure("slot \(first.slot) holds no task")
        }
        freeSlots.append(first.slot)
        return task
    }
}
