package import TenonChecker
package import TenonCore
internal import TenonWire

/// The operations of one kind of workload, as a value. A script draws the next operation from a
/// seed, and receives the result of each operation. ``ScriptedWorkload`` sends the requests,
/// records the history, follows the pages of scans, and checks the history.
///
/// All keys belong to rooms (``KeyRoom``), so the tablet of each key is known, and workloads never
/// share a key. All values are unique (``ValueMaker``), so each value identifies its write.
package protocol WorkloadScript {
    /// The name of the workload in scenarios, keys and messages.
    static var name: String { get }
    static var clientCount: Int { get }

    init(rooms: [KeyRoom], seed: UInt64)

    /// Returns the next operation of the client at index `place`; nil for a pause.
    mutating func next(at place: Int) -> ScriptStep?

    /// Returns the next operation after the load; nil at the end. All faults are healed, and no
    /// other client has a call under way. Every operation must succeed.
    mutating func closingStep() -> ScriptStep?

    /// Receives the result of an operation.
    mutating func ended(_ operation: HistoryOperation, at place: Int)

    /// Returns violations of the script's own rules. ``HistoryChecks`` checks the rules that all
    /// histories must keep.
    func failures(in history: [HistoryOperation]) -> [CheckFailure]
}

extension WorkloadScript {
    package mutating func closingStep() -> ScriptStep? { nil }
    package mutating func ended(_ operation: HistoryOperation, at place: Int) {}
    package func failures(in history: [HistoryOperation]) -> [CheckFailure] { [] }
}

/// One operation of a script.
package struct ScriptStep: Sendable {
    package var action: HistoryOperation.Action
    package var room: KeyRoom
    /// The version to read at; nil for the newest.
    package var asOf: Timestamp?

    package init(
        _ action: HistoryOperation.Action, in room: KeyRoom, asOf: Timestamp? = nil
    ) {
        self.action = action
        self.room = room
        self.asOf = asOf
    }
}

/// A workload that runs a ``WorkloadScript``.
package final class ScriptedWorkload<Script: WorkloadScript>: Workload {
    private var script: Script
    private let rooms: [KeyRoom]
    private let hasInnerCuts: Bool
    package private(set) var history: [HistoryOperation] = []
    /// The operation under way of each client, by the index of the client.
    private var pending: [CallUnderWay?]
    /// Failures of calls that had to succeed.
    private var unanswered: [CheckFailure] = []
    private let pagePauseMax: TimeSpan
    private var generator: SeededGenerator

    private struct CallUnderWay {
        var operation: HistoryOperation
        var room: KeyRoom
        /// The request of the whole scan, if this call reads its second or a later page.
        var scan: ScanRequest?
        var isClosing = false
        /// The earliest time of the call. A client may pause between the pages of a scan.
        var notBefore = Instant.zero
        /// The number of node starts when the first page of the scan arrived.
        var startCount = 0
    }

    package init(_ parameters: WorkloadParameters) {
        rooms = KeyRoom.rooms(of: Script.name, in: parameters)
        hasInnerCuts = parameters.hasInnerCuts
        script = Script(rooms: rooms, seed: parameters.seed)
        generator = SeededGenerator(seed: parameters.seed ^ 0x9A71_E0CE)
        pending = Array(repeating: nil, count: Script.clientCount)
        pagePauseMax = parameters.pagePauseMax
    }

    package var clientCount: Int { Script.clientCount }

    // MARK: Workload

    package func next(
        for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment
    ) -> WorkloadCall? {
        if let page = pending[place] {
            // The previous page returned a token, so the scan continues.
            if moment.now < page.notBefore, !moment.isClosing { return nil }
            return call(page, client)
        }
        // Only the client that finishes last continues here. The other clients have ended.
        if moment.isClosing, pending.contains(where: { $0 != nil }) { return nil }
        guard let step = moment.isClosing ? script.closingStep() : script.next(at: place) else {
            return nil
        }
        let underWay = CallUnderWay(
            operation: HistoryOperation(step.action, by: place, at: moment.now, asOf: step.asOf),
            room: step.room, isClosing: moment.isClosing)
        pending[place] = underWay
        return call(underWay, client)
    }

    package func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment
    ) {
        guard var underWay = pending[place].take() else {
            preconditionFailure("client \(place) has no call that could end")
        }
        let asked = underWay.operation.action
        underWay.operation.sentAt = sentAt
        underWay.operation.note(result, now: moment.now)
        history.append(underWay.operation)
        script.ended(underWay.operation, at: place)
        if underWay.isClosing { checkLiveness(underWay, result) }
        if pagePauseMax > .zero { checkPage(underWay, result, moment) }
        if case .answer(.page(_, let next?, _)) = result {
            follow(underWay, next, at: place, moment)
        }
        if hasInnerCuts, pending[place] == nil, let rest = underWay.operation.unanswered(of: asked)
        {
            // The next tablet answers the rest as a read of its own.
            underWay.scan = nil
            underWay.operation = HistoryOperation(rest, by: place, at: moment.now)
            pending[place] = underWay
        }
    }

    package func failures(in sections: KeySections) -> [CheckFailure] {
        unanswered + HistoryChecks.failures(of: history, workload: Script.name, in: sections)
            + script.failures(in: history)
    }

    // MARK: calls

    private func call(_ underWay: CallUnderWay, _ client: SimulatedClient) -> WorkloadCall {
        let body =
            underWay.scan.map { RequestBody.scan($0) }
            ?? underWay.operation.action.body(for: client, asOf: underWay.operation.asOf)
        return WorkloadCall(
            body, tablet: underWay.room.tablet,
            timeout: underWay.isClosing ? Simulation.livenessBound : patience())
    }

    /// Returns the timeout of a call. One call in six has a timeout so short that the client often
    /// misses the answer.
    private func patience() -> TimeSpan {
        guard generator.below(6) == 0 else { return .seconds(4) }
        return .microseconds(500 + Int(generator.below(20_000)))
    }

    /// Stores the next page of a scan as the client's next call, unless the page is in another
    /// tablet.
    private func follow(
        _ page: CallUnderWay, _ next: Bytes, at place: Int, _ moment: WorkloadMoment
    ) {
        guard case .scan(let from, let to, let limit, let isReverse) = page.operation.action,
            let rest = page.operation.unanswered(of: page.operation.action),
            let version = decoded("a page token", { try PageToken(next) }).version
        else { return }
        var following = page
        if page.scan == nil { following.startCount = moment.startCount }
        following.scan = ScanRequest(
            from: page.scan?.from ?? from, to: page.scan?.to ?? to,
            limit: limit ?? Limits.scanItemsMax, isReversed: isReverse,
            at: page.operation.asOf, page: next)
        following.operation = HistoryOperation(
            rest, by: place, at: page.operation.sentAt, asOf: version)
        if pagePauseMax > .zero {
            following.notBefore =
                moment.now + TimeSpan(nanoseconds: generator.below(pagePauseMax.nanoseconds))
        }
        pending[place] = following
    }

    /// Checks that a scan can continue at its version, however long its client paused (Rule S4).
    /// Replicas store the versions of scans only in memory, so a scan may fail after two starts of
    /// nodes.
    private func checkPage(
        _ underWay: CallUnderWay, _ result: CallResult, _ moment: WorkloadMoment
    ) {
        guard underWay.scan?.page != nil, case .notApplied(let refusal?) = result,
            refusal.reason == .historyGone, moment.startCount - underWay.startCount < 2
        else { return }
        // A hold lasts for at most an hour of the cluster's time, so an accepted jump can end the
        // hold. The simulator's accepted jumps are an hour or more, and a run lasts for much less.
        // So a distance of half an hour means that the scan began before such a jump.
        let jumpedOver = moment.acceptedTime.earlier(by: .seconds(1_800))
        if let version = underWay.operation.asOf, version < jumpedOver { return }
        unanswered.append(
            CheckFailure(
                .scanGoesOn,
                "\(Script.name): \(underWay.operation.action) was refused: \(refusal.message)"))
    }

    private func checkLiveness(_ underWay: CallUnderWay, _ result: CallResult) {
        guard underWay.operation.result != .ok, !result.isTooLarge else { return }
        unanswered.append(
            CheckFailure(
                .liveness,
                "\(Script.name): \(underWay.operation.action) did not succeed within "
                    + "\(Simulation.livenessBound.wholeMilliseconds) ms of the end of all faults: "
                    + "\(result)"))
    }
}

extension HistoryOperation {
    /// Returns the part of the read `asked` that this answer lacks; nil if there is none.
    fileprivate func unanswered(of asked: Action) -> Action? {
        switch asked {
        case .getMany(let keys) where result == .ok && values.count < keys.count:
            .getMany(keys: Array(keys.dropFirst(values.count)))
        case .scan(let from, let to, let limit, let isReverse):
            rest.map {
                .scan(
                    from: isReverse ? from : $0, to: isReverse ? $0 : to, limit: limit,
                    isReverse: isReverse)
            }
        default: nil
        }
    }
}

extension CallResult {
    /// Whether the node refused because the answer would be too long. This limit is not a failure.
    fileprivate var isTooLarge: Bool {
        if case .notApplied(let refusal) = self { refusal?.reason == .tooLarge } else { false }
    }
}
