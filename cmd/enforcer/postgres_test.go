package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer"
)

func TestPostgresFlags(t *testing.T) {
	for _, duration := range []string{"90d", "2160h"} {
		f, err := parse(strings.Fields("--postgres-url u --postgres-url-file f --postgres-pool p --postgres-reset-to-join --postgres-retention "+duration), noEnvironment, io.Discard)
		want := enforcer.PostgresOptions{URL: "u", URLFile: "f", Pool: "p", Retention: 90 * 24 * time.Hour, ResetToJoin: true}
		if err != nil || f.options.Postgres != want {
			t.Errorf("%s: %+v and %v, want %+v", duration, f, err, want)
		}
	}
}

// Each of these command lines ends before the enforcer connects.
func TestWrongPostgresFlagsShowNoPassword(t *testing.T) {
	const password = "Zq7Xw"
	const url = "postgres://me:" + password + "@db.invalid/counts"
	for args, want := range map[string]string{
		"--postgres-pool eu":                                   "no effect without a database",
		"--postgres-retention 9d":                              "no effect without a database",
		"--keep-counts Earlier":                                "no effect without storage",
		"--keep-counts older":                                  "write Current or Earlier",
		"--postgres-reset-to-join":                             "no effect without a database",
		"--postgres-url URL --postgres-retention 71h":          "at least 3d",
		"--postgres-url URL --postgres-retention 0d":           "such as 90d",
		"--postgres-url URL --postgres-retention 1y":           "such as 90d",
		"--postgres-url URL --policies-from-peers":             "a guest stores no counts",
		"--postgres-url URL --ratelimit-config c":              "does not keep the counts of envoyproxy/ratelimit",
		"--postgres-url URL --postgres-url-file f":             "exclude each other",
		"--postgres-url URL --postgres-pool URL":               "--postgres-pool: write a name",
		"--postgres-url URL?sslmode=on":                        "--postgres-url: the URL has an invalid sslmode",
		"--postgres-url-file missing":                          "--postgres-url-file: cannot read",
		"--postgres-url-file URL":                              "takes the path of a file",
		"--storage URL":                                        "--storage takes a folder",
		"--postgres-url URL --help":                            "--postgres-url URL",
		"-postgres-url=URL":                                    "with two dashes",
		"URL":                                                  "misplaced",
		"--postgres-reset-to-join=URL":                         "misplaced",
		"--postgres-url host=db.invalid password=" + password:  "misplaced",
		"--postgres-url postgres://me:two " + password + "@db": "misplaced",
	} {
		var out strings.Builder
		run(context.Background(), strings.Fields(strings.ReplaceAll(args, "URL", url)), noEnvironment, &out, &out)
		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), password) {
			t.Errorf("enforcer %s says %q, want %q and no password", args, out.String(), want)
		}
	}
}
