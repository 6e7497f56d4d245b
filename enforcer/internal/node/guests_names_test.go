package node_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// A guest never reaches the database, so each of its hosts stores the names of its clients.
func TestTheUsageViewNamesTheClientsOfAGuest(t *testing.T) {
	suite.Only(t, suite.Integration)
	url := pgtest.Start(t).URL()
	db, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close(t.Context())
	path := enforcertest.PolicyFile(t, strings.Replace(perHour(10), "name: per-client,", "name: per-client, keyVisibility: Plain,", 1))
	host := startPool(t, 1, enforcer.Options{Policies: path, Postgres: enforcer.PostgresOptions{URL: url}})[0]
	guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: host.Gossip})
	named := func() error {
		var tokens int64
		err := db.QueryRow(t.Context(), `SELECT coalesce(sum(tokens), 0) FROM sluice.usage WHERE key = '{alice}'`).Scan(&tokens)
		if err == nil && tokens != 4 {
			err = fmt.Errorf("alice has used %d tokens, want 4", tokens)
		}
		return err
	}
	guest.check("web", "alice", 4)
	enforcertest.Soon(t, "the name in the view", named)

	host.Stop()
	if _, err := db.Exec(t.Context(), "DELETE FROM sluice.clients"); err != nil {
		t.Fatal(err)
	}
	start(t, host.Options)
	enforcertest.Soon(t, "the next host to store the name too", named)
}

// Without a database, operators see the name of a guest's client, but only while the limit allows it.
func TestNamesEndWithAChangeToHash(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, strings.Replace(perHour(10), "name: per-client,", "name: per-client, keyVisibility: Plain,", 1))
		host := startPool(t, 1, enforcer.Options{Policies: path})[0]
		guest := start(t, enforcer.Options{Node: "envoy", PoliciesFromPeers: true, Peers: host.Gossip})
		routes := []string{"/v1/figures", "/v1/shares"}
		names := func(route string) bool {
			var answer json.RawMessage
			if err := host.get(route, &answer); err != nil {
				t.Fatal(err)
			}
			return strings.Contains(string(answer), "alice")
		}
		enforcertest.Soon(t, "the client's name", func() error {
			guest.check("web", "alice", 1)
			if figures, shares := names(routes[0]), names(routes[1]); !figures || !shares {
				return fmt.Errorf("in the figures: %v, in the shares: %v", figures, shares)
			}
			return nil
		})

		writePolicy(t, path, perHour(50))
		host.sees("web", "bob", 50)
		for _, route := range routes {
			if names(route) {
				t.Errorf("%s still has the name", route)
			}
		}
	})
}
