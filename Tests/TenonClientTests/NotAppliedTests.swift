import TenonCore
import TenonWire
import Testing

@testable import TenonClient
@testable import TenonDispatch

/// A write fails as not applied exactly if nodes have refused all its attempts (Rule S3).
@Suite struct NotAppliedTests {
    /// The fate of the first attempt.
    enum First: CaseIterable {
        case refused, refusedInDoubt, reset, silence, garbage, newCertificates
    }

    /// The state of the cluster or of the caller after the first attempt.
    enum Sequel: Hashable {
        case refusals(Refusal.Reason)
        case split, merge, dropped, hidden, unreachable, cancellation, shutdown

        static let all =
            Refusal.Reason.allCases.map(refusals)
            + [.split, .merge, .dropped, .hidden, .unreachable, .cancellation, .shutdown]

        /// The directory that the nodes send.
        var directory: Directory {
            var directory = Stage.directory()
            (directory.version, directory.logic) = (Timestamp(9), ClusterLogic(.newest))
            switch self {
            case .split:
                directory.tablets[1].generation = Generation.first.next
                directory.tablets.append(directory.tablets[1])
                (directory.tablets[1].upper, directory.tablets[2].lower) = ("t", "t")
                directory.tablets[2].id = TabletID(4)
            case .merge:
                directory.tablets.removeLast()
                (directory.tablets[0].upper, directory.tablets[0].generation) = (nil, Generation(2))
            case .dropped, .hidden:
                (directory.keyspaces, directory.tablets) = ([], [])
                directory.isClipped = self == .hidden
            default: break
            }
            return directory
        }

        func answer(to body: RequestBody) -> Answer {
            switch (body, self) {
            case (.describe, _): .directory(directory)
            case (.write, .refusals(let reason)): .refusal(Refusal(reason, "refused"))
            case (.write, _): .refusal(Refusal(.staleDescriptor, "another tablet"))
            default: .refusal(Refusal(.denied, "no such keyspace"))
            }
        }
    }

    /// A put of the key `z`. Transactions and gateways bring their own sessions.
    private struct Write: Hashable {
        var isForPart: Bool
        var bringsSession: Bool

        static let all = [true, false].flatMap { isForPart in
            [true, false].map { Write(isForPart: isForPart, bringsSession: $0) }
        }

        func call(until deadline: Instant) -> Call {
            let session = Session(
                client: ClientID(high: 1, low: 1), sequence: SequenceNumber(1),
                firstIssue: Timestamp(1), lowWaterMark: SequenceNumber(1))
            return Call(
                work: .write(.put(key: "z", value: "v", condition: .none)),
                route: isForPart ? .part(TabletID(3), .first) : .key(keyspace: "default", "z"),
                deadline: deadline,
                context: bringsSession ? .replacingSession(of: nil, by: session) : nil)
        }
    }

    /// Returns whether the error of a write states the outcome that its attempts allow.
    private func isTrue(_ write: Write, _ first: First, _ sequel: Sequel) throws -> Bool {
        var stage = try Stage()
        try stage.settle()
        let call = write.call(until: stage.now + .seconds(1))
        let id = stage.dispatch.submit(call, token: 1, at: stage.now)
        stage.act()
        try stage.openAll()
        let attempt = try #require(stage.sent.first { $0.id == id })
        switch first {
        case .refused, .refusedInDoubt:
            let refusal = Refusal(.unavailable, "", isOutcomeUnknown: first == .refusedInDoubt)
            try stage.answer(attempt, .refusal(refusal))
        case .reset: stage.lose(attempt.link)
        case .silence: stage.pass(.milliseconds(550))
        case .garbage: try stage.answer(attempt, .done)
        case .newCertificates: stage.dispatch.certificatesChanged(at: stage.now)
        }
        switch sequel {
        case .cancellation: stage.dispatch.cancel([1])
        case .shutdown: stage.dispatch.shutdown()
        case .unreachable: for link in 0..<3 { stage.lose(link) }
        default: break
        }
        stage.act()
        for _ in 0..<60 where stage.ended[id] == nil {
            if sequel != .unreachable { try stage.openAll() }
            for question in stage.sent where first != .silence || question.link != attempt.link {
                try stage.answer(question, sequel.answer(to: question.request.body))
            }
            if stage.ended[id] == nil { stage.pass(.milliseconds(20)) }
        }
        let isUnderWay = stage.sent.contains {
            if case .write = $0.request.body { true } else { false }
        }
        let error = try #require(stage.error(of: id))
        return error.outcome == (first == .refused && !isUnderWay ? .notApplied : .unknown)
    }

    /// Returns the sequels after which some write gets a wrong outcome.
    private func wrongSequels(after first: First) throws -> [Sequel] {
        try Sequel.all.filter { sequel in
            try !Write.all.allSatisfy { try isTrue($0, first, sequel) }
        }
    }

    @Test(arguments: First.allCases)
    func `no later event changes what the first attempt may have done`(first: First) throws {
        let wrong = try wrongSequels(after: first)
        #expect(wrong == [])
    }

    #if PLANTED_FAULTS
        @Test func `the sequels find their planted faults`() async {
            await #expect(processExitsWith: .success) {
                for (fault, first) in [
                    (PlantedFault.silentWriteCountsAsUnsent, First.silence),
                    (.rerouteForgetsAttempts, .reset),
                ] {
                    unsafe plantedFault = fault
                    let wrong = try NotAppliedTests().wrongSequels(after: first)
                    precondition(
                        wrong.contains(.split) && wrong.contains(.merge), "\(fault): \(wrong)")
                }
            }
        }
    #endif
}
