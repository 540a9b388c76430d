// Package servers starts the program $KVAPP for tests that were written for etcd.
package servers

import (
	"fmt"
	"math/rand"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Server is one member. Each has a loopback address of its own, so tests may run in parallel.
type Server struct {
	Endpoint  string
	arguments []string
	process   *exec.Cmd
}

// Start starts a new cluster, which ends with the test.
func Start(t testing.TB, size int, options ...string) []*Server {
	t.Helper()
	network := fmt.Sprintf("127.%d.%d.", 1+rand.Intn(250), rand.Intn(250))
	var addresses []string
	for id := 1; id <= size; id++ {
		addresses = append(addresses, fmt.Sprint(network, id, ":31000"))
	}
	var cluster []*Server
	for i, address := range addresses {
		server := &Server{Endpoint: fmt.Sprint("http://", network, i+1, ":31379")}
		server.arguments = append([]string{
			"server", "--node-id", fmt.Sprint(i + 1), "--bind", address,
			"--cluster", strings.Join(addresses, ","), "--data-dir", t.TempDir(),
			"--segment-size", "4M", "--http-port", "0", "--etcd-port", "31379",
		}, options...)
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(server.Stop)
		cluster = append(cluster, server)
	}
	for _, server := range cluster {
		for began := time.Now(); !server.isHealthy(); time.Sleep(10 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatal(server.Endpoint, "is not healthy after a minute")
			}
		}
	}
	return cluster
}

func (s *Server) isHealthy() bool {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(s.Endpoint + "/health")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// Start starts the server, also after Stop.
func (s *Server) Start() error {
	s.process = exec.Command(os.Getenv("KVAPP"), s.arguments...)
	s.process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return s.process.Start()
}

// Stop kills the server.
func (s *Server) Stop() {
	_ = s.process.Process.Kill()
	_ = s.process.Wait()
}
