// The Go clientv3 counterpart of worker.py, with the same protocol, workloads and checks.
//
// Usage: clientv3_recipes HOST:PORT
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"math"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	recipe "go.etcd.io/etcd/client/v3/experimental/recipes"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.uber.org/zap"
)

const (
	ttlSeconds = 120
	holdTime   = time.Millisecond
	jobTime    = 10 * time.Millisecond
	backlog    = 600
	writeEvery = 10
	accounts   = 1000
	instances  = 20

	quietTime      = 120 * time.Millisecond
	maxQuietChecks = 25
)

var ctx = context.Background()

// run holds the participants of one run, and its progress.
type run struct {
	Workload, Name       string
	Callers, Connections int
	Duration             float64

	clients    []*clientv3.Client
	sessions   []*concurrency.Session
	operations int
	began      time.Time
	paused     time.Duration
}

// A workload prepares a run, and returns its measured part and the check of its result.
type workload func(r *run) (measure, finish func())

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func expect[T comparable](what string, found, expected T) {
	if found != expected {
		log.Fatalf("%s must be %v; got %v", what, expected, found)
	}
}

func together(count int, call func(at int)) {
	var group sync.WaitGroup
	for at := range count {
		group.Go(func() { call(at) })
	}
	group.Wait()
}

func (r *run) connect(endpoint string) {
	r.clients = make([]*clientv3.Client, r.Callers)
	together(r.Connections, func(at int) {
		config := clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop()}
		r.clients[at] = must(clientv3.New(config))
		must(r.clients[at].Put(ctx, r.Name+"-warm-up", ""))
	})
	for at := range r.clients {
		r.clients[at] = r.clients[at%r.Connections]
	}
}

func (r *run) openSessions() {
	r.sessions = make([]*concurrency.Session, r.Callers)
	together(r.Callers, func(at int) { r.sessions[at] = r.session(at) })
}

func (r *run) session(at int) *concurrency.Session {
	return must(concurrency.NewSession(r.clients[at], concurrency.WithTTL(ttlSeconds)))
}

func (r *run) close() {
	together(len(r.sessions), func(at int) { check(r.sessions[at].Close()) })
	together(r.Connections, func(at int) { r.clients[at].Close() })
}

func (r *run) isOver() bool { return time.Since(r.began).Seconds() >= r.Duration }

// pause waits until the process is nearly idle. This time is not part of the rate.
func (r *run) pause() {
	began := time.Now()
	for range maxQuietChecks {
		cpuBegan := cpuSeconds()
		time.Sleep(quietTime)
		if cpuSeconds()-cpuBegan < quietTime.Seconds()/10 {
			break
		}
	}
	r.paused += time.Since(began)
}

// repeating lets each participant repeat an operation, at least once.
func (r *run) repeating(limit int, operation func(at, number int)) func() {
	return func() {
		var started atomic.Int64
		together(r.Callers, func(at int) {
			for number := int(started.Add(1)); number <= limit; number = int(started.Add(1)) {
				operation(at, number)
				if r.isOver() {
					return
				}
			}
		})
		r.operations = min(int(started.Load()), limit)
	}
}

// cycling repeats a cycle that involves all participants, at least once.
func (r *run) cycling(operations int, cycle func(number int)) func() {
	return func() {
		for ; r.operations == 0 || !r.isOver(); r.operations += operations {
			cycle(r.operations / operations)
		}
	}
}

func (r *run) keysLeft() int {
	return int(must(r.clients[0].Get(ctx, r.Name+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())).Count)
}

func (r *run) expectNoClaims() { expect("the number of claims left", r.keysLeft(), 0) }

// section is a critical section that checks who is inside.
type section struct{ readers, holders atomic.Int64 }

func (s *section) hold() {
	expect("the number of holders", s.holders.Add(1)+s.readers.Load(), 1)
	time.Sleep(holdTime)
	s.holders.Add(-1)
}

func (s *section) read() {
	s.readers.Add(1)
	expect("the number of writers beside a reader", s.holders.Load(), 0)
	time.Sleep(holdTime)
	s.readers.Add(-1)
}

// tally sums amounts by key, for concurrent callers.
type tally struct {
	lock sync.Mutex
	sums map[string]int
}

func newTally() *tally { return &tally{sums: map[string]int{}} }

func (t *tally) add(key string, amount int) {
	t.lock.Lock()
	defer t.lock.Unlock()
	t.sums[key] += amount
}

func lock(r *run) (measure, finish func()) {
	var inside section
	r.openSessions()
	return r.repeating(math.MaxInt, func(at, _ int) {
		mutex := concurrency.NewMutex(r.sessions[at], r.Name)
		check(mutex.Lock(ctx))
		inside.hold()
		check(mutex.Unlock(ctx))
	}), r.expectNoClaims
}

func rwLock(r *run) (measure, finish func()) {
	var inside section
	r.openSessions()
	return r.repeating(math.MaxInt, func(at, number int) {
		mutex := recipe.NewRWMutex(r.sessions[at], r.Name)
		if number%writeEvery != 0 {
			check(mutex.RLock())
			inside.read()
			check(mutex.RUnlock())
		} else {
			check(mutex.Lock())
			inside.hold()
			check(mutex.Unlock())
		}
	}), r.expectNoClaims
}

func election(r *run) (measure, finish func()) {
	var inside section
	r.openSessions()
	return r.repeating(math.MaxInt, func(at, _ int) {
		candidate := concurrency.NewElection(r.sessions[at], r.Name)
		check(candidate.Campaign(ctx, strconv.Itoa(at)))
		inside.hold()
		check(candidate.Resign(ctx))
	}), r.expectNoClaims
}

// add changes a number in a transaction, and returns the result. A missing key counts as 0.
func add(stm concurrency.STM, key string, amount int) string {
	old := 0
	if text := stm.Get(key); text != "" {
		old = must(strconv.Atoi(text))
	}
	result := strconv.Itoa(old + amount)
	stm.Put(key, result)
	return result
}

func counter(r *run) (measure, finish func()) {
	results := newTally()
	measure = r.repeating(math.MaxInt, func(at, _ int) {
		var result string
		must(concurrency.NewSTM(r.clients[at], func(stm concurrency.STM) error {
			result = add(stm, r.Name, 1)
			return nil
		}))
		results.add(result, 1)
	})
	return measure, func() {
		stored := must(r.clients[0].Get(ctx, r.Name)).Kvs[0].Value
		expect("the counter", string(stored), strconv.Itoa(r.operations))
		expect("the number of distinct results", len(results.sums), r.operations)
	}
}

func transact(r *run) (measure, finish func()) {
	balances := newTally()
	measure = r.repeating(math.MaxInt, func(at, number int) {
		from := fmt.Sprintf("%s/%d", r.Name, number*7919%accounts)
		to := fmt.Sprintf("%s/%d", r.Name, (number*104729+1)%accounts)
		must(concurrency.NewSTM(r.clients[at], func(stm concurrency.STM) error {
			add(stm, from, -1)
			add(stm, to, 1)
			return nil
		}))
		balances.add(from, -1)
		balances.add(to, 1)
	})
	return measure, func() {
		stored := map[string]int{}
		for _, kv := range must(r.clients[0].Get(ctx, r.Name+"/", clientv3.WithPrefix())).Kvs {
			stored[string(kv.Key)] = must(strconv.Atoi(string(kv.Value)))
		}
		if !maps.Equal(stored, balances.sums) {
			log.Fatal("the stored balances differ from the committed transfers")
		}
	}
}

func (r *run) queue(at int) *recipe.Queue { return recipe.NewQueue(r.clients[at], r.Name+"/jobs") }

func queueBacklog(r *run) (measure, finish func()) {
	done := newTally()
	together(backlog, func(number int) { check(r.queue(number % r.Callers).Enqueue(strconv.Itoa(number))) })
	measure = r.repeating(backlog, func(at, _ int) {
		job := must(r.queue(at).Dequeue())
		time.Sleep(jobTime)
		done.add(job, 1)
	})
	return measure, func() {
		expect("the number of distinct jobs", len(done.sums), r.operations)
		expect("the number of jobs left", r.keysLeft(), backlog-r.operations)
	}
}

func queueIdle(r *run) (measure, finish func()) {
	var stopped atomic.Bool
	done := make(chan string, r.Callers)
	for at := range r.Callers {
		go func() {
			// Dequeue cannot be canceled. Closing its client makes it panic or fail.
			defer func() {
				if failure := recover(); !stopped.Load() {
					log.Fatal(failure)
				}
			}()
			for {
				job, err := r.queue(at).Dequeue()
				if err != nil {
					panic(err)
				}
				time.Sleep(jobTime)
				done <- job
			}
		}()
	}
	r.pause()
	measure = r.cycling(1, func(number int) {
		check(r.queue(0).Enqueue(strconv.Itoa(number)))
		expect("the finished job", <-done, strconv.Itoa(number))
		r.pause()
	})
	return measure, func() {
		expect("the number of jobs repeated or left", len(done)+r.keysLeft(), 0)
		stopped.Store(true)
	}
}

func barrier(r *run) (measure, finish func()) {
	gate := recipe.NewBarrier(r.clients[0], r.Name)
	return r.cycling(r.Callers, func(int) {
		var (
			passed  atomic.Int64
			waiters sync.WaitGroup
		)
		check(gate.Hold())
		for _, etcd := range r.clients {
			waiters.Go(func() {
				check(recipe.NewBarrier(etcd, r.Name).Wait())
				passed.Add(1)
			})
		}
		r.pause()
		expect("the number of waiters that passed early", passed.Load(), 0)
		check(gate.Release())
		waiters.Wait()
	}), func() {}
}

func doubleBarrier(r *run) (measure, finish func()) {
	r.openSessions()
	return r.cycling(r.Callers, func(number int) {
		var entering, leaving atomic.Int64
		together(r.Callers, func(at int) {
			both := recipe.NewDoubleBarrier(r.sessions[at], fmt.Sprintf("%s/%d", r.Name, number), r.Callers)
			entering.Add(1)
			check(both.Enter())
			expect("the number of arrivals on entry", int(entering.Load()), r.Callers)
			time.Sleep(holdTime)
			leaving.Add(1)
			check(both.Leave())
			expect("the number of departures on exit", int(leaving.Load()), r.Callers)
		})
	}), func() {}
}

func discovery(r *run) (measure, finish func()) {
	registry := must(endpoints.NewManager(r.clients[0], r.Name))
	register := func(address string) *concurrency.Session {
		session := r.session(0)
		endpoint := endpoints.Endpoint{Addr: address}
		check(registry.AddEndpoint(ctx, r.Name+"/"+address, endpoint, clientv3.WithLease(session.Lease())))
		return session
	}
	registered := make([]*concurrency.Session, instances)
	together(instances, func(at int) { registered[at] = register(fmt.Sprintf("10.0.0.%d:80", at)) })
	watching, stop := context.WithCancel(ctx)
	watches := make([]endpoints.WatchChannel, r.Callers)
	views := make([]map[string]endpoints.Endpoint, r.Callers)
	together(r.Callers, func(at int) {
		watches[at] = must(must(endpoints.NewManager(r.clients[at], r.Name)).NewWatchChannel(watching))
		views[at] = map[string]endpoints.Endpoint{}
	})
	allSee := func(count int) {
		together(r.Callers, func(at int) {
			for len(views[at]) != count {
				updates, isOpen := <-watches[at]
				if !isOpen {
					log.Fatal("the watch of the endpoints ended")
				}
				for _, update := range updates {
					if update.Op == endpoints.Add {
						views[at][update.Key] = update.Endpoint
					} else {
						delete(views[at], update.Key)
					}
				}
			}
		})
	}
	allSee(instances)
	r.pause()
	measure = r.cycling(2*r.Callers, func(int) {
		session := register("10.0.1.0:80")
		allSee(instances + 1)
		check(session.Close())
		allSee(instances)
	})
	return measure, func() {
		stop()
		together(instances, func(at int) { check(registered[at].Close()) })
	}
}

var workloads = map[string]workload{
	"lock":           lock,
	"rw_lock":        rwLock,
	"election":       election,
	"counter":        counter,
	"update":         counter,
	"transact":       transact,
	"queue_backlog":  queueBacklog,
	"queue_idle":     queueIdle,
	"barrier":        barrier,
	"double_barrier": doubleBarrier,
	"discovery":      discovery,
}

// cpuSeconds is the user and system time of this process.
func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func main() {
	type fields = map[string]any
	steps, responses := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	check(responses.Encode(fields{"releases": fields{"clientv3": version.Version, "go": runtime.Version()}}))
	for r := new(run); steps.Decode(r) == nil; r = new(run) {
		r.connect(os.Args[1])
		measure, finish := workloads[r.Workload](r)
		check(responses.Encode(fields{}))
		check(steps.Decode(&fields{}))
		r.began, r.paused = time.Now(), 0
		cpuBegan := cpuSeconds()
		measure()
		check(responses.Encode(fields{
			"operations":  r.operations,
			"seconds":     (time.Since(r.began) - r.paused).Seconds(),
			"cpu_seconds": cpuSeconds() - cpuBegan,
		}))
		check(steps.Decode(&fields{}))
		finish()
		r.close()
		check(responses.Encode(fields{}))
	}
}
