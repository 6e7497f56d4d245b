package modelusage

import (
	"strconv"

	"github.com/sluice-dev/sluice/internal/request"
)

// maxCount is the highest number of tokens in one field, as in the rate of a limit. Sums of counts cannot overflow.
const maxCount = 1e15

func isCount(text []byte) bool { return len(text) > 0 && text[0] >= '0' && text[0] <= '9' }

// parseCount returns a number of tokens, or 0 for anything else.
func parseCount(text []byte) int64 {
	if !isCount(text) {
		return 0
	}
	n, _ := strconv.ParseFloat(string(text), 64) // infinite if it is too large, and 0 if it is malformed
	return int64(min(n, maxCount))
}

// product multiplies two counts, up to maxCount.
func product(a, b int64) int64 { return int64(min(float64(a)*float64(b), maxCount)) }

// counts has the counters as a server reports them.
type counts [endCounts - firstCount]int64

func (c *counts) of(f field) int64 { return c[f-firstCount] }

// usage returns counts that do not overlap, with extra tokens that no counter but the total includes.
func (c *counts) usage(extra request.Usage) request.Usage {
	u := request.Usage{
		Input:       max(c.of(input), c.of(wholeInput), product(c.of(seconds), tokensPerSecond)),
		CachedInput: max(c.of(cachedPart), c.of(cacheRead), min(c.of(cachedPrompt), c.of(wholeInput))),
		CacheWrite:  max(c.of(writtenPart), c.of(cacheWrite)),
		Output:      c.of(output) + c.of(thoughts),
	}
	// Gateways mix the names of OpenAI and Anthropic. An input below the tokens of the cache cannot include them.
	cache := u.CachedInput + u.CacheWrite
	hasParts := c.of(cachedPart)+c.of(writtenPart) > 0
	if hasParts && u.Input >= u.CachedInput || c.of(wholeInput) >= cache {
		u.Input = max(0, u.Input-cache)
	}
	u.Input += c.of(toolInput)
	addCounts(&u, &extra)
	u.Output += max(0, c.of(total)-u.Total()) // usually reasoning; output also has the highest price
	u.Seen = u.Total() > 0                    // some servers send zeros when they do not count
	return u
}

// onlyTotal reports whether the counts leave open which tokens are input and which are output.
func (c *counts) onlyTotal() bool {
	return c.of(total) > 0 && *c == counts{total - firstCount: c.of(total)}
}

func addCounts(to, more *request.Usage) {
	to.Input = min(to.Input+more.Input, maxCount)
	to.CachedInput = min(to.CachedInput+more.CachedInput, maxCount)
	to.CacheWrite = min(to.CacheWrite+more.CacheWrite, maxCount)
	to.Output = min(to.Output+more.Output, maxCount)
}

// extraIterations adds up the entries of Anthropic's usage.iterations that the main counters omit, although they are billed.
// Each event of a stream repeats the whole list, so the last complete list counts.
type extraIterations struct {
	sum request.Usage // of the last complete list

	partial request.Usage // of the list that is being read
	current counts        // of the entry that is being read
	isExtra bool          // that entry counts; its type may follow its numbers
}

func (e *extraIterations) beginList() { *e = extraIterations{sum: e.sum} }

func (e *extraIterations) setType(name []byte) {
	e.isExtra = string(name) == "compaction" || string(name) == "advisor_message"
}

func (e *extraIterations) endIteration() {
	if e.isExtra {
		u := e.current.usage(request.Usage{})
		addCounts(&e.partial, &u)
	}
	e.current = counts{}
	e.isExtra = false
}

func (e *extraIterations) endList() { e.sum = e.partial }
