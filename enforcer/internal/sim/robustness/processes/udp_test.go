package processes

import (
	"flag"
	"net/http"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/bursts"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// startWithoutUDP starts three enforcers with a small limit, and waits until they use TCP.
func startWithoutUDP(t *testing.T) *Cluster {
	script := robustness.Script{Enforcers: 3, UDP: robustness.Closed, Limits: make([]robustness.Limit, 1)}
	c := New(t, script, Binaries{Current: flag.Lookup("enforcer").Value.String()}, stall.Start(), t.TempDir())
	t.Cleanup(c.Close)
	c.SetPolicy([]policy.Limit{{Name: "logins", Key: []string{"request.path"}, Rate: policy.Rate{Requests: bursts.Limit, Per: "1m"}, Burst: bursts.Limit, Algorithm: policy.TokenBucket, Mode: policy.Enforce}})
	for node := range script.Enforcers {
		c.Start(node, robustness.Enforcer)
	}
	wait.Until(t, "a pool on TCP", func() bool {
		c.Advance()
		return c.sum("sluice_peers_over_tcp") == 6 && c.sum("sluice_peers") == 6
	})
	return c
}

// sum adds up a metric of the ready enforcers.
func (c *Cluster) sum(metric string) (total float64) {
	for _, p := range c.ready() {
		metrics, err := p.Metrics()
		c.must(err)
		total += metrics.Sum(metric)
	}
	return total
}

func TestBurstsWithoutUDP(t *testing.T) {
	suite.Only(t, suite.Robustness)
	c := startWithoutUDP(t)
	all := c.ready()
	meter := stall.Start()
	result, err := bursts.Measure(func(client string, number int) (int, error) {
		p := all[number%len(all)]
		status, _, err := p.send(t.Context(), http.MethodPost, p.HTTP+"/v1/check/"+robustness.Domain, map[string]string{"path": "/" + client})
		return status, err
	})
	c.must(err)
	t.Log(result)
	if err := result.Missed(); err != nil {
		meter.Missed(t, "%v", err)
	}
}

// Only the real TCP pauses for longer and longer during a split. After 7.5 s, its next attempt would be 5 s away.
func TestASplitWithoutUDP(t *testing.T) {
	suite.Only(t, suite.Robustness)
	c := startWithoutUDP(t)
	metric := func(name string, labels ...string) float64 {
		metrics, err := c.node(0).process.Metrics()
		c.must(err)
		return metrics.Sum(name, labels...)
	}
	within := func(goal time.Duration, what string, holds func() bool) {
		meter := stall.Start()
		began := time.Now()
		wait.Until(t, what, holds)
		took := time.Since(began)
		t.Logf("%s after %v", what, took)
		if took > goal {
			meter.Missed(t, "%s after %v, want at most %v", what, took, goal)
		}
	}
	healed := time.After(7500 * time.Millisecond)
	c.Cut(func(a, b int) bool { return a == 0 || b == 0 })
	within(2*time.Second, "the loss is noticed", func() bool { return metric("sluice_minority") == 1 })
	<-healed
	c.Cut(nil)
	before := metric("sluice_gossip_frames_total", `direction="received"`)
	const heartbeat = time.Second // an idle pool sends nothing else
	within(time.Second+heartbeat, "frames arrive again", func() bool { return metric("sluice_gossip_frames_total", `direction="received"`) > before })
}
