package dbsync

import (
	"strings"
	"testing"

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
