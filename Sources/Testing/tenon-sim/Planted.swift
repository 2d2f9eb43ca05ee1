#if PLANTED_FAULTS
    import ArgumentParser
    import FoundationEssentials
    import TenonCore
    import TenonSimulator

    struct Planted: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Plant each fault into the engine and count the seeds until a check sees it.",
            discussion: """
                Every fault runs with the scenario that reaches it best, over disjoint ranges of \
                seeds; the median of the ranges is printed. A fault that no check sees is a \
                failure: then a check is blind, or the scenario does not come there.

                EXAMPLES
                  tenon-sim planted --jobs 2
                  tenon-sim planted --only voteNotPersisted --ranges 1 --seeds-max 200
                  tenon-sim planted --ranges 1 --known Tests/PlantedSeeds.json
                  tenon-sim planted --no-search --known Tests/PlantedSeeds.json
                """)

        @Option(help: "Seeds that a fault may need.")
        var seedsMax: UInt64 = 2_000

        @Option(help: "Disjoint ranges of seeds for each fault.")
        var ranges = 3

        @Option(help: "Child processes that run seeds.")
        var jobs = 1

        @Option(help: "Only these faults.")
        var only: [String] = []

        @Option(
            help: """
                Run the seeds of this file first: they saw the faults last time. New ones are \
                written to it.
                """)
        var known: String?

        @Flag(help: "Run only the seeds of --known, and leave that file unchanged.")
        var noSearch = false

        @Option(help: "This scenario for all of them, in place of each one's own.")
        var scenario: String?

        @Flag(help: "Only list the faults.")
        var list = false

        @Flag(help: "Print the result as JSON.")
        var json = false

        private var faults: [PlantedFault] {
            PlantedFault.allCases.filter {
                only.isEmpty ? !$0.isForDrills && !$0.isForTests : only.contains("\($0)")
            }
        }

        func validate() throws {
            guard (1...64).contains(jobs) else { throw ValidationError("--jobs: 1 to 64") }
            guard ranges > 0, seedsMax > 0 else { throw ValidationError("nothing to run") }
            if noSearch, known == nil { throw ValidationError("--no-search needs --known FILE") }
            if let name = only.first(where: { PlantedFault(name: $0) == nil }) {
                throw ValidationError("--only: there is no fault \(name)")
            }
        }

        func run() async throws {
            if list { return faults.forEach { print($0) } }
            var results: [PlantedResult] = []
            var knownSeeds = try known.map(KnownSeeds.init(at:))
            for fault in faults {
                unsafe plantedFault = fault
                let result = try await hunt(fault, beginningWith: knownSeeds?[fault])
                try knownSeeds?.note(result.firstSeed, of: fault)
                results.append(result)
                // Each result is printed at once, because the next fault can take minutes.
                if !json {
                    try Console.say(result.text)
                }
            }
            if json { print(try results.jsonText(.prettyPrinted)) }
            if results.contains(where: { $0.seeds == nil }) { throw ExitCode(1) }
        }

        private func hunt(
            _ fault: PlantedFault, beginningWith known: UInt64?
        ) async throws -> PlantedResult {
            let begin = ContinuousClock.now
            let scenario = scenario ?? fault.scenario
            var seeds: [UInt64] = []
            var checks: [String: Int] = [:]
            var firstSeed: UInt64?
            let ranges = noSearch ? 1 : ranges
            for range in 0..<ranges {
                let first = 1 + UInt64(range) * 1_000_000
                if range == 0, let known,
                    let caught = try await firstCatch(of: fault, in: known...known, scenario)
                {
                    firstSeed = known
                    seeds.append(1)
                    checks[caught.check, default: 0] += 1
                    continue
                }
                if noSearch { break }
                let all = first...(first + seedsMax - 1)
                guard let caught = try await firstCatch(of: fault, in: all, scenario) else {
                    continue
                }
                if range == 0 { firstSeed = caught.seed }
                seeds.append(caught.seed - first + 1)
                checks[caught.check, default: 0] += 1
            }
            seeds.sort()
            let isCaught = seeds.count == ranges
            return PlantedResult(
                fault: "\(fault)", scenario: scenario,
                seeds: isCaught ? seeds[seeds.count / 2] : nil, seedsOfRanges: seeds,
                firstSeed: firstSeed, checks: checks,
                seconds: (ContinuousClock.now - begin) / .seconds(1))
        }

        /// Runs `seeds` until a check finds the planted fault. Returns the seed and the name of the
        /// check; nil if no check finds the fault.
        private func firstCatch(
            of fault: PlantedFault, in seeds: ClosedRange<UInt64>, _ scenario: String
        ) async throws -> (seed: UInt64, check: String)? {
            let pool = WorkerPool(
                seeds: seeds, jobs: jobs, scenario: scenario, allThreads: fault.needsThreads)
            var caught: (seed: UInt64, check: String)?
            try await pool.run { event in
                guard let failure = event.failure,
                    fault.checks.contains(where: { $0.name == failure.check }),
                    try await isClean(failure.seed, scenario)
                else { return .proceed }
                caught = failure
                return .stop
            }
            return caught
        }

        /// Whether the seed passes without a planted fault. Otherwise, a failure of the seed proves
        /// nothing about the planted fault.
        private func isClean(_ seed: UInt64, _ scenario: String) async throws -> Bool {
            let planted = unsafe plantedFault
            unsafe plantedFault = nil
            defer { unsafe plantedFault = planted }
            let file = try RunRecord.drawn(
                seed: seed, scenario, allThreads: planted?.needsThreads ?? false)
            guard let check = try await Shrink.failure(of: file) else { return true }
            let note = "seed \(seed) of \(scenario) fails without a plant, too: \(check)"
            try Console.note(note)
            return false
        }
    }

    /// The seeds that last found the planted faults, stored in a JSON file. A change of the engine
    /// changes the runs of all seeds, so a stored seed may no longer find its fault.
    struct KnownSeeds {
        private let path: String
        private var seeds: [String: UInt64]

        /// Reads the file at `path`. A missing file counts as empty.
        ///
        /// - Throws: An error if the file exists but cannot be read.
        init(at path: String) throws {
            self.path = path
            guard FileManager.default.fileExists(atPath: path) else {
                seeds = [:]
                return
            }
            let data = try Data(contentsOf: URL(fileURLWithPath: path))
            seeds = try JSONDecoder().decode([String: UInt64].self, from: data)
        }

        subscript(fault: PlantedFault) -> UInt64? { seeds["\(fault)"] }

        /// Saves the seed that found `fault`. Without a seed, the file stays unchanged.
        mutating func note(_ seed: UInt64?, of fault: PlantedFault) throws {
            guard let seed, seeds["\(fault)"] != seed else { return }
            seeds["\(fault)"] = seed
            let data = Data((try seeds.jsonText(.prettyPrinted) + "\n").utf8)
            try data.write(to: URL(fileURLWithPath: path), options: .atomic)
        }
    }

    /// The result of the search for a planted fault.
    struct PlantedResult: Codable {
        var fault: String
        var scenario: String
        /// The number of seeds until a check found the fault, as the median of all ranges. Nil if
        /// no check found the fault in some range.
        var seeds: UInt64?
        /// The number of seeds for each range in which a check found the fault, in ascending order.
        var seedsOfRanges: [UInt64]
        /// The seed that found the fault in the first range.
        var firstSeed: UInt64?
        var checks: [String: Int]
        var seconds: Double

        var text: String {
            let count = seeds.map { "\($0) seeds" } ?? "NOT CAUGHT"
            let time = seconds.text(digits: 1)
            return fault + fault.padding(to: 30) + count + count.padding(to: 12)
                + time.padding(to: 6) + time + " s  "
                + "\(RunRecord.list(checks)) (\(scenario); \(seedsOfRanges))"
        }
    }

    extension PlantedFault {
        /// Whether only nodes with all threads reach the broken rule.
        fileprivate var needsThreads: Bool { self == .jobOvertakesItsKey }

        /// The scenario that reaches the broken rule within the fewest seeds.
        fileprivate var scenario: String {
            switch self {
            case .voteCountedTwice: "elections"
            case .lostHeaderLeavesTabletsWhole: "headers"
            case .damagedMiddleTruncated, .damagedSuffixDropped: "damage"
            case .tornTailAccepted, .recoveredTailNotSynced, .staleRecordAccepted,
                .appliedIndexApartFromData:
                "processes"
            case .flushAheadOfLog: "stalls"
            case .lateTicketMarksOverwritten: "disks"
            case .wipedNodeVotes, .newLifeUnasked, .twoEmptyNodesFoundCluster: "folders"
            case .readIndexWithoutQuorum, .readJoinsSentRound: "handover"
            case .snapshotOverNewerEntries: "snapshots"
            case .sessionsLostInSnapshot, .sessionKeptAsHighestSequence, .expiredSessionRuns:
                "sessions"
            case .configurationActiveOnApply, .removalUnproved: "members"
            case .acknowledgedWithinSite: "elsewhere"
            case .ownWriteIgnoresSites, .jointIgnoresNewSites, .splitDropsRule, .liftEndsJoint,
                .liftTakesCommittedVoters:
                "lifts"
            case .batchSkipsGate, .batchChecksFirstPut, .batchChecksFirstLock: "batches"
            case .silentWriteCountsAsUnsent, .rerouteForgetsAttempts: "doubts"
            case .newBootNotSaved, .objectionNotRestored: "hearsay"
            case .witnessDropsEarly, .witnessServes: "witness"
            case .replicaAddedUnderOldID: "moves"
            case .judgeIgnoresSurvival, .judgeIgnoresSpace, .stuckMoveStays: "placement"
            case .ownClockTrusted: "time"
            case .quietSetNumberIgnored: "quiet"
            case .leaseNeverEnds, .promiseForgotten: "leases"
            case .leaseFollowsDelay: "far"
            case .closedTooEarly, .closedWithoutQuorum: "stale"
            case .splitForgetsSessions: "split-sessions"
            case .splitBeforeFlush, .splitRecordBeforeCheckpoint, .writesBehindSplit:
                "splits"
            case .staleRangeProposed: "splits"
            case .frameUnbounded: "absences"
            case .flowControlOff: "full-line"
            case .historyNotHeld: "scans"
            case .writesUnpaced, .jobOvertakesItsKey: "backlogs"
            case .rulesFloorIgnored, .newTabletWithoutFloor, .floorBeforeRules: "revocations"
            case .heldValuesExpire, .expiryIgnoresRulesFloor, .ownApprovalCounts,
                .unsignedWritePasses:
                "safeguards"
            case .repeatedAppendRefused, .resetBeforeRecord: "evictions"
            case .directoryUnpaged: "borders"
            case .directoryGapIgnored: "keyspaces"
            case .refusedInMemory, .commitForgottenEarly, .sessionForgetsNo, .sharedLocksLeftOut,
                .readPassesLock, .commitAtOwnVersion, .watchPassesOpen, .watchPassesSnapshot,
                .expiryIgnoresVersion, .expiryIgnoresLocks, .dueValuePasses, .deletedRangeUnlocked:
                "transactions"
            case .purgeDropsNeededTombstone, .purgePassesFloor, .garbageIgnored: "aging"
            case .shareIgnoresHolders, .sumWrittenEarly: "payday"
            case .readPassesAppend, .appendKeepsVote, .appendPassesEarlierOne: "appends"
            case .cutUnchecked, .staleCutIgnoresPartners: "instants"
            case .splitWhileOpen: "participants"
            case .additionDropsLifetime, .poolDropsLifetime, .watchKeepsWriteOrder: "merged-ledgers"
            case .phantomPasses, .rangeLocksLeftOut: "phantoms"
            case .clientTimeGuessed, .answersUnbounded, .strangerEndsNode: ScenarioCatalogue.wide
            default: "everything"
            }
        }

        /// The checks that must find the fault. Failures of other checks do not count: their cause
        /// may be chance or another defect.
        fileprivate var checks: [Check] {
            switch self {
            case .judgeIgnoresSurvival: [.survivalKept]
            case .judgeIgnoresSpace: [.copiesFit]
            case .stuckMoveStays: [.movesEnd]
            case .purgeDropsNeededTombstone, .purgePassesFloor: [.recordsExact]
            case .garbageIgnored: [.garbageGoes]
            case .readPassesAppend, .appendKeepsVote, .appendPassesEarlierOne: [.appendOrder]
            case .cutUnchecked, .staleCutIgnoresPartners: [.oneInstant]
            case .refusedInMemory, .commitForgottenEarly, .sessionForgetsNo, .sharedLocksLeftOut,
                .readPassesLock, .splitWhileOpen:
                [.noCycles, .bankTotal]
            case .phantomPasses, .rangeLocksLeftOut: [.noCycles]
            case .deletedRangeUnlocked: [.rangesGoAtOnce]
            case .shareIgnoresHolders: [.boundsKept]
            case .sumWrittenEarly: [.sumsExact, .boundsKept]
            case .commitAtOwnVersion: [.bankTotal]
            case .watchPassesOpen, .watchPassesSnapshot, .watchKeepsWriteOrder: [.watchesComplete]
            case .expiryIgnoresVersion, .expiryIgnoresLocks: [.valuesStay]
            case .dueValuePasses, .additionDropsLifetime, .poolDropsLifetime: [.valuesEnd]
            case .ownWriteIgnoresSites, .jointIgnoresNewSites: [.durableElsewhere]
            case .splitDropsRule: [.ruleInherited]
            case .liftEndsJoint, .liftTakesCommittedVoters: [.safeVoterSteps]
            case .batchSkipsGate: [.gatesHold]
            case .batchChecksFirstPut: [.noFalseDamage]
            case .batchChecksFirstLock: [.readsFinal, .rangesGoAtOnce, .noCycles]
            case .silentWriteCountsAsUnsent, .rerouteForgetsAttempts: [.notAppliedProved]
            case .newBootNotSaved, .objectionNotRestored: [.peersRemembered]
            default: engineChecks
            }
        }

        private var engineChecks: [Check] {
            switch self {
            case .voteNotPersisted: [.durableVote, .oneVote]
            case .voteCountedTwice: [.electionQuorum, .durableVote, .electionSafety]
            case .oldTermCommittedByCounting: [.ownTermCommit]
            // Confirmed reads also tell a replica the age of its data (Rule S8).
            case .readIndexWithoutQuorum, .readJoinsSentRound:
                [.replay, .linearizability, .closedTruly]
            case .snapshotOverNewerEntries:
                [.committedKept, .stateMachineSafety, .equalDigests, .durableQuorum, .trap]
            case .committedSuffixTruncated: [.committedKept, .durableQuorum, .trap]
            case .acknowledgedBeforeDurable, .lateTicketMarksOverwritten:
                [.durableAccept, .durableQuorum]
            case .acknowledgedBeforeSync: [.durableVote, .durableAccept, .durableQuorum]
            case .tornTailAccepted, .staleRecordAccepted:
                [.recoveredTrue, .recoveredWhole, .noFalseDamage, .trap]
            case .damagedMiddleTruncated, .lostHeaderLeavesTabletsWhole:
                [.damageNoticed, .recoveredDurable, .durableQuorum]
            case .recoveredTailNotSynced: [.recoveredDurable]
            case .appliedIndexApartFromData: [.equalDigests, .replay, .exactlyOnce, .bankTotal]
            case .flushAheadOfLog: [.flushBehindLog]
            case .sessionsLostInSnapshot, .sessionKeptAsHighestSequence, .expiredSessionRuns:
                [.exactlyOnce, .equalDigests, .replay, .trap]
            case .wipedNodeVotes, .newLifeUnasked: [.strangerSilent]
            case .twoEmptyNodesFoundCluster: [.oneCluster]
            case .configurationActiveOnApply:
                [
                    .electionSafety, .electionQuorum, .durableQuorum, .leaderCompleteness,
                    .stateMachineSafety, .committedKept, .trap,
                ]
            case .replicaAddedUnderOldID:
                [
                    .oneVote, .electionSafety, .durableQuorum, .leaderCompleteness, .durableAccept,
                    .committedKept, .numberUsedOnce, .trap,
                ]
            case .removalUnproved: [.votersKept]
            case .acknowledgedInMemory, .fullLogPassesForWritten:
                [.durableAccept, .durableQuorum, .durableVote]
            case .isolatedLeaderServes: [.replay, .linearizability, .closedTruly]
            case .ownClockTrusted: [.timelyVersions]
            case .acknowledgedWithinSite: [.durableElsewhere]
            case .witnessDropsEarly: [.keptByWitness]
            case .witnessServes: [.replay, .linearizability, .staleness]
            case .quietSetNumberIgnored: [.quietSets]
            case .leaseNeverEnds, .promiseForgotten, .leaseFollowsDelay:
                [.oneLease, .linearizability, .replay, .closedTruly]
            case .closedTooEarly, .closedWithoutQuorum: [.closedTruly, .staleness]
            case .splitForgetsSessions:
                [.exactlyOnce, .replay, .linearizability, .equalDigests, .noFalseDamage]
            case .splitBeforeFlush, .writesBehindSplit:
                [.replay, .linearizability, .exactlyOnce, .bankTotal, .equalDigests]
            case .splitRecordBeforeCheckpoint:
                [.liveness, .convergence, .replay, .linearizability, .equalDigests, .noFalseDamage]
            case .frameUnbounded, .repeatedAppendRefused: [.trap]
            case .flowControlOff: [.fullLineKeepsLeaders]
            case .directoryUnpaged: [.shortMessages]
            case .directoryGapIgnored: [.directoryCopies]
            case .staleRangeProposed:
                [
                    .replay, .linearizability, .exactlyOnce, .bankTotal, .liveness, .convergence,
                    .noFalseDamage, .equalDigests, .trap, .writesInRange,
                ]
            case .clientTimeGuessed: [.firstWriteRuns]
            case .answersUnbounded: [.boundedAnswers]
            case .strangerEndsNode: [.noFalseEnd, .convergence]
            case .resetBeforeRecord: [.convergence, .liveness, .recoveredWhole, .noFalseDamage]
            case .historyNotHeld: [.scanGoesOn]
            case .writesUnpaced: [.writesPaced]
            case .jobOvertakesItsKey: [.jobsInOrder]
            case .rulesFloorIgnored, .newTabletWithoutFloor: [.revocationsHold]
            case .floorBeforeRules: [.floorsFollowRules]
            case .heldValuesExpire, .expiryIgnoresRulesFloor: [.holdsKeepValues]
            case .ownApprovalCounts: [.twoPersonsAgree]
            case .unsignedWritePasses: [.writesSigned]
            case .damagedSuffixDropped:
                [
                    .committedKept, .leaderCompleteness, .stateMachineSafety, .durableQuorum,
                    .durableAccept, .equalDigests, .damageNoticed, .noVoteWhileLost, .trap,
                ]
            // Only a drill finds the other faults.
            default: []
            }
        }
    }
#endif
