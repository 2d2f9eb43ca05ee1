// Old and doubled data directories of one node, as its two peers see them (Rule I2).
//
// The operator takes one image of the node's folder at any time. Both folders may then start, stop
// and write, also at the same time. A process is named by its nonce. Its hellos and frames may be
// late. The link between the peers keeps the order of its messages, and may lose each of them.
//
// The properties do not use boot numbers and positions, but the true *events* of each folder: its
// starts and its writes. Two sets of events have *diverged* if neither contains the other.
//
// noOldVote     A peer counts no vote of a folder that has diverged from its own knowledge.
// oneHistory    Nor from the other peer's knowledge, unless an inquiry has ended without an answer.
// oldEnds       A folder that lacks an event which a peer knows ends when it meets this peer.
// newestStays   No other folder ends.
//
// quick: boots=2 writes=2 crashes=1 timeouts=0 noncesFall=0
// quick: boots=3 writes=1 crashes=0 timeouts=0 noncesFall=1
// quick: boots=2 writes=1 crashes=1 timeouts=1 noncesFall=1
// long: boots=3 writes=1 crashes=1 timeouts=0 noncesFall=0
// long: boots=3 writes=1 crashes=0 timeouts=1 noncesFall=0
// long: boots=2 writes=2 crashes=2 timeouts=1 noncesFall=1
//
// fault: knownBootUnasked oneHistory
// fault: answerOutlivesInquiry oneHistory
// fault: wipedNodeVotes noOldVote writes=1 crashes=0
// fault: newLifeUnasked oneHistory
// fault: rivalConcealed oneHistory
// fault: bootsForgotten oldEnds boots=3 crashes=0
// fault: refusalNotSaved oldEnds writes=1
// fault: objectionNotSaved oldEnds writes=1
// fault: objectionConcealed oldEnds
// fault: outdatedFolderRuns oldEnds
// fault: laterBootContradicts newestStays

#include "checks.h"

#define NONCES 5    // Nonces begin with 1.

// A process, whose `BootHistory` is the chain of its parents.
typedef Process {
    byte boot; byte parent;
    byte start; byte startEvents;
    byte position; byte events
};
Process process[NONCES];
byte newestNonce, writes, crashes;

// `BootPoint`, with the events up to this point.
typedef Point { byte nonce; byte position; byte events };

// The original folder and the image. A stopped folder is the point at which it stands.
typedef Folder { Point at; bit isRunning; bit isOutdated };
Folder folder[2];

typedef Peer {
    Point memory;       // `PeerRegistry`, and the part of it that is in the peer's log.
    Point saved;
    Point objection;
    byte speaker;       // The nonce of the last accepted hello; 0 if none, or if it is refuted.
    bit isOpen;         // `PeerInquiries`.
    bit isWaiting;
    bit isDoubted;
    byte seen;          // The events that the peer must know, now and after a restart.
    byte seenForGood;
    byte heard
};
Peer peer[2];
byte timeouts;

// The `PeerMemoryAnswer` that is on its way to each peer. A question is one step with its answer.
typedef Answer {
    byte nonce;
    Point memory;       // Empty unless it contradicts the process, because it then has no effect.
    bit hasRival;
    byte crossing       // The nonce of a question that the sender has sent before this answer.
};
Answer answer[2];

hidden byte own, next, lacks, isNew;

#define haveDiverged(a, b) (!covers(a, b) && !covers(b, a))
// Nonces are random, so a later one may be lower.
#define isLower(a, b) (bound(noncesFall) -> a > b : a < b)

inline set(point, newNonce, newPosition, newEvents) {
    point.nonce = newNonce; point.position = newPosition; point.events = newEvents
}
inline copy(to, from) { set(to, from.nonce, from.position, from.events) }

// `BootHistory.contradiction`. Sets `lacks` if the history of the process `p` lacks `point`.
inline compare(p, point) {
    own = p; next = 0;
    do
    :: own != 0 && process[own].boot > process[point.nonce].boot ->
        next = own;
        own = (isPlanted(bootsForgotten) -> 0 : process[own].parent)
    :: else -> break
    od;
    if
    :: point.nonce == 0
    :: else ->
        lacks = (lacks || own != 0 && own != point.nonce
            || next != 0 && process[next].start < point.position
            || next != 0 && isPlanted(laterBootContradicts))
    fi
}

// MARK: A peer

inline save(n) { copy(peer[n].saved, peer[n].memory); peer[n].seenForGood = peer[n].seen }

// `Peers.welcome` and `PeerRegistry.remember`.
inline welcome(n) {
    own = peer[n].speaker;
    printf("peer %d accepts process %d\n", n, own);
    if
    :: peer[n].memory.nonce != own ->
        set(peer[n].memory, own, process[own].start, process[own].startEvents);
        peer[n].seen = peer[n].seen | process[own].startEvents;
        save(n)
    :: else
    fi
}

inline dropAnswer(n) {
    answer[n].nonce = 0; answer[n].hasRival = false; answer[n].crossing = 0;
    set(answer[n].memory, 0, 0, 0)
}

// `PeerInquiries.begin`.
inline beginInquiry(n) {
    when(!isPlanted(answerOutlivesInquiry), dropAnswer(n));
    peer[n].isOpen = true; peer[n].isWaiting = true; peer[n].isDoubted = false
}

// `Peers.heard` for a hello.
inline hearHello(n, p) {
    printf("peer %d hears the hello of process %d\n", n, p);
    lacks = false;
    compare(p, peer[n].memory); compare(p, peer[n].objection);
    if
    :: lacks && !isPlanted(wipedNodeVotes) ->
        reached(refusedByMemory);
        when(!isPlanted(refusalNotSaved), copy(peer[n].saved, peer[n].memory));
        peer[n].seenForGood = peer[n].seen
    :: else ->
        if
        :: peer[n].isOpen && peer[n].speaker == p
        :: else ->
            isNew = (isPlanted(knownBootUnasked) -> peer[n].memory.nonce : peer[n].speaker) != p;
            peer[n].speaker = p;
            if
            :: (isNew || peer[n].isDoubted || peer[n].isOpen) &&
                !isPlanted(newLifeUnasked) ->
                beginInquiry(n)
            :: else -> welcome(n)
            fi
        fi
    fi
}

// `Peers.received`: a frame with a vote, and with the sender's durable position.
inline hearFrame(n) {
    own = peer[n].speaker;
    if
    :: peer[n].isDoubted -> reached(doubtedProcessAsked); beginInquiry(n)
    :: else ->
        printf("peer %d counts the vote of process %d\n", n, own);
        require(noOldVote, !haveDiverged(process[own].events, peer[n].seen));
        require(noOldVote, !haveDiverged(process[own].events, peer[n].heard));
        require(oneHistory,
            timeouts > 0 || !haveDiverged(process[own].events, peer[1 - n].seen));
        when(process[own].boot > 1, reached(restartedNodeVotes));
        set(peer[n].memory, own, process[own].position, process[own].events);
        peer[n].seen = peer[n].seen | process[own].events
    fi
}

// `Peers.askedAbout` and `PeerInquiries.giveWay`. A question does not overtake an earlier answer.
inline ask(asker, n, isFresh) {
    when(answer[n].crossing != peer[asker].speaker, dropAnswer(n));
    dropAnswer(asker);
    answer[asker].nonce = peer[asker].speaker;
    when(peer[n].isWaiting, answer[asker].crossing = peer[n].speaker);
    lacks = false;
    compare(peer[asker].speaker, peer[n].memory);
    when(lacks, copy(answer[asker].memory, peer[n].memory));
    if
    :: peer[n].speaker != 0 && peer[n].speaker != peer[asker].speaker &&
        !isPlanted(rivalConcealed) ->
        if
        :: !peer[n].isOpen && isFresh -> answer[asker].hasRival = true
        :: !peer[n].isOpen && !isFresh -> peer[n].isDoubted = true
        :: peer[n].isOpen && isLower(peer[n].speaker, peer[asker].speaker) ->
            peer[n].isWaiting = true
        :: else -> reached(higherNonceGoesFirst); answer[asker].hasRival = true
        fi
    :: else
    fi;
    printf("peer %d asks about process %d, and peer %d answers, with a rival: %d\n", asker,
        peer[asker].speaker, n, answer[asker].hasRival)
}

// `Peers.heard` for an answer, and `PeerRegistry.object`.
inline hearAnswer(n) {
    printf("peer %d hears the answer about process %d\n", n, answer[n].nonce);
    if
    :: answer[n].memory.nonce != 0 && !isPlanted(wipedNodeVotes) ->
        reached(refusedByHearsay);
        copy(peer[n].objection, answer[n].memory); peer[n].heard = answer[n].memory.events;
        peer[n].speaker = 0; peer[n].isOpen = false; peer[n].isWaiting = false
    :: else -> peer[n].isWaiting = (peer[n].isOpen && answer[n].hasRival)
    fi;
    dropAnswer(n)
}

// `Peers.saveMemory` may have run, after a minute or because a link has closed.
inline restart(n, hasSaved) {
    printf("peer %d crashes and starts again, with its last position: %d\n", n, hasSaved);
    crashes++;
    when(hasSaved, save(n));
    copy(peer[n].memory, peer[n].saved); peer[n].seen = peer[n].seenForGood;
    when(isPlanted(objectionNotSaved), set(peer[n].objection, 0, 0, 0));
    peer[n].speaker = 0; peer[n].isOpen = false; peer[n].isWaiting = false;
    peer[n].isDoubted = false;
    dropAnswer(n)
}

// MARK: The node

// `Peers.hello` and `Peers.endIfOutdated`.
inline meetPeer(f, n) {
    lacks = false;
    compare(folder[f].at.nonce, peer[n].memory);
    when(!isPlanted(objectionConcealed), compare(folder[f].at.nonce, peer[n].objection));
    printf("process %d hears the hello of peer %d\n", folder[f].at.nonce, n);
    if
    :: lacks && !isPlanted(outdatedFolderRuns) ->
        require(newestStays, !covers(folder[f].at.events, peer[n].seen | peer[n].heard));
        reached(folderEnded);
        folder[f].isRunning = false; folder[f].isOutdated = true; set(folder[f].at, 0, 0, 0)
    :: else -> require(oldEnds, covers(folder[f].at.events, peer[n].seen | peer[n].heard))
    fi
}

// `FolderStanding.init`. The previous process of the folder has ended.
inline startFolder(f) {
    newestNonce++;
    printf("folder %d starts as process %d\n", f, newestNonce);
    process[newestNonce].parent = folder[f].at.nonce;
    process[newestNonce].boot = process[folder[f].at.nonce].boot + 1;
    process[newestNonce].start = folder[f].at.position;
    folder[f].at.nonce = newestNonce; folder[f].isRunning = true;
    folder[f].at.events = folder[f].at.events | only(newestNonce - 1);
    process[newestNonce].startEvents = folder[f].at.events;
    noteProgress(f)
}

inline noteProgress(f) {
    process[folder[f].at.nonce].position = folder[f].at.position;
    process[folder[f].at.nonce].events = folder[f].at.events
}

// MARK: All steps

// The number of a peer, and of a folder.
#define self (_pid - 1)

proctype Steps() {
    do
    :: d_step { newestNonce >= 1 -> hearHello(self, 1) }
    :: d_step { newestNonce >= 2 -> hearHello(self, 2) }
    :: d_step { newestNonce >= 3 -> hearHello(self, 3) }
    :: d_step { newestNonce >= 4 -> hearHello(self, 4) }
    :: d_step { peer[self].speaker != 0 && !peer[self].isOpen -> hearFrame(self) }
    :: d_step { peer[self].isOpen -> ask(self, 1 - self, false) }
    :: d_step { peer[self].isOpen -> ask(self, 1 - self, true) }
    :: d_step {
        answer[self].nonce != 0 && answer[self].nonce == peer[self].speaker ->
        hearAnswer(self)
    }
    // `Peers.continueInquiries`.
    :: d_step {
        peer[self].isOpen && (!peer[self].isWaiting || timeouts < bound(timeouts)) ->
        if
        :: peer[self].isWaiting ->
            printf("peer %d waits no longer\n", self);
            reached(timedOut);
            timeouts++
        :: else
        fi;
        peer[self].isOpen = false; peer[self].isWaiting = false;
        welcome(self)
    }
    :: d_step { crashes < bound(crashes) -> restart(self, false) }
    :: d_step { crashes < bound(crashes) -> restart(self, true) }

    :: d_step { folder[self].at.nonce != 0 && newestNonce < bound(boots) -> startFolder(self) }
    :: d_step {
        folder[self].isRunning && writes < bound(writes) ->
        printf("process %d writes\n", folder[self].at.nonce);
        folder[self].at.position++;
        folder[self].at.events = folder[self].at.events | only(NONCES - 1 + writes);
        writes++;
        noteProgress(self)
    }
    :: d_step { folder[self].isRunning -> meetPeer(self, 0) }
    :: d_step { folder[self].isRunning -> meetPeer(self, 1) }
    od
}

init {
    atomic {
        d_step {
            startFolder(0);
            peer[0].speaker = 1; welcome(0);
            peer[1].speaker = 1; welcome(1)
        };
        run Steps(); run Steps()
    };
    d_step { printf("the operator takes an image\n"); copy(folder[1].at, folder[0].at) }
}
