package main

import (
	"context"
	"fmt"
	"time"

	epb "go.etcd.io/etcd/etcdserver/api/v3election/v3electionpb"
	lpb "go.etcd.io/etcd/etcdserver/api/v3lock/v3lockpb"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	health "google.golang.org/grpc/health/grpc_health_v1"
)

const stepsPerContest = 20

// contender is a call of Lock or Campaign on both sides.
type contender struct {
	key     *epb.LeaderKey
	answers [2]chan string
	cancel  context.CancelFunc
}

// contest draws the calls of the services Lock and Election for one name.
type contest struct {
	*comparison
	name      []byte
	queue     []*contender
	former    *epb.LeaderKey
	observers [2]epb.Election_ObserveClient
}

// awaitChange waits until a call in the background has written on both sides.
func (c *contest) awaitChange() {
	c.current++
	for _, side := range c.sides {
		for must(pb.NewKVClient(side).Range(always, &pb.RangeRequest{Key: c.name})).Header.Revision < c.current {
			time.Sleep(time.Millisecond)
		}
	}
}

func (c *contest) compareObserved() {
	c.agree("Observe", func(side int) string { return describe(c.observers[side].Recv()) })
}

func (c *contest) compareWinner() {
	if len(c.queue) > 0 {
		c.agree(c.queue[0].key, func(side int) string { return <-c.queue[0].answers[side] })
		c.compareObserved()
	}
}

func (c *contest) join() {
	lease, value, isLock := c.Int63()-1<<62, c.value(), c.oneIn(2)
	check(c.call("Lease/LeaseGrant", &pb.LeaseGrantRequest{ID: lease, TTL: 3600}, pb.LeaseGrantResponse{}))
	within, cancel := context.WithCancel(always)
	key := []byte(fmt.Sprintf("%s/%x", c.name, lease))
	added := &contender{key: &epb.LeaderKey{Name: c.name, Key: key, Rev: c.current + 1, Lease: lease}, cancel: cancel}
	for side := range c.sides {
		answer, link := make(chan string, 1), c.sides[side]
		added.answers[side] = answer
		go func() {
			if isLock {
				answer <- describe(lpb.NewLockClient(link).Lock(within, &lpb.LockRequest{Name: c.name, Lease: lease}))
			} else {
				request := &epb.CampaignRequest{Name: c.name, Lease: lease, Value: value}
				answer <- describe(epb.NewElectionClient(link).Campaign(within, request))
			}
		}()
	}
	c.awaitChange()
	if c.queue = append(c.queue, added); len(c.queue) == 1 {
		c.compareWinner()
	}
}

func (c *contest) revoke(lease int64) {
	check(c.call("Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: lease}, pb.LeaseRevokeResponse{}))
}

// release ends the first contender in one of three ways.
func (c *contest) release() {
	for _, waiter := range c.queue[1:] {
		require(len(waiter.answers[1]) == 0, "%s has an answer beside the holder", waiter.key.Key)
	}
	c.former, c.queue = c.queue[0].key, c.queue[1:]
	switch c.Intn(3) {
	case 0:
		check(c.call("/v3lockpb.Lock/Unlock", &lpb.UnlockRequest{Key: c.former.Key}, lpb.UnlockResponse{}))
	case 1:
		c.resign(c.former)
	default:
		c.revoke(c.former.Lease)
	}
	c.compareWinner()
}

func (c *contest) resign(key *epb.LeaderKey) {
	_ = c.call("/v3electionpb.Election/Resign", &epb.ResignRequest{Leader: key}, epb.ResignResponse{})
}

func (c *contest) proclaim(key *epb.LeaderKey) {
	request := &epb.ProclaimRequest{Leader: key, Value: c.value()}
	_ = c.call("/v3electionpb.Election/Proclaim", request, epb.ProclaimResponse{})
}

// repeat contends with a lease that holds the name, or that does not exist. Neither call waits.
func (c *contest) repeat(lease int64) {
	_ = c.call("/v3lockpb.Lock/Lock", &lpb.LockRequest{Name: c.name, Lease: lease}, lpb.LockResponse{})
	request := &epb.CampaignRequest{Name: c.name, Lease: lease, Value: c.value()}
	_ = c.call("/v3electionpb.Election/Campaign", request, epb.CampaignResponse{})
}

func (c *contest) compareLeader() {
	_ = c.call("/v3electionpb.Election/Leader", &epb.LeaderRequest{Name: c.name}, epb.LeaderResponse{})
}

func (c *contest) step() {
	switch choice, before := c.Intn(9), c.current; {
	case choice == 0:
		c.proclaim(c.former)
		c.resign(c.former)
		c.repeat(99)
	case choice <= 4 || len(c.queue) == 0:
		c.join()
	case choice == 5:
		c.proclaim(c.queue[0].key)
		c.compareObserved()
	case choice == 6:
		c.repeat(c.queue[0].key.Lease)
		if c.compareLeader(); c.current > before {
			c.compareObserved()
		}
	// etcd keeps the key of a call that is cancelled during its first write, so the newest stays.
	case choice == 7 && len(c.queue) > 2:
		c.queue[1].cancel()
		c.queue = append(c.queue[:1], c.queue[2:]...)
		c.awaitChange()
	default:
		c.release()
	}
	c.compareLeader()
}

// contend compares the services Lock, Election and Health.
func (c *comparison) contend() {
	within, cancel := context.WithCancel(always)
	defer cancel()
	drawn := contest{comparison: c, name: c.validKey()}
	for side, link := range c.sides {
		drawn.observers[side] = must(epb.NewElectionClient(link).Observe(within, &epb.LeaderRequest{Name: drawn.name}))
	}
	for step := 0; step < stepsPerContest; step++ {
		drawn.step()
	}
	for len(drawn.queue) > 0 {
		drawn.release()
	}
	drawn.compareLeader()
	for _, request := range []*health.HealthCheckRequest{{}, {Service: "other"}} {
		c.agree(request, func(side int) string {
			client := health.NewHealthClient(c.sides[side])
			return describe(client.Check(within, request)) + describe(must(client.Watch(within, request)).Recv())
		})
	}
}
