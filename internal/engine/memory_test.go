package engine_test

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// TestAMillionActiveClients measures the total memory for a million clients, including the
// reports that wait for other nodes.
func TestAMillionActiveClients(t *testing.T) {
	suite.Only(t, suite.Long)
	t.Run("counters", func(t *testing.T) { checkAMillionClients(t, "1m", 100) })
	t.Run("records", func(t *testing.T) { checkAMillionClients(t, "1h", 600) }) // all are active, which doubles their size
}

// checkAMillionClients checks the heap, in MB, after one request of each client of a limit.
func checkAMillionClients(t *testing.T, per string, most float64) {
	const clients = 1_000_000
	snapshot := compile(t, perClient("client", 10, per, 10))
	before := memory.Live()
	e, err := engine.New(engine.Options{Node: "node", MaxKeys: clients * 5 / 4, Seed: [16]byte{1}, Born: start})
	if err != nil {
		t.Fatal(err)
	}
	e.Driver().SetPolicy(start, snapshot)
	e.Driver().SetView(start, gossip.View{})
	headers := &oneHeader{}
	req := &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Headers: headers}}
	var ans request.Answer
	now := start
	for i := range clients {
		if i%10_000 == 0 { // 500,000 new clients a second
			now = now.Add(20 * limit.Millisecond)
			e.Driver().Tick(now, nowhere{})
		}
		headers.value = fmt.Sprint("client-", i)
		e.Decide(now, req, &ans, nil)
	}
	grown := float64(memory.Live()-before) / 1e6
	if keys := e.Inspector().Report().Store.Keys; keys != clients {
		t.Fatalf("%d counters, want %d", keys, clients)
	}
	t.Logf("1M active clients: %.1f MB of heap", grown)
	if grown > most {
		t.Errorf("1M active clients cost %.1f MB of heap, want at most %.0f", grown, most)
	}
	runtime.KeepAlive(e)
}
