package processes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// The default ports of an enforcer. Each node has its own address.
const (
	httpPort   = 8080
	grpcPort   = 8081
	adminPort  = 9090
	gossipPort = 7946
)

// node is an address with a volume, and the enforcer that uses them.
type node struct {
	cluster *Cluster
	number  int

	volume volume
	saved  files

	role        robustness.Role
	state       robustness.State
	starts      int
	process     *process      // of the last start; nil after release
	pausedUntil time.Duration // 0: it is not paused
}

// process is one start of a node, with the connections of its clients.
type process struct {
	*program.Enforcer
	http  *http.Client
	grpc  *grpc.ClientConn
	ready atomic.Bool
}

func (n *node) start(role robustness.Role) error {
	n.release()
	n.starts++
	e, err := n.newEnforcer(role)
	if err != nil {
		return err
	}
	conn, err := grpc.NewClient("passthrough:///"+e.RLS, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	if err != nil {
		return err
	}
	if err := e.Start(); err != nil {
		return errors.Join(err, conn.Close())
	}
	p := &process{Enforcer: e, grpc: conn, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}}
	n.process = p
	n.role = role
	n.state = robustness.Starting
	go p.awaitReady(n.cluster.stage.Context)
	return nil
}

func (n *node) newEnforcer(role robustness.Role) (*program.Enforcer, error) {
	c := n.cluster
	name := fmt.Sprint("enforcer-", n.number)
	binary := c.binaries.Current
	flags := []string{"--policies", c.policyFile()}
	if role == robustness.PreviousRelease {
		binary = c.binaries.Previous
	}
	switch {
	case role == robustness.Guest: // each Envoy has a new name
		name = fmt.Sprintf("guest-%d-%d", n.number, n.starts)
		flags = []string{"--policies-from-peers"}
	case c.script.Database: // and so has each pod of a Deployment
		name = fmt.Sprint(name, "-", n.starts)
		flags = append(flags, "--postgres-url", c.databaseURL(n.number))
	case c.script.Storage:
		flags = append(flags, "--storage", string(n.volume))
	}
	remote, err := c.stage.RemoteFlags()
	if err != nil {
		return nil, err
	}
	e, err := c.stage.NewEnforcer(name, binary, append(flags, remote...)...)
	if err != nil {
		return nil, err
	}
	address := func(port int) string { return c.subnet.address(n.number, port) }
	e.HTTP = address(httpPort)
	e.RLS = address(grpcPort)
	e.Admin = address(adminPort)
	e.Gossip = address(gossipPort)
	for peer := range c.script.Enforcers {
		e.Peers = append(e.Peers, c.subnet.address(peer, gossipPort))
	}
	return e, nil
}

// awaitReady also connects for gRPC, because the deadline of a call leaves no time for that. The runner
// reports a node that never becomes ready.
func (p *process) awaitReady(ctx context.Context) {
	if p.AwaitReady() != nil {
		return
	}
	p.grpc.Connect()
	for s := p.grpc.GetState(); s != connectivity.Ready; s = p.grpc.GetState() {
		if s == connectivity.Shutdown || !p.grpc.WaitForStateChange(ctx, s) {
			return
		}
	}
	p.ready.Store(true)
}

// end sends a signal that ends the process.
func (n *node) end(signal os.Signal, next robustness.State) {
	n.process.Signal(signal)
	n.state = next
}

// update follows the state of the process, and ends a pause that is over.
func (n *node) update() {
	if n.state == robustness.Down {
		return
	}
	if n.pausedUntil > 0 && n.cluster.Now() >= n.pausedUntil {
		n.pausedUntil = 0
		n.process.Signal(syscall.SIGCONT)
	}
	switch err := n.process.Failed(); {
	case err == nil:
		if n.state == robustness.Starting && n.process.ready.Load() {
			n.state = robustness.Ready
		}
	case n.state == robustness.Stopping && n.process.Exit().Success():
		n.state = robustness.Down
	default:
		n.cluster.must(err)
	}
}

// release waits until a process that was killed has freed its ports and files, and closes its connections.
func (n *node) release() {
	if p := n.process; p != nil {
		<-p.Done()
		p.http.CloseIdleConnections()
		_ = p.grpc.Close() // fails only the second time
		n.process = nil
	}
}
