// Runs one step of Benchmarks/gateway-size, and checks its answers.
//
//	gateway-size-load ENDPOINT MIB STEP
package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	valueBytes = 4096
	// Key n is of the kind n % kinds, as the objects of Kubernetes are pods, secrets and so on.
	kinds = 32
	// The number of keys that the steps with single calls use.
	sample = 10000
)

var (
	// The limit only ends a step that hangs.
	always, stop = context.WithTimeout(context.Background(), 2*time.Hour)
	client       *clientv3.Client
	keysOfKind   int
)

func require(holds bool, what ...any) {
	if !holds {
		log.Fatalln("WRONG:", what)
	}
}

func must[T any](value T, err error) T {
	require(err == nil, err)
	return value
}

func mix(number uint64) uint64 {
	number = (number ^ (number >> 30)) * 0xBF58476D1CE4E5B9
	number = (number ^ (number >> 27)) * 0x94D049BB133111EB
	return number ^ (number >> 31)
}

func prefix(kind int) string { return fmt.Sprintf("/registry/kind-%02d/", kind) }

func key(kind, place int) string {
	return fmt.Sprintf("%s%016x", prefix(kind), mix(uint64(place*kinds+kind)))
}

// value returns incompressible bytes that follow from the key and its number of puts.
func value(key string, version int64) string {
	seed := mix(must(strconv.ParseUint(key[len(key)-16:], 16, 64)) + uint64(version))
	bytes := make([]byte, valueBytes)
	for place := 0; place < valueBytes; place += 8 {
		binary.LittleEndian.PutUint64(bytes[place:], mix(seed+uint64(place)))
	}
	return string(bytes)
}

func inParallel(count int, work func(number int)) {
	const workers = 64
	var group sync.WaitGroup
	for worker := 0; worker < workers; worker++ {
		group.Add(1)
		go func(number int) {
			defer group.Done()
			for ; number < count; number += workers {
				work(number)
			}
		}(worker)
	}
	group.Wait()
}

func fill() {
	inParallel(keysOfKind, func(place int) {
		var puts []clientv3.Op
		for kind := 0; kind < kinds; kind++ {
			name := key(kind, place)
			puts = append(puts, clientv3.OpPut(name, value(name, 1)))
		}
		must(client.Txn(always).Then(puts...).Commit())
	})
}

// get leaves out kind 0, which other steps change.
func get() {
	inParallel(sample, func(number int) {
		name := key(1+number%(kinds-1), int(mix(uint64(number))%uint64(keysOfKind)))
		found := must(client.Get(always, name)).Kvs
		require(len(found) == 1 && string(found[0].Value) == value(name, 1), name)
	})
}

// count returns the current revision.
func count(prefix string, wanted int) int64 {
	page := must(client.Get(always, prefix, clientv3.WithPrefix(), clientv3.WithLimit(500)))
	require(page.Count == int64(wanted), page.Count, "keys below", prefix)
	return page.Header.Revision
}

func list() {
	from, revision := prefix(1), int64(0)
	for left := keysOfKind; left > 0; {
		page := must(client.Get(always, from, clientv3.WithRange(prefix(2)),
			clientv3.WithLimit(500), clientv3.WithRev(revision)))
		require(page.Count == int64(left) && len(page.Kvs) > 0, page.Count, "keys from", from)
		for _, found := range page.Kvs {
			name := string(found.Key)
			require(name >= from && string(found.Value) == value(name, 1), name)
			from, left = name+"\x00", left-1
		}
		revision = page.Header.Revision
	}
}

func watch() {
	updates := keysOfKind / 8
	next := count("/none", 0) + 1
	end := next + int64(updates)
	messages := client.Watch(
		always, prefix(0), clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(next))
	inParallel(updates, func(place int) {
		must(client.Put(always, key(0, place), value(key(0, place), 2)))
	})
	for next < end {
		message, isOpen := <-messages
		require(isOpen && message.Err() == nil, "the watch has ended", message.Err())
		for _, event := range message.Events {
			name := string(event.Kv.Key)
			require(event.Kv.ModRevision == next && string(event.Kv.Value) == value(name, 2) &&
				string(event.PrevKv.Value) == value(name, 1), "event", next)
			next++
		}
	}
}

func remove() {
	singles := keysOfKind / 8
	inParallel(singles, func(place int) {
		require(must(client.Delete(always, key(0, place))).Deleted == 1, key(0, place))
	})
	rest := must(client.Delete(always, prefix(0), clientv3.WithPrefix())).Deleted
	require(rest == int64(keysOfKind-singles), rest, "deletions")
}

func main() {
	defer stop()
	client = must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]}))
	keysOfKind = must(strconv.Atoi(os.Args[2])) << 20 / valueBytes / kinds
	map[string]func(){
		"fill": fill, "get": get, "list": list, "watch": watch, "delete": remove,
		"first-page": func() { count(prefix(1), keysOfKind) },
		"count-all":  func() { count("/registry/", keysOfKind*kinds) },
		"count-rest": func() { count("/registry/", keysOfKind*(kinds-1)) },
		"put":        func() { must(client.Put(always, "/mark", "")) },
		"compact":    func() { must(client.Compact(always, count(prefix(0), 0))) },
	}[os.Args[3]]()
}
