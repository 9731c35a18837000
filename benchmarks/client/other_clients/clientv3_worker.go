// The failover benchmark's worker for Go's clientv3: open-loop puts and gets.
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

type job struct {
	Endpoints  []string
	Prefix     string
	Recording  string
	Seconds    float64
	EveryMs    float64 `json:"every_ms"`
	GetEveryMs float64 `json:"get_every_ms"`
	ValueSize  int     `json:"value_size"`
	Settings   map[string]float64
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

// schedule returns the calls of one kind, delayed by a share of their interval.
func schedule(kind string, seconds, everyMs, phase float64) (calls []call) {
	for n := 0; everyMs > 0 && n < int(math.Round(seconds*1000/everyMs)); n++ {
		calls = append(calls, call{Due: (float64(n) + phase) * everyMs / 1000, Kind: kind, Number: n})
	}
	return calls
}

func main() {
	var j job
	check(json.Unmarshal(must(os.ReadFile(os.Args[1])), &j))
	seconds := func(name string) time.Duration { return time.Duration(j.Settings[name] * 1e9) }
	etcd := must(clientv3.New(clientv3.Config{
		Endpoints:            j.Endpoints,
		DialKeepAliveTime:    seconds("keepalive_time"), // 0, the default, sends no pings
		DialKeepAliveTimeout: seconds("keepalive_timeout"),
		PermitWithoutStream:  seconds("keepalive_time") > 0,
	}))
	send := func(kind, key string) (err error) {
		ctx, cancel := context.WithTimeout(context.Background(), seconds("timeout"))
		defer cancel()
		if kind == "put" {
			_, err = etcd.Put(ctx, j.Prefix+key, strings.Repeat("v", j.ValueSize))
		} else {
			_, err = etcd.Get(ctx, j.Prefix+"warm")
		}
		return err
	}
	check(send("put", "warm"))
	fmt.Println("ready")

	parent := bufio.NewReader(os.Stdin)
	var began float64
	must(fmt.Fscanf(parent, "begin %g\n", &began))
	calls := append(schedule("put", j.Seconds, j.EveryMs, 0), schedule("get", j.Seconds, j.GetEveryMs, 0.5)...)
	var inFlight sync.WaitGroup
	for index := range calls {
		inFlight.Go(func() {
			c := &calls[index]
			time.Sleep(time.Duration((began + c.Due - monotonic()) * 1e9))
			if err := send(c.Kind, fmt.Sprintf("%08d", c.Number)); err != nil {
				c.Error = fmt.Sprintf("%T", err)
			}
			c.Ended = monotonic() - began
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
