// Load through etcd's Go client. All workers share one client, as in most programs. It prints how
// many requests there were, and how many seconds they took.
//
//	load ENDPOINTS put|range|txn|fill WORKERS REQUESTS
//
// Keys have 16 bytes and values 100. `fill` writes REQUESTS different keys, 100 in a transaction.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const keySpace, keysPerFill = 10000, 100

var value = strings.Repeat("v", 100)

func key(number int) string {
	return fmt.Sprintf("key-%012d", number)
}

func operation(kind string, number int) clientv3.Op {
	chosen := key(rand.Intn(keySpace))
	switch kind {
	case "put":
		return clientv3.OpPut(chosen, value)
	case "range":
		return clientv3.OpGet(chosen)
	case "txn":
		exists := clientv3.Compare(clientv3.ModRevision(chosen), ">", 0)
		return clientv3.OpTxn([]clientv3.Cmp{exists},
			[]clientv3.Op{clientv3.OpPut(chosen, value)}, []clientv3.Op{clientv3.OpGet(chosen)})
	}
	var puts []clientv3.Op
	for i := 0; i < keysPerFill; i++ {
		puts = append(puts, clientv3.OpPut(key(number*keysPerFill+i), value))
	}
	return clientv3.OpTxn(nil, puts, nil)
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func main() {
	kind := os.Args[2]
	workers, requests := must(strconv.Atoi(os.Args[3])), must(strconv.Atoi(os.Args[4]))
	if kind == "fill" {
		requests /= keysPerFill
	}
	client := must(clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[1], ",")}))
	must(client.Get(context.Background(), "connects"))
	var group sync.WaitGroup
	began := time.Now()
	for worker := 0; worker < workers; worker++ {
		group.Go(func() {
			for number := worker; number < requests; number += workers {
				must(client.Do(context.Background(), operation(kind, number)))
			}
		})
	}
	group.Wait()
	fmt.Println(requests, time.Since(began).Seconds())
}
