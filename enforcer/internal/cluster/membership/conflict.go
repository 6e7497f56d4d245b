package membership

import (
	"fmt"
	"maps"
	"net/netip"
	"time"
)

const (
	// conflictAfter is how long two enforcers must have had the same name before it counts as a
	// conflict. A pod that crashed and came back with its name and another address looks like
	// two until the crash is detected.
	conflictAfter = 3 * time.Second

	// conflictInterval is how often the same conflict is reported. A conflict without a new
	// sign for this long is forgotten.
	conflictInterval = time.Minute

	// maxConflicts limits how many are tracked at a time.
	maxConflicts = 64
)

// conflicts tracks the names that more than one enforcer uses. The zero value is empty. It is
// not safe for concurrent use.
type conflicts struct {
	seen  map[conflictKey]*conflict
	signs uint64 // of names that were in conflict for longer than conflictAfter
}

type conflictKey struct {
	name string
	a, b netip.AddrPort // a before b
}

type conflict struct {
	first, last, reported time.Time
}

// Conflicts returns how often this enforcer has received a message about another enforcer with a
// name that is in use. It grows as long as two enforcers have one name. A nil Membership has none.
func (m *Membership) Conflicts() uint64 {
	if m == nil {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.conflicts.signs
}

// observe records that a name was seen at two addresses. It returns the error to report, or
// nil.
func (c *conflicts) observe(name string, a, b netip.AddrPort, now time.Time) error {
	if a.Compare(b) > 0 {
		a, b = b, a
	}
	maps.DeleteFunc(c.seen, func(_ conflictKey, s *conflict) bool { return now.Sub(s.last) > conflictInterval })
	key := conflictKey{name, a, b}
	s := c.seen[key]
	if s == nil {
		if len(c.seen) >= maxConflicts {
			return nil
		}
		if c.seen == nil {
			c.seen = map[conflictKey]*conflict{}
		}
		s = &conflict{first: now}
		c.seen[key] = s
	}
	s.last = now
	if now.Sub(s.first) < conflictAfter {
		return nil
	}
	c.signs++
	if !s.reported.IsZero() && now.Sub(s.reported) < conflictInterval {
		return nil
	}
	s.reported = now
	return fmt.Errorf("two enforcers use the name %q, at %s and at %s. The pool accepts only one of them: set a different --node-name for each", name, a, b)
}
