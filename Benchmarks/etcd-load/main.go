// Puts or gets keys of an etcd cluster with many clients, one request in flight each, as
// `tenon bench` does with Tenon. Prints the same members as `tenon bench --json`.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

// key spreads neighbours over all keys, with the same finaliser as `tenon bench`.
func key(place uint64) string {
	place = (place ^ (place >> 30)) * 0xBF58476D1CE4E5B9
	place = (place ^ (place >> 27)) * 0x94D049BB133111EB
	return fmt.Sprintf("%016x", place^(place>>31))
}

func value(random *rand.Rand, size int) string {
	bytes := make([]byte, size)
	for place := 0; place < size; {
		for word := random.Uint64(); place < size && word != 0; word >>= 8 {
			bytes[place] = letters[word&63]
			place++
		}
	}
	return string(bytes)
}

type result struct {
	latencies []float64
	errors    int
}

func run(client *clientv3.Client, workload string, keys uint64, size int, seed int64,
	end time.Time) result {
	random := rand.New(rand.NewSource(seed))
	found := result{}
	for begun := time.Now(); begun.Before(end); {
		name := key(random.Uint64() % keys)
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		var err error
		if workload == "put" {
			_, err = client.Put(ctx, name, value(random, size))
		} else {
			_, err = client.Get(ctx, name)
		}
		cancel()
		ended := time.Now()
		if err != nil {
			found.errors++
		} else {
			found.latencies = append(found.latencies, float64(ended.Sub(begun).Microseconds()))
		}
		begun = ended
	}
	return found
}

// fill puts every key once, in transactions of the largest size that etcd accepts by default.
func fill(client *clientv3.Client, keys uint64, size int) {
	const putsMax = 128
	const bytesMax = 1 << 20
	random := rand.New(rand.NewSource(0))
	for place := uint64(0); place < keys; {
		var puts []clientv3.Op
		for ; place < keys && len(puts) < putsMax && len(puts)*size < bytesMax; place++ {
			puts = append(puts, clientv3.OpPut(key(place), value(random, size)))
		}
		if _, err := client.Txn(context.Background()).Then(puts...).Commit(); err != nil {
			fmt.Fprintln(os.Stderr, "etcd-load: filling in:", err)
			os.Exit(1)
		}
	}
}

func processorSeconds() float64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func main() {
	endpoints := flag.String("endpoints", "127.0.0.1:2379", "nodes, separated by commas")
	workload := flag.String("workload", "put", "put, get, or fill: put every key once")
	clients := flag.Int("clients", 256, "clients, one request in flight each")
	size := flag.Int("value-size", 100, "bytes of a value")
	keys := flag.Uint64("keys", 1000000, "different keys, drawn uniformly")
	seconds := flag.Float64("seconds", 30, "how long it is measured")
	links := flag.Int("connections", 8, "connections, which the clients share")
	flag.Parse()

	connections := make([]*clientv3.Client, *links)
	for place := range connections {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: strings.Split(*endpoints, ","), DialTimeout: 10 * time.Second})
		if err != nil {
			fmt.Fprintln(os.Stderr, "etcd-load:", err)
			os.Exit(1)
		}
		defer client.Close()
		// The client connects at its first call, which the measurement must not contain.
		if _, err := client.Get(context.Background(), key(0)); err != nil {
			fmt.Fprintln(os.Stderr, "etcd-load:", err)
			os.Exit(1)
		}
		connections[place] = client
	}
	if *workload == "fill" {
		fill(connections[0], *keys, *size)
		return
	}
	fmt.Println("connected")
	results := make([]result, *clients)
	var group sync.WaitGroup
	begun, used := time.Now(), processorSeconds()
	end := begun.Add(time.Duration(*seconds * float64(time.Second)))
	for number := range results {
		group.Add(1)
		go func(number int) {
			defer group.Done()
			results[number] = run(connections[number%len(connections)], *workload, *keys, *size,
				int64(number), end)
		}(number)
	}
	group.Wait()
	elapsed, cpu := time.Since(begun).Seconds(), processorSeconds()-used

	var latencies []float64
	errors := 0
	for _, found := range results {
		latencies = append(latencies, found.latencies...)
		errors += found.errors
	}
	sort.Float64s(latencies)
	percentile := func(part float64) float64 {
		if len(latencies) == 0 {
			return 0
		}
		return latencies[int(part*float64(len(latencies)-1))]
	}
	_ = json.NewEncoder(os.Stdout).Encode(map[string]any{
		"opsPerSecond": float64(len(latencies)) / elapsed, "errors": errors,
		"clientCpuSeconds": cpu, "seconds": elapsed,
		"latencyMicros": map[string]float64{
			"p50": percentile(0.5), "p99": percentile(0.99), "p999": percentile(0.999),
			"max": percentile(1)},
	})
}
