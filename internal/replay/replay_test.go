package replay_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

const ms, second, minute, hour = time.Millisecond, time.Second, time.Minute, time.Hour

func TestEveryKindOfLimit(t *testing.T) {
	twoBursts := every(ms, 4, alice, 0) + every(ms, 4, alice, 2*hour)
	const failures = "response.status == 401 ? 1 : 0"
	logins := func(took time.Duration) (log string) {
		for i, status := range []int{200, 200, 200, 401, 401, 200} {
			log += line(time.Duration(i)*100*ms, alice, "/", status, took)
		}
		return log
	}
	for name, c := range map[string]struct {
		limit policy.Limit
		log   string
		want  string // for each request, x if it is denied
	}{
		"a token bucket":        {perAddress(2, "2s"), every(400*ms, 6, alice, 0), "..x.x."},
		"clients count apart":   {perAddress(1, "1m"), every(second, 2, alice, 0) + every(second, 2, bob, ms), "..xx"},
		"lines out of order":    {perAddress(1, "1s"), every(0, 1, alice, 2*second) + every(ms, 2, alice, 0), ".x."},
		"Exact":                 {perAddress(2, "1m", shared("Exact")), twoBursts, "..xx..xx"},
		"Local":                 {perAddress(2, "1m", shared("Local")), twoBursts, "..xx..xx"},
		"a long limit":          {perAddress(2, "2h"), twoBursts, "..xx..xx"},
		"a long Exact limit":    {perAddress(3, "240h", shared("Exact")), twoBursts, "...xxxxx"},
		"a share of the burst":  {perAddress(2, "1m", func(l *policy.Limit) { l.FirstBurst = policy.Share }), twoBursts, "..xx..xx"},
		"Shadow":                {perAddress(2, "1m", func(l *policy.Limit) { l.Mode = policy.Shadow }), twoBursts, "..xx..xx"},
		"a sliding window":      {perAddress(2, "1m", func(l *policy.Limit) { l.Algorithm = policy.SlidingWindow }), twoBursts, "..xx..xx"},
		"a calendar day":        {perAddress(1, "Day", func(l *policy.Limit) { l.Algorithm = policy.FixedWindow }), every(25*second, 5, alice, 0), ".xx.x"},
		"a ban":                 {perAddress(1, "1s", func(l *policy.Limit) { l.Ban = "1m" }), every(ms, 2, alice, 0) + every(40*second, 2, alice, 30*second), ".xx."},
		"a cost":                {perAddress(5, "1m", costs("2")), every(ms, 3, alice, 0), "..x"},
		"a cost from a status":  {perAddress(2, "1m", costs(failures)), logins(ms), ".....x"},
		"the same with records": {perAddress(2, "24h", costs(failures)), logins(ms), ".....x"},
		"the same with Exact":   {perAddress(2, "1m", costs(failures), shared("Exact")), logins(ms), ".....x"},
		"open estimates":        {perAddress(2, "1m", costs(failures)), logins(second), "..xxxx"},
		"requests in flight":    {perAddress(0, "", inFlight(2)), logins(250 * ms), "..x..x"},
		"a slot is renewed":     {perAddress(0, "", inFlight(1)), line(0, alice, "/", 200, hour) + every(2*minute, 2, alice, 59*minute), ".x."},
		"overrides": {
			perAddress(1, "1m", func(l *policy.Limit) {
				l.Overrides = []policy.Override{{Key: []string{alice}, Unlimited: true}, {Key: []string{bob}, Deny: true}}
			}),
			every(ms, 2, alice, 0) + every(ms, 2, bob, second), "..xx",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := ""
			r := run(t, web(c.limit), c.log, replay.Options{Decided: func(_ *accesslog.Entry, denied bool) {
				got += map[bool]string{false: ".", true: "x"}[denied]
			}})
			if got != c.want {
				t.Errorf("decisions %s, want %s; warnings: %v", got, c.want, r.Warnings)
			}
			l := r.Limits[0]
			denied := int64(strings.Count(c.want, "x"))
			if l.Requests != int64(len(c.want)) || l.Denied != denied || r.Denied != denied || (r.Enforced == 0) != l.Shadow {
				t.Errorf("the limit denies %d of %d, and all limits %d, of which %d are enforced", l.Denied, l.Requests, r.Denied, r.Enforced)
			}
			if w := warning(r, replay.TooManyClients); w.Kind != "" {
				t.Error(w.Message)
			}
		})
	}
}

func TestFairShareDeniesTheGreedyClient(t *testing.T) {
	var log string
	for _, from := range []time.Duration{0, hour} {
		log += every(5*ms, 4000, alice, from) + every(50*ms, 400, bob, from)
	}
	policies := web(perAddress(100, "1s", func(l *policy.Limit) { l.Algorithm = policy.FairShare }))
	r := run(t, policies, log, replay.Options{})
	l := r.Limits[0]
	// Twice 20 s at 100 per second. Equal shares without Tick would give alice only 50 of them.
	if admitted := l.Requests - l.Denied; l.Requests != 8800 || admitted < 3700 || admitted > 4300 || l.DeniedClients != 1 || l.MostDenied[0].Key[0] != alice {
		t.Errorf("%d of %d requests are admitted; denied: %+v", admitted, l.Requests, l.MostDenied)
	}
	if diff := cmp.Diff(r, run(t, policies, log, replay.Options{})); diff != "" {
		t.Errorf("a second run differs:\n%s", diff)
	}
}

func TestFairShareOfSlots(t *testing.T) {
	var log strings.Builder
	for i := range 1000 {
		log.WriteString(line(time.Duration(i)*2*ms, fmt.Sprint("10.0.0.", i*i%61), "/", 200, time.Duration(100+i*7%41)*ms))
	}
	r := run(t, web(perAddress(0, "", inFlight(20), func(l *policy.Limit) { l.Algorithm = policy.FairShare })), log.String(), replay.Options{})
	if admitted := r.Requests - r.Denied; admitted < 280 || admitted > 340 || len(r.Warnings) > 0 { // 20 slots turn over 17 times
		t.Errorf("%d requests are admitted; warnings: %v", admitted, r.Warnings)
	}
}

func TestResult(t *testing.T) {
	shadow := perAddress(1, "1s", named("trial"), keyed(), func(l *policy.Limit) { l.Mode = policy.Shadow })
	log := every(ms, 3, bob, 0) + every(ms, 4, alice, 2*second) + every(0, 1, "192.0.2.3", 2500*ms)
	want := &replay.Result{
		Policies: []string{"shop/web"}, Log: replay.Log{Formats: []string{"combined"}, First: start, Last: start.Add(2500 * ms), Lines: 8},
		Requests: 8, Denied: 6, Enforced: 3, Warnings: []replay.Warning{},
		Start: start, StepSeconds: 1, Series: replay.Series{Requests: []int64{3, 0, 5}, Denied: []int64{2, 0, 4}},
		Limits: []replay.Limit{{
			Name: "web/l", Rate: "2 per 1s", Key: []string{"source.address"}, Requests: 8, Denied: 3, Clients: 3, DeniedClients: 2,
			MostDenied: []replay.Client{{Key: []string{alice}, Requests: 4, Denied: 2, FirstDenied: start.Add(2002 * ms), LastDenied: start.Add(2003 * ms)}},
			Series:     replay.Series{Requests: []int64{3, 0, 5}, Denied: []int64{1, 0, 2}},
		}, {
			Name: "web/trial", Rate: "1 per 1s", Key: []string{}, Shadow: true, Requests: 8, Denied: 6, Clients: 1, DeniedClients: 1,
			MostDenied: []replay.Client{{Key: []string{}, Requests: 8, Denied: 6, FirstDenied: start.Add(ms), LastDenied: start.Add(2500 * ms)}},
			Series:     replay.Series{Requests: []int64{3, 0, 5}, Denied: []int64{2, 0, 4}},
		}},
	}
	if diff := cmp.Diff(want, run(t, web(perAddress(2, "1s"), shadow), log, replay.Options{Top: 1})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestSeriesHaveFewPoints(t *testing.T) {
	for _, pause := range []time.Duration{second, 7 * second, 13 * minute, 100 * hour} {
		const requests, from = 500, 17 * second
		r := run(t, web(perAddress(1, "1s")), every(pause, requests, alice, from), replay.Options{})
		want := make([]int64, len(r.Series.Requests))
		for i := range requests {
			want[int64(start.Add(from+time.Duration(i)*pause).Sub(r.Start)/second)/r.StepSeconds]++
		}
		if n := len(want); n > replay.MaxPoints || n < replay.MaxPoints/5 || !cmp.Equal(want, r.Series.Requests) || !cmp.Equal(want, r.Limits[0].Series.Requests) {
			t.Errorf("every %v: %d points of %d s are %v, want %v", pause, n, r.StepSeconds, r.Series.Requests, want)
		}
	}
}

func TestKeysAreTextOrHidden(t *testing.T) {
	long := strings.Repeat("k", 1000)
	log := "secret nonsense\n"
	for _, key := range []string{"secret%1b[2J", long + "1", long + "2", ""} {
		log += strings.Repeat(line(0, alice, "/?key="+key, 200, 0), 2)
	}
	policies := web(perAddress(1, "1s", keyed("request.query['key']")))
	keys := func(r *replay.Result) (all []string) {
		for _, c := range r.Limits[0].MostDenied {
			all = append(all, c.Key...)
		}
		return all
	}
	want := []string{accesslog.Printable("secret\x1b[2J"), long[:128] + "…#3600fcb7", long[:128] + "…#c1edb777", ""}
	if got := keys(run(t, policies, log, replay.Options{})); !cmp.Equal(got, want) {
		t.Errorf("keys %q, want %q", got, want)
	}
	hidden := run(t, policies, log, replay.Options{HideKeys: true})
	if all := fmt.Sprintf("%+v", hidden); strings.Contains(all, "secret") || !cmp.Equal(keys(hidden), []string{"hidden-1", "hidden-2", "hidden-3", ""}) || !hidden.KeysHidden {
		t.Errorf("with HideKeys: %s", all)
	}
}

func TestAKeyIsCutBetweenCharacters(t *testing.T) {
	if got := replay.ShownKey([]string{"a" + strings.Repeat("é", 100)})[0]; !strings.HasPrefix(got, "a"+strings.Repeat("é", 63)+"…#") {
		t.Errorf("got %q", got)
	}
}

func TestALateOffenderIsListedAfterAFlood(t *testing.T) {
	var log strings.Builder
	for i := range 3000 {
		log.WriteString(line(0, fmt.Sprintf("10.0.%d.%d", i/256, i%256), "/", 200, 0))
	}
	r := run(t, web(perAddress(2, "1m")), log.String()+every(ms, 5, alice, second), replay.Options{MaxClients: 1000})
	if l := r.Limits[0]; !l.ClientsCapped || l.Clients != 1001 || l.Denied != 3 || l.MostDenied[0].Key[0] != alice {
		t.Errorf("%+v", l)
	}
	if w := warning(r, replay.TooManyClients); !strings.Contains(w.Message, "evicted") {
		t.Errorf("warnings: %v", r.Warnings)
	}
}

// With room for 1,000 counters, 10,000 clients fit only if Tick removes those that have left.
func TestIdleCountersExpire(t *testing.T) {
	var log strings.Builder
	for i := range 10_000 {
		log.WriteString(line(time.Duration(i)*10*second, fmt.Sprintf("10.0.%d.%d", i/256, i%256), "/", 200, ms))
	}
	for name, l := range map[string]policy.Limit{
		"Gossip": perAddress(2, "1s"), "Exact": perAddress(2, "1s", shared("Exact")), "inFlight": perAddress(0, "", inFlight(1)),
		"a ban": perAddress(2, "1s", func(l *policy.Limit) { l.Ban = "1s" }), "a response cost": perAddress(2, "1s", costs("response.status / 200")),
	} {
		r := run(t, web(l), log.String(), replay.Options{MaxClients: 1000})
		if w := warning(r, replay.TooManyClients); r.Denied > 0 || strings.Contains(w.Message, "The engine") {
			t.Errorf("%s: %d denials; %s", name, r.Denied, w.Message)
		}
	}
}

func TestRunStopsWithItsContext(t *testing.T) {
	snapshot, err := policy.Compile(policy.New("default", web(perAddress(1, "1s"))))
	if err != nil {
		t.Fatal(err)
	}
	log, err := accesslog.Open([]string{"-"}, accesslog.Options{Stdin: strings.NewReader(every(ms, 2000, alice, 0))})
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := replay.Run(ctx, snapshot, log, replay.Options{Decided: func(*accesslog.Entry, bool) { cancel() }}); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
}

func TestAnotherSpellingCountsForItsLimit(t *testing.T) {
	const log = `{"ts":1796119200,"logger":"http.log.access","msg":"handled request","status":200,` +
		`"request":{"remote_ip":"192.0.2.1","method":"GET","uri":"/","headers":{"X_api_key":["alice"]}}}` + "\n"
	for mode, enforced := range map[string]int64{policy.Enforce: 1, policy.Shadow: 0} {
		perKey := perAddress(9, "1h", keyed("request.headers['x-api-key']"), func(l *policy.Limit) { l.Mode = mode })
		if r := run(t, web(perKey), log, replay.Options{}); r.Enforced != enforced || r.Limits[0].Denied != 1 {
			t.Errorf("%s: %d requests are refused, and the limit has %+v", mode, r.Enforced, r.Limits[0])
		}
	}
}

func TestAnNginxVariableIsNotAnotherSpelling(t *testing.T) {
	const log = `192.0.2.1 - - [01/Dec/2026:10:00:00 +0000] "GET / HTTP/1.1" 200 1 "-" "curl" "-" http_api_key="alice"` + "\n"
	r := run(t, web(perAddress(9, "1h", keyed("request.headers['api_key']"))), log, replay.Options{})
	if r.Requests != 1 || r.Denied != 0 {
		t.Errorf("%d of %d requests are denied", r.Denied, r.Requests)
	}
}
