package import TenonChecker
package import TenonCore
package import TenonWire

/// The load of a simulated cluster. A workload chooses the requests of its clients, and checks the
/// answers.
///
/// The simulation owns the clients and the clock. A workload returns the next call of a client, and
/// records the result of each call. The seed in ``WorkloadParameters`` decides every choice, and a
/// workload never reads the state of a node.
///
/// Each client has at most one call under way. To repeat the write of another client, a workload
/// returns the same request body again, because the body contains the session (Rule S3).
///
/// To add a workload, add a file to `Workloads/` and a line to ``WorkloadCatalogue``.
package protocol Workload: AnyObject {
    /// The number of clients, which call in parallel. Constant.
    var clientCount: Int { get }

    /// Returns the next call of the client at index `place`, which has no call under way.
    ///
    /// During the load, nil means a pause. The simulation asks again after the pause.
    ///
    /// After the load (``WorkloadMoment/isClosing``), all faults are healed, and the workload may
    /// read the keys that it wants to check. Nil then means that the client has no more calls.
    func next(for client: SimulatedClient, at place: Int, _ moment: WorkloadMoment)
        -> WorkloadCall?

    /// Receives the result of the last call of the client at index `place`.
    func ended(
        _ call: WorkloadCall, at place: Int, sentAt: Instant, _ result: CallResult,
        _ moment: WorkloadMoment)

    /// All operations as the clients saw them, for the checks after the run and for history files.
    /// These checks know only single tablets, so other workloads leave the history empty.
    var history: [HistoryOperation] { get }

    /// Returns the violations that the workload has found; empty if there are none. The simulation
    /// calls this function once, after the run.
    ///
    /// - Parameter sections: the borders that have divided rooms; none without
    ///   ``WorkloadParameters/hasInnerCuts``.
    func failures(in sections: KeySections) -> [CheckFailure]
}

extension Workload {
    package var history: [HistoryOperation] { [] }
}

/// The state of the simulation when it calls a ``Workload``.
package struct WorkloadMoment: Sendable {
    package var now: Instant
    package var wallTime: WallTime
    /// Whether the load is over; see ``Workload/next(for:at:_:)``.
    package var isClosing: Bool
    /// The number of starts of all nodes until now.
    package var startCount = 0
    /// The latest time of a clock that an operator has accepted; zero if there is none.
    package var acceptedTime = Timestamp.zero
}

/// A request that a workload gives to one of its clients.
package struct WorkloadCall: Sendable {
    package var body: RequestBody
    package var tablet: TabletID
    package var timeout: TimeSpan
    /// The index of the node to ask first, modulo the number of nodes. Nil stands for the node that
    /// the client asked last.
    package var rank: Int?
    /// The generation of ``tablet`` for which a body was made. The call fails if the tablet has
    /// changed. Nil routes the call by its first key.
    package var generation: Generation?

    package init(
        _ body: RequestBody, tablet: TabletID, timeout: TimeSpan = .seconds(4), rank: Int? = nil
    ) {
        self.body = body
        self.tablet = tablet
        self.timeout = timeout
        self.rank = rank
    }
}

/// The inputs of a workload.
package struct WorkloadParameters: Sendable {
    /// The seed of every random choice of the workload.
    package var seed: UInt64
    /// The data tablets that the workload uses, in key order, each with its lower bound.
    package var tablets: [(id: TabletID, lower: Bytes)]
    /// The longest pause between two pages of a scan.
    package var pagePauseMax = TimeSpan.zero
    var agingSize = AgingSize()
    /// Whether a border can lie inside a ``KeyRoom``.
    var hasInnerCuts = false

    /// Returns the tablet that holds `key`. The result is correct only if ``tablets`` contains that
    /// tablet.
    package func tablet(holding key: Bytes) -> TabletID {
        let place = tablets.lastIndex { $0.lower <= key } ?? 0
        return tablets[place].id
    }
}

/// A property that a run checks. The name appears in reports.
///
/// A struct and not an enum, so that each check can be declared beside its code.
package struct Check: Hashable, Sendable, CustomStringConvertible {
    package let name: String
    package init(_ name: String) { self.name = name }
    package var description: String { name }
}

/// The failure of a check.
package struct CheckFailure: Error, Hashable, Sendable, CustomStringConvertible {
    package var check: Check
    /// The violation, with the expected and the actual state.
    package var message: String

    package init(_ check: Check, _ message: String) {
        self.check = check
        self.message = message
    }

    package var description: String { "\(check): \(message)" }
}
