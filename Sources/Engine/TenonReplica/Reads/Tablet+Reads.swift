import TenonCore
import TenonKV
import TenonNodeLoop
import TenonPeerWire
import TenonRaft
import TenonStore
import TenonWaiting
import TenonWire

extension Tablet {
    /// Accepts a read. A heartbeat round or a lease confirms the read (rules C2 and C3), unless the
    /// client accepts the age of this replica's data (Rule S8).
    func read(_ read: consuming PendingRead, now: Instant, into output: inout TabletOutput) {
        if read.staleness != .none, takeStale(read, now: now, into: &output) { return }
        guard problem == nil, raft.role == .leader, !refusesAsWitness else {
            return answer(read.waiter, .refusal(notServing), into: &output)
        }
        if case .cut(let request) = read.question { expect(request, now: now) }
        if let version = read.version, version > machine.lastVersion {
            switch ensureEntry(reaching: version) {
            case .success(let index): read.notBefore = index
            case .failure(let refusal):
                return answer(read.waiter, .refusal(refusal), into: &output)
            }
        }
        reads.gather(read)
    }

    /// Returns an entry after which the state machine has reached `version`: the last entry of the
    /// log, or a new entry.
    ///
    /// The tablet's clock does not show whether the log has such an entry, because the clock can be
    /// ahead of the log.
    private func ensureEntry(reaching version: Timestamp) -> Result<LogIndex, Refusal> {
        let last = raft.lastPosition.index
        guard lastTimestamp(before: last.next) < version else {
            reached(.readAwaitsEntryOnItsWay)
            return .success(last)
        }
        // After a start, a node can lead before it knows the time.
        guard times.agreed != nil else { return .failure(Tablet.clockNotMoved) }
        // The version may come from a node whose time has stopped later. So the bound is not the
        // agreed time, which stands still while it is stopped.
        guard version <= clock.last || version < times.newestAcceptable else {
            return .failure(Tablet.tooFarAhead)
        }
        return moveClock(past: version).map { .success($0) } ?? .failure(Tablet.clockNotMoved)
    }

    private static let tooFarAhead = Refusal(
        .invalid, "the version lies more than 500 ms ahead of the cluster's clock")
    private static let clockNotMoved = Refusal(
        .unavailable, "the tablet's clock cannot be moved to the version at the moment",
        retryAfterMilliseconds: 20)

    /// Proposes an entry with a version above `version`. Every later write of the tablet then has a
    /// higher version, even under another leader (Rule S8).
    ///
    /// - Returns: the index of the entry; nil if no entry can be proposed now.
    private func moveClock(past version: Timestamp) -> LogIndex? {
        guard servesAsLeader else { return nil }
        clock.observe(version)
        return proposeUpkeep(.raiseHistoryFloor(to: machine.historyFloor))
    }

    /// Requests one confirmation from Raft for all reads of this turn. With a lease, Raft confirms
    /// the reads at once.
    ///
    /// - Parameter now: a time after the arrival of the reads (Rule C3).
    func startReads(now: Instant) {
        if let token = reads.issueToken(now: now) { raft.requestRead(token, now: now) }
    }

    /// The cost of the reads that a tablet serves in one turn, in look-ups. The bound is small, so
    /// that the first answers leave early and other work continues (Rule S9).
    private static let lookUpsPerTurn = 128

    /// The number of entries that a walk visits for the cost of a look-up.
    private static let stepsPerLookUp = 64

    /// Serves waiting reads whose entry is applied, up to the bound of a turn.
    func serveReads(into output: inout TabletOutput) {
        var steps: Int { store.scanSteps + reads.watches.visits }
        while reads.hasServable(applied: machine.appliedIndex), !applying.isPaused {
            guard output.lookUps < Tablet.lookUpsPerTurn else { return output.wantsTurn = true }
            guard output.worker?.takesReads != false,
                var read = reads.takeServable(applied: machine.appliedIndex)
            else { return }
            let before = read.isWalk ? steps : nil
            output.lookUps += max(1, read.cost)
            serve(&read, into: &output)
            if let before { output.lookUps += max(0, steps - before) / Tablet.stepsPerLookUp }
        }
    }

    /// Continues a read after a job has loaded its missing blocks.
    func resumeRead(_ number: UInt64, with loaded: LoadedBlocks, into output: inout TabletOutput) {
        guard var read = reads.takeAwaitingBlocks(number) else { return }
        read.waiter.endFetch()
        let blocks = read.blocks ?? PinnedBlocks()
        blocks.add(loaded)
        read.blocks = blocks
        // The age of the data counts until the answer. Only the next turn knows the current time,
        // so that turn serves the read.
        // During a restore, the store can be newer than the state machine.
        // The slices of many reads can resume together, and only a turn bounds their work.
        if read.staleness != .none || applying.isPaused || read.slices != nil {
            return reads.enqueue(read)
        }
        serve(&read, into: &output)
    }

    /// Answers a read, or lets it wait for its client, for a lock or for blocks.
    func serve(_ read: inout PendingRead, into output: inout TabletOutput) {
        guard accepts(rulesVersion: read.waiter.rulesVersion) else {
            return answer(read.waiter, .refusal(.rulesOutdated), into: &output)
        }
        guard !machine.refusesClients else {
            return answer(read.waiter, .refusal(Tablet.beingMerged), into: &output)
        }
        let hasMemory = read.mayLookUp
        if let worker = output.worker, !hasMemory || read.needsLoop {
            return worker.leave(read)
        }
        guard hasMemory else { return hold(read, into: &output) }
        if case .cut(let request) = read.question {
            return serve(request, of: &read, into: &output)
        }
        guard isClearOfLocks(&read) else {
            reached(.readMetLock)
            return reads.awaitLocks(read)
        }
        guard let age = checkAge(of: read, into: &output),
            let found = lookUp(&read, age: age, into: &output)
        else { return }
        if let worker = output.worker {
            return worker.add(found, for: read, encodingInto: &output.replies)
        }
        finish(&read, with: found, frame: nil, into: &output)
    }

    /// Leaves a read to the gate, until the client has read other answers. Releases the blocks that
    /// were loaded for the read.
    func hold(_ read: consuming PendingRead, into output: inout TabletOutput) {
        // A client that reads nothing must not take the turns of its principal's other clients.
        output.replies.leaveWindow(&read.waiter)
        let client = read.waiter.client
        client.uncountLoading(for: &read.waiter)
        read.blocks = nil
        read.slices = nil
        read.notBefore = max(read.notBefore, machine.appliedIndex)
        let wasHeld = exchange(&read.wasHeld, with: true)
        let kept = read
        let routedBy = generation
        let held = HeldRead(kept.waiter, isAgain: wasHeld) { now in
            guard self.agenda.isInTable, self.generation == routedBy, self.problem == nil else {
                return Tablet.changedWhileHeld
            }
            guard kept.deadline >= now else { return Tablet.expiredWhileHeld }
            self.reads.enqueue(kept)
            return nil
        }
        output.replies.hold(held)
    }

    private static let expiredWhileHeld = Refusal(
        .deadlinePassed, "the client read its other answers only after the deadline")

    private static let changedWhileHeld = Refusal(
        .staleDescriptor, "the tablet changed while the client read its other answers")

    /// Returns the answer to a read, or its missing blocks; nil if the read ends by itself.
    private func lookUp(_ read: inout PendingRead, age: ReadAge, into output: inout TabletOutput)
        -> StoreRead<Answer>?
    {
        let blocks = read.blocks ?? noBlocks
        let chosen = read.lockWait?.version
        switch read.question {
        case .get(let key, let at):
            return Tablet.makeAnswer(machine.get(key, at: at ?? chosen, blocks: blocks)) {
                .value($0.value, at: ReadPoint(tablet: self.id, version: $0.at, age: age))
            }
        case .getMany(let keys, let at): return lookUp(keys, at: at ?? chosen, for: &read, age: age)
        case .batch(let body): return lookUpBatch(&read, keysIn: body).map { .ready($0) }
        case .lifetime(let key, let at): return lookUpLifetime(of: key, at: at, blocks, age: age)
        case .watch(let request):
            serve(request, of: read, into: &output)
            return nil
        case .cut: preconditionFailure("the cut \(read.waiter.request) looks up no value")
        case .backup(let request): return lookUp(request, blocks, into: &output)
        case .scan(let request):
            var scan = request.forMachine
            scan.version = scan.version ?? chosen
            return Tablet.makeAnswer(machine.scan(scan, blocks: blocks)) {
                .page(
                    $0.wireItems, next: $0.pageToken,
                    at: ReadPoint(tablet: self.id, version: $0.at, age: age))
            }
        }
    }

    private func lookUp(
        _ request: BackupRequest, _ blocks: PinnedBlocks, into output: inout TabletOutput
    ) -> StoreRead<Answer> {
        do throws(KVError) {
            let request = request.resumed(in: generation)
            // Small stores have small pages, so that simulations meet walks of several pages.
            let found = try machine.backupPage(
                request, blocks: blocks, expiryBytesMax: store.configuration.memtableBytesMax / 16)
            return Tablet.makeAnswer(found) { page in
                var page = request.tying(page, to: generation)
                page.present = max(machine.lastVersion, times.agreed.map(Timestamp.init) ?? .zero)
                if request.subject == .present { page.rulesFloor = machine.rulesFloor }
                return .document(page.encoded())
            }
        } catch {
            rebuild(because: "\(error)", into: &output)
            return .ready(.refusal(notServing))
        }
    }

    private func lookUp(
        _ keys: [Bytes], at version: Timestamp?, for read: inout PendingRead, age: ReadAge
    ) -> StoreRead<Answer> {
        // The keys share a bound for the blocks that the loop decodes. `noBlocks` counts none.
        let blocks = read.blocks ?? PinnedBlocks()
        func point(_ version: Timestamp) -> ReadPoint {
            .init(tablet: id, version: version, age: age)
        }
        // A held read has lost its slices, and could lose them again and again.
        // Stale data would age between the slices, beyond the age that the answer states.
        if keys.count > SlicedRead.keysMax, !read.wasHeld, age == .newest || read.isConfirmed {
            let slices =
                read.slices ?? SlicedRead(pinnedBytesMax: store.configuration.scanPinnedBytesMax)
            read.slices = slices
            read.blocks = blocks
            let found = slices.step(
                keys, at: version, in: machine, blocks: blocks, makePoint: point)
            if let found { return found }
        }
        return Tablet.makeAnswer(machine.getMany(keys, at: version, blocks: blocks)) {
            .values($0.values, at: point($0.at))
        }
    }

    private func lookUpLifetime(
        of key: Bytes, at version: Timestamp?, _ blocks: PinnedBlocks, age: ReadAge
    )
        -> StoreRead<Answer>
    {
        let now = max(machine.lastVersion, times.agreed.map(Timestamp.init) ?? .zero)
        return Tablet.makeAnswer(machine.getWithDue(key, at: version, blocks: blocks)) {
            found, due in
            let left = due.map { max($0, now).wallTime.milliseconds - now.wallTime.milliseconds }
            let point = ReadPoint(tablet: self.id, version: found.at, age: age)
            return .document(
                LifetimeAnswer(found.value, remainingMilliseconds: left, at: point).encoded())
        }
    }

    private static func makeAnswer<Found>(
        _ result: StoreRead<Result<Found, ReadError>>, _ make: (Found) -> Answer
    ) -> StoreRead<Answer> {
        switch result {
        case .ready(.success(let found)): .ready(make(found))
        case .ready(.failure(let error)): .ready(.refusal(Refusal(error)))
        case .needs(let blockRead): .needs(blockRead)
        }
    }

    /// Sends the answer to a read, or starts a job for its missing blocks. Holds a read that has
    /// outgrown its memory.
    ///
    /// - Parameter frame: the encoded answer, if a worker has prepared it.
    func finish(
        _ read: inout PendingRead, with found: StoreRead<Answer>, frame: Range<Int>?,
        into output: inout TabletOutput
    ) {
        switch found {
        case .ready(let result):
            if read.hasCountedBlocks, !read.claimMemory(frame?.count ?? result.valueBytes) {
                return hold(read, into: &output)
            }
            // Audit records never change, so their readers need no old versions.
            if case .scan(let request) = read.question, case .page(_, let next, let point) = result,
                record.keyspace != .audit
            {
                noteServed(
                    request, at: point.version, next: next, to: read.waiter.client.id,
                    into: &output)
            }
            if read.waiter.meter.wantsDetails(of: read.waiter) {
                read.waiter = read.explainedWaiter
            }
            answer(&read, with: result, frame: frame, into: &output)
        case .needs(let blockRead):
            // The pinned blocks count with their size after decompression.
            let bytes = max(read.blocks?.bytes ?? 0, read.slices?.bytes ?? 0) + blockRead.bytes
            guard read.claimMemory(bytes) else { return hold(read, into: &output) }
            read.countMemory(bytes)
            read.waiter.beginFetch()
            let number = reads.awaitBlocks(read)
            output.jobs.append(
                (.blocksForRead(number), .read, BackgroundJob.loading(blockRead)))
        }
    }
}
