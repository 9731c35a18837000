// Go's clientv3 with its default settings, for the startup and idle benchmarks.
//
// Usage: clientv3_script ENDPOINTS [CLIENTS TTL]. It gets one key and exits. With CLIENTS, that many
// clients each hold a watch and a lease instead, until standard input closes.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, config := context.Background(), clientv3.Config{Endpoints: strings.Split(os.Args[1], ",")}
	if len(os.Args) == 2 {
		etcd := must(clientv3.New(config))
		defer etcd.Close()
		must(etcd.Get(ctx, "k"))
		return
	}
	for number := range must(strconv.Atoi(os.Args[2])) {
		etcd := must(clientv3.New(config))
		<-etcd.Watch(ctx, fmt.Sprint("idle/", number), clientv3.WithCreatedNotify())
		lease := must(etcd.Grant(ctx, int64(must(strconv.Atoi(os.Args[3])))))
		renewals := must(etcd.KeepAlive(ctx, lease.ID))
		go func() {
			for range renewals {
			}
			log.Fatal("a lease was lost")
		}()
	}
	fmt.Println("ready")
	must(io.ReadAll(os.Stdin))
}
