package main

import (
	"context"
	"fmt"
	"math/rand"
	"net"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"
)

// resumingWatch continues after its last event when a gateway leaves, as clients do.
type resumingWatch struct {
	grpc.ClientStream
	open      func() (grpc.ClientStream, error)
	request   pb.WatchCreateRequest
	isCreated bool
	resumed   *int
}

func (w *resumingWatch) SendMsg(message any) error {
	w.request = *message.(*pb.WatchRequest).GetCreateRequest()
	// RecvMsg reports a failure.
	_ = w.ClientStream.SendMsg(message)
	return nil
}

func (w *resumingWatch) RecvMsg(message any) error {
	for answer := message.(*pb.WatchResponse); ; {
		switch err := w.ClientStream.RecvMsg(answer); {
		case grpcstatus.Code(err) == codes.Unavailable:
			*w.resumed++
			w.ClientStream = must(w.open())
			check(w.SendMsg(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &w.request}}))
		case err != nil:
			return err
		case !answer.Created:
			for _, event := range answer.Events {
				w.request.StartRevision = event.Kv.ModRevision + 1
			}
			return nil
		case !w.isCreated:
			if w.isCreated = true; w.request.StartRevision == 0 {
				w.request.StartRevision = answer.Header.Revision + 1
			}
			return nil
		}
	}
}

// handovers orders faults on the output, and waits for a word on the input once each has begun.
// Planned stops meet running calls, and no write is repeated. Kills fall between two calls.
type handovers struct {
	*rand.Rand
	callsLeft, count, resumed int
}

func (h *handovers) call(within context.Context, method string, request, answer any,
	conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if h.callsLeft--; h.callsLeft < 0 {
		fault := []string{"stop-active", "stop-standby", "kill-active"}[h.count%3]
		h.callsLeft, h.count = 150+h.Intn(200), h.count+1
		fmt.Println(fault)
		must(fmt.Scanln(new(string)))
		for fault == "kill-active" && invoke(within, "/etcdserverpb.Maintenance/Status",
			&pb.StatusRequest{}, &pb.StatusResponse{}, conn, options...) != nil {
			check(within.Err())
		}
	}
	for {
		err := invoke(within, method, request, answer, conn, options...)
		if grpcstatus.Code(err) != codes.Unavailable || !strings.HasSuffix(method, "KeepAlive") {
			return err
		}
	}
}

func (h *handovers) watch(within context.Context, kind *grpc.StreamDesc, conn *grpc.ClientConn,
	method string, begin grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	open := func() (grpc.ClientStream, error) { return begin(within, kind, conn, method, options...) }
	return &resumingWatch{ClientStream: must(open()), open: open, resumed: &h.resumed}, nil
}

func compareHandovers(seed, count int, etcd string, gateways []string) {
	c := comparison{requests: requests{rand.New(rand.NewSource(int64(seed))), 1, false}, errors: map[string]bool{}}
	h := &handovers{Rand: rand.New(rand.NewSource(int64(seed))), callsLeft: 150}
	var dials int32
	c.sides[0] = must(grpc.Dial(etcd, grpc.WithInsecure()))
	c.sides[1] = must(grpc.Dial("gateways", grpc.WithInsecure(),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			return net.Dial("tcp", gateways[int(atomic.AddInt32(&dials, 1))%len(gateways)])
		}),
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: time.Minute,
			Backoff: backoff.Config{BaseDelay: 20 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second}}),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true)),
		grpc.WithUnaryInterceptor(h.call), grpc.WithStreamInterceptor(h.watch)))
	for h.count < count {
		c.round()
	}
	require(h.resumed > 0, "no watch has met a handover")
	fmt.Printf("seed %d: %d calls and %d events agree across %d restarts, with %d resumed watches\n",
		seed, c.calls, c.events/2, h.count, h.resumed)
}

// putThroughout writes in parallel until a word comes on the input. Each put must run exactly once.
func putThroughout(endpoints []string) {
	client, isDone, puts := connect(endpoints...), int32(0), int64(0)
	go func() {
		must(fmt.Scanln(new(string)))
		atomic.StoreInt32(&isDone, 1)
	}()
	inParallel(8, func(int) {
		for atomic.LoadInt32(&isDone) == 0 {
			_, err := client.Put(always, "counted", "")
			require(err == nil, "a put fails: %v", err)
			atomic.AddInt64(&puts, 1)
			time.Sleep(5 * time.Millisecond)
		}
	})
	version := must(client.Get(always, "counted")).Kvs[0].Version
	require(version == puts, "%d puts have left the version %d", puts, version)
}
