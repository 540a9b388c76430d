// Package testserver takes the place of the package from which all tests of Kubernetes' storage
// layer get their etcd.
package testserver

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	"go.etcd.io/etcd/server/v3/embed"
	"k8s.io/apiserver/kvapp/servers"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

// NewTestConfig returns options that nothing reads.
func NewTestConfig(testing.TB) *embed.Config {
	return embed.NewConfig()
}

// RunEtcd starts a new server. The tests count the client's reads.
func RunEtcd(t testing.TB, _ *embed.Config) *kubernetes.Client {
	server := servers.Start(t, 1, "--etcd-progress-interval", "1s")[0]
	client, err := kubernetes.New(clientv3.Config{Endpoints: []string{server.Endpoint}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	lists := storagetesting.NewKubernetesRecorder(client.Kubernetes)
	client.Kubernetes, client.KV = lists, storagetesting.NewKVRecorder(client.KV, lists)
	return client
}
