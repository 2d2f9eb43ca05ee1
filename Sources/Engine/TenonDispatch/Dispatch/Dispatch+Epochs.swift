internal import TenonCore
internal import TenonWire

/// The client follows the newest epoch that any of its endpoints knows (Rule C14).
extension Dispatch {
    /// Takes the epoch of a node that has just welcomed the client on `link`.
    mutating func follow(_ welcomed: Epoch, on link: Int, at now: Instant) {
        let others = links.indices.filter { $0 != link && links[$0].state == .ready }
        if exchange(&epoch, with: welcomed) < welcomed, !isPlanted(.endedEpochKept) {
            if routes.outdate(before: epoch) { nextRefresh = now }
            let problem = "its epoch was ended by a recovery (now \(epoch))"
            for old in others { hangUp(old, problem, at: now) }
            wakeNoLater(than: nextRefresh)
        }
        guard others.isEmpty, settings.asksAllEndpoints, !rollCall.isUnderWay,
            !isPlanted(.firstWelcomeTrusted)
        else { return }
        // A failure from before this welcome says nothing: the client itself may have been cut off.
        for given in links.indices where links[given].isGiven { links[given].endPause() }
        askEndpoints(at: now)
        rollCall.begin(among: links, at: now)
    }

    /// Connects to each of the program's endpoints that has no connection, to learn its epoch.
    mutating func askEndpoints(at now: Instant) {
        guard settings.asksAllEndpoints else { return }
        for link in links.indices where links[link].isGiven { open(link, at: now) }
    }

    /// Holds a call back while the roll call lasts. Returns false if the roll call is over.
    mutating func awaitRollCall(_ slot: Int, at now: Instant) -> Bool {
        if case .caller = pending[slot].owner { rollCall.hurry(for: pending[slot].call.deadline) }
        guard continueRollCall(at: now) else { return false }
        move(slot, to: .unrouted)
        return true
    }

    /// Ends the roll call if no endpoint has time left. Returns whether the roll call goes on.
    @discardableResult
    mutating func continueRollCall(at now: Instant) -> Bool {
        guard rollCall.isUnderWay else { return false }
        if let end = rollCall.remainingWait(among: links, bound: settings.silenceBound, at: now) {
            wakeNoLater(than: end)
            return true
        }
        // The next wake routes the held calls. The first of them must not try a silent endpoint.
        nextWake = .zero
        let turns = (1...links.count).map { (cursor + $0) % links.count }
        if let next = turns.first(where: { links[$0].isAnswering }) {
            cursor = next + links.count - 1
        }
        return false
    }
}
