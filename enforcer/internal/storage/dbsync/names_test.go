package dbsync

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/policy"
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
