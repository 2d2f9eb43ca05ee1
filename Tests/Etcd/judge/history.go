package main

import (
	"context"
	"fmt"
	"io"
	"math/rand"
	"os"
	"sort"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const lastKey = "last"

// operation is a get, a put of a unique value, or such a put if the key has the value `expected`.
type operation struct {
	kind, key, value, expected string
	begun, ended               time.Time
	isAnswered, wrote          bool
	// The value before the operation.
	seen     string
	revision int64
}

type change struct {
	key, value string
	revision   int64
}

func (o *operation) run(client *clientv3.Client) {
	within, cancel := context.WithTimeout(always, time.Second)
	defer cancel()
	get, put := clientv3.OpGet(o.key), clientv3.OpPut(o.key, o.value)
	o.begun = time.Now()
	var read *clientv3.GetResponse
	if o.kind == "get" {
		read, _ = client.Get(within, o.key)
	} else {
		txn := client.Txn(within)
		if o.kind == "swap" {
			txn = txn.If(clientv3.Compare(clientv3.Value(o.key), "=", o.expected))
		}
		if answer, err := txn.Then(get, put).Else(get).Commit(); err == nil {
			read = (*clientv3.GetResponse)(answer.Responses[0].GetResponseRange())
			read.Header, o.wrote = answer.Header, answer.Succeeded
		}
	}
	if o.ended, o.isAnswered = time.Now(), read != nil; o.isAnswered {
		if o.revision = read.Header.Revision; len(read.Kvs) > 0 {
			o.seen = string(read.Kvs[0].Value)
		}
	}
}

func load(client *clientv3.Client, number int, running context.Context) (done []operation) {
	random, known := rand.New(rand.NewSource(int64(number))), map[string]string{}
	for running.Err() == nil {
		key := fmt.Sprint("k", random.Intn(8))
		next := operation{kind: []string{"get", "get", "put", "swap"}[random.Intn(4)], key: key,
			value: fmt.Sprint(number, "-", len(done)), expected: known[key]}
		next.run(client)
		known[key], done = next.seen, append(done, next)
		time.Sleep(10 * time.Millisecond)
	}
	return done
}

// watchAll returns all changes up to the put of lastKey. The client resumes a broken watch.
func watchAll(client *clientv3.Client) (changes []change) {
	for answer := range client.Watch(always, "\x00", clientv3.WithFromKey(), clientv3.WithRev(2)) {
		require(answer.Err() == nil, "a watch has ended: %v", answer.Err())
		for _, event := range answer.Events {
			wanted := int64(len(changes) + 2)
			require(event.Kv.ModRevision == wanted, "a watch got %v instead of revision %d", event.Kv, wanted)
			if string(event.Kv.Key) == lastKey {
				return changes
			}
			changes = append(changes, change{string(event.Kv.Key), string(event.Kv.Value), wanted})
		}
	}
	panic("a watch got no last event")
}

// checkValues replays the changes. Each answer must match the state at its revision.
func checkValues(operations []operation, changes []change) {
	ofKey, written := map[string][]change{}, map[string]change{}
	for _, found := range changes {
		require(written[found.value].revision == 0, "a write ran twice: %v", found)
		ofKey[found.key], written[found.value] = append(ofKey[found.key], found), found
	}
	for place := range operations {
		o := &operations[place]
		own, wrote := written[o.value]
		delete(written, o.value)
		if !o.isAnswered {
			o.wrote, o.revision = wrote, own.revision
		}
		require(o.wrote == wrote && (!wrote || own == change{o.key, o.value, o.revision}),
			"%+v left the change %v", *o, own)
		past, before := ofKey[o.key], ""
		count := sort.Search(len(past), func(n int) bool { return past[n].revision > o.revision || past[n] == own })
		if count > 0 {
			before = past[count-1].value
		}
		require(!o.isAnswered || o.seen == before, "%+v should have seen %q", *o, before)
		if o.kind == "swap" && o.revision > 0 {
			require(wrote == (before != "" && before == o.expected), "%+v found %q", *o, before)
		}
	}
	require(len(written) == 0, "nobody wrote %v", written)
}

// checkOrder demands that revisions follow real time. With checkValues, this is linearizability.
func checkOrder(operations []operation) (answers int, longestGap time.Duration) {
	sort.Slice(operations, func(a, b int) bool { return operations[a].ended.Before(operations[b].ended) })
	highest, lastAnswer := make([]int64, len(operations)+1), operations[0].ended
	for place, o := range operations {
		floor := highest[sort.Search(place, func(n int) bool { return !operations[n].ended.Before(o.begun) })]
		require(o.revision == 0 || o.revision > floor || o.revision == floor && !o.wrote,
			"%+v began after an answer with revision %d", o, floor)
		if highest[place+1] = highest[place]; !o.isAnswered {
			continue
		}
		if o.revision > highest[place] {
			highest[place+1] = o.revision
		}
		if gap := o.ended.Sub(lastAnswer); gap > longestGap {
			longestGap = gap
		}
		answers, lastAnswer = answers+1, o.ended
	}
	return answers, longestGap
}

// judgeHistory binds each client to one endpoint, so that a paused gateway still gets requests.
func judgeHistory(endpoints []string) {
	running, stop := context.WithCancel(always)
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	watched := make(chan []change)
	for _, endpoint := range endpoints {
		go func(endpoint string) { watched <- watchAll(connect(endpoint)) }(endpoint)
	}
	var operations []operation
	var lock sync.Mutex
	inParallel(4*len(endpoints), func(number int) {
		done := load(connect(endpoints[number%len(endpoints)]), number, running)
		lock.Lock()
		defer lock.Unlock()
		operations = append(operations, done...)
	})
	checkOrder(operations)
	client := connect(endpoints...)
	must(client.Put(always, lastKey, ""))
	changes := watchAll(client)
	checkValues(operations, changes)
	// Unanswered writes have their revisions only now.
	answers, gap := checkOrder(operations)
	for range endpoints {
		require(fmt.Sprint(<-watched) == fmt.Sprint(changes), "a live watch saw other changes")
	}
	if len(changes) < 100 {
		panic("too few writes for a verdict")
	}
	fmt.Printf("linearizable: %d answers, %d calls without one, %d events in each watch; longest gap %.1f s\n",
		answers, len(operations)-answers, len(changes), gap.Seconds())
}
