package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

const script = "return redis.call('SISMEMBER', KEYS[1], ARGV[1])"

func main() {
	ctx := context.Background()
	cluster := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{os.Args[1] + ":" + os.Args[2]},
		// By default, go-redis asks for the leaders only once a minute, or after MOVED.
		ClusterStateReloadInterval: time.Second,
	})
	if len(os.Args) > 3 {
		fmt.Println(cluster.DBSize(ctx).Val())
		return
	}
	for number := 0; ; number++ {
		key := fmt.Sprint("set", number%12)
		isMember := false
		err := cluster.SAdd(ctx, key, number).Err()
		if err == nil {
			isMember, err = cluster.Eval(ctx, script, []string{key}, number).Bool()
		}
		if err != nil {
			fmt.Println("error", err)
		} else if isMember {
			fmt.Println("added", number)
		} else {
			fmt.Println("lost", number)
		}
		time.Sleep(10 * time.Millisecond)
	}
}
