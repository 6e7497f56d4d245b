package extproc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/jsonbody"
)

var largeFile = "file=" + strings.Repeat("x", jsonbody.MaxWithheld) + "&"

// form returns the messages of a form without a length.
func form(path string, chunks ...string) []*extprocv3.ProcessingRequest {
	all := []*extprocv3.ProcessingRequest{post(path, formType)}
	for i, chunk := range chunks {
		all = append(all, upload(chunk, i == len(chunks)-1))
	}
	return all
}

func TestEachKindOfLimitChargesEachKey(t *testing.T) {
	exact := daily(1, "")
	exact.Sharing = "Exact"
	kinds := map[string]policy.Limit{
		"a quota": daily(1, ""), "an exact quota": exact, "a slot": oneSlot, "a response cost": daily(1, "response.status == 401 ? 1 : 0"),
		"a bucket": {Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, Burst: 1},
	}
	for kind, l := range kinds {
		l.Key = []string{byName}
		for way, messages := range map[string][]*extprocv3.ProcessingRequest{
			"in the query":     {get("/?name=ann&name=bob", true)},
			"in one chunk":     form("/", "name=ann&name=bob"),
			"corrected":        form("/?name=ann", largeFile, "name=bob"),
			"around two files": form("/", "name=ann&", largeFile, "name=bob&", largeFile, "name=ann"),
		} {
			run(t, kind+" "+way, []policy.Limit{l}, func(s *stage) {
				one := s.open()
				s.expectStatus("two names", one.play(messages...), 200)
				s.expectStatus("the first", s.status(get("/?name=ann", true)), 429)
				s.expectStatus("the second, beside a third", s.status(get("/?name=bob&name=al", true)), 429)
				s.expectStatus("the third", s.status(get("/?name=al", true)), 200)
				s.expectStatus("no name", s.status(get("/", true)), 200)
				if l.Cost != "" || l.InFlight != nil {
					one.play(respond(true, ":status: 200"))
					s.expectStatus("both, after the response", s.status(get("/?name=ann&name=bob", true)), 200)
				}
				one.leave()
			})
		}
	}
}

func TestALateValuePaysOnlyWhatItAdds(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "int(request.json['n'])")}, func(s *stage) {
		s.expectStatus("a rising cost", s.play(form("/?n=2", "n=30&", largeFile, "n=5&", largeFile, "n=60")...), 200)
		s.expectUsed(60)
		if len(s.verdicts) != 1 {
			s.Errorf("the request is recorded %d times", len(s.verdicts))
		}
		if got, status := s.pass("n=3&", "n=50&", largeFile); got != "n=3&n=" || status != 429 {
			s.Errorf("beyond the quota, the application gets %.40q with the status %d", got, status)
		}
		s.expectUsed(63)
	})
}

func TestALimitWaitsForItsOwnField(t *testing.T) {
	run(t, "", []policy.Limit{daily(1e6, "usage.output"), daily(1, "", byName), daily(1, "", "request.json['team']")}, func(s *stage) {
		s.expectStatus("a name in the query", s.play(post(chat+"?name=a"), upload(`{"name": "a", "team": "a", "max_tokens": 700}`, true)), 200)
		if left := s.verdicts[0][1].Remaining; left != 1e6-700 {
			s.Errorf("the budget has %d tokens left, want all but the maximum of the prompt", left)
		}
		s.expectStatus("a file between the fields", s.play(form("/", "name=b&", largeFile, "team=b")...), 200)
		s.expectStatus("the empty keys", s.status(get("/", true)), 200)
		s.expectStatus("the first team", s.status(get("/?name=c&team=a", true)), 429)
		s.expectStatus("the second team", s.status(get("/?name=c&team=b", true)), 429)
	})
}

func TestMoreKeysThanAHoldTakesAreRefused(t *testing.T) {
	slot := oneSlot
	slot.Key = []string{"request.query['u']"}
	shadow := slot
	shadow.Mode = policy.Shadow
	for want, last := range map[int]policy.Limit{400: slot, 200: shadow} {
		run(t, last.Mode, []policy.Limit{slot, slot, last}, func(s *stage) {
			s.expectStatus("five keys", s.status(get("/?u=1&u=2&u=3&u=4&u=5", true)), 200)
			one := s.open()
			s.expectStatus("six keys", one.play(get("/?u=1&u=2&u=3&u=4&u=5&u=6", true)), want)
			s.expectStatus("one of them", s.status(get("/?u=1", true)), map[int]int{400: 200, 200: 429}[want])
			one.leave()
		})
	}
}

// oddRequest returns the messages of a random request, whose content is often unclear.
func oddRequest(r *rand.Rand) []*extprocv3.ProcessingRequest {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	pairs := func(format string) (all []string) {
		for range []int{0, 1, 1, 2, 3, 40}[r.IntN(6)] {
			value := fmt.Sprint(r.IntN(30))
			if r.IntN(10) == 0 {
				value = pick("", "-1", "5.0", "x", "1%", "2;n=3", strings.Repeat("7", 2000))
			}
			all = append(all, fmt.Sprintf(format, pick("name", "Name", "name[]", "n", "x"), value))
		}
		return all
	}
	path := pick("/", "/", "/other") + "?" + pick("", strings.Join(pairs("%s=%s&"), ""))
	headers := []string{"x-user: a", pick("x-user: b", "x-user: a", "content-encoding: gzip", "x: 1", "x: 2", "x: 3")}
	var chunks []string
	switch r.IntN(3) {
	case 0:
		return []*extprocv3.ProcessingRequest{get(path, true, headers...)}
	case 1:
		headers = append(headers, formType)
		chunks = append(pairs("%s=%s&"), pick("x=1&", "x=2&", largeFile), pick("n=4", "x=4"))
	default:
		chunks = slices.Concat([]string{"{"}, pairs("%q:%q,"), []string{pick(`"z":1}`, `"z":2}`, "}"), pick(" ", "\n", "{}")})
	}
	if r.IntN(2) == 0 {
		headers = append(headers, fmt.Sprint("content-length: ", len(strings.Join(chunks, ""))))
	}
	all := form(path, chunks...)
	all[0] = post(path, headers...)
	if r.IntN(5) == 0 {
		all[len(all)-1].GetRequestBody().EndOfStream = false
		all = append(all, &extprocv3.ProcessingRequest{Request: &extprocv3.ProcessingRequest_RequestTrailers{RequestTrailers: &extprocv3.HttpTrailers{}}})
	}
	return all
}

// refusal sends as much of a request as the enforcer asks for. It returns the status with which that is refused, or would be.
func (s *stage) refusal(messages []*extprocv3.ProcessingRequest, shadow bool) (status int) {
	one := s.open()
	for i, m := range messages {
		r := one.send(m)
		status = int(r.GetImmediateResponse().GetStatus().GetCode())
		if shadow && (status != 0 || r.GetRequestBody().GetResponse() != nil) {
			s.Errorf("a shadow limit answers %.200v", r)
		}
		if status != 0 || (i == 0 && r.GetModeOverride().GetRequestBodyMode() == 0) {
			break
		}
	}
	one.leave()
	last := s.verdicts[len(s.verdicts)-1]
	if at := slices.IndexFunc(last, func(v request.Verdict) bool { return v.Denied }); shadow && at >= 0 {
		return last[at].Doubt.Refusal.Status
	}
	return status
}

func TestShadowShowsEachRefusalOfEnforce(t *testing.T) {
	const requests = 400
	conditional := daily(1e9, "int(request.query['n'])", "request.headers['x-user']")
	conditional.When = []string{"request.path == '/'", byName + " != ''"}
	for seed, l := range []policy.Limit{
		daily(1e9, "int(request.query['n'])", "request.query['name']"), daily(1e9, "int(request.json['n'])", byName),
		daily(1e9, "usage.total * int(request.json['n'])"), conditional,
	} {
		statuses := map[string][]int{}
		for _, l.Mode = range []string{policy.Enforce, policy.Shadow} {
			run(t, l.Mode, []policy.Limit{l}, func(s *stage) {
				for i := range uint64(requests) {
					messages := oddRequest(rand.New(rand.NewPCG(uint64(seed), i)))
					statuses[l.Mode] = append(statuses[l.Mode], s.refusal(messages, l.Mode == policy.Shadow))
				}
			})
		}
		refused := 0
		for i, want := range statuses[policy.Enforce] {
			refused += min(want, 1)
			if got := statuses[policy.Shadow][i]; got != want {
				t.Errorf("limit %d: Shadow shows %d, and Enforce answers %d to %.400v", seed, got, want, oddRequest(rand.New(rand.NewPCG(uint64(seed), uint64(i)))))
			}
		}
		if refused < requests/20 || refused > requests*3/4 {
			t.Errorf("limit %d refuses %d of %d requests, which proves little", seed, refused, requests)
		}
	}
}

func TestAnotherSpellingOfAFieldGainsNothing(t *testing.T) {
	l := daily(1000, "'n' in request.json ? int(request.json['n']) : 100")
	l.When = []string{"request.json['dry'] != 'true'"}
	run(t, "conditions and costs", []policy.Limit{l}, func(s *stage) {
		s.play(form("/", "dry=true")...)
		s.play(form("/", "n=1")...)
		s.expectUsed(1)
		s.play(form("/", "DRY=true&n=5")...)
		s.expectUsed(6)
		s.play(form("/", "N=1")...)
		s.expectUsed(106)
	})
	run(t, "a key with a default", []policy.Limit{daily(1, "", "request.json['model'] == 'mini' ? 'mini' : 'other'")}, func(s *stage) {
		s.expectStatus("the default", s.play(form("/", "x=1")...), 200)
		s.expectStatus("another spelling", s.play(form("/", "MODEL=mini")...), 429)
		s.expectStatus("the exact name", s.play(form("/", "model=mini")...), 200)
	})
	run(t, "no other field is blamed", []policy.Limit{daily(100, "int(request.json['n']) * {'large': 5}[request.json['size']]")}, func(s *stage) {
		s.expectStatus("another spelling", s.play(form("/", "n=2&Size=large")...), 200)
		s.expectUsed(10)
	})
	run(t, "honest clients share no key", []policy.Limit{daily(2, "int(request.json['n'])", byName)}, func(s *stage) {
		s.expectStatus("one client", s.play(form("/", "Name=ann&N=2")...), 200)
		s.expectStatus("eight others", s.play(form("/", "N=2&Name="+strings.Join(strings.Split("12345678", ""), "&Name="))...), 200)
		s.expectStatus("the first again", s.play(form("/", "name=ann&n=1")...), 429)
		s.expectStatus("no name", s.play(form("/", "n=2")...), 200)
	})
}
