package inspect

import (
	"fmt"
	"time"

	"github.com/sluice-dev/sluice/internal/request"
)

// Stored is a line of GET /v1/stored: the tokens of one counter that one enforcer has stored. The sum over all
// enforcers is what the pool has counted: only its owner lists a counter with a usage record.
type Stored struct {
	Node string `json:"node"` // the enforcer's name

	// Exactly one of these fields identifies the limit. Rate is for a limit that a caller sent. Number is
	// for a limit that no longer exists: the enforcer stores no names.
	*Name
	Rate   *Rate  `json:"rate,omitempty"`
	Number string `json:"number,omitempty"`

	// Counter identifies the client by a secret hash, which all enforcers of the pool share.
	Counter string `json:"counter"`

	Tokens  int64     `json:"tokens"`
	Changed time.Time `json:"changed"`
	Ends    time.Time `json:"ends"` // without further requests, no token counts then; the year 2262 for credits
}

// SetLimit sets the fields that identify the limit. The quota is nil if the limit no longer exists.
func (s *Stored) SetLimit(id uint64, q *request.Quota) {
	switch {
	case q == nil:
		s.Number = fmt.Sprintf("%016x", id)
	case q.Policy == "":
		s.Rate = RateOf(q)
	default:
		name := nameOf(q)
		s.Name = &name
	}
}
