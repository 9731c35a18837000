// Checks and writes files with etcd's own bbolt, for tests of this server's reader and writer.
//
//	bolt check FILE              look for damage, then change the file and look again
//	bolt write FILE PAGE_BYTES   write the keys 0 to 9999 to the bucket "key", without every third
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"

	bolt "go.etcd.io/bbolt"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	what, path := os.Args[1], os.Args[2]
	options := &bolt.Options{}
	if what == "write" {
		size, err := strconv.Atoi(os.Args[3])
		must(err)
		options.PageSize = size
	}
	db, err := bolt.Open(path, 0600, options)
	must(err)
	if what == "write" {
		write(db)
	} else {
		check(db)
		must(db.Update(deleteHalf))
		check(db)
	}
	must(db.Close())
}

func check(db *bolt.DB) {
	must(db.View(func(tx *bolt.Tx) error {
		for damage := range tx.Check() {
			return damage
		}
		return nil
	}))
}

// Merges pages, and frees some
func deleteHalf(tx *bolt.Tx) error {
	return tx.ForEach(func(_ []byte, bucket *bolt.Bucket) error {
		var keys [][]byte
		must(bucket.ForEach(func(key, _ []byte) error {
			keys = append(keys, append([]byte{}, key...))
			return nil
		}))
		for _, key := range keys[len(keys)/2:] {
			must(bucket.Delete(key))
		}
		return nil
	})
}

func write(db *bolt.DB) {
	must(db.Update(func(tx *bolt.Tx) error {
		bucket, err := tx.CreateBucket([]byte("key"))
		must(err)
		for number := 0; number < 10000; number++ {
			must(bucket.Put(key(number), make([]byte, number%700)))
		}
		_, err = tx.CreateBucket([]byte("empty"))
		return err
	}))
	must(db.Update(func(tx *bolt.Tx) error {
		for number := 0; number < 10000; number += 3 {
			must(tx.Bucket([]byte("key")).Delete(key(number)))
		}
		return nil
	}))
}

func key(number int) []byte {
	return []byte(fmt.Sprintf("%08d", number))
}
