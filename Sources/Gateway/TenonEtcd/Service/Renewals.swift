import TenonCore
import TenonEtcdMessages

/// Answers the keep-alives of leases beside the executor, so that no batch delays them.
final class Renewals: Sendable {
    private let service: EtcdService
    private let clock: LeaseClock
    private let tenure: Tenure
    private let state: Locked<(header: EtcdResponseHeader, count: Int)>

    init(_ service: EtcdService, _ clock: LeaseClock, _ tenure: Tenure, memberID: UInt64) {
        (self.service, self.clock, self.tenure) = (service, clock, tenure)
        state = Locked((tenure.head.header(of: memberID), 0))
    }

    /// The number of answered renewals.
    var count: Int { state.withLock { $0.count } }

    /// Takes the revision of a commit.
    func note(revision: Int64) { state.withLock { $0.header.revision = revision } }

    /// Runs until the service stops.
    func run() async {
        for await _ in service.renewalSignals { await answerWaiting() }
        await answerWaiting()
    }

    /// Renews the leases, confirms the tenure once (Rule E1), and answers.
    func answerWaiting() async {
        let waiting = service.takeRenewals()
        guard !waiting.isEmpty else { return }
        let lifetimes = waiting.map { clock.renew($0.id) }
        do {
            try await tenure.confirmOwner()
        } catch {
            for (_, submission) in waiting { submission.caller.fail(EtcdError(reporting: error)) }
            return
        }
        var response = EtcdLeaseKeepAliveResponse()
        response.header = state.withLock { state in
            state.count += waiting.count
            return state.header
        }
        for (renewal, seconds) in zip(waiting, lifetimes) {
            (response.id, response.ttl) = (renewal.id, seconds)
            renewal.submission.caller.send(response)
        }
    }
}
