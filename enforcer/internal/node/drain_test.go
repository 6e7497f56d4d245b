package node_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/transport"
)

// These tests run in virtual time. A slot without renewals returns after 3 s, so they need not wait for 30 s.
var shortSlots = strings.Replace(oneSlotPerPath, "timeout: 1h", "timeout: 3s", 1)

// paths has enough clients that each enforcer of a small pool owns the slot of one.
var paths = []string{"/a", "/b", "/c", "/d", "/e", "/f"}

// proxied is a request that Envoy has sent through ext_proc.
type proxied struct {
	extprocv3.ExternalProcessor_ProcessClient
	status int // of its denial, or 200
	end    func()
}

func (r *running) proxy(path string) *proxied {
	r.t.Helper()
	ctx, end := context.WithCancel(metadata.AppendToOutgoingContext(r.t.Context(), "sluice-domain", "web"))
	stream, err := extprocv3.NewExternalProcessorClient(r.connect()).Process(ctx)
	p := &proxied{stream, http.StatusOK, end}
	if err != nil {
		r.t.Fatal(err)
	}
	headers := &extprocv3.HttpHeaders{Headers: &corev3.HeaderMap{Headers: []*corev3.HeaderValue{{Key: ":path", RawValue: []byte(path)}, {Key: "x-api-key", RawValue: []byte(path)}}}}
	_ = stream.Send(&extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestHeaders{RequestHeaders: headers}}) // Recv returns the error
	answer, err := stream.Recv()
	if err != nil {
		r.t.Fatal(err)
	}
	if denial := answer.GetImmediateResponse(); denial != nil {
		p.status = int(denial.GetStatus().GetCode())
	}
	return p
}

// takeSlot repeats a request until it is admitted.
func (r *running) takeSlot(path string) (p *proxied) {
	r.t.Helper()
	enforcertest.Soon(r.t, "a slot for "+path, func() error {
		p = r.proxy(path)
		if p.status != http.StatusOK {
			return fmt.Errorf("the request gets %d", p.status)
		}
		return nil
	})
	return p
}

func (r *running) expectStatus(when, path string, want int) {
	r.t.Helper()
	if got := r.proxy(path).status; got != want {
		r.t.Errorf("%s, %s gets %d, want %d", when, path, got, want)
	}
}

// timeToStop stops an enforcer, and returns how long that has taken.
func (r *running) timeToStop() time.Duration {
	began := time.Now()
	r.Stop()
	return time.Since(began)
}

func TestAStoppingEnforcerKeepsItsSlotsUntilTheirRequestsEnd(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		pool := startPool(t, 2, enforcer.Options{Policies: enforcertest.PolicyFile(t, shortSlots), Storage: t.TempDir()})
		stopping, other := pool[0], pool[1]
		var requests []*proxied
		for _, path := range paths {
			requests = append(requests, stopping.takeSlot(path))
		}
		stopping.BeginStop()
		time.Sleep(20 * time.Second)
		for _, path := range paths {
			other.expectStatus("during the drain", path, http.StatusTooManyRequests)
			other.expectStatus("during the drain", path+"/new", http.StatusOK)
		}
		for _, p := range requests {
			p.end()
		}
		if took := stopping.timeToStop(); took > time.Second {
			t.Errorf("the enforcer ends %v after its last request", took)
		}
		for _, path := range paths {
			other.expectStatus("after the drain", path, http.StatusOK)
		}
	})
}

func TestAStoppingEnforcerHandsOverTheCostOfALongRequest(t *testing.T) {
	const byStatus = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: month, key: ["request.headers['x-api-key']"], cost: response.status, rate: {requests: 1000, per: Month}, algorithm: FixedWindow, sharing: %s}
`
	for _, sharing := range []string{"Gossip", "Exact"} {
		t.Run(sharing, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				pool := startPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, fmt.Sprintf(byStatus, sharing))})
				var requests []*proxied
				for _, path := range paths {
					requests = append(requests, pool[0].proxy(path))
				}
				pool[0].BeginStop()
				time.Sleep(4 * time.Minute) // longer than a hold lasts without a renewal
				for _, p := range requests {
					p.respond(t, "200")
				}
				if took := pool[0].timeToStop(); took > time.Second {
					t.Errorf("the enforcer ends %v after its last request", took)
				}
				for _, path := range paths {
					enforcertest.Soon(t, path+" to pay 200", func() error { return pool[1].checkBalance(path, 200, 0) })
				}
			})
		})
	}
}

// respond sends the headers of the response.
func (p *proxied) respond(t *testing.T, code string) {
	t.Helper()
	headers := &extprocv3.HttpHeaders{Headers: &corev3.HeaderMap{Headers: []*corev3.HeaderValue{{Key: ":status", RawValue: []byte(code)}}}}
	_ = p.Send(&extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_ResponseHeaders{ResponseHeaders: headers}}) // Recv returns the error
	if _, err := p.Recv(); err != nil {
		t.Fatalf("the response finds no enforcer: %v", err)
	}
}

func TestADrainHasAnEnd(t *testing.T) {
	for name, c := range map[string]struct {
		size int
		want time.Duration
	}{
		"the drain time":                        {2, 20 * time.Second},
		"the last enforcer blocks no successor": {1, 11 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			enforcertest.InMemory(t, func(t *testing.T) {
				e := startPool(t, c.size, enforcer.Options{Policies: enforcertest.PolicyFile(t, shortSlots), DrainTime: 20 * time.Second})[0]
				p := e.takeSlot("/")
				if took := e.timeToStop(); took < c.want || took > c.want+time.Second {
					t.Errorf("the enforcer ends after %v, want %v", took, c.want)
				}
				if _, err := p.Recv(); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "with a slot") {
					t.Errorf("the stream ends with %v", err)
				}
			})
		})
	}
}

func TestSlotsSurviveIfAllEnforcersAreReplacedAtOnce(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		options := enforcer.Options{Policies: enforcertest.PolicyFile(t, shortSlots)}
		old := startPool(t, 2, options)
		for i, path := range paths {
			old[i%2].takeSlot(path)
		}
		old[0].BeginStop()
		old[1].BeginStop()
		time.Sleep(8 * time.Second)
		options.Node = "new"
		options.Peers = old[0].Options.Peers
		successor := start(t, options)
		time.Sleep(10 * time.Second)
		for _, path := range paths {
			successor.expectStatus("at the new enforcer", path, http.StatusTooManyRequests)
		}
	})
}

func TestADrainGivesOtherCallersNoMoreTime(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := startPool(t, 2, enforcer.Options{Policies: enforcertest.PolicyFile(t, shortSlots), DrainTime: 20 * time.Second})[0]
		e.takeSlot("/")
		watch, err := healthv1.NewHealthClient(e.connect()).Watch(t.Context(), &healthv1.HealthCheckRequest{})
		began := time.Now()
		e.BeginStop()
		for err == nil {
			_, err = watch.Recv()
		}
		if took := time.Since(began); took > 7*time.Second {
			t.Errorf("a call without a slot is cut off after %v, want 6 s", took)
		}
	})
}

// When the kubelet stops a pod, the Service sends it calls until it has ended.
func TestAnEnforcerAnswersHTTPWhileItWaitsForSlots(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		policies := enforcertest.PolicyFile(t, shortSlots+"\n---\n"+strings.NewReplacer("name: web", "name: paid", "domain: web", "domain: paid").Replace(quotas))
		pool := startPool(t, 2, enforcer.Options{Policies: policies})
		pool[0].takeSlot("/")
		pool[0].BeginStop()
		for range 60 {
			time.Sleep(time.Second)
			if code, _ := pool[0].check("paid", "exact", 1); code != http.StatusOK {
				t.Fatalf("a call during the drain gets %d", code)
			}
		}
		pool[0].Stop()
		pool[1].sees("paid", "exact", 40)
	})
}

func TestBothPortsAnswerDuringASlowHandOver(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		pool := startPool(t, 3, enforcer.Options{Policies: enforcertest.PolicyFile(t, strings.ReplaceAll(quotas, "== 'month'", "!= ''"))})
		e := pool[0]
		for i := range 300 {
			e.check("web", fmt.Sprint(i), 1)
		}
		enforcertest.Network().DropDatagrams(func(from, _ string, size int) bool {
			hasRecords := 500 < size && size < transport.MaxDatagram // without its larger probes, it would change to TCP
			return from == e.Gossip && hasRecords
		})
		e.BeginStop()
		pool[1].BeginStop() // so the last enforcer lacks the records that these two keep
		for range 3 {
			time.Sleep(time.Second)
			if rls, code, _ := e.answers(e.connect()); rls != codes.OK || code != http.StatusOK {
				t.Fatalf("new connections get %v and %d", rls, code)
			}
		}
	})
}
