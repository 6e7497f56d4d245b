package recent_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/recent"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
)

// clock is the time of a test, with a policy that limits each value of X-Api-Key.
type clock struct {
	now      limit.Instant
	snapshot *policy.Snapshot
	clients  recent.Clients
}

func newClock(t *testing.T) *clock {
	t.Helper()
	snapshot, err := policy.Compile(policy.New("p", []policy.Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{
		{Name: "l", Key: []string{"request.headers['x-api-key']"}, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}},
	}}}))
	if err != nil {
		t.Fatal(err)
	}
	return &clock{now: 1_000_000 * limit.Instant(limit.Second), snapshot: snapshot}
}

func (c *clock) ask(key string) {
	req := &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Headers: request.Values{"x-api-key": key}}}
	c.clients.Add(req, &request.Answer{}, func() limit.Instant { return c.now }, func() *policy.Snapshot { return c.snapshot })
}

func (c *clock) busiest(most int) map[string]float64 {
	out := map[string]float64{}
	for _, b := range c.clients.Busiest(c.now, most) {
		out[b.Key[0]] = b.PerSecond
	}
	return out
}

// The key of a limit may change together with its keyVisibility.
func TestOnlyKeysOfRequestsToAPlainLimitAreText(t *testing.T) {
	c := newClock(t)
	c.busiest(5)
	c.ask("secret")
	c.snapshot.Limit(policy.Name{Namespace: "shop", Policy: "web", Limit: "l"}).PlainKey = true
	c.ask("\xff" + strings.Repeat("n", 200))
	var got []string
	for _, b := range c.clients.Busiest(c.now, 5) {
		got = append(append(got, b.PlainKey(true)...), b.PlainKey(false)...)
	}
	if diff := cmp.Diff([]string{"\uFFFD" + strings.Repeat("n", 99) + "…#7aa9e6a5"}, got); diff != "" {
		t.Errorf("names (-want +got):\n%s", diff)
	}
}

func TestFewRequestsAreAllCounted(t *testing.T) {
	c := newClock(t)
	c.ask("early") // before the sample
	if got := c.busiest(5); len(got) != 0 {
		t.Errorf("before the sample began: %v", got)
	}
	for range 20 {
		c.ask("alice")
	}
	for i := range 10 {
		c.ask("bob")
		c.ask(fmt.Sprint(i))
	}
	c.now = c.now.Add(10 * limit.Second)
	if diff := cmp.Diff(map[string]float64{"alice": 2, "bob": 1}, c.busiest(2)); diff != "" {
		t.Errorf("requests per second (-want +got):\n%s", diff)
	}
	c.now = c.now.Add(15 * limit.Second)
	if got := c.busiest(5); len(got) != 0 {
		t.Errorf("long after the last request: %v", got)
	}
}

func TestASampleOfManyRequestsHasTheirRates(t *testing.T) {
	c := newClock(t)
	c.busiest(1)
	for i := range 100_000 { // 5,000 a second for 20 seconds
		c.now = c.now.Add(limit.Second / 5000)
		c.ask([]string{"alice", "alice", "alice", "bob", fmt.Sprint(i)}[i*7919%100_003%5])
	}
	got := c.busiest(2)
	for key, want := range map[string]float64{"alice": 3000, "bob": 1000} {
		if math.Abs(got[key]-want) > want/3 {
			t.Errorf("%s: %v requests per second, want about %v", key, got[key], want)
		}
	}
}

// Clients choose their keys, and a header may have a megabyte.
func TestLongKeysTakeLittleMemory(t *testing.T) {
	const requests, size = 200, 64 << 10
	c := newClock(t)
	long := strings.Repeat("k", size)
	c.snapshot.Limit(policy.Name{Namespace: "shop", Policy: "web", Limit: "l"}).PlainKey = true
	c.busiest(1)
	before := memory.Live()
	for i := range requests {
		c.now = c.now.Add(10 * limit.Millisecond)
		c.ask(long + fmt.Sprint(i%4/3))
	}
	if grown := memory.Live() - before; grown > requests*size/10 {
		t.Errorf("the sample takes %d bytes", grown)
	}
	got := c.clients.Busiest(c.now, 5)
	if len(got) != 2 || got[0].PerSecond != 75 || got[0].PlainKey(true)[0] == got[1].PlainKey(true)[0] {
		t.Fatalf("%d clients, want two with different names", len(got))
	}
	if want := recent.Shown([]string{long + "0"}); !cmp.Equal(got[0].ShownKey(), want) || !got[0].IsCut() {
		t.Errorf("shown key %q, want %q", got[0].ShownKey(), want)
	}
}

func TestTheSampleEndsWithoutReaders(t *testing.T) {
	c := newClock(t)
	c.busiest(1)
	c.ask("alice")
	c.now = c.now.Add(31 * limit.Second)
	c.ask("bob")
	c.ask("bob")
	if got := c.busiest(5); len(got) != 0 {
		t.Errorf("a new sample begins with %v", got)
	}
}

func TestKeysAreHashed(t *testing.T) {
	want := []string{"#2bd806c9", "10.1.2.3", "198.51.100.0/24#e183220b"}
	if diff := cmp.Diff(want, recent.Shown([]string{"alice", "10.1.2.3", "198.51.100.7"})); diff != "" {
		t.Errorf("shown keys (-want +got):\n%s", diff)
	}
}
