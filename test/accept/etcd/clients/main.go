package main

import (
	"context"
	"fmt"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

func main() {
	ctx := context.Background()
	client := must(clientv3.NewFromURLs(os.Args[1:]))
	first := must(client.Put(ctx, "go/a", "1")).Header.Revision
	swap := func(value string) bool {
		return must(client.Txn(ctx).If(clientv3.Compare(clientv3.Value("go/a"), "=", "1")).
			Then(clientv3.OpPut("go/a", value)).Commit()).Succeeded
	}
	fmt.Println("swapped", swap("2"), swap("3"))
	must(client.Put(ctx, "go/b", "4", clientv3.WithLease(must(client.Grant(ctx, 2)).ID)))
	fmt.Print("listed")
	for _, pair := range must(client.Get(ctx, "go/", clientv3.WithPrefix())).Kvs {
		fmt.Printf(" %s", pair.Value)
	}
	fmt.Print("\nwatched")
	for response := range client.Watch(ctx, "go/", clientv3.WithPrefix(), clientv3.WithRev(first)) {
		for _, event := range response.Events {
			if event.Type == clientv3.EventTypeDelete {
				fmt.Println(" gone")
				return
			}
			fmt.Printf(" %s", event.Kv.Value)
		}
	}
}
