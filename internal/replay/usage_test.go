package replay_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

func TestAReplayPricesTheUsageInALog(t *testing.T) {
	const text = `at,ip,model,in,cached,out
2026-03-14T10:00:00Z,192.0.2.1,small-1,100,1000,10
2026-03-14T10:00:01Z,192.0.2.1,,,,
2026-03-14T10:00:02Z,192.0.2.2,large,100,0,10
2026-03-14T10:00:03Z,192.0.2.1,small-1,100,,10.0
2026-03-14T10:00:04Z,192.0.2.2,large,100,0,10
2026-03-14T10:00:05Z,192.0.2.1,small-1,many,,10
2026-03-14T10:00:06Z,192.0.2.1,small-1,1,0,0
2026-03-14T10:00:07Z,192.0.2.1,small-1,1,0,0
`
	// Alice pays 220, nothing, 120 and 1, and has then used her budget. Bob's first call costs 1,200.
	policies := web(perAddress(341, "Month", costs("usage.price"), func(l *policy.Limit) { l.Algorithm = policy.FixedWindow }))
	policies[0].Usage = policy.Auto
	policies[0].Prices = []policy.Price{{Model: "small*", Input: "1", CachedInput: "0.1", Output: "2"}, {Model: "*", Input: "10", Output: "20"}}
	snapshot, err := policy.Compile(policy.New("default", policies))
	if err != nil {
		t.Fatal(err)
	}
	var deniedLines []int
	replayWith := func(fields string) (*replay.Result, error) {
		log, err := accesslog.Open([]string{"-"}, accesslog.Options{Stdin: strings.NewReader(text), Fields: strings.Fields("time=at client=ip " + fields)})
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		return replay.Run(t.Context(), snapshot, log, replay.Options{Decided: func(e *accesslog.Entry, denied bool) {
			if denied {
				deniedLines = append(deniedLines, e.Line)
			}
		}})
	}
	const tokens = "usage.input=in usage.cachedInput=cached usage.output=out"
	for fields, want := range map[string]string{"": "--field usage.input=FIELD", tokens: "--field usage.model=FIELD"} {
		if _, err := replayWith(fields); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the fields %q, the error is %v, want %s", fields, err, want)
		}
	}
	result, err := replayWith(tokens + " usage.model=model")
	if err != nil {
		t.Fatal(err)
	}
	if len(deniedLines) != 2 || deniedLines[0] != 6 || deniedLines[1] != 9 || result.Log.Unreadable != 1 || warning(result, replay.MissingValue).Kind != "" {
		t.Errorf("the lines %v are denied, want 6 and 9; the result is %+v", deniedLines, result)
	}
}
