// The failover benchmark's worker for Go's clientv3: open-loop puts and gets, from one client or
// from a fleet whose clients each hold a watch and a lease.
//
// Usage: clientv3_worker JOB.json. The protocol is described in benchmarks/failover/job.py.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log"
	"math"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
)

// The values of job.py, fleet_worker.py, worker.py and benchmarks/loadgen/stats.py.
const (
	joinInterval = 25 * time.Millisecond
	maxJoining   = 4
	warmUp       = time.Second
	openTimeout  = 10 * time.Second
	slowSeconds  = 0.25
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
	Access     map[string]string
	Clients    int
	LeaseTTL   int64 `json:"lease_ttl"`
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

// fleet holds the clients and what happened to them. Times are on the monotonic clock.
type fleet struct {
	job
	clients     []*clientv3.Client
	lock        sync.Mutex
	connections []float64
	lostLeases  []float64
	watchError  string
	latestStart float64
	lateStarts  int
}

func (f *fleet) record(change func()) {
	f.lock.Lock()
	defer f.lock.Unlock()
	change()
}

func (f *fleet) setting(name string) time.Duration { return time.Duration(f.Settings[name] * 1e9) }

func (f *fleet) dial(ctx context.Context, address string) (net.Conn, error) {
	connection, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		f.record(func() { f.connections = append(f.connections, monotonic()) })
	}
	return connection, err
}

// watch retries for a second, because a member rejects a new token until it has applied the login.
func watch(etcd *clientv3.Client, prefix string) clientv3.WatchChan {
	for attempt := 1; ; attempt++ {
		events := etcd.Watch(etcd.Ctx(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		created := <-events
		if created.Err() == nil || attempt == 10 {
			check(created.Err())
			return events
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (f *fleet) connect(number int) {
	config := clientv3.Config{
		Endpoints:            f.Endpoints,
		DialKeepAliveTime:    f.setting("keepalive_time"), // 0, the default, sends no pings
		DialKeepAliveTimeout: f.setting("keepalive_timeout"),
		PermitWithoutStream:  f.setting("keepalive_time") > 0,
		Username:             f.Access["username"],
		Password:             f.Access["password"],
		DialOptions:          []grpc.DialOption{grpc.WithContextDialer(f.dial)},
		Logger:               zap.NewNop(),
	}
	if ca := f.Access["ca"]; ca != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: f.Access["server_name"]}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(ca)))
	}
	etcd := must(clientv3.New(config))
	f.clients[number] = etcd
	if f.LeaseTTL == 0 {
		return
	}
	prefix := fmt.Sprintf("%s%d/", f.Prefix, number)
	events := watch(etcd, prefix)
	go func() {
		for response := range events {
			if err := response.Err(); err != nil {
				f.record(func() { f.watchError = err.Error() })
			}
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	renewals := must(etcd.KeepAlive(etcd.Ctx(), must(etcd.Grant(ctx, f.LeaseTTL)).ID))
	go func() {
		for range renewals {
		}
		f.record(func() { f.lostLeases = append(f.lostLeases, monotonic()) })
	}()
}

func (f *fleet) start() {
	f.clients = make([]*clientv3.Client, f.Clients)
	turns := make(chan bool, maxJoining)
	var joining sync.WaitGroup
	for number := range f.clients {
		turns <- true
		joining.Go(func() {
			f.connect(number)
			<-turns
		})
		time.Sleep(joinInterval)
	}
	joining.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), openTimeout)
	defer cancel()
	must(f.clients[0].Put(ctx, f.Prefix+"warm", strings.Repeat("v", f.ValueSize)))
	time.Sleep(warmUp)
}

// send makes a call on the client that sender() in recording.py chooses.
func (f *fleet) send(c *call) (err error) {
	sender := crc32.ChecksumIEEE(fmt.Appendf(nil, "%s%d", c.Kind, c.Number)) % uint32(f.Clients)
	ctx, cancel := context.WithTimeout(context.Background(), f.setting("timeout"))
	defer cancel()
	if c.Kind == "put" {
		key := fmt.Sprintf("%s%d/%08d", f.Prefix, sender, c.Number)
		_, err = f.clients[sender].Put(ctx, key, strings.Repeat("v", f.ValueSize))
	} else {
		_, err = f.clients[sender].Get(ctx, f.Prefix+"warm")
	}
	return err
}

func (f *fleet) save(calls []call, began float64) {
	relative := func(times []float64) []float64 {
		shifted := []float64{}
		for _, at := range times {
			shifted = append(shifted, at-began)
		}
		return shifted
	}
	recording := map[string]any{
		"calls":        calls,
		"began":        began,
		"latest_start": f.latestStart,
		"late_starts":  f.lateStarts,
		"watch_error":  f.watchError,
		"lease":        map[string]any{"ttl": f.LeaseTTL},
	}
	if f.Clients > 1 {
		recording["fleet"] = map[string]any{
			"clients":     f.Clients,
			"lost_leases": relative(f.lostLeases),
			"connections": relative(f.connections),
		}
	}
	check(os.WriteFile(f.Recording, must(json.Marshal(recording)), 0o600))
}

func main() {
	var f fleet
	check(json.Unmarshal(must(os.ReadFile(os.Args[1])), &f.job))
	f.start()
	fmt.Println("ready")

	parent := bufio.NewReader(os.Stdin)
	var began float64
	must(fmt.Fscanf(parent, "begin %g\n", &began))
	calls := append(schedule("put", f.Seconds, f.EveryMs, 0), schedule("get", f.Seconds, f.GetEveryMs, 0.5)...)
	var inFlight sync.WaitGroup
	for index := range calls {
		inFlight.Go(func() {
			c := &calls[index]
			time.Sleep(time.Duration((began + c.Due - monotonic()) * 1e9))
			late := monotonic() - began - c.Due
			f.record(func() {
				f.latestStart = max(f.latestStart, late)
				if late > slowSeconds {
					f.lateStarts++
				}
			})
			if err := f.send(c); err != nil {
				c.Error = fmt.Sprintf("%T", err)
			}
			c.Ended = monotonic() - began
		})
	}
	inFlight.Wait()
	f.record(func() { f.save(calls, began) })
	for _, etcd := range f.clients {
		etcd.Close()
	}
	fmt.Println("done")
	for line := ""; line != "audit\n"; {
		line = must(parent.ReadString('\n'))
	}
}
