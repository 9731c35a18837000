// The failover benchmark's worker for Go's clientv3, with its default settings: open-loop puts.
//
// Usage: clientv3_worker JOB.json. The protocol is described in benchmarks/failover/job.py.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math"
	"os"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"
)

const timeout = 3 * time.Second

type job struct {
	Endpoints []string
	Prefix    string
	Recording string
	Seconds   float64
	EveryMs   float64 `json:"every_ms"`
	ValueSize int     `json:"value_size"`
}

type call struct {
	Due    float64 `json:"due"`
	Ended  float64 `json:"ended"`
	Error  string  `json:"error"`
	Kind   string  `json:"kind"`
	Number int     `json:"number"`
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// monotonic reads the clock behind Python's time.monotonic().
func monotonic() float64 {
	var now unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_MONOTONIC, &now))
	return float64(now.Nano()) / 1e9
}

func main() {
	var j job
	check(json.Unmarshal(must(os.ReadFile(os.Args[1])), &j))
	etcd := must(clientv3.New(clientv3.Config{Endpoints: j.Endpoints}))
	put := func(key string) error {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := etcd.Put(ctx, j.Prefix+key, strings.Repeat("v", j.ValueSize))
		return err
	}
	check(put("warm"))
	fmt.Println("ready")

	parent := bufio.NewReader(os.Stdin)
	var began float64
	must(fmt.Fscanf(parent, "begin %g\n", &began))
	calls := make([]call, int(math.Round(j.Seconds*1000/j.EveryMs)))
	var inFlight sync.WaitGroup
	for number := range calls {
		due := float64(number) * j.EveryMs / 1000
		time.Sleep(time.Duration((began + due - monotonic()) * 1e9))
		inFlight.Go(func() {
			result := call{Due: due, Kind: "put", Number: number}
			if err := put(fmt.Sprintf("%08d", number)); err != nil {
				result.Error = fmt.Sprintf("%T", err)
			}
			result.Ended = monotonic() - began
			calls[number] = result
		})
	}
	inFlight.Wait()
	recording := must(json.Marshal(map[string]any{"calls": calls, "began": began}))
	check(os.WriteFile(j.Recording, recording, 0o600))
	fmt.Println("done")
	for line := ""; line != "audit\n"; {
		line = must(parent.ReadString('\n'))
	}
}
