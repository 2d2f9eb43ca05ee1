// The commit of one session's transaction over tablets (Rules S10, S3, M4).
//
// A tablet is an atomic log with one leader. Its messages only state facts, so the model keeps the
// set of all its statements. Each other participant may hear each statement at any later time,
// repeatedly or never. This includes all routes, early votes and the messages of deposed leaders.
// Other transactions only delay a prepare, or demand a vote early. The model allows both always.
//
// allOrNothing  The transaction writes all its keys or none.
// atMostOnce    No key is written twice.
// answerIsTrue  "Committed" means that all keys get written. "Lost" and "not applied" mean never.
// locksEnd      From each state, the leaders end and forget the transaction without the client.
//
// quick: keys=3 tablets=3 splits=1 merges=1 expiries=0 clients=1
// quick: keys=3 tablets=3 splits=0 merges=2 expiries=1 clients=2
// quick: keys=3 tablets=2 splits=1 merges=0 expiries=1 clients=2
// long: keys=3 tablets=3 splits=1 merges=2 expiries=1 clients=1
// long: keys=3 tablets=2 splits=2 merges=1 expiries=0 clients=2
// long: keys=3 tablets=3 splits=1 merges=2 expiries=0 clients=2
//
// fault: unanimityAssumed allOrNothing
// fault: refusedInMemory allOrNothing
// fault: commitForgottenEarly allOrNothing
// fault: commitSettledEarly allOrNothing
// fault: goneBeforeVote allOrNothing
// fault: lostVoteCountsAsYes allOrNothing
// fault: mergeWhileOpen allOrNothing
// fault: splitWhileOpen allOrNothing tablets=2 merges=0
// fault: earlyVoteFitsAnyList allOrNothing tablets=2 merges=0
// fault: expiredSessionRuns atMostOnce tablets=2 splits=0 expiries=1
// fault: splitForgetsSessions answerIsTrue tablets=2 merges=0
// fault: voteNotWithheld answerIsTrue tablets=2 merges=0 clients=2
// fault: mergeForgetsSessions answerIsTrue
// fault: mergeKeepsOwnOutcome answerIsTrue
// fault: expiredCountsAsLost answerIsTrue expiries=1
// fault: earlierStepIgnored answerIsTrue
// fault: refusedVotesForgotten answerIsTrue
// fault: deadClientAwaited locksEnd
// fault: mergedTabletSilent locksEnd

#include "checks.h"

#define TABLETS 4
#define MAPS 4
#define ALL_KEYS (only(bound(keys)) - 1)
#define NOBODY TABLETS

// The directory. Each split and each merge makes a new map, and so a new list of participants.
byte newestMap;
byte participants[MAPS];
byte splits, merges, expiries;

// The record of the session in a `SessionTable`. `expired` stands for the floor and for the mark.
mtype = { voted, declined, ran, expired };
typedef Outcome { mtype kind; byte list; byte voters };

// An entry of `TransactionTable`, and a `CommitStep` that is on its way to the log.
mtype = { open, remembered, commit, abort, forget };

typedef Tablet {
    byte keys;          // Empty if the tablet does not exist.
    byte generation;    // The map in which the tablet got its range.
    byte range[MAPS];   // The keys in each map.
    Outcome session;
    mtype entry;
    byte list;          // The map whose participants the entry names.
    byte locks;
    byte missing;       // `VoteTally`, which only the leader has.
    bit hasLostVote;
    mtype step;
    byte said[MAPS]     // The statements about each list.
};
Tablet tablet[TABLETS];

// `TransactionMessage.Standing`.
#define YES 0
#define NO 1
#define COMMITTED 2
#define GONE 3
#define DELETED 4
#define UNANIMOUS 5
#define SETTLED 6

// The frozen source of a merge, after it has sent its sessions.
byte source = NOBODY;
Outcome sessionCopy;

// The client: `TransactionAttempt` and `TransactionRun`.
mtype = { asking, toldCommitted, toldNever, toldUnknown };
mtype client;
byte asked, unanswered;
Outcome votes;
bit lacksVote, mayHaveRun;
bit followsVotes;       // Whether an earlier step has asked for votes.
byte sent[MAPS];        // The tablets at which a copy of each map's request can still arrive.

// With an idempotency key, other clients may send the requests of all maps.
#define hasOtherClients (bound(clients) > 1)

byte written;

hidden byte i, j, k, round, heard, answer;

#define exists(t) (tablet[t].keys != 0)
#define others(t) (participants[tablet[t].list] & ~only(t))
#define hasTally(t) (tablet[t].entry != 0 && tablet[t].step != forget)
#define knows(t, map) (hasTally(t) && tablet[t].list == map)
#define takesPart(t, map) (exists(t) && has(participants[map], t) && tablet[t].generation <= map)
#define isPastVoting(t, map) \
    (tablet[t].session.kind != 0 && tablet[t].session.kind != expired || tablet[t].generation > map)
#define isWhole(vote) (vote.voters == participants[vote.list])
#define isSingle(set) (((set) & ((set) - 1)) == 0)
// Of three or more participants, the first one collects.
#define isCollecting(t) (!isSingle(others(t)) && (others(t) & (only(t) - 1)) == 0)
#define say(t, map, standing) tablet[t].said[map] = tablet[t].said[map] | only(standing)

inline set(outcome, newKind, newList, newVoters) {
    outcome.kind = newKind; outcome.list = newList; outcome.voters = newVoters
}
inline copy(to, from) { set(to, from.kind, from.list, from.voters) }

// MARK: The log of a tablet

// `VoteExchange.receive` without a tally, and `TransactionRouter.answerForDeletedTablet`.
inline answerQuestions(t) {
    for (k : 0 .. newestMap) {
        if
        :: has(participants[k], t) && !knows(t, k) ->
            if
            :: !exists(t) && !isPlanted(mergedTabletSilent) -> say(t, k, DELETED); say(t, k, GONE)
            :: exists(t) && (hasTally(t) || isPastVoting(t, k)) -> say(t, k, NO)
            :: else
            fi;
            // A leader that has applied the version of the commit has applied its own vote.
            if
            :: exists(t) && (has(tablet[t].said[k], YES) || isPlanted(goneBeforeVote)) ->
                say(t, k, GONE)
            :: else
            fi
        :: else
        fi
    };
    skip    // No loop may end a `d_step`.
}

inline write(keySet) {
    require(atMostOnce, (written & keySet) == 0);
    written = written | keySet
}

// `StateMachine.applyCommand` for a prepare, or for the whole transaction in a single tablet.
// In both cases, the yes also shows that the request has run.
inline prepare(t, map) {
    if
    :: isSingle(participants[map]) ->
        reached(ranInOneTablet);
        write(tablet[t].keys);
        set(tablet[t].session, ran, 0, 0)
    :: else ->
        set(tablet[t].session, voted, map, only(t));
        tablet[t].entry = open; tablet[t].list = map; tablet[t].locks = tablet[t].keys;
        tablet[t].missing = others(t)
    fi;
    say(t, map, YES);
    answerQuestions(t)
}

// `StateMachine.refuse`.
inline refuse(t, map) {
    if
    :: tablet[t].session.kind == 0 && !isPlanted(refusedInMemory) ->
        set(tablet[t].session, declined, 0, 0)
    :: else
    fi;
    say(t, map, NO);
    answerQuestions(t)
}

inline dropEntry(t) {
    tablet[t].entry = 0; tablet[t].list = 0; tablet[t].locks = 0;
    tablet[t].missing = 0; tablet[t].hasLostVote = false; tablet[t].step = 0
}

// `VoteExchange.settle`.
inline settleIfDone(t) {
    if
    :: tablet[t].missing == 0 || isPlanted(commitForgottenEarly) ->
        when(isCollecting(t), reached(settledByCollector); say(t, tablet[t].list, SETTLED));
        tablet[t].step = forget;
        answerQuestions(t)
    :: else
    fi
}

// `StateMachine.runStep`.
inline runStep(t) {
    if
    :: tablet[t].step == commit ->
        write(tablet[t].locks & tablet[t].keys);
        tablet[t].entry = remembered; tablet[t].locks = 0; tablet[t].step = 0;
        tablet[t].missing = others(t); tablet[t].hasLostVote = false;
        say(t, tablet[t].list, COMMITTED);
        settleIfDone(t)
    :: else ->
        when(tablet[t].step == abort, reached(aborted); say(t, tablet[t].list, NO));
        dropEntry(t);
        answerQuestions(t)
    fi
}

// MARK: The leader of a tablet

// `VoteTally.take` and `VoteExchange.take`.
inline take(t, standing, sender) {
    if
    :: tablet[t].entry == remembered ->
        if
        :: standing == COMMITTED || standing == GONE ->
            tablet[t].missing = (isPlanted(commitSettledEarly) && isCollecting(t)
                -> 0 : tablet[t].missing & ~only(sender))
        :: standing == SETTLED -> tablet[t].missing = 0
        :: else
        fi;
        settleIfDone(t)
    :: else ->
        if
        :: standing == COMMITTED || standing == UNANIMOUS -> tablet[t].step = commit
        :: standing == NO -> tablet[t].step = abort
        :: (standing == YES || standing == DELETED) && has(tablet[t].missing, sender) ->
            if
            :: standing == DELETED && !isPlanted(lostVoteCountsAsYes) ->
                reached(deletedParticipant);
                tablet[t].hasLostVote = true
            :: else
            fi;
            tablet[t].missing = (isPlanted(unanimityAssumed) && isCollecting(t)
                -> 0 : tablet[t].missing & ~only(sender));
            if
            :: tablet[t].missing == 0 -> tablet[t].step = (tablet[t].hasLostVote -> abort : commit)
            :: else
            fi
        :: else
        fi;
        when(tablet[t].step != 0, tablet[t].missing = 0; tablet[t].hasLostVote = false);
        if
        :: tablet[t].step == commit && isCollecting(t) -> say(t, tablet[t].list, UNANIMOUS)
        :: else
        fi
    fi
}

// One round of repeated questions without losses. The collector is bypassed by then.
inline askAll(t) {
    for (j : 0 .. TABLETS - 1) {
        if
        :: hasTally(t) && tablet[t].step == 0 && has(tablet[t].missing, j) ->
            heard = tablet[t].list;
            if
            :: exists(j) && tablet[t].entry == open && !knows(j, heard) &&
                !has(tablet[j].said[heard], NO) && !isPlanted(deadClientAwaited) ->
                refuse(j, heard)
            :: else
            fi;
            if
            :: knows(j, heard) -> answer = (tablet[j].entry == open -> YES : COMMITTED)
            :: else ->
                answer = (tablet[t].entry == remembered -> GONE : (exists(j) -> NO : DELETED))
            fi;
            when(has(tablet[j].said[heard], answer), take(t, answer, j))
        :: else
        fi
    };
    when(tablet[t].step != 0, runStep(t))
}

#define hasEntries (tablet[0].entry || tablet[1].entry || tablet[2].entry || tablet[3].entry)

// MARK: The client

inline finish(next) {
    client = next; asked = 0; unanswered = 0; mayHaveRun = false; followsVotes = false;
    lacksVote = false; set(votes, 0, 0, 0)
}

// `TransactionAttempt.nextStep`.
inline nextStep() {
    client = asking; asked = newestMap; unanswered = participants[asked]; sent[asked] = unanswered;
    lacksVote = false; set(votes, 0, 0, 0)
}

// Whether the client's present request may not have run in the tablet. An earlier step's can have.
#define mayBeRefused(t) (has(unanswered, t) && \
    (!has(tablet[t].said[asked], YES) || followsVotes && !isSingle(participants[asked])))

// `TransactionRun.take`, and `TransactionRun.ending` for a single tablet.
inline takeOutcome(t) {
    unanswered = unanswered & ~only(t);
    if
    :: tablet[t].session.kind == declined -> finish(toldNever)
    :: tablet[t].session.kind == ran -> finish(toldCommitted)
    :: tablet[t].session.kind == voted && votes.kind != 0 && votes.list != tablet[t].session.list ->
        reached(listsDiffer);
        finish(toldNever)
    :: else ->
        if
        :: tablet[t].session.kind == voted ->
            set(votes, voted, tablet[t].session.list, votes.voters | tablet[t].session.voters)
        :: else -> lacksVote = true
        fi;
        if
        :: votes.kind != 0 && isWhole(votes) ->
            when(votes.list != asked, reached(commitFoundUnderNewBorders));
            finish(toldCommitted)
        :: else ->
            when(isPlanted(expiredCountsAsLost), lacksVote = false);
            when(unanswered == 0, finish((lacksVote -> toldUnknown : toldNever)))
        fi
    fi
}

// MARK: Splits and merges

inline noteRanges() {
    for (k : 0 .. TABLETS - 1) { tablet[k].range[newestMap] = tablet[k].keys }
}

inline publish(added, removed) {
    newestMap++;
    participants[newestMap] = (participants[newestMap - 1] | added) & ~(removed)
}

// `SessionTable.join` and `Outcome.joined`.
inline join(own, other) {
    if
    :: isPlanted(mergeForgetsSessions) || other.kind == 0
    :: else ->
        if
        :: own.kind == 0 || other.kind == expired -> copy(own, other)
        :: own.kind == voted && other.kind != expired && !isWhole(own) ->
            if
            :: isPlanted(mergeKeepsOwnOutcome)
            :: else ->
                if
                :: other.kind != voted || isWhole(other) -> copy(own, other)
                :: other.kind == voted && !isWhole(other) && own.list == other.list ->
                    reached(votesJoined);
                    own.voters = own.voters | other.voters
                :: else
                fi
            fi
        :: else
        fi
    fi
}

// MARK: All steps

#define self (_pid % TABLETS)
#define isBefore(t, next) \
    (tablet[t].keys < tablet[next].keys && (tablet[t].keys << 1 & tablet[next].keys) != 0)
#define isQuestioned(map) \
    has(tablet[0].said[map] | tablet[1].said[map] | tablet[2].said[map] | tablet[3].said[map], YES)
#define yesToAnyList(t) \
    ((tablet[t].said[0] | tablet[t].said[1] | tablet[t].said[2] | tablet[t].said[3]) & only(YES))

// The steps for each map of one tablet.
active [TABLETS * MAPS] proctype Request() {
#define map (_pid / TABLETS)
end:
    do
    :: d_step {
        (has(sent[map], self) || hasOtherClients) && takesPart(self, map) && source != self &&
            tablet[self].session.kind == 0 ->
        printf("tablet %d runs the request of map %d\n", self, map);
        prepare(self, map)
    }
    :: d_step {
        exists(self) && has(participants[map], self) && !knows(self, map) &&
            !has(tablet[self].said[map], NO) && isQuestioned(map) ->
        printf("tablet %d must vote on map %d\n", self, map);
        refuse(self, map)
    }
#undef map
    od
}

#define hear(standing) \
    d_step { \
        hasTally(self) && tablet[self].step == 0 && has(others(self), peer) \
            && has(statements, standing) -> \
        printf("tablet %d hears standing %d of tablet %d\n", self, standing, peer); \
        take(self, standing, peer) \
    }

// The steps for each pair of tablets.
active [TABLETS * TABLETS] proctype Pair() {
#define peer (_pid / TABLETS - MAPS)
#define statements (tablet[peer].said[tablet[self].list] \
    | (isPlanted(earlyVoteFitsAnyList) -> yesToAnyList(peer) : 0))
end:
    do
    :: hear(YES) :: hear(NO) :: hear(COMMITTED) :: hear(GONE)
    :: hear(DELETED) :: hear(UNANIMOUS) :: hear(SETTLED)
    :: d_step {
        splits < bound(splits) && peer == bound(tablets) + splits && source == NOBODY &&
            !isSingle(tablet[self].keys) &&
            (tablet[self].entry != open || isPlanted(splitWhileOpen)) ->
        printf("tablet %d splits off tablet %d\n", self, peer);
        splits++;
        publish(only(peer), 0);
        tablet[peer].keys = tablet[self].keys & (tablet[self].keys - 1);
        tablet[self].keys = tablet[self].keys & ~tablet[peer].keys;
        tablet[self].generation = newestMap; tablet[peer].generation = newestMap;
        when(!isPlanted(splitForgetsSessions), copy(tablet[peer].session, tablet[self].session));
        noteRanges(); answerQuestions(self); answerQuestions(peer)
    }
    :: d_step {
        source == peer && isBefore(self, peer) ->
        printf("tablet %d takes the last page of tablet %d\n", self, peer);
        publish(0, only(peer));
        join(tablet[self].session, sessionCopy);
        tablet[self].keys = tablet[self].keys | tablet[peer].keys;
        tablet[self].generation = newestMap;
        tablet[peer].keys = 0; tablet[peer].generation = 0;
        set(tablet[peer].session, 0, 0, 0); dropEntry(peer);
        source = NOBODY; set(sessionCopy, 0, 0, 0);
        noteRanges(); answerQuestions(self); answerQuestions(peer)
    }
    od
}

active [TABLETS] proctype Leader() {
end:
    do
    :: d_step {
        tablet[self].step != 0 ->
        printf("tablet %d applies ", self); printName(tablet[self].step);
        runStep(self)
    }
    :: d_step {
        tablet[self].entry != 0 ->
        printf("tablet %d has a new leader\n", self);
        tablet[self].missing = others(self); tablet[self].hasLostVote = false; tablet[self].step = 0
    }
    :: d_step {
        exists(self) && expiries < bound(expiries) ->
        printf("tablet %d forgets the session\n", self);
        expiries++;
        set(tablet[self].session, expired, 0, 0);
        when(isPlanted(expiredSessionRuns), tablet[self].session.kind = 0)
    }
    :: d_step {
        merges < bound(merges) && source == NOBODY && exists(self) && !has(tablet[self].keys, 0) &&
            (tablet[self].entry == 0 || isPlanted(mergeWhileOpen)) ->
        printf("tablet %d is frozen, and sends its sessions\n", self);
        merges++; source = self;
        copy(sessionCopy, tablet[self].session)
    }
    // A request may be applied under other borders than its map has (`StateMachine.withholdsVote`).
    :: d_step {
        has(unanswered, self) && tablet[self].session.kind != 0 &&
            (covers(tablet[self].keys, tablet[self].range[asked]) || isPlanted(voteNotWithheld)) ->
        printf("tablet %d answers the client: ", self); printName(tablet[self].session.kind);
        takeOutcome(self)
    }
    :: d_step {
        mayBeRefused(self) && !hasOtherClients && (!mayHaveRun || isPlanted(earlierStepIgnored)) ->
        printf("tablet %d refuses, and the client reports that nothing is applied\n", self);
        sent[asked] = sent[asked] & ~only(self);
        reached(notApplied);
        finish(toldNever)
    }
    // A tablet can also keep its range, for example if its merge is cancelled.
    :: d_step {
        mayBeRefused(self) ->
        printf("tablet %d seems to have moved, and has not run the request\n", self);
        when(!mayHaveRun, sent[asked] = sent[asked] & ~only(self));
        followsVotes = followsVotes || !isSingle(participants[asked]);
        if
        :: followsVotes && !isSingle(participants[newestMap]) && !isPlanted(refusedVotesForgotten) ->
            mayHaveRun = true
        :: else
        fi;
        nextStep()
    }
    od
}

init {
    d_step {
        for (i : 0 .. bound(tablets) - 1) { tablet[i].keys = only(i) };
        tablet[bound(tablets) - 1].keys = ALL_KEYS & ~(only(bound(tablets) - 1) - 1);
        participants[0] = only(bound(tablets)) - 1;
        noteRanges();
        nextStep()
    };
end:
    do
    :: d_step {
        client == asking && asked < newestMap ->
        printf("an answer is lost, and the client divides the keys again\n");
        mayHaveRun = true;
        nextStep()
    }
    :: d_step {
        printf("no message is lost any more\n");
        for (round : 1 .. 4) {
            for (i : 0 .. TABLETS - 1) { when(tablet[i].entry != 0, askAll(i)) }
        };
        require(locksEnd, !hasEntries);
        require(allOrNothing, written == 0 || written == ALL_KEYS);
        require(answerIsTrue, client != toldCommitted || written == ALL_KEYS);
        require(answerIsTrue, client != toldNever || written == 0);
        when(client == toldCommitted, reached(committed))
    }
    od
}
