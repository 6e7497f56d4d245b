package main

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

// denialLog has the lines of the first release with this format.
const denialLog = `time=2026-03-02T12:00:00.000Z level=INFO msg=ready
time=2026-03-02T14:05:10.000Z level=INFO msg=denied namespace=shop policy=web limit=logins client=#2bd806c97f0e00af reason=used_up count=2 rate="5 per 1m" first=2026-03-02T14:05:01.000Z last=2026-03-02T14:05:09.000Z until=2026-03-02T14:05:13.000Z request_id="r\x1b[2J" node=a
{"time":"2026-03-02T14:05:14Z","level":"INFO","msg":"denied","namespace":"shop","policy":"web","limit":"logins","client":"#2bd806c97f0e00af","reason":"used_up","count":1,"rate":"5 per 1m","first":"2026-03-02T14:05:12.000Z","last":"2026-03-02T14:05:12.000Z","until":"2026-03-02T14:05:13.200Z","node":"b"}
time=2026-03-02T18:00:10.000Z level=INFO msg=denied namespace=shop policy=web limit=search reason=omitted count=70000 first=2026-03-02T18:00:00.000Z last=2026-03-02T18:00:10.000Z node=a
`

const whyOutput = `The logs have denials of 2 enforcers from 2026-03-02 14:05:01 to 18:00:10 UTC.
Searched from 2026-03-02 13:00:00 to 15:00:00 UTC.

shop/web/logins denied 3 requests from 2026-03-02 14:05:01 to 14:05:12 UTC.
  reason:  the quota was used up
  rate:    5 per 1m
  key:     #2bd806c97f0e00af
  retry:   allowed from 2026-03-02 14:05:14 UTC
  request: r\x1b[2J
`

func TestWhy(t *testing.T) {
	for _, c := range []struct {
		args, log   string
		code        int
		out, stderr string
	}{
		{"--key alice --at 2026-03-02T14:00Z", denialLog, 0, whyOutput, ""},
		{"--key alice --at 2026-03-02T15:00+01:00 -", denialLog + denialLog, 0, "denied 3 requests from 2026-03-02 15:05:01 to 15:05:12 ", ""},
		{"--key alice --limit web/logins -o json", denialLog, 0, `"count": 3,`, ""},
		{"--key bob --limit logins", denialLog, 0, "Found no denial of this client.", ""},
		{"--key alice", denialLog, 4, "denied 3 requests", "incomplete:\n  shop/web/search: the log does not name the clients of 70000 denials"},
		{"--key alice --limit login", denialLog, 4, "Found no denial", "check -n and --limit"},
		{"--key alice --at 2026-03-20", denialLog, 4, "Found no denial", "the logs have lines only from 2026-03-02"},
		{"--key alice --at 2026-03-02T14:00Z --within 3h", denialLog, 4, "denied 3 requests", "the logs have lines only from 2026-03-02 12:00:00 to 18:00:10 UTC"},
		{"--key alice --limit shop/web/logins", denialLog, 0, "denied 3 requests", ""},
		{"--key alice --limit logins", denialLog + "msg=denied namespace=sh", 4, "denied 3 requests", "1 line with denials could not be read, such as standard input:5"},
		{"--key alice", "msg=ready\n", 4, "", "the input has 1 line, and none with denials"},
		{"--key alice missing.log", "", 1, "", "missing.log"},
		{"--key Alice --limit logins", denialLog, 0, "differs from --key in case", ""},
		{"--key bob --limit logins", strings.Replace(denialLog, "reason=", "computed=true reason=", 1), 4, "Found no denial", "shop/web/logins computes its key"},
		{"--key alice --at 2026-03-02T14:00Z", denialLog + "time=2026-03-03T09:00:00Z level=INFO msg=starting node=c", 4, "denied 3", "c started only at 2026-03-03"},
		{"--key alice --at 2026-03-02T14:00Z", denialLog + "[pod/c/enforcer] time=2026-03-03T09:00:00Z level=INFO msg=ready", 4, "denied 3", "the log of c lacks its start"},
		{"alice", "", 2, "", "add --key VALUE"},
		{"--key alice --at lunch", "", 2, "", `--at "lunch": write yesterday`},
		{"--key alice --at today --within 5m", "", 2, "", "--within needs a time of day"},
	} {
		var out, stderr strings.Builder
		code := run(t.Context(), strings.Fields("why "+c.args), plugin.Options{In: strings.NewReader(c.log), Out: &out}, &stderr)
		if code != c.code || !strings.Contains(out.String(), c.out) || !strings.Contains(stderr.String(), c.stderr) {
			t.Errorf("%s: exit code %d\n%s\n%s", c.args, code, &out, &stderr)
		}
	}
}
