package import TenonCore
internal import TenonWire

extension Dispatch {
    /// Handles deadlines, ends of pauses, and silent links.
    ///
    /// One pass over all slots serves all calls, so a call needs no timer of its own.
    /// - Complexity: O(links) while the calls only wait for answers; O(slots) if one can be due.
    package mutating func wake(at now: Instant) {
        excuseLinks(at: now)
        nextWake = .distantFuture
        continueRollCall(at: now)
        let hadNewLeaders = hasNewLeaders
        hasNewLeaders = false
        // The visit can add links.
        let known = links.indices
        if census.nextVisit <= now || pending.capacity <= Dispatch.slotsAlwaysVisited {
            visitCalls(hadNewLeaders, at: now)
        } else {
            wakeNoLater(than: census.nextVisit)
        }
        let owesAnswers = known.map { census.awaitsAnswer(on: $0) }
        for link in owesAnswers.indices {
            watch(link, owesAnswers: owesAnswers[link], at: now)
            if links[link].isTunnel, !owesAnswers[link] { closeIfNeedless(tunnel: link) }
        }
        let isWatching =
            owesAnswers.contains(true) || links.contains { $0.isOpening || $0.watch.isPinged }
        if isWatching { wakeNoLater(than: now + Dispatch.watchInterval) }
        watchedAt = isWatching ? now : nil
        refreshDirectory(at: now)
        // Each pass visits all slots. If there are many, passes keep a minimum distance.
        if pending.capacity > Dispatch.slotsBeforeWakeDistance {
            nextWake = max(nextWake, now + Dispatch.wakeDistance)
        }
    }

    /// Takes the number of written bytes that the other host has not confirmed.
    package mutating func socketHolds(_ bytes: Int, on link: Int, at now: Instant) {
        links[link].watch.holds(bytes: bytes, at: now)
    }

    /// Gives silent nodes more time if this wake is late, because the client could not read their
    /// answers.
    private mutating func excuseLinks(at now: Instant) {
        guard let watchedAt, now >= watchedAt + Dispatch.watchInterval * 2 else { return }
        for link in links.indices { links[link].watch.excuse(at: now) }
    }

    private mutating func visitCalls(_ hadNewLeaders: Bool, at now: Instant) {
        census.beginVisit()
        for slot in 0..<pending.capacity where pending.isUsed(slot) {
            wake(slot, hadNewLeaders, at: now)
            guard pending.isUsed(slot) else { continue }
            census.note(due: pending[slot].call.deadline)
            census.note(pending[slot].stage)
        }
    }

    private mutating func wake(_ slot: Int, _ hadNewLeaders: Bool, at now: Instant) {
        if pending[slot].call.deadline <= now {
            let error = replacement(ending: pending[slot].call) ?? expiry(of: pending[slot])
            complete(slot, .failure(error))
            return
        }
        wakeNoLater(than: pending[slot].call.deadline)
        switch pending[slot].stage {
        case .pausing(let until) where until <= now:
            // Another answer that does not fit would only delay the requests that hold the memory.
            guard claimDroppedBytes(of: slot) else {
                return pause(slot, for: .milliseconds(20), at: now)
            }
            route(slot, at: now)
        case .pausing(let until): wakeNoLater(than: until)
        case .unrouted: route(slot, at: now)
        case .leaderless(let tabletIndex):
            let scout = routes.nextScout(at: tabletIndex)
            if hadNewLeaders || scout <= now {
                route(slot, at: now)
            } else {
                wakeNoLater(than: scout)
            }
        case .queued, .sent: break
        }
    }

    private func expiry(of call: PendingCall) -> CallError {
        call.stage == .unrouted
            ? CallError(.unavailable, .notApplied, reachingNobody)
            : call.attempts.expired(isUnderWay: call.isSent)
    }

    private mutating func watch(_ link: Int, owesAnswers: Bool, at now: Instant) {
        switch links[link].checkSilence(
            owesAnswers: owesAnswers, at: now, bound: settings.silenceBound,
            usesTLS: settings.usesTLS)
        {
        case .none: break
        case .bypass: bypass(link, at: now)
        case .ping: ping(link, at: now)
        case .suspect:
            if links[link].isOpening, !links[link].isTunnel { reach(links[link].node, at: now) }
            chooseLink(of: links[link].node)
            if !links.contains(where: { $0.node == links[link].node && $0.isAnswering }),
                let node = links[link].node
            {
                routes.forget(leader: node)
                testNeighbours(of: node, at: now)
            }
            moveCalls(from: link, at: now)
            doubtDirectory(at: now)
        case .reclaim:
            let hasChoice = links.contains {
                $0.isChosen && $0.isUsable(at: now) && !$0.isDoubtful
            }
            if hasChoice { moveCalls(from: link, keepsCallsToNode: true, at: now) }
        case .abandon: hangUp(link, "it does not answer", at: now)
        }
    }
}
