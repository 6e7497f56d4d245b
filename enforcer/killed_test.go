package enforcer_test

import (
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer"
)

// childVariable has the JSON of a child, in a process that a test has started.
const childVariable = "TEST_ENFORCER"

// child describes an enforcer in another process.
type child struct{ Policies, Peers, Gossip, HTTP, Admin string }

// TestChild is no test: it runs the enforcer of launchChild, until its input ends.
func TestChild(t *testing.T) {
	var c child
	if json.Unmarshal([]byte(os.Getenv(childVariable)), &c) != nil {
		t.Skip("only launchChild runs this")
	}
	launch(t, enforcer.Options{Node: "child", Policies: c.Policies, Peers: c.Peers, GossipListen: c.Gossip, HTTPListen: c.HTTP, AdminListen: c.Admin})
	_, _ = io.Copy(io.Discard, os.Stdin)
}

// launchChild runs an enforcer in another process, so that a test can kill it.
func launchChild(t *testing.T, c child) (_ *running, kill func()) {
	t.Helper()
	text, err := json.Marshal(c)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestChild$")
	cmd.Env, cmd.Stderr = append(os.Environ(), childVariable+"="+string(text)), t.Output()
	if _, err := cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	t.Cleanup(kill)
	return &running{t: t, Addresses: enforcer.Addresses{HTTP: c.HTTP, Admin: c.Admin}}, kill
}

func TestASettlementCountsAfterItsEnforcerWasKilled(t *testing.T) {
	forEachSharing(t, func(t *testing.T, sharing string) {
		gossip := []string{freeAddress(t), freeAddress(t), freeAddress(t)}
		c := child{budgets(t, yearlyBudget(sharing)), strings.Join(gossip, ","), gossip[0], freeAddress(t), freeAddress(t)}
		victim, kill := launchChild(t, c)
		var others []*running
		for _, address := range gossip[1:] {
			others = append(others, launch(t, enforcer.Options{Node: address, Policies: c.Policies, Peers: c.Peers, GossipListen: address}))
		}
		for _, e := range []*running{victim, others[0], others[1]} {
			e.awaitReady()
		}
		holds := map[string]string{"known": victim.reserve("known", 4000, `"timeout":"1h"`)}
		agree(others, "known", 0, 4000)
		holds["unknown"] = victim.reserve("unknown", 4000, `"timeout":"1h"`) // the others probably never receive it
		kill()
		for client, hold := range holds {
			others[0].settle(hold, 500)
			others[1].settle(hold, 700)
			agree(others, client, 500, 0)
		}
	})
}
