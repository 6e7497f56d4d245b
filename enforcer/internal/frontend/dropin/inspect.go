package dropin

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/request"
)

// Explain implements admin.Inspector. It has one finding for each descriptor.
func (s *Service) Explain(question *inspect.Request) (*inspect.Explanation, error) {
	req := &request.Request{Domain: question.Domain, Cost: 1}
	if err := question.Fill(req, &request.HTTP{}); err != nil {
		return nil, err
	}
	c := s.match(req)
	switch {
	case !c.known:
		return nil, inspect.NotFound(fmt.Sprintf("the configuration has no domain %q", c.Domain))
	case len(c.rules) == 0:
		return nil, errors.New("the rules of envoyproxy/ratelimit read only descriptors: add one")
	}
	s.prepare(c)
	out := &inspect.Explanation{Domain: c.Domain}
	for i := range c.rules {
		out.Limits = append(out.Limits, c.finding(i))
	}
	return out, nil
}

func (c *decision) finding(i int) inspect.Finding {
	r := c.rules[i]
	if r == nil || r.Unlimited {
		return inspect.Finding{Name: nameOf(c.Domain, "*"), Descriptor: &i}
	}
	f := inspect.Finding{Name: r.name(), Applies: true, Descriptor: &i, Rate: inspect.RateOf(&r.quota), Cost: int64(c.cost(i)), Shadow: r.Shadow}
	for j, e := range c.Descriptors[i].Entries {
		if r.Path[j].IdentifiesClient() {
			f.Key = append(f.Key, inspect.Part{Expression: expressionOf(e.Key), Value: e.Value})
		}
	}
	return f
}

// Try implements admin.Inspector.
func (s *Service) Try(question *inspect.Request) (*inspect.Answer, error) {
	answer, err := inspect.Try(func(req *request.Request, ans *request.Answer) []request.Insight {
		c := s.match(req)
		s.prepare(c)
		for _, h := range c.counted {
			h.Total = s.options.Tallies.Total(h.ID) + h.Hits
		}
		for i, h := range c.counted {
			c.setRefunded(i, c.refundedBy(i)+c.refund(i, h))
		}
		s.answer(c, ans)
		return make([]request.Insight, len(ans.Applied)) // each enforcer has all counts
	}, question)
	if err == nil {
		answer.Node = s.options.Node
	}
	return answer, err
}

// Look implements admin.Inspector.
func (s *Service) Look(c *inspect.Client) (*inspect.Counter, error) {
	r := s.rules.Load().byName[c.Name]
	if r == nil || r.Unlimited {
		return nil, inspect.NotFound(fmt.Sprintf("the configuration has no limit %s: kubectl sluice top lists the limits", c.Name))
	}
	if key := r.describe().Key; len(key) != len(c.Key) {
		return nil, fmt.Errorf("limit %s has the key [%s]: write one value for each part; the question has %d", c.Name, strings.Join(key, ", "), len(c.Key))
	}
	now := s.options.Now()
	values := c.Key
	entries := make([]request.Entry, len(r.Path))
	for i, n := range r.Path {
		entries[i] = request.Entry{Key: n.Key, Value: n.Value}
		if n.IdentifiesClient() {
			entries[i].Value, values = values[0], values[1:]
		}
	}
	id := s.idOf(now, r.Domain, entries, r)
	total := s.options.Tallies.Total(id)
	used := total - min(total, s.refunded(id))
	return &inspect.Counter{
		Node: s.options.Node, Client: *c, Rate: inspect.RateOf(&r.quota),
		Remaining: max(0, int64(r.RequestsPerUnit)-int64(used)), ResetAfter: r.resetAfter(now).Duration().String(),
	}, nil
}

// Reset implements admin.Inspector.
func (s *Service) Reset(*inspect.Client) (*inspect.Counter, error) {
	return nil, errors.New("a count of envoyproxy/ratelimit ends only with its window: raise the limit instead")
}
