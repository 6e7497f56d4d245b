// Package processes is a robustness.Cluster of real enforcers. It runs on Linux, and needs iproute2,
// util-linux and PostgreSQL.
//
// The test moves into a network namespace of its own, where each cluster gets a block of addresses, and each
// node one of them. So many clusters can run at the same time, and routing rules can drop the packets between
// two nodes. The enforcers have a fixed list of peers, and read their policies from a file.
package processes

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

const (
	// step is the longest time that Advance takes.
	step = 5 * time.Millisecond

	// namespace is the Kubernetes namespace of the policy.
	namespace = "test"
)

// Binaries are the paths of the enforcer of this release, and of the previous one.
type Binaries struct{ Current, Previous string }

// Cluster implements robustness.Cluster. Make one with New.
type Cluster struct {
	t        testing.TB
	script   robustness.Script
	binaries Binaries
	stage    *program.Stage
	subnet   *subnet
	stalls   *stall.Meter
	began    time.Time
	nodes    []*node
	database database

	tick     *time.Ticker
	finished chan func() // callbacks of the calls that have ended
}

// New returns a Cluster that keeps its files and logs in dir. The script must be Static. Call Isolate first,
// and Close at the end.
func New(t testing.TB, s robustness.Script, binaries Binaries, stalls *stall.Meter, dir string) *Cluster {
	c := &Cluster{
		t: t, script: s, binaries: binaries, subnet: newSubnet(), stalls: stalls, began: time.Now(),
		tick: time.NewTicker(step), finished: make(chan func(), 1024),
	}
	var err error
	c.stage, err = program.NewStageIn(t.Context(), dir, io.Discard)
	c.must(err)
	if s.UDP == robustness.Closed {
		c.must(c.subnet.dropUDP(true))
	}
	if s.Database {
		c.must(c.startDatabase())
	}
	return c
}

// Close kills all nodes, and the database.
func (c *Cluster) Close() {
	c.tick.Stop()
	c.stage.Kill()
	for _, n := range c.nodes {
		n.release()
	}
	c.closeDatabase()
}

// must ends the test if the cluster itself has failed.
func (c *Cluster) must(err error) {
	if err != nil {
		c.t.Helper()
		c.t.Fatal(err)
	}
}

// Epoch implements robustness.Cluster.
func (c *Cluster) Epoch() time.Time { return c.began }

// Now implements robustness.Cluster.
func (c *Cluster) Now() time.Duration { return time.Since(c.began) }

// Advance implements robustness.Cluster. It returns early when a call ends.
func (c *Cluster) Advance() {
	select {
	case done := <-c.finished:
		done()
	case <-c.tick.C:
	}
	for range len(c.finished) {
		(<-c.finished)()
	}
	for _, n := range c.nodes {
		n.update()
	}
}

func (c *Cluster) policyFile() string { return filepath.Join(c.stage.Dir, "policy.yaml") }

// SetPolicy implements robustness.Cluster. It replaces the file at once, so no enforcer reads half of it.
func (c *Cluster) SetPolicy(limits []policy.Limit) {
	type object = map[string]any
	var specs []object
	for i, l := range limits {
		var spec object
		text, err := json.Marshal(l)
		c.must(err)
		c.must(json.Unmarshal(text, &spec))
		if l.InFlight != nil { // the API allows only one of the two
			delete(spec, "rate")
		}
		if c.script.Limits[i].Global {
			spec["scope"] = "Global"
		}
		if c.script.Database && c.script.Limits[i].IsBilled() {
			spec["keyVisibility"] = "Plain"
		}
		specs = append(specs, spec)
	}
	spec := object{"domain": robustness.Domain, "limits": specs}
	if c.script.HasTable() {
		spec["table"] = object{"name": robustness.TableName, "key": strconv.Quote(robustness.TableKey)}
	}
	text, err := json.Marshal(object{
		"apiVersion": "sluice.dev/v1alpha1", "kind": "RateLimitPolicy",
		"metadata": object{"namespace": namespace, "name": robustness.Domain},
		"spec":     spec,
	})
	c.must(err)
	c.must(os.WriteFile(c.policyFile()+".new", text, 0o600))
	c.must(os.Rename(c.policyFile()+".new", c.policyFile()))
}

// node returns a node, and creates missing ones.
func (c *Cluster) node(number int) *node {
	for len(c.nodes) <= number {
		next := len(c.nodes)
		c.nodes = append(c.nodes, &node{cluster: c, number: next, volume: volume(filepath.Join(c.stage.Dir, fmt.Sprint("volume-", next)))})
	}
	return c.nodes[number]
}

// Start implements robustness.Cluster.
func (c *Cluster) Start(number int, role robustness.Role) { c.must(c.node(number).start(role)) }

// Stop implements robustness.Cluster.
func (c *Cluster) Stop(number int) { c.node(number).end(syscall.SIGTERM, robustness.Stopping) }

// Kill implements robustness.Cluster.
func (c *Cluster) Kill(number int) { c.node(number).end(syscall.SIGKILL, robustness.Down) }

// State implements robustness.Cluster.
func (c *Cluster) State(number int) robustness.State { return c.node(number).state }

// Pause implements robustness.Cluster.
func (c *Cluster) Pause(number int, d time.Duration) {
	n := c.node(number)
	n.process.Signal(syscall.SIGSTOP)
	n.pausedUntil = c.Now() + d
}

// Cut implements robustness.Cluster.
func (c *Cluster) Cut(between func(a, b int) bool) {
	if c.script.UDP == robustness.Closing {
		c.must(c.subnet.dropUDP(between != nil))
		return
	}
	var links [][2]int
	for a := range c.nodes {
		for b := range c.nodes {
			if between != nil && a != b && between(a, b) {
				links = append(links, [2]int{a, b})
			}
		}
	}
	c.must(c.subnet.cut(&c.subnet.betweenNodes, links))
}

// SaveVolume implements robustness.Cluster.
func (c *Cluster) SaveVolume(number int) {
	if n := c.node(number); c.script.Storage {
		var err error
		n.saved, err = n.volume.snapshot()
		c.must(err)
	}
}

// SetVolume implements robustness.Cluster.
func (c *Cluster) SetVolume(number int, v robustness.Volume) {
	n := c.node(number)
	n.release()
	var content files
	if v == robustness.OldVolume {
		content = n.saved
	}
	c.must(n.volume.replace(content))
}

// ready returns the processes of the nodes that are Ready.
func (c *Cluster) ready() (all []*process) {
	for _, n := range c.nodes {
		if n.state == robustness.Ready {
			all = append(all, n.process)
		}
	}
	return all
}

// Frames implements robustness.Cluster.
func (c *Cluster) Frames() (frames uint64) {
	for _, p := range c.ready() {
		metrics, err := p.Metrics()
		c.must(err)
		frames += uint64(metrics.Sum("sluice_gossip_frames_total", `direction="sent"`))
	}
	return frames
}

// Stalls implements robustness.Cluster.
func (c *Cluster) Stalls() (all []robustness.Interval) {
	for _, s := range c.stalls.Since(c.began) {
		all = append(all, robustness.Interval(s))
	}
	return all
}
