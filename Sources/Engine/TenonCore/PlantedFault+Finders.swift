#if PLANTED_FAULTS
    /// The faults that a drill or a test finds, and not a seed of the simulator.
    extension PlantedFault {
        /// Whether only a drill with real processes can detect the fault. The simulator detects
        /// wrong answers, but not late answers.
        package var isForDrills: Bool {
            switch self {
            case .acknowledgedInMemory, .transferTargetNotTold, .fullLogPassesForWritten,
                .stalledLeaderStays, .isolatedLeaderServes, .silentLeaderKept,
                .exposedLayoutAllowed, .leadersStayAway, .gatewayHeadUnchecked, .loadIgnored,
                .rotationSkipsTables,
                .deafLeaderStays, .everyTimeoutRaisesTerm, .slowestVoterCounts,
                .recoveryTearsTransactions,
                .oldAuthorityTrusted, .deadClientAwaited, .newestLogicAtOnce, .backupSkipsPage,
                .lastAddressForgotten, .logReaderAwaited, .undoOverwritesLaterWrite,
                .standbyShowsPartialRound, .failBackSavesNothing, .yieldingPrimaryWrites:
                true
            default: false
            }
        }

        /// Whether only a dedicated test creates the conditions for the fault. No simulation is
        /// known to reach them within a few seeds (Docs/Concepts/Simulation.md).
        package var isForTests: Bool {
            switch self {
            case .restartEndsAdoption, .mergeMissesLateLifetimes, .mergeRenewsPastLifetimes,
                .frozenSourceSearches, .backupKeepsPosition, .mergedTabletCountsAsLost:
                true
            case .failedStepSkipped, .unconfirmedReadTrusted: true
            case .timersIgnoreDistance, .successionByChance: true
            case .mergeKeepsForeignKeys, .frozenTabletServes, .thawedByTimeout,
                .mergeForgetsSessions, .mergeWhileOpen, .mergedTabletSilent, .scanCrossesSeam,
                .mergeEndsHistory, .sourceRemovedEarly, .digestPredatesMerge:
                true
            case .batchSkipsRules, .batchSharesOutcome, .batchHidesRangeDeletion: true
            case .plainPutIgnoresLocks, .refusedVotesForgotten: true
            case .sharedRoundIgnoresTerm, .formerLeaderStaysShared, .absentFollowerStaysShared: true
            case .timersIgnoreLoad, .sharedPromiseBackdated: true
            case .renewalAwaited, .spoolSkipsChunk, .returningNodeLeads: true
            case .readSplitsRealTime: true
            case .missingFilterDenies, .pagesBeforeUpgrade, .deadSpanHidesWrite: true
            case .archiveUnchecked, .archiveOutlivesKey, .slowLineEndsSnapshots: true
            case .sideRequestsUnbounded, .sessionsUnshared, .locksUnshared, .refusedPartAwaited,
                .memoryExcessIgnored, .fullDiskRefusesTransactions, .comparisonLosesHistory:
                true
            case .fullFollowerTakesEntries, .countedReadDropsBlocks, .undeliveredAnswersUncounted:
                true
            case .admissionOff, .principalsShareQueue, .weightIgnored, .rateUndivided,
                .remoteSizesIgnored, .snapshotsUnpaced:
                true
            case .passedEntriesRepeated, .relayTakesFullLink, .writesIgnoreLines, .windowsStayWide:
                true
            case .votersBeforeSurvival, .drainedMajorityStays, .residencyIgnored: true
            case .loadIgnoresPolicy, .hostsIgnored: true
            case .deadNodeKeepsVoters, .repairLowersSurvival, .repairIgnoresDanger: true
            case .repairCopiesLostCity, .repairIgnoresMaintenance, .placementIgnoresSpace: true
            case .crashLoopLeads, .removalTrustsRecords: true
            case .stuckMoveStays, .judgeIgnoresSpace: true
            case .sickNodePassesForHealthy, .overloadCondemnsNodes, .hotLeadershipCircles: true
            case .frozenNodeUnawaited: true
            case .loadSplitsUnasked, .loadSplitsStay, .closedKeyspaceServes, .dropLeavesMajority:
                true
            case .loadSplitsWithoutGain, .loadSplitsUnbounded, .crossedBorderStays: true
            case .approvalFitsNamesake, .agentApprovedByOne: true
            case .heldHistoryEnds, .gatewayUnrecognised, .coverIgnored, .anybodyBreaksGlass: true
            case .lostRulesGuessed, .hotspotShowsKeys, .dryRunCommits: true
            case .scanRestartsTablet: true
            case .timeNeedsMostClocks, .timeWaitsForClocks, .oneNodeMovesTime: true
            case .copyRemovedEarly, .foundersNotSaved, .missingVoterNotTold: true
            case .liftEndsEarly, .liftRepeated, .lateTargetChangesRule, .unseenVoterIgnored: true
            case .watchWaitsBeyondRetention: true
            case .watchIgnoresPartners, .watchIgnoresMovedKeys, .watchStartsInsideCommit,
                .rangeDeletedInParts:
                true
            case .freeSpaceTrusted: true
            case .objectionConcealed, .epochFenceOff: true
            case .firstWelcomeTrusted, .endedEpochKept: true
            case .snapshotKeepsForeignTable, .archiveIgnoresSnapshot: true
            case .snapshotStartsAgain, .snapshotSkipsLostChunks, .assignedReplicasIgnored: true
            case .newLifeUnasked, .outdatedFolderRuns, .bootsForgotten, .refusalNotSaved,
                .rivalConcealed, .joinedMemberIgnored, .newestHeaderOverwritten,
                .knownBootUnasked, .answerOutlivesInquiry, .targetOutlivesLift:
                true
            case .saltKeptAfterRecovery, .batchHeaderTrusted, .namedSegmentWiped, .onlyHeaderWiped:
                true
            case .mergeKeepsOwnOutcome, .keyRunsOtherWrite: true
            case .waitingAmountsNotFlushed, .readInsidePool, .lostVoteCountsAsNo: true
            case .unanimityAssumed, .commitSettledEarly, .collectorAwaited: true
            case .earlyVoteFitsAnyList: true
            case .recoveryKeyUnguarded, .laterKeysNotWrapped, .pruningIgnoresExports: true
            case .exportCountsAtOnce, .wrappedKeysOutliveDestruction: true
            case .backupKeepsDamagedBase, .restoredVersionsGoBack: true
            case .undoTearsCommit, .undoMissesDeletedWrite: true
            case .takeBackForgotten, .lowerTermKept: true
            case .replacedFollowerWrites, .followerSkipsDeletions, .promotionRunsOldWrites: true
            case .backupOverlooksUnappliedWrite, .backupMissesLateWrite: true
            case .witnessEntriesCut, .savedDirectoryIgnored, .unrecordedSplitIgnored: true
            case .closedReplicaLosesKeys, .masterKeyUnchecked, .rewrapCheckedByOldKey: true
            case .keylessNodeRuns, .noncesUnmasked: true
            case .keyUsedBeforeSaved, .keyDeletedInUse, .destructionKeepsLogKey,
                .backupKeyOnOneNode:
                true
            case .repeatedAppendRefused, .resetBeforeRecord, .identityMigratedFirst: true
            case .migrationAwaitsMajority, .migrationTrustsOldMembers: true
            default: false
            }
        }
    }
#endif
