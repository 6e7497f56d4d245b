package replay

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dchest/siphash"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// clients counts the requests of each client of one limit. It keeps the text of a key only for a denied client.
type clients struct {
	key    []*expression.String
	room   *clientRoom
	byHash map[uint64]client
	denied []*deniedClient
	capped bool

	keyless int64 // requests whose key has only empty values

	parts []string // of the last request
	text  []byte
}

type client struct {
	requests int64
	denials  *deniedClient // nil until the first denial
}

type deniedClient struct {
	key         []string
	hash        uint64
	count       int64
	first, last limit.Instant
}

// clientRoom is the number of further clients that all limits together may keep. Denied clients have their own room, so a
// flood of new keys does not hide a later offender.
type clientRoom struct{ admitted, denied int }

// add counts a request.
func (c *clients) add(in *expression.Input, now limit.Instant, v *request.Verdict) {
	denied := v.Denied
	hash := c.evaluate(in, v.Doubt)
	one, known := c.byHash[hash]
	switch {
	case denied && one.denials == nil && c.room.denied > 0:
		c.room.denied--
		one.denials = &deniedClient{key: ShownKey(c.parts), hash: hash, first: now}
		c.denied = append(c.denied, one.denials)
	case known:
		c.capped = c.capped || denied && one.denials == nil
	case !denied && c.room.admitted > 0:
		c.room.admitted--
	default:
		c.capped = true
		return
	}
	one.requests++
	if denied && one.denials != nil {
		one.denials.count++
		one.denials.last = now
	}
	c.byHash[hash] = one
}

// evaluate sets parts to the key of a request, and returns its hash.
func (c *clients) evaluate(in *expression.Input, doubt *request.Doubt) uint64 {
	in.Reuse()
	c.parts = c.parts[:0]
	c.text = c.text[:0]
	for i, e := range c.key {
		part, _ := e.Eval(in) // after an error, the value is "", as in the engine
		if doubt.HasKey() {
			part = doubt.Key[i]
		}
		c.parts = append(c.parts, part)
		c.text = append(binary.AppendUvarint(c.text, uint64(len(part))), part...)
	}
	if len(c.parts) > 0 && len(c.text) == len(c.parts) {
		c.keyless++
	}
	return siphash.Hash(0, 0, c.text)
}

// mostDenied returns at most n clients. Of two with as many denials, the one that was denied earlier comes first.
func (c *clients) mostDenied(n int) []Client {
	slices.SortStableFunc(c.denied, func(a, b *deniedClient) int { return cmp.Compare(b.count, a.count) })
	most := []Client{}
	for _, d := range c.denied[:min(n, len(c.denied))] {
		most = append(most, Client{
			Key: d.key, Requests: c.byHash[d.hash].requests, Denied: d.count, FirstDenied: d.first.Time(), LastDenied: d.last.Time(),
		})
	}
	return most
}
