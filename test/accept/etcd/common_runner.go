// Lets etcd's tests/common run on kvapp, through etcdctl. It is compiled with the tag e2e, and
// replaces that runner.
package common

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/etcd/tests/v3/framework/config"
	"go.etcd.io/etcd/tests/v3/framework/e2e"
	"go.etcd.io/etcd/tests/v3/framework/interfaces"
	"go.etcd.io/etcd/tests/v3/kvapp/servers"
)

func init() {
	testRunner = runner{e2e.NewE2eRunner()}
	clusterTestCases = func() []testCase {
		return []testCase{
			{name: "one", config: config.ClusterConfig{ClusterSize: 1}},
			{name: "three", config: config.ClusterConfig{ClusterSize: 3}},
		}
	}
}

type runner struct{ interfaces.TestRunner }

func (runner) NewCluster(
	_ context.Context, t testing.TB, options ...config.ClusterOption,
) interfaces.Cluster {
	return cluster(servers.Start(t, config.NewClusterConfig(options...).ClusterSize))
}

type cluster []*servers.Server

func (c cluster) Endpoints() (endpoints []string) {
	for _, server := range c {
		endpoints = append(endpoints, server.Endpoint)
	}
	return endpoints
}

func (c cluster) Members() (members []interfaces.Member) {
	for _, server := range c {
		members = append(members, member{server})
	}
	return members
}

func (c cluster) Client(options ...config.ClientOption) (interfaces.Client, error) {
	return e2e.NewEtcdctl(e2e.ClientConfig{}, c.Endpoints(), options...)
}

func (c cluster) WaitLeader(t testing.TB) int {
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(50 * time.Millisecond) {
		for place, one := range c.Members() {
			status, err := one.Client().Status(t.Context())
			if err == nil && status[0].Leader == status[0].Header.MemberId {
				return place
			}
		}
	}
	t.Fatal("no leader after a minute")
	return -1
}

func (c cluster) Close() error {
	for _, server := range c {
		server.Stop()
	}
	return nil
}

type member struct{ *servers.Server }

func (m member) Start(context.Context) error {
	return m.Server.Start()
}

func (m member) Client() interfaces.Client {
	client, _ := cluster{m.Server}.Client() // Only a login can fail.
	return client
}
