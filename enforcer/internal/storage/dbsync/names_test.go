package dbsync

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/storage/counts"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestKeysInEachEncoding(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	server := pgtest.Start(t)
	for encoding, want := range map[string]string{
		"UTF8":      "Müller\u2028\"\\{,",
		"SQL_ASCII": "Müller\u2028\"\\{,",
		"LATIN1":    `Müller\u2028"\{,`,
		"EUC_JP":    `M\u00fcller\u2028"\{,`,
	} {
		server.Exec(`CREATE DATABASE "` + encoding + `" TEMPLATE template0 ENCODING '` + encoding + `'`)
		url := strings.Replace(server.URL(), "/postgres?", "/"+encoding+"?", 1)
		start(t, url, "eu").spend(perPool, "Müller\u2028\"\\{,", 7)
		awaitBill(t, url+"&client_encoding=UTF8", "eu pool "+want+" 7")
	}
}

func TestARenamedLimitContinuesItsCountsAndItsBill(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	n := start(t, url, "eu")
	n.spend(perPool, "alice", 30)
	renamed := yearly("renamed", "")
	renamed.Formerly = &policy.FormerName{Policy: perPool.Name, Limit: perPool.Name}
	n.setLimits(renamed)
	n.spend(renamed, "alice", 2)
	n.expectUsed(renamed, "alice", 32)
	awaitBill(t, url, "eu pool alice 32")
}

func TestIdleClientsGetTheirStoredKeysAfterATimeWithoutStorage(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	for _, keep := range []counts.Choice{counts.KeepEarlier, counts.KeepCurrent} {
		t.Run(string(keep), func(t *testing.T) {
			t.Parallel()
			url := pgtest.Database(t)
			n := start(t, url, "eu")
			n.spend(perPool, "alice", 30)
			n.spend(perPool, "bob", 20)
			n.stop()
			const firstPage = "INSERT INTO sluice.clients SELECT lpad(to_hex(i), 32, '0')::uuid, '{denied}' FROM generate_series(1, $1) i"
			if _, err := connect(t, url).Exec(t.Context(), firstPage, batchRows); err != nil {
				t.Fatal(err)
			}

			n = running(t, url, "eu", func(o *Options) { o.Keep = keep })
			n.engine.Storage().EstablishSeed(n.now())
			n.spend(perPool, "alice", 2)
			n.spend(perPool, "stranger", 5)
			n.engine.Names().Clear() // enforcers without the database keep no names
			n.run()
			awaitBill(t, url, "eu pool alice 2, eu pool alice 30, eu pool bob 20, eu pool 5")
		})
	}
}
