package integration

import (
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/load"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	quotaClients, yearlyQuota = 100_000, 1000
	quotaDomain               = "storefront"

	// A probe is a new client with one call. The probes that a crash loses show how old the lost usage is.
	probeGap = 100 * time.Millisecond
)

// TestWhatCheckpointsCost gives the same calls to a pool with checkpoints and to one of the last release without them.
func TestWhatCheckpointsCost(t *testing.T) {
	suite.Only(t, suite.Large)
	const root, callsPerSecond, lasting = "../..", 700, 200 * time.Second
	w := newWorld(t, 1)
	p := w.newPolicy(w.shop, "storefront", quotaDomain, "descriptor['client']")
	p.Spec.Limits[0].Rate = v1alpha1.Rate{Requests: yearlyQuota, Per: "Year"}
	p.Spec.Limits[0].Algorithm = "FixedWindow"
	w.create(p)
	release, err := program.LastRelease(root)
	w.must(err)
	oldProgram, err := program.BuildEnforcerAt(t.Context(), root, release, root+"/bin/releases")
	w.must(err)
	newProgram, err := program.BuildEnforcer(t.Context(), root, t.TempDir())
	w.must(err)
	stage, err := program.NewStageIn(t.Context(), t.TempDir(), io.Discard)
	w.must(err)
	defer stage.Kill()
	flags := []string{"--pool-namespace", w.operator, "--kubeconfig", w.enforcerKubeconfig(), "--protection", "Open"}
	old := startPrograms(w, stage, program.PoolOptions{Name: "old", Binary: oldProgram, Flags: flags})
	saving := startPrograms(w, stage, program.PoolOptions{Name: "new", Binary: newProgram, Flags: append(flags, "--checkpoints"), Configure: func(e *program.Enforcer) {
		e.Env = append(e.Env, "SLUICE_JOURNAL="+t.TempDir())
	}})

	clients := make([]string, quotaClients)
	for i := range clients {
		clients[i] = fmt.Sprint(i)
	}
	for _, pool := range []*programs{old, saving} {
		const quickly = 5000 // calls a second
		pool.offer(load.Load{Clients: clients, Rate: quickly, Even: true}, quotaClients*time.Second/quickly)
	}
	oldTime, newTime := old.rollOut(), saving.rollOut()
	t.Logf("a rollout takes %.1f s, and %.1f s with the last release: %.2f times as long", newTime.Seconds(), oldTime.Seconds(), newTime.Seconds()/oldTime.Seconds())

	probes := make([]string, lasting/probeGap)
	for i := range probes {
		probes[i] = fmt.Sprint("probe-", i)
	}
	oldCPU, newCPU := -old.sum(cpuSeconds), -saving.sum(cpuSeconds)
	var loads sync.WaitGroup
	var probed load.Offered
	for _, pool := range []*programs{old, saving} {
		loads.Go(func() { pool.offer(load.Load{Clients: clients, Rate: callsPerSecond}, lasting) })
		loads.Go(func() {
			offered := pool.offer(load.Load{Clients: probes, Rate: float64(time.Second / probeGap), Even: true}, lasting-time.Second)
			if pool == saving {
				probed = offered
			}
		})
	}
	loads.Wait()
	oldCPU += old.sum(cpuSeconds)
	newCPU += saving.sum(cpuSeconds)
	t.Logf("at %d calls a second it takes %.1f s of CPU, and the last release %.1f s: %.3f times as much", callsPerSecond, newCPU, oldCPU, newCPU/oldCPU)
	t.Logf("the Secrets have %.1f MB", saving.sum("sluice_checkpoints_bytes")/3e6)
	if newCPU > 1.1*oldCPU {
		t.Error("checkpoints may cost a tenth more CPU")
	}

	for _, e := range saving.Pool {
		e.Kill()
	}
	t.Logf("after SIGKILL it is ready in %.1f s", saving.restart(saving.Pool...).Seconds())
	var lost int
	var oldest time.Duration
	for _, a := range probed.Answers {
		if saving.used(probes[a.Client]) == 0 {
			lost++
			oldest = max(oldest, lasting-a.Came)
		}
	}
	t.Logf("it has lost the usage of %.0f s, of which the oldest was %.0f s old", (time.Duration(lost) * probeGap).Seconds(), oldest.Seconds())
	if lost == len(probed.Answers) {
		t.Error("no probe was saved")
	}
}

const cpuSeconds = "process_cpu_seconds_total"

// programs is a pool of three enforcers that run as programs.
type programs struct {
	program.Pool
	w     *world
	conns []*grpc.ClientConn
}

func startPrograms(w *world, stage *program.Stage, o program.PoolOptions) *programs {
	o.Size = 3
	pool, err := stage.StartPool(o)
	w.must(err)
	p := &programs{Pool: pool, w: w}
	for _, e := range pool {
		conn, err := grpc.NewClient(e.RLS, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
		w.must(err)
		w.Cleanup(func() { _ = conn.Close() })
		p.conns = append(p.conns, conn)
	}
	return p
}

// offer sends each call to a random enforcer.
func (p *programs) offer(l load.Load, lasting time.Duration) load.Offered {
	l.Domain = quotaDomain
	l.To = func(r *rand.Rand, _ time.Duration, _ int) grpc.ClientConnInterface {
		return p.conns[r.IntN(len(p.conns))]
	}
	return l.Offer(p.w.Context(), lasting)
}

// used returns how many calls a client has made before this one.
func (p *programs) used(client string) uint32 {
	var answer rlsv3.RateLimitResponse
	_, err := load.Ask(p.w.Context(), p.conns[0], load.Call(quotaDomain, client), &answer)
	p.w.must(err)
	return yearlyQuota - 1 - answer.GetStatuses()[0].GetLimitRemaining()
}

func (p *programs) sum(metric string) float64 {
	metrics, err := p.Metrics()
	p.w.must(err)
	return metrics.Sum(metric)
}

// restart starts enforcers that have ended, and returns the time until the pool is ready.
func (p *programs) restart(ended ...*program.Enforcer) time.Duration {
	began := time.Now()
	for _, e := range ended {
		p.w.must(e.Restart())
	}
	p.w.must(p.AwaitConnected())
	return time.Since(began)
}

// rollOut restarts one enforcer after the other, and returns how long that took.
func (p *programs) rollOut() time.Duration {
	began := time.Now()
	for _, e := range p.Pool {
		program.Stop(e.Program)
		p.restart(e)
	}
	return time.Since(began)
}
