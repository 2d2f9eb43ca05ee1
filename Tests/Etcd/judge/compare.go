package main

import (
	"context"
	"fmt"
	"math/rand"
	"reflect"
	"regexp"
	"sort"
	"strings"
	"time"

	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
)

const callsPerRound = 100

var identities = regexp.MustCompile(`(cluster_id|member_id|raft_term):\d+ `)

// describe omits what two etcds would not share either: identities, remaining time, orders of sets.
func describe(answer any, err error) string {
	if err != nil {
		return err.Error()
	}
	switch found := answer.(type) {
	case *pb.LeaseTimeToLiveResponse:
		if found.TTL > 0 && found.TTL <= found.GrantedTTL {
			found.TTL = 1
		}
		sort.Slice(found.Keys, func(a, b int) bool { return string(found.Keys[a]) < string(found.Keys[b]) })
	case *pb.LeaseLeasesResponse:
		sort.Slice(found.Leases, func(a, b int) bool { return found.Leases[a].ID < found.Leases[b].ID })
	}
	return identities.ReplaceAllString(fmt.Sprint(answer), "")
}

// comparison sends each call to etcd and to the gateway.
type comparison struct {
	requests
	sides         [2]*grpc.ClientConn
	compacted     int64
	calls, events int
	errors        map[string]bool
}

func (c *comparison) agree(request any, answer func(side int) string) {
	etcd, gateway := answer(0), answer(1)
	c.calls++
	require(etcd == gateway, "call %d at revision %d, compacted at %d: %T %.2000v\netcd:    %s\ngateway: %s",
		c.calls, c.current, c.compacted, request, request, etcd, gateway)
}

func (c *comparison) call(method string, request, empty any) (err error) {
	if !strings.HasPrefix(method, "/") {
		method = "/etcdserverpb." + method
	}
	c.agree(request, func(side int) string {
		answer := reflect.New(reflect.TypeOf(empty)).Interface()
		if err = c.sides[side].Invoke(always, method, request, answer); err != nil {
			c.errors[err.Error()] = true
		} else {
			c.current = answer.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader().GetRevision()
		}
		return describe(answer, err)
	})
	return err
}

// watch opens a watch on both sides. Its result compares the events up to a revision.
func (c *comparison) watch(request *pb.WatchCreateRequest) func(last int64) {
	within, cancel := context.WithTimeout(always, 2*time.Minute)
	var streams [2]pb.Watch_WatchClient
	var created *pb.WatchResponse
	c.agree(request, func(side int) string {
		streams[side] = must(pb.NewWatchClient(c.sides[side]).Watch(within))
		check(streams[side].Send(
			&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}))
		created = must(streams[side].Recv())
		return describe(created, nil)
	})
	return func(last int64) {
		defer cancel()
		if !created.Canceled {
			c.agree(request, func(side int) string { return c.eventsUpTo(last, streams[side]) })
		}
	}
}

func (c *comparison) eventsUpTo(last int64, stream pb.Watch_WatchClient) string {
	var lines []string
	for previous := int64(0); ; {
		answer := must(stream.Recv())
		if answer.Canceled {
			return fmt.Sprint(lines, "canceled ", answer.CompactRevision, answer.CancelReason)
		}
		for place, event := range answer.Events {
			require(place > 0 || event.Kv.ModRevision > previous, "two answers share revision %d", previous)
			if previous = event.Kv.ModRevision; previous > last {
				return strings.Join(lines, "\n")
			}
			lines = append(lines, event.String())
			c.events++
		}
	}
}

// touchAllKeys gives every watch a later event, so its reader knows that nothing is missing.
func (c *comparison) touchAllKeys() {
	puts := &pb.TxnRequest{}
	for _, key := range keys {
		puts.Success = append(puts.Success, &pb.RequestOp{
			Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: c.value()}}})
	}
	check(c.call("KV/Txn", puts, pb.TxnResponse{}))
	all := &pb.DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	check(c.call("KV/DeleteRange", all, pb.DeleteRangeResponse{}))
	check(c.call("KV/Txn", puts, pb.TxnResponse{}))
}

func (c *comparison) round() {
	watches := []func(int64){
		c.watch(&pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, PrevKv: true})}
	for call := 0; call < callsPerRound; call++ {
		_ = c.call(c.next())
		// etcd 3.4 loses the deletions of the compacted revision itself.
		start := c.rarely(2, c.revision()-1)
		if c.oneIn(15) && (start == 0 || start > 0 && start != c.compacted) {
			watches = append(watches, c.watch(c.requests.watch(start)))
		}
	}
	last := c.current
	c.touchAllKeys()
	for _, finish := range watches {
		finish(last)
	}
	for count := c.Intn(3); count > 0; count-- {
		request := &pb.CompactionRequest{Revision: c.revision(), Physical: true}
		if c.call("KV/Compact", request, pb.CompactionResponse{}) == nil {
			c.compacted = request.Revision
		}
	}
	renewal := &pb.LeaseKeepAliveRequest{ID: c.lease()}
	_ = c.call("Lease/LeaseKeepAlive", renewal, pb.LeaseKeepAliveResponse{})
}

func (c *comparison) limits() {
	for _, size := range []int{1 << 20, 1500 << 10, 1600 << 10, 3 << 20} {
		_ = c.call("KV/Put", &pb.PutRequest{Key: []byte("a"), Value: make([]byte, size)}, pb.PutResponse{})
	}
	for _, count := range []int{128, 129} {
		long := &pb.TxnRequest{}
		for len(long.Compare) < count {
			long.Compare = append(long.Compare, &pb.Compare{Key: []byte("b")})
		}
		_ = c.call("KV/Txn", long, pb.TxnResponse{})
	}
	_ = c.call("KV/Txn", &pb.TxnRequest{Success: []*pb.RequestOp{{}}}, pb.TxnResponse{})
}

func compare(seed, calls int, etcd, gateway string) {
	c := comparison{requests: requests{rand.New(rand.NewSource(int64(seed))), 1, false}, errors: map[string]bool{}}
	for side, address := range []string{etcd, gateway} {
		c.sides[side] = must(grpc.Dial(address, grpc.WithInsecure()))
	}
	for c.calls < calls {
		c.round()
	}
	for c.calls < calls+calls/5 {
		c.contend()
	}
	c.limits()
	fmt.Printf("seed %d: %d calls, %d revisions, %d events and %d kinds of errors agree\n",
		seed, c.calls, c.current, c.events/2, len(c.errors))
}
