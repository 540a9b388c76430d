// Holds a plain watch, a session with a lock, a second session that waits for the lock, and a gRPC
// connection that etcd's resolver directs. Prints "ready", and waits for a line on standard input.
// Then it checks that all of them still work.
//
// The arguments are the endpoints, and optionally root's password.
package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.etcd.io/etcd/client/v3/naming/resolver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

// register starts a gRPC server that only knows the given service, and makes it the only endpoint.
func register(ctx context.Context, session *concurrency.Session, service string) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	server, status := grpc.NewServer(), health.NewServer()
	status.SetServingStatus(service, healthpb.HealthCheckResponse_SERVING)
	healthpb.RegisterHealthServer(server, status)
	go server.Serve(listener)
	manager := must(endpoints.NewManager(session.Client(), "orders"))
	check(manager.AddEndpoint(ctx, "orders/1", endpoints.Endpoint{Addr: listener.Addr().String()},
		clientv3.WithLease(session.Lease())))
}

// reach waits until the connection leads to the server with the given service.
func reach(ctx context.Context, connection *grpc.ClientConn, service string) {
	request := &healthpb.HealthCheckRequest{Service: service}
	for {
		if _, err := healthpb.NewHealthClient(connection).Check(ctx, request); err == nil {
			return
		}
		check(ctx.Err())
		time.Sleep(100 * time.Millisecond)
	}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	config := clientv3.Config{Endpoints: strings.Split(os.Args[1], ",")}
	// With gRPC's usual backoff, the client might not connect while only one server is back.
	pauses := backoff.DefaultConfig
	pauses.MaxDelay = time.Second
	config.DialOptions = []grpc.DialOption{grpc.WithConnectParams(
		grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: 20 * time.Second})}
	if len(os.Args) > 2 {
		config.Username, config.Password = "root", os.Args[2]
	}
	client := must(clientv3.New(config))

	changes := client.Watch(ctx, "planet")
	holder := must(concurrency.NewSession(client))
	held := concurrency.NewMutex(holder, "door")
	check(held.Lock(ctx))
	waiter := must(concurrency.NewSession(client))
	locked := make(chan error, 1)
	go func() { locked <- concurrency.NewMutex(waiter, "door").Lock(ctx) }()
	for must(client.Get(ctx, "door/", clientv3.WithPrefix())).Count < 2 {
		time.Sleep(10 * time.Millisecond)
	}
	register(ctx, holder, "before")
	connection := must(grpc.NewClient("etcd:///orders",
		grpc.WithResolvers(must(resolver.NewBuilder(client))),
		grpc.WithTransportCredentials(insecure.NewCredentials())))
	reach(ctx, connection, "before")

	// The client sends a session's first keepalive within half a second, and waits only five
	// seconds for that response.
	time.Sleep(2 * time.Second)
	fmt.Println("ready")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))

	owns := must(client.Txn(ctx).If(held.IsOwner()).Commit()).Succeeded
	fmt.Println("holds the lock:", owns && len(locked) == 0)
	must(client.Put(ctx, "planet", "earth"))
	response := <-changes
	check(response.Err())
	fmt.Printf("watched: %s\n", response.Events[0].Kv.Value)
	register(ctx, holder, "after")
	reach(ctx, connection, "after")
	fmt.Println("resolved the new endpoint")
	check(held.Unlock(ctx))
	check(<-locked)
	fmt.Println("passed the lock on")
	fmt.Println("sessions live:", holder.Ctx().Err() == nil && waiter.Ctx().Err() == nil)
}
