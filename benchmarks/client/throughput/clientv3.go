// The Go clientv3 counterpart of worker.py and reads_worker.py, with the same protocol, keys and values.
//
// Usage: clientv3 HOST:PORT
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

const (
	keyCount = 1000
	deadline = 5 * time.Second
)

var (
	keys  = make([]string, keyCount)
	value = strings.Repeat("v", 64)
)

type turn struct {
	Operation string
	Callers   int
	Seconds   float64
	Prefix    string
	Keys      int
}

type tally struct {
	Calls      int     `json:"calls"`
	Failed     int     `json:"failed"`
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpu_seconds"`
	Error      string  `json:"error"`
}

func call(etcd *clientv3.Client, operation, key string) error {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	if operation == "put" {
		_, err := etcd.Put(ctx, key, value)
		return err
	}
	if operation == "delete" {
		_, err := etcd.Delete(ctx, key)
		return err
	}
	found, err := etcd.Get(ctx, key)
	if err == nil && (len(found.Kvs) != 1 || string(found.Kvs[0].Value) != value) {
		return fmt.Errorf("%q has an unexpected value", key)
	}
	return err
}

// take sends requests from goroutines as fast as possible, until time is up or a request fails.
func take(etcd *clientv3.Client, t turn) (result tally) {
	var (
		over    atomic.Bool
		callers sync.WaitGroup
		lock    sync.Mutex
	)
	began, cpuBegan := time.Now(), cpuSeconds()
	for caller := range t.Callers {
		callers.Go(func() {
			var err error
			calls, first := 0, caller*keyCount/t.Callers
			for ; err == nil && !over.Load(); calls++ {
				err = call(etcd, t.Operation, keys[(first+calls)%keyCount])
			}
			lock.Lock()
			defer lock.Unlock()
			result.Calls += calls
			if err != nil {
				result.Failed++
				result.Error = err.Error()
			}
		})
	}
	time.Sleep(time.Duration(t.Seconds * float64(time.Second)))
	over.Store(true)
	callers.Wait()
	result.Seconds, result.CPUSeconds = time.Since(began).Seconds(), cpuSeconds()-cpuBegan
	return result
}

// readOnce reads all keys or events of a prefix. The parent checks their number.
func readOnce(etcd *clientv3.Client, t turn) (result tally) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	runtime.GC()
	began, cpuBegan := time.Now(), cpuSeconds()
	switch t.Operation {
	case "get_prefix":
		found, err := etcd.Get(ctx, t.Prefix, clientv3.WithPrefix())
		if err != nil {
			log.Fatal(err)
		}
		result.Calls = len(found.Kvs)
	case "pages":
		chunks, err := etcd.GetStream(ctx, t.Prefix, clientv3.WithPrefix())
		if err != nil {
			log.Fatal(err)
		}
		for chunk := range chunks {
			result.Calls += len(chunk.GetKvs())
		}
	case "watch":
		for response := range etcd.Watch(ctx, t.Prefix, clientv3.WithPrefix(), clientv3.WithRev(1)) {
			if result.Calls += len(response.Events); result.Calls >= t.Keys {
				break
			}
		}
	}
	result.Seconds, result.CPUSeconds = time.Since(began).Seconds(), cpuSeconds()-cpuBegan
	return result
}

// cpuSeconds is the user and system time of this process.
func cpuSeconds() float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		log.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func main() {
	for number := range keys {
		keys[number] = fmt.Sprintf("benchmark/throughput/%04d", number)
	}
	etcd, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]})
	if err != nil {
		log.Fatal(err)
	}
	defer etcd.Close()
	turns, responses := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	releases := map[string]string{"clientv3": version.Version, "grpc-go": grpc.Version, "go": runtime.Version()}
	err = responses.Encode(map[string]any{"releases": releases})
	for t := (turn{}); err == nil && turns.Decode(&t) == nil; {
		if t.Keys > 0 {
			err = responses.Encode(readOnce(etcd, t))
		} else {
			err = responses.Encode(take(etcd, t))
		}
	}
}
