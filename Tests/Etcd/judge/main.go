// Judges servers of etcd's protocol through etcd's own Go client.
//
//	judge compare SEED CALLS ETCD GATEWAY   the same random calls must get the same answers
//	judge handovers SEED COUNT ETCD GATEWAY…   the same, while the caller restarts gateways
//	judge puts ENDPOINT…                    no put may fail until a word comes on the input
//	judge history ENDPOINT…                 load until the input ends, then check the history
//	judge recipes ENDPOINT                  the client's mutex and STM must lose no increment
//	judge watches COUNT ENDPOINT            prints the seconds for new watches, which must get their events
//	judge status URL FILE                   prints the gRPC status of a call with this body
//
// The exit code is 1 for a wrong answer, and 2 if there is no verdict.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

// The limit only ends a run that hangs.
var always, stopAll = context.WithTimeout(context.Background(), 15*time.Minute)

func require(holds bool, format string, arguments ...any) {
	if !holds {
		fmt.Printf("WRONG: "+format+"\n", arguments...)
		os.Exit(1)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func connect(endpoints ...string) *clientv3.Client {
	quiet := zap.NewProductionConfig()
	quiet.Level.SetLevel(zap.ErrorLevel)
	return must(clientv3.New(clientv3.Config{
		Endpoints: endpoints, LogConfig: &quiet,
		DialOptions: []grpc.DialOption{grpc.WithBackoffMaxDelay(300 * time.Millisecond)}}))
}

func inParallel(count int, work func(number int)) {
	var group sync.WaitGroup
	for number := 0; number < count; number++ {
		group.Add(1)
		go func(number int) {
			defer group.Done()
			work(number)
		}(number)
	}
	group.Wait()
}

func recipes(client *clientv3.Client) {
	const workers, rounds = 4, 10
	read := func(key string) string { return string(must(client.Get(always, key)).Kvs[0].Value) }
	must(client.Put(always, "locked", ""))
	inParallel(workers, func(int) {
		session := must(concurrency.NewSession(client))
		defer session.Close()
		for round := 0; round < rounds; round++ {
			mutex := concurrency.NewMutex(session, "mutex")
			check(mutex.Lock(always))
			must(client.Put(always, "locked", read("locked")+"x"))
			check(mutex.Unlock(always))
			must(concurrency.NewSTM(client, func(memory concurrency.STM) error {
				memory.Put("optimistic", memory.Get("optimistic")+"x")
				return nil
			}))
		}
	})
	for _, key := range []string{"locked", "optimistic"} {
		require(len(read(key)) == workers*rounds, "%s has %d increments", key, len(read(key)))
	}
}

// Opens watches one after the other, and returns the time until the last one is created.
func openWatches(client *clientv3.Client, count int) time.Duration {
	defer client.Close()
	must(client.Get(always, "watched"))
	watches, start := make([]clientv3.WatchChan, count), time.Now()
	for number := range watches {
		watches[number] = client.Watch(always, "watched", clientv3.WithCreatedNotify())
		require((<-watches[number]).Created, "watch %d is not created", number)
	}
	elapsed := time.Since(start)
	revision := must(client.Put(always, "watched", "")).Header.Revision
	for number, watch := range watches {
		events := (<-watch).Events
		require(len(events) == 1 && events[0].Kv.ModRevision == revision, "watch %d has got %v", number, events)
	}
	return elapsed
}

func main() {
	defer stopAll()
	switch words := os.Args[2:]; os.Args[1] {
	case "compare":
		compare(must(strconv.Atoi(words[0])), must(strconv.Atoi(words[1])), words[2], words[3])
	case "handovers":
		compareHandovers(must(strconv.Atoi(words[0])), must(strconv.Atoi(words[1])), words[2], words[3:])
	case "puts":
		putThroughout(words)
	case "history":
		judgeHistory(words)
	case "recipes":
		recipes(connect(words...))
	case "watches":
		fmt.Println(openWatches(connect(words[1]), must(strconv.Atoi(words[0]))).Seconds())
	case "status":
		fmt.Println(statusOf(words[0], must(os.Open(words[1]))))
	default:
		panic("unknown command " + os.Args[1])
	}
}
