// The merge of a source into its receiver (Rules M1 to M4, M6).
//
// Both tablets and the directory are atomic logs. A leader proposes a step, which its log applies
// later or loses with the leader. A message may arrive at any later time, repeatedly or never.
// The source has one key, which its writes delete and set in turn. Each write leaves a session.
//
// oneOwner        The source and the receiver never serve the key at the same time.
// noWriteLost     The receiver serves the source's last value, and has all its sessions.
// sourceOutlives  The source stays until all members of the receiver have the last page.
// freezeEnds      From each state, the leaders finish or cancel the merge, and a tablet serves.
//
// quick: plans=2 writes=1 recoveries=1
// long: plans=2 writes=3 recoveries=2
// long: plans=3 writes=1 recoveries=0
//
// fault: frozenTabletServes oneOwner
// fault: thawedByTimeout oneOwner
// fault: finishCountsAsCancel oneOwner
// fault: cancelledInMemory oneOwner
// fault: mergeKeepsForeignKeys noWriteLost
// fault: lastChangesBeforeFreeze noWriteLost
// fault: mergeWhileOpen noWriteLost
// fault: mergeForgetsSessions noWriteLost
// fault: pageFitsAnyPlan noWriteLost
// fault: sourceRemovedEarly sourceOutlives
// fault: frozenSourceSilent freezeEnds
// fault: voidPlanIgnored freezeEnds

#include "checks.h"

#define PLANS 4     // Plans have the numbers from 1 on.
#define ABSENT 0
#define FOREIGN 255
#define valueAt(version) ((version) % 2 == 1 -> ABSENT : (version) + 1)

// `MergePosition.Stage` and `MergeStep.Action`.
mtype = { values, changes, lastChanges, sessions, open, page, cancel, freeze, thaw };
#define needsFreeze(stage) \
    (stage == sessions || stage == lastChanges && !isPlanted(lastChangesBeforeFreeze))

// `MergeState`, and the step that is on its way to the log.
typedef Log { byte plan; byte lastNumber; mtype step; byte stepPlan };
Log receiver, source;

// A position, and a page with the source's state through a version.
typedef Page { mtype stage; byte after; byte through };

// The receiver. Its generation rises with the last page, or with a split.
bit hasKeys, hasNewGeneration, isMergeEverywhere;
byte copiedValue = FOREIGN, copiedSessions;
Page proposedPage;

// `MergeReceiver`, which only the leader has.
byte leaderPlan;
Page position;
bit hasObstacle;

// The source.
byte version;
bit hasOpenTransaction, isRemoved;

// The directory: `MergeRecord`, and the generation in the receiver's record.
byte recordPlan, newestPlan, recoveries;
bit isRetired, recordsNewGeneration;

// The messages of each plan. The first four are sets of plans.
byte orderSent, frozenSent, thawSent, thawedSent;
Page want[PLANS], sentPage[PLANS];

hidden byte round, number;

#define isPast(log, id) (id <= log.lastNumber && log.plan != id)
#define canBegin(log, id) (log.plan == 0 && !isPast(log, id))
#define canOpen(id) (canBegin(receiver, id) && !hasNewGeneration)
#define isFrozen (source.plan != 0)
#define sourceServes (!isRemoved && (!isFrozen || isPlanted(frozenTabletServes)))
#define isVoid (!isRetired && recordsNewGeneration && !isPlanted(voidPlanIgnored))
#define send(set, id) set = set | only(id)

inline set(to, newStage, newAfter, newThrough) {
    to.stage = newStage; to.after = newAfter; to.through = newThrough
}
inline propose(log, action, id) { log.step = action; log.stepPlan = id }

// `StateMachine.end`.
inline endPlan(log) {
    when(log.stepPlan > log.lastNumber, log.lastNumber = log.stepPlan);
    when(log.plan == log.stepPlan, log.plan = 0)
}

// MARK: The receiver

inline dropLeaderState() { leaderPlan = 0; hasObstacle = false; set(position, 0, 0, 0) }

// `Merges.tellResult` and `StateMachine.hasCancelled`.
inline tellResult(id) {
    when(!hasNewGeneration || isPlanted(finishCountsAsCancel), send(thawSent, id))
}

// `Merges.receive`.
inline receive(id, mayBegin) {
    printf("the receiver hears of plan %d, and may begin: %d\n", id, mayBegin);
    if
    :: isPast(receiver, id) -> tellResult(id)
    :: !isPast(receiver, id) && leaderPlan == 0 -> leaderPlan = id; hasObstacle = !mayBegin
    :: else
    fi
}

// `Merges.advance` and `MergeReceiver.advance`.
inline advanceReceiver() {
    if
    :: leaderPlan == 0 || receiver.step != 0
    :: else ->
        if
        :: isPast(receiver, leaderPlan) -> tellResult(leaderPlan); dropLeaderState()
        :: else ->
            if
            :: hasObstacle ||
                (position.stage == 0 -> !canOpen(leaderPlan) : receiver.plan != leaderPlan) ->
                propose(receiver, cancel, leaderPlan)
            :: else ->
                if
                :: position.stage == 0 ->
                    propose(receiver, open, leaderPlan);
                    position.stage = values
                :: else -> set(want[leaderPlan], position.stage, position.after, 0)
                fi
            fi
        fi
    fi
}

// `MergeReceiver.take`, and the proposal of the page.
inline takePage(id) {
    if
    :: (id == leaderPlan || isPlanted(pageFitsAnyPlan)) && receiver.step == 0 &&
        position.stage != 0 &&
        sentPage[id].stage == position.stage && sentPage[id].after == position.after ->
        propose(receiver, page, leaderPlan);
        set(proposedPage, position.stage, position.after, sentPage[id].through);
        if
        :: position.stage == values -> set(position, changes, proposedPage.through, 0)
        :: position.stage == changes -> set(position, lastChanges, proposedPage.through, 0)
        :: position.stage == lastChanges -> set(position, sessions, 0, 0)
        :: else -> set(position, 0, 0, 0)
        fi
    :: else
    fi
}

// `StateMachine.apply` in the receiver.
inline applyInReceiver() {
    printf("plan %d: the receiver applies ", receiver.stepPlan); printName(receiver.step);
    if
    :: receiver.step == open && canOpen(receiver.stepPlan) ->
        when(!isPlanted(mergeKeepsForeignKeys), copiedValue = ABSENT);
        receiver.plan = receiver.stepPlan; receiver.lastNumber = receiver.stepPlan
    :: receiver.step == page && receiver.plan == receiver.stepPlan ->
        if
        :: proposedPage.stage == sessions ->
            when(!isPlanted(mergeForgetsSessions), copiedSessions = proposedPage.through);
            when(receiver.plan > 1, reached(mergedByLaterPlan));
            hasKeys = true; hasNewGeneration = true;
            endPlan(receiver)
        // A page of values has no deletions.
        :: proposedPage.stage == values && valueAt(proposedPage.through) != ABSENT ->
            copiedValue = valueAt(proposedPage.through)
        :: (proposedPage.stage == changes || proposedPage.stage == lastChanges) &&
            proposedPage.through > proposedPage.after ->
            copiedValue = valueAt(proposedPage.through)
        :: else
        fi
    :: receiver.step == cancel -> endPlan(receiver)
    :: else
    fi;
    propose(receiver, 0, 0); set(proposedPage, 0, 0, 0)
}

// MARK: The source

// `MergeSender.advance`. A refusal has the effect of the receiver's timeout.
inline answerWant(id) {
    if
    :: want[id].stage != 0 && !isRemoved && (source.plan == id || canBegin(source, id)) ->
        if
        :: needsFreeze(want[id].stage) && !isFrozen ->
            when(source.step == 0, propose(source, freeze, id))
        :: needsFreeze(want[id].stage) && isFrozen && hasOpenTransaction &&
            !isPlanted(mergeWhileOpen)
        :: else ->
            printf("plan %d: the source has version %d, and sends ", id, version);
            printName(want[id].stage);
            set(sentPage[id], want[id].stage, want[id].after, version)
        fi
    :: else
    fi
}

// `Merges.thaw`.
inline hearThaw(id) {
    if
    :: !isRemoved && isPast(source, id) -> send(thawedSent, id)
    :: !isRemoved && !isPast(source, id) && source.step == 0 -> propose(source, thaw, id)
    :: else
    fi
}

// `StateMachine.apply` in the source.
inline applyInSource() {
    printf("plan %d: the source applies ", source.stepPlan); printName(source.step);
    if
    :: source.step == freeze && canBegin(source, source.stepPlan) ->
        source.plan = source.stepPlan; source.lastNumber = source.stepPlan
    :: source.step == thaw ->
        when(source.plan == source.stepPlan, reached(thawed));
        endPlan(source)
    :: else
    fi;
    propose(source, 0, 0)
}

inline commitTransaction() {
    printf("the source commits its open transaction\n");
    when(isFrozen, reached(committedWhileFrozen));
    hasOpenTransaction = false; version++
}

// `Merges.searchMerges`.
inline searchMerges() {
    when(receiver.plan != 0, receive(receiver.plan, false));
    if
    :: isFrozen && !isRemoved && isPlanted(thawedByTimeout) -> hearThaw(source.plan)
    :: isFrozen && !isRemoved && !isPlanted(thawedByTimeout) && !isPlanted(frozenSourceSilent) ->
        send(frozenSent, source.plan)
    :: else
    fi
}

// MARK: The directory

// `DirectoryController.reportedChange` and `DirectoryState.retireSources`.
inline takeReport() {
    recordsNewGeneration = hasNewGeneration;
    when(hasKeys, isRetired = true; recordPlan = 0)
}

// `DirectoryController.steps`.
inline repeatOrders() {
    if
    :: recordPlan != 0 && isVoid -> send(thawSent, recordPlan)
    :: recordPlan != 0 && !isVoid -> send(orderSent, recordPlan)
    :: isRetired && (isMergeEverywhere || isPlanted(sourceRemovedEarly)) ->
        reached(sourceRemoved);
        isRemoved = true
    :: else
    fi
}

// MARK: All steps

#define hearOrder(id) when(has(orderSent, id), receive(id, true))
#define hearFrozen(id) when(has(frozenSent, id), receive(id, false))
#define hearThawSent(id) when(has(thawSent, id), hearThaw(id))
#define hearThawed(id) when(has(thawedSent, id) && recordPlan == id, recordPlan = 0)
#define answerFrozen(id) \
    when(has(frozenSent, id) && isVoid, reached(voidPlan); send(thawSent, id))

// One round without losses.
inline runRound() {
    takeReport(); repeatOrders(); searchMerges();
    for (number : 1 .. newestPlan) {
        hearOrder(number); hearFrozen(number); answerFrozen(number);
        hearThawSent(number); hearThawed(number);
        answerWant(number); takePage(number)
    };
    // The receiver's patience ends if the source refuses.
    when(leaderPlan != 0 && round > 12, hasObstacle = true);
    advanceReceiver();
    when(receiver.step != 0, applyInReceiver());
    when(source.step != 0, applyInSource());
    when(hasOpenTransaction, commitTransaction());
    isMergeEverywhere = hasKeys
}

#define isAtRest (recordPlan == 0 && receiver.plan == 0 && (hasKeys -> isRemoved : sourceServes))

active [PLANS - 1] proctype Message() {
#define id (_pid + 1)
    do
    :: d_step { has(orderSent, id) -> hearOrder(id) }
    :: d_step { has(frozenSent, id) -> hearFrozen(id) }
    :: d_step { has(frozenSent, id) -> answerFrozen(id) }
    :: d_step { has(thawSent, id) -> hearThawSent(id) }
    :: d_step { has(thawedSent, id) -> hearThawed(id) }
    :: d_step { want[id].stage != 0 -> answerWant(id) }
    :: d_step { sentPage[id].stage != 0 -> takePage(id) }
#undef id
    od
}

init {
    do
    :: d_step { leaderPlan != 0 -> advanceReceiver() }
    :: d_step {
        leaderPlan != 0 ->
        printf("the receiver's leader gives up\n");
        hasObstacle = true;
        when(isPlanted(cancelledInMemory), tellResult(leaderPlan))
    }
    :: d_step { receiver.step != 0 -> applyInReceiver() }
    :: d_step { source.step != 0 -> applyInSource() }
    :: d_step { searchMerges() }
    :: d_step { takeReport() }
    :: d_step { repeatOrders() }
    :: d_step { hasKeys -> isMergeEverywhere = true }
    :: d_step { hasOpenTransaction -> commitTransaction() }
    :: d_step {
        sourceServes && !hasOpenTransaction && version < bound(writes) ->
        printf("the source votes yes\n");
        hasOpenTransaction = true
    }
    :: d_step {
        leaderPlan != 0 ->
        printf("the receiver has a new leader\n");
        dropLeaderState(); propose(receiver, 0, 0); set(proposedPage, 0, 0, 0)
    }
    :: d_step { source.step != 0 -> printf("the source has a new leader\n"); propose(source, 0, 0) }
    :: d_step {
        recordPlan == 0 && !recordsNewGeneration && newestPlan < bound(plans) ->
        newestPlan++; recordPlan = newestPlan;
        printf("the directory records plan %d\n", recordPlan)
    }
    :: d_step {
        recordPlan == 0 && receiver.plan == 0 && !hasNewGeneration ->
        printf("the receiver splits\n");
        hasNewGeneration = true
    }
    :: d_step {
        recoveries < bound(recoveries) && (recordPlan != 0 || isRetired) ->
        printf("a recovery sets the directory back\n");
        recoveries++; recordPlan = 0; isRetired = false; recordsNewGeneration = false
    }
    :: d_step {
        require(oneOwner, !(hasKeys && sourceServes));
        require(noWriteLost,
            !hasKeys || copiedValue == valueAt(version) && copiedSessions == version);
        require(sourceOutlives, !isRemoved || isMergeEverywhere)
    }
    :: d_step {
        !isAtRest ->
        printf("all messages are lost, and then none\n");
        orderSent = 0; frozenSent = 0; thawSent = 0; thawedSent = 0;
        for (number : 1 .. newestPlan) {
            set(want[number], 0, 0, 0); set(sentPage[number], 0, 0, 0)
        };
        for (round : 1 .. 24) { when(!isAtRest, runRound()) };
        require(freezeEnds, isAtRest)
    }
    od
}
