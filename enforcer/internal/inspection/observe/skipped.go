package observe

import (
	"fmt"
	"net/http"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// skips finds limits that skip requests without their key, and never see one with it. That happens if the name is misspelled,
// or the proxy does not pass the header on. It is safe for concurrent use. The zero value is ready.
type skips struct {
	mu     sync.Mutex
	limits map[policy.Name]skip // guarded by mu
}

type skip struct {
	lacking expression.Lookup
	samples int
	until   limit.Instant
}

// add notes the limits that a sampled request has skipped.
func (s *skips) add(now limit.Instant, domain *policy.Domain, req *request.Request) {
	in := expression.Input{HTTP: req.HTTP, Budget: new(expression.Budget)}
	for _, l := range domain.Limits {
		if req.HTTP == nil || len(l.When) == 0 || l.Reads.Descriptor || lacksValue(l.Reads, req.HTTP) || !in.Budget.Spend(l.Work.Steps(&in)) {
			continue
		}
		if lacking, found := lackingKey(l, &in); found {
			s.count(now, nameOf(l.Quota), lacking)
		}
	}
}

func (s *skips) count(now limit.Instant, name policy.Name, lacking expression.Lookup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.limits == nil {
		s.limits = map[policy.Name]skip{}
	}
	s.limits[name] = skip{lacking: lacking, samples: s.limits[name].samples + 1, until: now.Add(suppliedFor)}
}

// lackingKey returns a missing credential in a limit's key, if that is the only reason why the limit does not apply.
func lackingKey(l *policy.CompiledLimit, in *expression.Input) (lacking expression.Lookup, found bool) {
	key := l.KeyLookups()
	for _, when := range l.When {
		if holds, err := when.Eval(in); holds || err != nil {
			continue
		}
		at := slices.IndexFunc(key, func(k expression.Lookup) bool {
			isCredential := k.From == expression.Header || k.From == expression.Cookie || k.From == expression.Claim
			isCredential = isCredential || (k.From == expression.JSON && in.HTTP.Method == http.MethodPost)
			return isCredential && k.Name != "" && when.Lookups().Has(k) && !k.Present(in)
		})
		if at < 0 {
			return expression.Lookup{}, false
		}
		lacking = key[at]
		found = true
	}
	return lacking, found
}

// current returns the warnings. A sample could miss the few requests with a key, so the usage of the limits decides.
func (s *skips) current(now limit.Instant, snapshot *policy.Snapshot, usedLimits func() map[uint64]bool) (all []report.Unsupplied) {
	s.mu.Lock()
	defer s.mu.Unlock()
	used := sync.OnceValue(usedLimits)
	for name, e := range s.limits {
		if now < e.until && e.samples < manySamples {
			continue
		}
		l := snapshot.Limit(name)
		if now >= e.until || l == nil || !l.KeyLookups().Has(e.lacking) || used()[l.ID] {
			delete(s.limits, name)
			continue
		}
		all = append(all, report.Unsupplied{
			Namespace: name.Namespace, Policy: name.Policy, Limit: name.Limit, Value: report.EmptyKey,
			Message: fmt.Sprintf("limit %s has skipped all requests at an enforcer, because they lack %.100s: "+
				"if clients send it, correct the name, or let your proxy pass it on", name.Limit, e.lacking.Variable()),
		})
	}
	return all
}
