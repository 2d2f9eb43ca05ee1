// The lift of `--ack city` and its end, beside changes of voters (Rules C4, C6, C7, C13).
//
// Raft is abstract: an election is one step, and a log is the name of its last entry. Each entry
// stands for a write. Any node may be silent for any time, so a city can be lost and can return.
// A deposed leader goes on until it meets a higher term. A node's directory may be of any age.
//
// Nodes 0 and 1 are in one city, nodes 2 and 3 in the other, and node 4 is a witness.
// The bounds `old` and `new` are sets of voters, with one bit for each node.
//
// oneLeader       A term has at most one leader.
// leaderComplete  The committed entries form one log, and each later leader has them.
// twoSites        While the rule is in force, each commit is on voters with data in both cities.
// liftSuffices    Under a lift, a leader commits each entry that its majorities have.
//
// quick: old=7 new=13 terms=2 entries=5
// quick: old=31 new=21 terms=2 entries=3
// long: old=7 new=13 terms=3 entries=5
// long: old=7 new=13 terms=2 entries=6
// long: old=31 new=21 terms=2 entries=5
//
// fault: jointSkipped oneLeader
// fault: liftEndsJoint leaderComplete
// fault: jointLeftEarly leaderComplete
// fault: acknowledgedWithinSite twoSites new=7
// fault: witnessCountsAsSite twoSites old=21 new=21
// fault: liftRepeated twoSites new=7
// fault: liftEndsEarly twoSites
// fault: targetOutlivesLift twoSites new=7 entries=6
// fault: liftKeepsOutgoingRule liftSuffices

#include "checks.h"

#define NODES 5
#define ENTRIES 8
#define FIRST_CITY 3
#define SECOND_CITY (isPlanted(witnessCountsAsSite) -> 28 : 12)
#define LIFT 100    // `DirectoryState.liftGap` puts the number above all others.

// Entry 0 is the committed beginning of all logs.
typedef Entry {
    byte term;
    byte log;           // The set of this entry and all entries before it.
    byte configuration; // The entry of the `Membership` in force, whose fields follow.
    byte number;
    byte incoming;
    byte outgoing;
    bit needsSites;
    bit outgoingNeedsSites
};
Entry entry[ENTRIES];
byte newest;

// The stages of the keyspace's record. A node has a copy of this stage, or of an earlier one.
#define STRICT 0
#define LIFTED 1
#define RESTORED 2
byte directory = STRICT;

typedef Node { byte term; byte last; bit isLeader; byte commit; byte copy };
Node node[NODES];

byte committed;         // The last entry that any leader has committed.
byte ledTerms;
bit isRuleInForce = true;

hidden byte i, e, holders;

#define lastOf(n) entry[node[n].last]
#define hasEntry(n, id) has(entry[node[n].last].log, id)
#define isJoint(id) (entry[id].outgoing != 0)
#define count(set) (has(set, 0) + has(set, 1) + has(set, 2) + has(set, 3) + has(set, 4))
#define isMajority(set, voters) (2 * count((set) & (voters)) > count(voters))
#define hasTwoSites(set) (((set) & FIRST_CITY) != 0 && ((set) & SECOND_CITY) != 0)

// `Membership.hasQuorum` and `Membership.canCommit`, for the configuration at the entry `id`.
#define hasQuorum(set, id) \
    (isMajority(set, entry[id].incoming) && (!isJoint(id) || isMajority(set, entry[id].outgoing)))
#define canCommit(set, id) \
    (hasQuorum(set, id) && (isPlanted(acknowledgedWithinSite) \
        || (!entry[id].needsSites || hasTwoSites(set & entry[id].incoming)) \
        && (!entry[id].outgoingNeedsSites || hasTwoSites(set & entry[id].outgoing))))

// The conditions of `Raft.proposeMembership`.
#define mayChange(n) \
    (mayAppend(n) && entry[node[n].commit].term == node[n].term \
        && has(entry[node[n].commit].log, lastOf(n).configuration))
#define mayAppend(n) (node[n].isLeader && newest < bound(entries))

// The directory's record shows the newest committed configuration (`Tablet.canReport`).
inline readRecord() {
    if
    :: directory == RESTORED && entry[committed].needsSites && !isJoint(committed) ->
        when(entry[committed].number > LIFT, reached(ruleRestored));
        isRuleInForce = true
    :: else
    fi
}

// `Raft.advanceCommitAsLeader`.
inline advanceCommit(n) {
    for (e : node[n].commit + 1 .. node[n].last) {
        if
        :: hasEntry(n, e) && entry[e].term == node[n].term ->
            holders = 0;
            for (i : 0 .. NODES - 1) { holders = holders | hasEntry(i, e) << i };
            if
            :: canCommit(holders, node[n].last) -> node[n].commit = e; noteCommit()
            :: else ->
                require(liftSuffices, lastOf(n).number != LIFT || !hasQuorum(holders, node[n].last))
            fi
        :: else
        fi
    };
    skip    // No loop may end a `d_step`.
}

inline noteCommit() {
    if
    :: !has(entry[committed].log, e) ->
        printf("entry %d is committed on the nodes %d\n", e, holders);
        require(leaderComplete, has(entry[e].log, committed));
        require(twoSites,
            !isRuleInForce || (holders & 3) != 0 && (holders & 12) != 0);
        when((holders & 12) == 0, reached(committedInOneCity));
        when(entry[e].number == LIFT && isJoint(e), reached(liftInJointConfiguration));
        when(entry[e].incoming != bound(old) && !isJoint(e), reached(votersChanged));
        committed = e;
        readRecord()
    :: else
    fi
}

// `Raft.appendAsLeader`, for an entry that keeps the configuration.
inline append(n) {
    newest++;
    entry[newest].term = node[n].term;
    entry[newest].log = lastOf(n).log | only(newest);
    entry[newest].configuration = lastOf(n).configuration;
    entry[newest].number = lastOf(n).number;
    entry[newest].incoming = lastOf(n).incoming;
    entry[newest].outgoing = lastOf(n).outgoing;
    entry[newest].needsSites = lastOf(n).needsSites;
    entry[newest].outgoingNeedsSites = lastOf(n).outgoingNeedsSites;
    node[n].last = newest
}

inline appendConfiguration(n) {
    append(n);
    entry[newest].configuration = newest;
    entry[newest].number++
}

inline follow(n, newTerm) { node[n].term = newTerm; node[n].isLeader = false; node[n].commit = 0 }

// `MemberChanges.isOutdated`: the copy of the directory with which a leader follows a target.
#define copyFor(n, isStrict) \
    (isStrict -> (node[n].copy == LIFTED -> RESTORED : node[n].copy) \
        : (lastOf(n).needsSites -> LIFTED : node[n].copy))

// The directory sends a target without the rule only during the lift, but it may arrive later.
#define mayHaveTarget(n, isStrict) \
    (isStrict || directory >= LIFTED \
        && (!lastOf(n).needsSites || lastOf(n).number <= LIFT || isPlanted(targetOutlivesLift)))

// `Tablet.advanceMembers` and `Raft.changeMembers`. Each node receives entries, like a learner.
#define changeMembers(n, voters, isStrict) \
    d_step { \
        mayChange(n) && !isJoint(node[n].last) && mayHaveTarget(n, isStrict) \
            && (voters != lastOf(n).incoming || isStrict != lastOf(n).needsSites) \
            && node[n].copy <= copyFor(n, isStrict) && copyFor(n, isStrict) <= directory -> \
        printf("node %d changes to the voters %d, with the rule: %d\n", n, voters, isStrict); \
        node[n].copy = copyFor(n, isStrict); \
        appendConfiguration(n); \
        if \
        :: !isPlanted(jointSkipped) -> \
            entry[newest].outgoing = entry[newest].incoming; \
            entry[newest].outgoingNeedsSites = entry[newest].needsSites \
        :: else \
        fi; \
        entry[newest].incoming = voters; entry[newest].needsSites = isStrict \
    }

#define self (_pid % NODES)

active [NODES] proctype Replica() {
    do
    :: changeMembers(self, bound(old), true) :: changeMembers(self, bound(old), false)
    :: changeMembers(self, bound(new), true) :: changeMembers(self, bound(new), false)
    // `Raft.leaveJointConfiguration`.
    :: d_step {
        (mayChange(self) || mayAppend(self) && isPlanted(jointLeftEarly)) &&
            isJoint(node[self].last) && has(lastOf(self).incoming, self) ->
        printf("node %d ends the joint configuration\n", self);
        appendConfiguration(self);
        entry[newest].outgoing = 0; entry[newest].outgoingNeedsSites = false
    }
    // `Raft.liftAcknowledgement`, which waits for no commit.
    :: d_step {
        mayAppend(self) && directory >= LIFTED && node[self].copy <= LIFTED &&
            (lastOf(self).number < LIFT || isPlanted(liftRepeated) && lastOf(self).number > LIFT) ->
        printf("node %d appends the lift\n", self);
        when(directory == RESTORED, reached(liftByDeposedLeader));
        node[self].copy = LIFTED;
        appendConfiguration(self);
        entry[newest].number = LIFT; entry[newest].needsSites = false;
        when(!isPlanted(liftKeepsOutgoingRule), entry[newest].outgoingNeedsSites = false);
        when(isPlanted(liftEndsJoint), entry[newest].outgoing = 0);
        advanceCommit(self)
    }
    od
}

// A leader sends the next entry of its term. The follower then has the leader's log up to there.
active [NODES * NODES] proctype Append() {
#define follower (_pid / NODES - 1)
    do
    :: d_step {
        node[self].isLeader && has(bound(old) | bound(new), follower) &&
            node[follower].term <= node[self].term && !hasEntry(follower, node[self].last) ->
        e = 1;
        do
        :: hasEntry(self, e) && !hasEntry(follower, e) && entry[e].term == node[self].term -> break
        :: else -> e++
        od;
        printf("node %d takes entry %d from node %d\n", follower, e, self);
        follow(follower, node[self].term);
        node[follower].last = e;
        advanceCommit(self)
    }
    od
}

// The candidate is the node `stands`, and its configuration names the voters.
#define isVoter(n) has(lastOf(stands).incoming | lastOf(stands).outgoing, n)

// `Raft.answerVote`: a voter need not know that it is a member.
#define grants(n) \
    (node[n].term < term && (entry[node[n].last].term < lastOf(stands).term \
        || entry[node[n].last].term == lastOf(stands).term && node[n].last <= node[stands].last))
#define askForVote(n) \
    if \
    :: n != stands && isVoter(n) && grants(n) -> votes = votes | only(n) \
    :: skip \
    fi

inline elect() {
    printf("node %d leads term %d by the votes %d\n", stands, term, votes);
    require(oneLeader, !has(ledTerms, term));
    require(leaderComplete, term < entry[committed].term || hasEntry(stands, committed));
    when(stands >= 2 && entry[committed].number >= LIFT, reached(lostCityLeadsAgain));
    ledTerms = ledTerms | only(term);
    for (i : 0 .. NODES - 1) { when(has(votes, i), follow(i, term)) };
    node[stands].isLeader = true;
    append(stands)
}

init {
    byte stands, term, votes;
    d_step {
        entry[0].term = 1; entry[0].log = only(0); entry[0].incoming = bound(old);
        entry[0].needsSites = true;
        for (i : 0 .. NODES - 1) { node[i].term = 1 };
        node[0].isLeader = true
    };
    do
    :: d_step {
        directory == STRICT ->
        printf("the operator lifts the rule\n");
        directory = LIFTED; isRuleInForce = false
    }
    // `DirectoryState.requireChange`.
    :: d_step {
        directory == LIFTED && (entry[committed].number >= LIFT || isPlanted(liftEndsEarly)) ->
        printf("the operator restores the rule\n");
        directory = RESTORED;
        readRecord()
    }
    :: atomic {
        newest < bound(entries) ->
        select (stands : 0 .. 4);
        term = 2;
        do :: term < bound(terms) -> term++ :: break od;
        if
        :: node[stands].term < term && isVoter(stands) ->
            votes = only(stands);
            askForVote(0); askForVote(1); askForVote(2); askForVote(3); askForVote(4);
            d_step { when(hasQuorum(votes, node[stands].last), elect()) }
        :: else
        fi;
        stands = 0; term = 0; votes = 0
    }
    od
}
