// Calls every route with the generated client `tenon`, and prints the method and path of each request.
//
// usage: go run generated.go URL TOKEN IDEMPOTENCY_KEY
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"strconv"
	"strings"

	api "tenon"
)

const (
	lifetimeMs = 3_155_760_000_000
	timeoutMs  = 600_000
)

type printingTransport struct{}

func (printingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	fmt.Println(request.Method, request.URL.EscapedPath())
	return http.DefaultTransport.RoundTrip(request)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func answer[T any](value T, _ *http.Response, err error) T { return must(value, err) }

// check ends the program with a trace that names the line.
func check(holds bool) {
	if !holds {
		panic("the answer is wrong")
	}
}

func pointer[T any](value T) *T { return &value }

func useKeys(ctx context.Context, data *api.DataAPIService) {
	const key = "go/a b"
	put := data.Put(ctx, "default", key).IdempotencyKey(os.Args[3]).TimeoutMs(timeoutMs)
	version := answer(put.IfNoneMatch("*").Body(must(os.Open("value"))).Execute()).Version
	read := answer(data.Get(ctx, "default", key).At(version).StaleMs(math.MaxUint32).TimeoutMs(timeoutMs).Execute())
	check(bytes.Equal(must(io.ReadAll(read)), must(os.ReadFile("value"))))
	_, refusal, err := put.Body(must(os.Open("generated.go"))).Execute()
	check(refusal.StatusCode == 422 && err.(*api.GenericOpenAPIError).Model().(api.Error).Outcome == "notApplied")
	page := answer(data.Scan(ctx, "default").Prefix(key).Limit(10_000).TimeoutMs(timeoutMs).Execute())
	check(len(page.Items) == 1 && page.Items[0].Version == version)
	check(answer(data.Delete(ctx, "default", key).IfMatch(version).TimeoutMs(timeoutMs).Execute()).GetFound())
	events := answer(data.Watch(ctx, "default").Key(key).After(version).Limit(1).TimeoutMs(timeoutMs).Execute())
	_, line, _ := strings.Cut(events, "event: change\ndata: ")
	line, _, _ = strings.Cut(line, "\n")
	var message api.WatchMessage
	check(message.UnmarshalJSON([]byte(line)) == nil && message.Changes[0].GetKey() == key)
}

func useOperations(ctx context.Context, data *api.DataAPIService) {
	op := func(request api.OpRequest) *api.Answer {
		request.GetActualInstance().(interface{ SetTimeoutMs(int64) }).SetTimeoutMs(timeoutMs)
		return answer(data.Op(ctx).OpRequest(request).Execute())
	}
	first, second, third, one := pointer("g1"), pointer("g2"), pointer("g3"), pointer("1")
	absent := &api.Condition{Absent: pointer(true)}
	version := op(api.OpRequest{Put: &api.Put{
		Op: "put", Key: first, Value: one, ExpiresInMs: pointer[int64](lifetimeMs), If: absent}}).Version
	check(op(api.OpRequest{Get: &api.Get{Op: "get", Key: first, Lifetime: pointer(true)}}).GetExpiresInMs() > math.MaxUint32)
	sum := op(api.OpRequest{Add: &api.Add{Op: "add", Key: second, Amount: math.MaxInt64, Min: pointer[int64](math.MinInt64)}})
	check(sum.GetValue() == "9223372036854775807")
	done := op(api.OpRequest{Transaction: &api.Transaction{
		Op: "txn",
		If: []api.KeyCondition{
			{Key: first, Version: &api.GivenVersion{String: version}},
			{Key: first, Version: &api.GivenVersion{Int64: pointer(must(strconv.ParseInt(*version, 10, 64)))}},
			{Key: first, Value: one},
			{Key: third, Absent: pointer(true)},
		},
		Then: []api.Step{
			{PutStep: &api.PutStep{Op: "put", Key: third, Value: one, If: absent}},
			{GetStep: &api.GetStep{Op: "get", Key: second}},
			{AddStep: &api.AddStep{Op: "add", Key: pointer("g4"), Amount: math.MinInt64}},
			{AdjustStep: &api.AdjustStep{Op: "adjust", Key: pointer("g5"), Amount: math.MaxInt64}},
			{DeleteStep: &api.DeleteStep{Op: "delete", Key: pointer("g6")}},
			{DeleteRangeStep: &api.DeleteRangeStep{Op: "deleteRange", Prefix: pointer("g7")}},
		},
	}})
	check(done.GetSucceeded() && done.Results[2].GetValue() == "-9223372036854775808")
	items := op(api.OpRequest{GetMany: &api.GetMany{Op: "getMany", Keys: []string{"g3", "g6"}}}).Items
	check(items[0].GetValue() == "1" && !items[1].GetFound())
	check(op(api.OpRequest{Delete: &api.Delete{Op: "delete", Key: third, If: &api.Condition{Value: one}}}).GetFound())
	op(api.OpRequest{DeleteRange: &api.DeleteRange{Op: "deleteRange", From: third, To: pointer("g9")}})
	items = op(api.OpRequest{Scan: &api.Scan{Op: "scan", From: first, To: pointer("g9")}}).Items
	check(len(items) == 2 && items[1].GetKey() == "g2")
}

func useLock(ctx context.Context, locks *api.LocksAPIService) {
	const key = "go/lock"
	lock := answer(locks.AcquireLock(ctx, "default", key).LeaseMs(lifetimeMs).WaitMs(300_000).TimeoutMs(timeoutMs).Execute())
	check(lock.LeaseMs == lifetimeMs)
	check(answer(locks.RenewLock(ctx, "default", key).Holder(lock.Holder).LeaseMs(lifetimeMs).TimeoutMs(timeoutMs).Execute()).Ok)
	check(answer(locks.ReleaseLock(ctx, "default", key).Holder(lock.Holder).TimeoutMs(timeoutMs).Execute()).Ok)
}

func observe(ctx context.Context, health *api.HealthAPIService, monitoring *api.MonitoringAPIService) {
	check(answer(health.Live(ctx).Execute()).Ok && answer(health.Ready(ctx).Execute()).Ok)
	check(strings.Contains(answer(monitoring.Metrics(ctx).Execute()), "tenon_"))
	check(answer(monitoring.Status(ctx).Execute()).Name == "n1")
	nodes := answer(monitoring.Cluster(ctx).Execute()).Nodes
	check(nodes[0].Reachable && !nodes[2].Reachable)
	check(len(answer(monitoring.Events(ctx).Execute()).Events) > 0)
	check(len(answer(monitoring.Slow(ctx).Execute()).Operations) > 0)
	check(answer(monitoring.History(ctx).Execute()).TimeMs[0] > math.MaxUint32)
	check(answer(monitoring.Overview(ctx).Execute()).History.TimeMs[0] > math.MaxUint32)
	check(len(answer(monitoring.WhatIf(ctx).Lose("n2").Execute()).Keyspaces) > 0)
}

func main() {
	configuration := api.NewConfiguration()
	configuration.Servers = api.ServerConfigurations{{URL: os.Args[1]}}
	configuration.HTTPClient = &http.Client{Transport: printingTransport{}}
	client := api.NewAPIClient(configuration)
	ctx := context.WithValue(context.Background(), api.ContextAccessToken, os.Args[2])
	useKeys(ctx, client.DataAPI)
	useOperations(ctx, client.DataAPI)
	useLock(ctx, client.LocksAPI)
	observe(ctx, client.HealthAPI, client.MonitoringAPI)
}
