package record

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
)

// swarmedSite is a node whose table crawlers have filled. The limit on logins is shorter than theirs, so it has only its reserve.
type swarmedSite struct {
	*Node
	logins, visits *Rule
	clients        int // keys used so far
}

const loginAttempts = 5

// newSwarmedSite returns a site with a number of limits on logins, which share the reserve. Only the first gets further requests.
func newSwarmedSite(maxRecords, loginLimits int) *swarmedSite {
	plan := &memquota.Plan{}
	s := &swarmedSite{Node: New(Options{Name: "n", Incarnation: 1, MaxRecords: maxRecords, Room: plan, Wake: func() {}, Hurry: func() {}})}
	s.visits = NewRule(1, 0, fixed(1000, day).Params, false)
	s.logins = NewRule(2, 0, sliding(loginAttempts, 10*minute).Params, false)
	claims := map[uint64]memquota.Claim{s.visits.Limit: {Namespace: "shop", Period: day}}
	for i := range uint64(loginLimits) {
		claims[s.logins.Limit+i] = memquota.Claim{Namespace: "shop", Period: 10 * minute}
	}
	plan.SetLimits(claims)
	for i := range uint64(loginLimits) {
		s.arrive(NewRule(s.logins.Limit+i, 0, s.logins.Params, false), 1)
	}
	for range maxRecords + maxRecords/16 {
		s.arrive(s.visits, 1)
	}
	return s
}

// arrive charges a new client, and returns its key.
func (s *swarmedSite) arrive(rule *Rule, cost limit.Amount) limit.Key {
	s.clients++
	k := keyOf(s.clients)
	s.Take(start, &Charge{Key: k, Rule: rule, Cost: cost})
	return k
}

func TestSwarmsResetNoLockedAccount(t *testing.T) {
	const maxRecords, accounts = 20_000, 40
	for name, tc := range map[string]struct {
		loginLimits int
		crawl       bool
	}{
		"ten names in each shard":                     {1, false},
		"two names in each shard":                     {4, false},
		"crawlers take the room that names have used": {1, true},
		"the same with two names in each shard":       {4, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSwarmedSite(maxRecords, tc.loginLimits)
			var locked []limit.Key
			for range accounts {
				locked = append(locked, s.arrive(s.logins, loginAttempts))
			}
			for range 2 * maxRecords {
				s.arrive(s.logins, 1)
				if tc.crawl {
					s.arrive(s.visits, 1)
				}
			}
			reset := 0
			for _, k := range locked {
				if len(s.entriesOf(k)) == 0 {
					reset++
				}
			}
			if reset > 0 {
				t.Errorf("%d of %d locked accounts were reset", reset, accounts)
			}
		})
	}
}

func TestTwoSwarmsHardlyGrowTheTable(t *testing.T) {
	const maxRecords, loginLimits = 20_000, 4
	const reserve, overflow = maxRecords / 8 / loginLimits, maxRecords / 50
	for _, attempts := range []limit.Amount{1, loginAttempts} {
		s := newSwarmedSite(maxRecords, loginLimits)
		for range 2 * maxRecords {
			s.arrive(s.logins, attempts)
			s.arrive(s.visits, 1)
		}
		most := int64(maxRecords + reserve + overflow)
		if got := s.count.Load(); got > most {
			t.Errorf("with %d attempts for each name, the table has %d records, want at most %d", attempts, got, most)
		}
	}
}

// BenchmarkFlood adds new clients to a full table of the default size: to the limit that fills it, and to a limit that has
// only a small part of it.
func BenchmarkFlood(b *testing.B) {
	const maxRecords = 1_000_000
	flood := func(b *testing.B, s *swarmedSite, rule *Rule, reserve int) {
		for range reserve {
			s.arrive(rule, 1)
		}
		s.sweepAt(start) // packs the records
		for b.Loop() {
			s.arrive(rule, 1)
		}
	}
	b.Run("the whole table", func(b *testing.B) {
		s := newSwarmedSite(maxRecords, 1)
		flood(b, s, s.visits, 0)
	})
	for _, loginLimits := range []int{4, 125} {
		b.Run(fmt.Sprintf("one record in %d", 8*loginLimits), func(b *testing.B) {
			s := newSwarmedSite(maxRecords, loginLimits)
			flood(b, s, s.logins, maxRecords/8/loginLimits)
		})
	}
}
