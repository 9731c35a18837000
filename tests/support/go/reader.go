// Reads and coordinates with etcd's own Go packages, for tests of what they share with this client.
//
//	reader call ENDPOINT TARGET      call the health service of a target, found by etcd's resolver
//	reader list ENDPOINT TARGET      print the addresses that etcd's endpoint manager finds
//	reader barrier ENDPOINT NAME     wait at a barrier of etcd's recipes
//	reader lock ENDPOINT NAME        take a mutex, and hold it until the input ends
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"sort"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	"go.etcd.io/etcd/clientv3/naming/endpoints"
	"go.etcd.io/etcd/clientv3/naming/resolver"
	recipe "go.etcd.io/etcd/contrib/recipes"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	what, endpoint, name := os.Args[1], os.Args[2], os.Args[3]
	// Closing the client races with the resolver, which may log "watch closed" as a warning
	logging := zap.NewProductionConfig()
	logging.Level.SetLevel(zap.ErrorLevel)
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{endpoint}, DialTimeout: 10 * time.Second, LogConfig: &logging,
	})
	must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	switch what {
	case "call":
		call(ctx, client, name)
	case "list":
		manager, err := endpoints.NewManager(client, name)
		must(err)
		found, err := manager.List(ctx)
		must(err)
		var addresses []string
		for _, each := range found {
			addresses = append(addresses, each.Addr)
		}
		sort.Strings(addresses)
		fmt.Println(addresses)
	case "barrier":
		must(recipe.NewBarrier(client, name).Wait())
		fmt.Println("open")
	case "lock":
		session, err := concurrency.NewSession(client)
		must(err)
		mutex := concurrency.NewMutex(session, name)
		must(mutex.Lock(ctx))
		fmt.Println("locked")
		bufio.NewReader(os.Stdin).ReadString('\n')
		must(mutex.Unlock(ctx))
	}
}

func call(ctx context.Context, client *clientv3.Client, target string) {
	builder, err := resolver.NewBuilder(client)
	must(err)
	conn, err := grpc.Dial("etcd:///"+target, grpc.WithResolvers(builder), grpc.WithInsecure(), grpc.WithBlock())
	must(err)
	defer conn.Close()
	var server peer.Peer
	health := grpc_health_v1.NewHealthClient(conn)
	answer, err := health.Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.Peer(&server))
	must(err)
	fmt.Println(answer.Status, "at", server.Addr)
}
