package expression

import (
	"errors"

	"github.com/sluice-dev/sluice/internal/request"
)

// MaxCallCost is the budget of one call, in steps. A step takes about 10 ns at most. One half is for work
// that depends on the texts of the request, which a Budget counts. The other half is for the Cost of each
// limit that the call is checked against. So expensive expressions leave enough for the plain ones.
const MaxCallCost = 2_000_000

const (
	// shortText is the length in bytes up to which Cost.Fixed includes the work on a text.
	shortText = 64

	// bytesPerStep is how many bytes of a text one step reads or copies.
	bytesPerStep = 2
)

// ErrBudget is the error of an expression for which the budget of the call is too small.
var ErrBudget = errors.New("the call has reached its cost limit")

// Budget counts the steps of one call that depend on its texts: those of patterns, of the interpreter, and of
// functions on long texts. The zero value has spent nothing.
type Budget struct {
	spent    int64
	exceeded bool
}

// Spend counts some steps, if the budget allows them. Nothing may take more than half of what is left, so cheaper
// expressions still get theirs.
func (b *Budget) Spend(steps int64) (allowed bool) {
	if 2*steps > MaxCallCost/2-b.spent {
		b.exceeded = true
		return false
	}
	b.spent += steps
	return true
}

// Exceeded reports whether Spend has ever returned false.
func (b *Budget) Exceeded() bool { return b.exceeded }

// spend reports whether the budget allows some steps, and counts them. Otherwise it makes the current expression fail.
func (in *Input) spend(steps int64) bool {
	if in.Budget == nil || in.Budget.Spend(steps) {
		return true
	}
	in.fail(ErrBudget)
	return false
}

// spendOn is spend for reading a number of bytes.
func (in *Input) spendOn(bytes int) bool {
	return bytes <= shortText || in.spend(int64(bytes/bytesPerStep))
}

// Cost is the work of an evaluation that no Budget counts, because it is known before.
type Cost struct {
	// Fixed is the number of steps for a request with a short query and a short descriptor.
	Fixed int64

	// Queries and Entries count the look-ups that search the query, and the entries of the descriptor.
	Queries, Entries int32
}

// CostOf returns the cost of one look-up.
func CostOf(p Place) Cost {
	const lookupSteps, claimSteps, querySteps = 3, 24, 48
	switch p {
	case Query:
		return Cost{Fixed: querySteps, Queries: 1}
	case Claim, Row, SourceNamespace, SourceServiceAccount:
		return Cost{Fixed: claimSteps}
	case DescriptorEntry:
		return Cost{Fixed: lookupSteps, Entries: 1}
	}
	return Cost{Fixed: lookupSteps}
}

// Add adds another cost to c.
func (c *Cost) Add(o Cost) {
	c.Fixed += o.Fixed
	c.Queries += o.Queries
	c.Entries += o.Entries
}

// Steps returns the number of steps for an input.
func (c *Cost) Steps(in *Input) int64 {
	const entriesPerStep = 2
	steps := c.Fixed
	if c.Entries > 0 && in.Descriptor != nil {
		steps += int64(c.Entries) * int64(len(in.Descriptor.Entries)/entriesPerStep)
	}
	if c.Queries > 0 && in.HTTP != nil && !in.repeats() {
		if query, ok := in.HTTP.Query.(request.Scanner); ok {
			steps += int64(c.Queries) * int64(query.Len())
		}
	}
	return steps
}
