// The promotion of a standby: switch-over, take-back, force and fail-back (Rules B8 to B11).
//
// Each directory is an atomic log. An admin command commits only if it names the current stamp,
// but its sender may have read any earlier record of the partner. Senders keep no other state, so
// the model includes all delayed, killed, repeated and concurrent commands, and all late backups.
// Cluster 0 begins as the primary in term 1. Each write counts as acknowledged.
//
// A recovery sets the record and the data of the cluster with the lower term back, independently.
// It has two effects that the properties allow. First, it destroys a write that only this cluster
// has, if the data goes back to before the write, or the record to an earlier term. Second, the
// cluster may be a primary again, and its new writes can lie above a closed window.
//
// onePrimary      Without force or recovery, the clusters never take writes at the same time.
// noWriteLost     Without force or recovery, a cluster that takes writes has all earlier writes.
// distinctTerms   The clusters are never primaries in the same term.
// lossInWindow    After a forced promotion, each missing write is in the window or in a saved file.
// lossSaved       When the old side follows, each missing write is in a saved file.
// atMostOnce      The cluster with the higher term has no write twice.
// clientStays     A client that has heard of a promotion never writes to the old side.
// changeEnds      From each state, repeated commands leave one primary and a standby with its data.
//
// quick: changes=7 writes=2 forced=1 recoveries=0 clients=0
// quick: changes=5 writes=1 forced=1 recoveries=1 clients=1
// long: changes=9 writes=2 forced=1 recoveries=0 clients=0
// long: changes=7 writes=2 forced=2 recoveries=0 clients=0
// long: changes=7 writes=1 forced=1 recoveries=1 clients=1
// long: changes=6 writes=1 forced=2 recoveries=1 clients=0
//
// fault: takeBackForgotten onePrimary
// fault: resumedWithoutCancel onePrimary
// fault: yieldingPrimaryWrites onePrimary
// fault: fenceNotAwaited noWriteLost
// fault: standbyNotAwaited noWriteLost
// fault: termsWithoutParity distinctTerms
// fault: windowClosedByYield lossInWindow
// fault: recoveryKeepsFence lossInWindow changes=6 writes=1 recoveries=1
// fault: recoveredStandbyOpens lossSaved changes=4 writes=1 forced=0 recoveries=1
// fault: failBackSavesNothing lossSaved
// fault: anyYieldLosesNothing lossSaved
// fault: promotionRunsOldWrites atMostOnce
// fault: lowerTermKept clientStays writes=0 clients=1
// fault: epochRanksAboveTerm clientStays changes=3 writes=0 recoveries=1 clients=1
// fault: preparedStandbyStays changeEnds
// fault: recoveredYieldLosesNothing changeEnds changes=4 writes=1 recoveries=1

#include "checks.h"

#define STAMPS 16
#define WRITES 3

mtype = { primary, yielding, deposed, standby, promoting };

// `Pairing` with its `Takeover`. Sets of writes have one bit for each write.
typedef Record {
    mtype role;
    unsigned term : 4;
    unsigned partnerTerm : 4;
    unsigned epoch : 1;
    unsigned fencedAt : 4;
    unsigned answers : 4;
    unsigned from : 4;
    unsigned since : 4;
    unsigned partnerFencedAt : 4;
    unsigned hasProgress : 1;   // Whether the directory has a `StandbyProgress`.
    unsigned isCancelled : 1;   // Whether the partner has committed `cancel` for this stamp.
    unsigned promotedWith : 3;  // The data at the promotion.
    unsigned leftWith : 3       // The data at the end of this role.
};

typedef Cluster {
    Record record[STAMPS];      // The last record with each stamp. Stamps begin at 1.
    byte stamp;
    byte newestStamp;
    byte spent;
    bit epoch;
    bit takesWrites;            // Whether any tablet still has the role of a primary.
    byte data;
    byte through;
    byte target;
    bit needsCopy
};
Cluster cluster[2];

// A repeated write has the session of its first attempt, which was issued just before its version.
typedef Write { byte version; byte term; byte session; bit side; bit isAfterRecovery };
Write written[WRITES];
byte writes;

// The clock of both clusters. Only writes and promotions advance it.
byte time = 1;
byte saved, destroyed;
byte changes, forced, recoveries;

// The client that knows both clusters, and the highest term that it has heard.
bit clientSide, clientEpoch, heardSide;
byte clientTerm = 1, heardTerm = 1;

hidden byte i, j, former, highest;

// All steps concern the cluster `c`. Their sender has read the partner's record with stamp `read`.
#define here cluster[c]
#define there cluster[1 - c]
#define current(n) cluster[n].record[cluster[n].stamp]
#define own current(c)
#define seen there.record[read]

#define max(a, b) ((a) > (b) -> (a) : (b))
#define newSide (current(1).term > current(0).term)
#define allWrites (only(writes) - 1)
#define missing (allWrites & ~(cluster[newSide].data | saved | destroyed))
#define isUndisturbed (forced == 0 && recoveries == 0)
#define isWhole (!here.needsCopy && here.through == here.target)
#define hasLeft (own.role == yielding || own.role == deposed)
#define isOpenedByForce(record) \
    (record.role != promoting && record.since > 0 && record.answers == 0)

// Begins a record with a new stamp.
inline changeRole(newRole) {
    own.leftWith = here.data;
    former = here.stamp;
    here.newestStamp++; here.stamp = here.newestStamp; changes++;
    own.role = newRole; own.epoch = here.epoch;
    printf("cluster %d becomes ", c); printName(own.role);
    own.term = here.record[former].term;
    own.partnerTerm = here.record[former].partnerTerm;
    own.fencedAt = here.record[former].fencedAt;
    own.answers = here.record[former].answers;
    own.from = here.record[former].from;
    own.since = here.record[former].since;
    own.partnerFencedAt = here.record[former].partnerFencedAt;
    own.hasProgress = here.record[former].hasProgress;
    own.promotedWith = here.record[former].promotedWith
}

// The steps of `Pairing.after`. Each guard has the conditions of the sender and of the directory.

inline yield() { changeRole(yielding); own.fencedAt = 0 }

#define mayResume (own.role == yielding && (own.isCancelled || isPlanted(resumedWithoutCancel)))
inline resume() { reached(takenBack); changeRole(primary); here.takesWrites = true }

// `Pairing.losesNothing`. A sender may have checked the epoch before a recovery.
#define isAnswered \
    (own.role == yielding && (seen.answers == here.stamp || isPlanted(anyYieldLosesNothing)))
#define losesNothing \
    (isAnswered && (own.epoch == here.epoch || isPlanted(recoveredYieldLosesNothing)))

#define mayDepose \
    (seen.term > own.term && (own.role == primary || own.role == yielding && !losesNothing))
inline depose() {
    // A recovery can bring back the fence of a yield that was taken back.
    i = own.role == primary || own.epoch != here.epoch && !isPlanted(recoveryKeepsFence);
    changeRole(deposed);
    when(i, own.fencedAt = 0);
    own.partnerTerm = seen.term
}

#define mayConfirmFence (hasLeft && own.fencedAt == 0)
inline confirmFence() {
    printf("cluster %d confirms the fence %d\n", c, time);
    own.fencedAt = time;
    if
    :: isPlanted(fenceNotAwaited) || own.role == yielding && isPlanted(yieldingPrimaryWrites)
    :: else -> here.takesWrites = false
    fi
}

// A deposed cluster follows by a fail-back, which first saves the differences.
#define mayFollow \
    (seen.term > own.term && seen.role != promoting && own.fencedAt > 0 \
        && (isAnswered || own.role == deposed))
inline follow() {
    if
    :: own.role == deposed && !isPlanted(failBackSavesNothing) ->
        when((here.data & ~seen.promotedWith) != 0, reached(writeSaved));
        saved = saved | here.data & ~seen.promotedWith
    :: else
    fi;
    here.needsCopy = !losesNothing;
    changeRole(standby);
    own.partnerTerm = seen.term; own.hasProgress = true;
    here.through = seen.since; here.target = seen.since; here.takesWrites = false
}

// The sender of `open` chooses `since` after `prepare` has committed, so this is its lowest value.
inline prepare(known, answered, lastVersion) {
    changeRole(promoting);
    time++;
    own.partnerTerm = max(own.partnerTerm, known);
    own.answers = answered; own.partnerFencedAt = lastVersion; own.since = time;
    own.from = (own.hasProgress -> here.through : 0)
}

#define mayAnswer \
    (own.role == standby && isWhole && seen.role == yielding && seen.fencedAt > 0 \
        && read > here.spent && (here.through >= seen.fencedAt || isPlanted(standbyNotAwaited)))
inline answer() { prepare(seen.term, read, seen.fencedAt) }

#define mayForce (forced < bound(forced) && (own.role == standby && isWhole || hasLeft))
inline force() {
    printf("the operator forces the promotion of cluster %d\n", c);
    forced++;
    when(hasLeft, reached(oldSideForced));
    highest = (hasLeft && !isPlanted(termsWithoutParity) -> own.term + 1 : 0);
    highest = max(highest, seen.term);
    prepare(highest, 0, 0)
}

#define mayCancel \
    (own.role == standby \
        || own.role == promoting && own.hasProgress && !isPlanted(preparedStandbyStays))
inline cancel() {
    when(own.role == promoting, reached(promotionCancelled); changeRole(standby));
    if
    :: seen.role == yielding ->
        printf("cluster %d cancels the yield with stamp %d\n", c, read);
        seen.isCancelled = true;
        when(!isPlanted(takeBackForgotten), here.spent = max(here.spent, read))
    :: else
    fi
}

// A recovery after `prepare` may have lost the writes that `prepare` has checked.
#define mayOpen \
    (own.role == promoting && (!own.hasProgress || isWhole || isPlanted(recoveredStandbyOpens)))
inline open() {
    changeRole(primary);
    highest = max(own.term, own.partnerTerm);
    own.term = highest + (highest % 2 == own.term % 2 && !isPlanted(termsWithoutParity) -> 2 : 1);
    printf("cluster %d has term %d, and all writes through %d\n", c, own.term, own.from);
    when(own.term == 3 && isUndisturbed, reached(switchedBack));
    own.hasProgress = false; own.promotedWith = here.data;
    here.spent = max(here.spent, own.answers);
    here.through = 0; here.target = 0; here.needsCopy = false; here.takesWrites = true
}

#define mayCloseWindow \
    (isOpenedByForce(own) && seen.fencedAt > 0 \
        && ((seen.role == deposed || seen.role == standby) && seen.partnerTerm >= own.term \
            || seen.role == yielding && isPlanted(windowClosedByYield)))
inline closeWindow() {
    printf("cluster %d closes the window at %d\n", c, seen.fencedAt);
    own.partnerFencedAt = seen.fencedAt
}

// The follower. A round has the partner's data up to any version since the partner's promotion.

#define mayBeginRound \
    (own.role == standby && current(1 - c).term > own.term && here.target == here.through)
#define mayEndRound (own.role == standby && (here.target > here.through || mayCopy))
#define mayCopy (here.needsCopy && mayBeginRound)
inline endRound() {
    printf("cluster %d has the round %d; as a copy: %d\n", c, here.target, here.needsCopy);
    when(here.needsCopy, here.data = 0; here.through = 0);
    for (i : 0 .. WRITES - 1) {
        if
        :: has(there.data, i) && here.through < written[i].version &&
            written[i].version <= here.target -> here.data = here.data | only(i)
        :: else
        fi
    };
    here.through = here.target; here.needsCopy = false
}

// Clients.

#define mayWrite (here.takesWrites && writes < bound(writes))
inline write(first) {
    time++;
    printf("cluster %d applies session %d at version %d\n", c, first, time);
    when(own.role != primary, reached(writeBeforeFence));
    written[writes].version = time; written[writes].term = own.term;
    written[writes].session = first; written[writes].side = c;
    written[writes].isAfterRecovery = here.epoch;
    here.data = here.data | only(writes);
    writes++
}

// `SideCheck.outcome`, for the last write. Its own cluster knows the session, but the partner does
// not. The client has heard the term of that write, so it avoids a recovered old side.
#define lastWrite written[writes - 1]
#define mayRepeat \
    (mayWrite && writes > 0 && lastWrite.side != c && (!here.epoch || own.term >= lastWrite.term) \
        && (written[lastWrite.session].version > own.since || isPlanted(promotionRunsOldWrites)))

// `Dispatch.objection` and `Pairing.rank`.
#define outranksClient \
    (isPlanted(epochRanksAboveTerm) && here.epoch != clientEpoch -> here.epoch > clientEpoch \
        : own.term > clientTerm || own.term == clientTerm && here.epoch > clientEpoch)
inline hear() {
    printf("the client hears term %d and epoch %d from cluster %d\n", own.term, here.epoch, c);
    when(own.term > heardTerm, heardTerm = own.term; heardSide = c);
    if
    :: outranksClient && (c == clientSide || !isPlanted(lowerTermKept)) ->
        clientSide = c; clientTerm = own.term; clientEpoch = here.epoch
    :: else -> when(here.takesWrites && here.epoch > clientEpoch, reached(recoveredSideRefused))
    fi
}

// `tenon recover`. The directory also forgets the cancelled stamps and the follower's progress.
inline recover(oldStamp, oldData) {
    printf("a recovery sets cluster %d back to stamp %d, data %d and role ", c, oldStamp, oldData);
    j = here.data;
    recoveries++;
    here.data = oldData; here.stamp = oldStamp; here.epoch = 1; here.spent = 0;
    printName(own.role);
    for (i : 0 .. WRITES - 1) {
        if
        :: has(j & ~there.data, i) && (!has(here.data, i) || written[i].term > own.term) ->
            destroyed = destroyed | only(i)
        :: else
        fi
    };
    here.takesWrites = own.role == primary;
    here.needsCopy = own.hasProgress; here.through = 0; here.target = 0
}

#define window current(newSide)
inline checkWrite(n) {
    if
    :: has(missing, n) && isOpenedByForce(window) ->
        j = window.partnerFencedAt == 0 || written[n].version <= window.partnerFencedAt;
        require(lossInWindow,
            written[n].version > window.from && (j || written[n].isAfterRecovery));
        when(j && window.partnerFencedAt > 0, reached(lossInClosedWindow));
        when(!j, reached(lossAboveWindowAfterRecovery))
    :: else
    fi;
    for (j : 0 .. n - 1) {
        require(atMostOnce, written[j].session != written[n].session
            || !covers(cluster[newSide].data, only(j) | only(n)))
    }
}

inline checkState() {
    require(onePrimary, !isUndisturbed || !cluster[0].takesWrites || !cluster[1].takesWrites);
    require(distinctTerms, current(0).role != primary || current(1).role != primary
        || current(0).term != current(1).term);
    require(lossSaved, current(1 - newSide).role != standby || missing == 0);
    require(clientStays, !cluster[clientSide].takesWrites || clientSide == heardSide
        || current(clientSide).term > heardTerm);
    for (i : 0 .. 1) {
        require(noWriteLost,
            !isUndisturbed || !cluster[i].takesWrites || cluster[i].data == allWrites)
    };
    for (i : 0 .. writes - 1) { checkWrite(i) };
    skip    // No loop may end a `d_step`.
}

// The followers run, and the operator repeats the switch-over or the take-back, and the fail-back.
// The clusters take turns until neither has a step.
inline settle(takesBack) {
    printf("all commands are repeated; as a take-back: %d\n", takesBack);
    do
    :: idle < 2 ->
        read = there.stamp;
        idle++;
        if
        :: mayCancel && takesBack && seen.role == yielding && !seen.isCancelled ->
            cancel(); idle = 0
        :: else ->
            if
            :: mayOpen && !(takesBack && own.answers == read) -> open(); idle = 0
            :: mayCancel && own.role == promoting -> cancel(); idle = 0
            :: mayDepose -> depose(); idle = 0
            :: mayResume -> resume(); idle = 0
            :: mayConfirmFence -> confirmFence(); idle = 0
            :: mayFollow -> follow(); idle = 0
            :: mayBeginRound && here.through < time -> here.target = time; idle = 0
            :: mayEndRound -> endRound(); idle = 0
            :: mayAnswer && !seen.isCancelled -> answer(); idle = 0
            :: else
            fi
        fi;
        c = 1 - c
    :: else -> break
    od;
    c = 1 - newSide;
    require(changeEnds, current(newSide).role == primary && own.role == standby
        && isWhole && here.data == there.data)
}

#define mayChange (changes < bound(changes))

init {
    byte c, read, choice, idle;
    d_step {
        for (c : 0 .. 1) { here.stamp = 1; here.newestStamp = 1 };
        c = 1;
        own.role = standby; own.partnerTerm = 1; own.hasProgress = true; here.needsCopy = true;
        c = 0;
        own.role = primary; own.term = 1; here.takesWrites = true
    };
    do
    :: atomic {
        select (c : 0 .. 1);
        if
        :: d_step { mayChange && own.role == primary -> yield() }
        :: d_step { mayChange && mayResume -> resume() }
        :: d_step { mayConfirmFence -> confirmFence() }
        :: d_step { mayChange && mayOpen -> open() }
        :: d_step { mayWrite -> write(writes) }
        :: d_step { mayRepeat -> reached(writeRepeated); write(lastWrite.session) }
        :: d_step { bound(clients) > 0 -> hear() }
        :: d_step { here.target > here.through && mayEndRound -> endRound() }
        :: mayBeginRound && here.through < time ->
            choice = max(here.through + 1, current(1 - c).since);
            do :: choice < time -> choice++ :: break od;
            here.target = choice
        :: d_step { mayCopy && here.through > 0 -> endRound() }
        :: recoveries < bound(recoveries) && c != newSide ->
            select (choice : 1 .. here.stamp);
            if
            :: d_step { recover(choice, here.data) }
            :: d_step { recover(choice, here.record[choice].leftWith) }
            :: d_step { recover(choice, 0) }
            fi
        :: select (read : 1 .. there.newestStamp);
            if
            :: d_step { mayChange && mayDepose -> depose() }
            :: d_step { mayChange && mayFollow -> follow() }
            :: d_step { mayChange && mayAnswer -> answer() }
            :: d_step { mayChange && mayForce -> force() }
            :: d_step { mayChange && mayCancel -> cancel() }
            :: d_step { mayCloseWindow -> closeWindow() }
            :: else
            fi
        fi;
        c = 0; read = 0; choice = 0
    }
    :: d_step { checkState() }
    :: atomic { select (choice : 0 .. 1); d_step { settle(choice) } }; break
    od
}
