internal import TenonCore

/// Removes combinations of faults that no cluster could survive.
extension FaultSchedule {
    /// The shortest time between two faults that must not meet, in milliseconds.
    private static let apart = 2_000

    /// The schedule without combinations that are too severe:
    ///
    /// - After a crash, a misdirected write looks like a torn tail (Rule L2). Ordinary faults
    ///   therefore keep a distance from misdirected writes.
    /// - An old data folder may return only while other nodes remember the newer folder (Rule I2).
    ///   A single other node may lose its folder meanwhile, if no further fault is near.
    func survivable() -> FaultSchedule {
        let delicate = separated(events.filter(\.fault.isDelicate))
        return FaultSchedule(
            events.filter { event in
                event.fault.isDelicate
                    ? delicate.contains(event)
                    : !delicate.contains { FaultSchedule.areNear($0, event) }
            })
    }

    /// Whether no other fault is near this fault.
    func isAlone(_ event: Event) -> Bool {
        !events.contains { $0 != event && FaultSchedule.areNear($0, event) }
    }

    /// Selects the delicate faults that may stay. Of two faults that must not meet, the earlier
    /// fault stays.
    private func separated(_ delicate: [Event]) -> [Event] {
        var kept: [Event] = []
        for event in delicate {
            let near = kept.filter { FaultSchedule.areNear($0, event) }
            let isKept =
                if event.fault.isRollBack {
                    near.isEmpty || near.count == 1 && event.fault.mayMeet(near[0].fault)
                } else {
                    near.filter(\.fault.isRollBack).allSatisfy { other in
                        // The only fault near `other` may be `other` itself.
                        other.fault.mayMeet(event.fault)
                            && kept.count { FaultSchedule.areNear($0, other) } == 1
                    }
                }
            if isKept { kept.append(event) }
        }
        return kept
    }

    private static func areNear(_ one: Event, _ other: Event) -> Bool {
        one.beginsAt < other.endsAt + apart && other.beginsAt < one.endsAt + apart
    }
}

extension Fault {
    /// Whether ordinary faults must keep a distance from this fault.
    fileprivate var isDelicate: Bool {
        switch self {
        case .rollBack, .wipe: true
        // If all nodes restart, no node remembers the time from before the step.
        case .clockShift(.nodes(let nodes), _, _): nodes.count > 1
        case .disk(_, let fault): if case .misdirect = fault.kind { true } else { false }
        default: false
        }
    }

    fileprivate var isRollBack: Bool {
        if case .rollBack = self { true } else { false }
    }

    /// Whether `other` may be near this fault. This is true only if this fault is a `rollBack`, and
    /// `other` wipes a single other node.
    fileprivate func mayMeet(_ other: Fault) -> Bool {
        guard case .rollBack(.nodes(let rolled)) = self, case .wipe(.nodes(let wiped)) = other
        else { return false }
        return wiped.count == 1 && wiped != rolled
    }
}
