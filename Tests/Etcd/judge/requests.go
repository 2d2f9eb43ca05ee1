package main

import (
	"math/rand"
	"strings"

	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

// etcd's sort is stable only up to 12 keys, so more keys would leave the order of ties open.
var keys = []string{
	"\x00", "a", "a\x00", "a\x00\x00", "a\x00\x01", "a\x00\xff", "a\x01", "ab", "b", "b\xff", "c", "\xff\xff"}

// The gateway stores the long value in a row of its own.
var values = []string{"", "1", strings.Repeat("10", 193), "2", "\x00\xff"}

// requests draws calls, some of them invalid.
type requests struct {
	*rand.Rand
	current int64
	// etcd crashes if a transaction deletes a key, and then keeps its value or lease.
	hasDeleted bool
}

func (r *requests) oneIn(count int) bool { return r.Intn(count) == 0 }
func (r *requests) value() []byte        { return []byte(values[r.Intn(len(values))]) }
func (r *requests) lease() int64         { return []int64{1, 2, 256, -7, 1 << 62}[r.Intn(5)] }
func (r *requests) revision() int64      { return r.current + 2 - r.Int63n(30) }
func (r *requests) validKey() []byte     { return []byte(keys[r.Intn(len(keys))]) }

func (r *requests) rarely(count int, number int64) int64 {
	if r.oneIn(count) {
		return number
	}
	return 0
}

func (r *requests) key() []byte {
	if r.oneIn(150) {
		return nil
	}
	return r.validKey()
}

// end makes one in `count` requests a range.
func (r *requests) end(count int) []byte {
	if !r.oneIn(count) {
		return nil
	} else if r.oneIn(3) {
		return []byte{0}
	}
	return r.validKey()
}

func (r *requests) read() *pb.RangeRequest {
	return &pb.RangeRequest{
		Key: r.key(), RangeEnd: r.end(1 + r.Intn(2)), Limit: r.rarely(2, r.Int63n(6)-1),
		Revision:   r.rarely(3, r.revision()),
		SortOrder:  pb.RangeRequest_SortOrder(r.rarely(2, r.Int63n(3))),
		SortTarget: pb.RangeRequest_SortTarget(r.rarely(2, r.Int63n(5))),
		KeysOnly:   r.oneIn(6), CountOnly: r.oneIn(8), Serializable: r.oneIn(8),
		MinModRevision: r.rarely(10, r.revision()), MaxModRevision: r.rarely(10, r.revision()),
		MinCreateRevision: r.rarely(10, r.revision()), MaxCreateRevision: r.rarely(10, r.revision())}
}

func (r *requests) put() *pb.PutRequest {
	return &pb.PutRequest{Key: r.key(), Value: r.value(), Lease: r.rarely(4, r.lease()),
		PrevKv: r.oneIn(2), IgnoreValue: r.oneIn(15) && !r.hasDeleted, IgnoreLease: r.oneIn(15) && !r.hasDeleted}
}

func (r *requests) remove() *pb.DeleteRangeRequest {
	r.hasDeleted = true
	return &pb.DeleteRangeRequest{Key: r.key(), RangeEnd: r.end(4), PrevKv: r.oneIn(2)}
}

func (r *requests) condition() *pb.Compare {
	found := &pb.Compare{Key: r.key(), RangeEnd: r.end(5),
		Result: pb.Compare_CompareResult(r.Intn(4)), Target: pb.Compare_CompareTarget(r.Intn(5))}
	switch found.Target {
	case pb.Compare_VERSION:
		found.TargetUnion = &pb.Compare_Version{Version: r.Int63n(4)}
	case pb.Compare_CREATE:
		found.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: r.rarely(2, r.revision())}
	case pb.Compare_MOD:
		found.TargetUnion = &pb.Compare_ModRevision{ModRevision: r.rarely(2, r.revision())}
	case pb.Compare_VALUE:
		found.TargetUnion = &pb.Compare_Value{Value: r.value()}
	case pb.Compare_LEASE:
		found.TargetUnion = &pb.Compare_Lease{Lease: r.rarely(2, r.lease())}
	}
	return found
}

func (r *requests) operations(depth int) (found []*pb.RequestOp) {
	for count := r.Intn(4); count > 0; count-- {
		operation := &pb.RequestOp{}
		switch kind := r.Intn(9); {
		case kind == 0 && depth < 2:
			operation.Request = &pb.RequestOp_RequestTxn{RequestTxn: r.txn(depth + 1)}
		case kind < 2:
			operation.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r.remove()}
		case kind < 5:
			operation.Request = &pb.RequestOp_RequestRange{RequestRange: r.read()}
		default:
			operation.Request = &pb.RequestOp_RequestPut{RequestPut: r.put()}
		}
		found = append(found, operation)
	}
	return found
}

func (r *requests) txn(depth int) *pb.TxnRequest {
	found := &pb.TxnRequest{Success: r.operations(depth), Failure: r.operations(depth)}
	for count := r.Intn(3); count > 0; count-- {
		found.Compare = append(found.Compare, r.condition())
	}
	return found
}

// next returns a method, its request, and an empty answer.
func (r *requests) next() (string, any, any) {
	r.hasDeleted = false
	switch kind := r.Intn(100); {
	case kind < 28:
		return "KV/Range", r.read(), pb.RangeResponse{}
	case kind < 56:
		return "KV/Put", r.put(), pb.PutResponse{}
	case kind < 62:
		return "KV/DeleteRange", r.remove(), pb.DeleteRangeResponse{}
	case kind < 88:
		return "KV/Txn", r.txn(0), pb.TxnResponse{}
	case kind < 94:
		grant := &pb.LeaseGrantRequest{ID: r.lease(), TTL: 3600 + r.Int63n(9) + r.rarely(9, 1e10)}
		return "Lease/LeaseGrant", grant, pb.LeaseGrantResponse{}
	case kind < 96:
		return "Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: r.lease()}, pb.LeaseRevokeResponse{}
	case kind < 99:
		query := &pb.LeaseTimeToLiveRequest{ID: r.lease(), Keys: !r.oneIn(4)}
		return "Lease/LeaseTimeToLive", query, pb.LeaseTimeToLiveResponse{}
	}
	return "Lease/LeaseLeases", &pb.LeaseLeasesRequest{}, pb.LeaseLeasesResponse{}
}

func (r *requests) watch(start int64) *pb.WatchCreateRequest {
	found := &pb.WatchCreateRequest{
		Key: r.validKey(), RangeEnd: r.end(1 + r.Intn(2)), PrevKv: r.oneIn(2), StartRevision: start}
	if r.oneIn(3) {
		found.Filters = append(found.Filters, pb.WatchCreateRequest_FilterType(r.Intn(2)))
	}
	return found
}
