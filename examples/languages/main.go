// Put, get, watch and lease with etcd's Go client: go run main.go http://127.0.0.1:2379
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: os.Args[1:], DialTimeout: 10 * time.Second})
	must(err)
	defer etcd.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()

	written, err := etcd.Put(ctx, "color", "blue")
	must(err)
	found, err := etcd.Get(ctx, "color")
	must(err)
	fmt.Printf("color is %s\n", found.Kvs[0].Value)

	changes := etcd.Watch(ctx, "color", clientv3.WithRev(written.Header.Revision+1))
	_, err = etcd.Put(ctx, "color", "green")
	must(err)
	fmt.Printf("color became %s\n", (<-changes).Events[0].Kv.Value)

	lease, err := etcd.Grant(ctx, 60)
	must(err)
	_, err = etcd.Put(ctx, "online/go", "yes", clientv3.WithLease(lease.ID))
	must(err)
	fmt.Println("online for 60 seconds")
}
