package shipped

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// hints are the values that requests need, but that their policies do not spell out. Most match a regular expression.
var hints = []string{
	"alice", "192.0.2.1", "session=1", "20", "gpt-5-mini", "claude-sonnet", "/v1/completions", "/v1/batches",
	"/models/other:generateContent", "/models/gemini-2-flash:generateContent",
	"/login", "/sign-up", "/search", "/export", "/products", "/status", "/v1/payments/1", "/v1/payments/01",
}

const (
	// guesses is the number of random requests that are tried for each limit.
	guesses = 500_000

	// A request costs more than one token if a client would otherwise need more than manyRequests to use up its burst.
	manyRequests = 1000
)

// subject is one rate or override of a limit, with a request to which it applies.
type subject struct {
	name     string
	snapshot *policy.Snapshot
	request  request.Request
	response request.Response
	charge   match.Charge // its Cost is the final one, after the response
	meter    *policy.Meter

	hasRecords bool
}

// subjectsOf returns each limit on its own, because a tighter limit could hide it. A limit that is the tightest of several
// is also returned with its whole file.
func subjectsOf(t *testing.T, file *policy.Snapshot) (all []subject) {
	for _, p := range file.Document.Policies {
		for _, l := range p.Limits {
			for _, s := range subjectsOfLimit(t, p, l) {
				all = append(all, s)
				if s.isTightestOfSeveral(file) {
					s.name += "+others"
					s.snapshot = file
					all = append(all, s)
				}
			}
		}
	}
	return all
}

// subjectsOfLimit guesses requests until it has one for the limit's own rate, and one for each override.
func subjectsOfLimit(t *testing.T, p policy.Policy, l policy.Limit) (all []subject) {
	p.Limits = []policy.Limit{l}
	snapshot := compile(t, p)
	g := guesser{random: rand.New(rand.NewPCG(1, 1)), words: wordsOf(l)}
	for range guesses {
		s := subject{snapshot: snapshot, request: g.request(snapshot.Domain(p.Domain))}
		if !s.setCost(1) || s.isRefusedBy(l) || slices.ContainsFunc(all, s.hasSameRate) {
			continue
		}
		s.name = l.Name + s.suffix()
		s.hasRecords = snapshot.Records()[s.meter.Limit].Kept
		s.raiseCost()
		all = append(all, s)
		if len(all) == countRates(l) {
			return all
		}
	}
	t.Fatalf("limit %s: found requests for only %d of its %d rates and overrides: add the values that they need to hints", l.Name, len(all), countRates(l))
	return nil
}

func compile(t *testing.T, policies ...policy.Policy) *policy.Snapshot {
	return compileDocument(t, policy.New("default", policies))
}

func compileDocument(t *testing.T, d *policy.Document) *policy.Snapshot {
	snapshot, err := policy.Compile(d)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range snapshot.Document.TableNames() {
		snapshot.Tables.Of(name).Store(customers())
	}
	return snapshot
}

// customers returns the table of docs/plans.md.
func customers() *table.Table {
	rows := table.New()
	_ = rows.Put("alice", []table.Field{{Column: "org", Value: "acme"}, {Column: "quota", Value: "300"}, {Column: "day", Value: "15"}})
	return rows.Table()
}

// countRates counts the overrides of a limit, and its own rate unless an override replaces it for everyone.
func countRates(l policy.Limit) int {
	isForEveryone := func(o policy.Override) bool {
		return len(o.When) == 0 && strings.Trim(strings.Join(o.Key, ""), "*") == ""
	}
	if slices.ContainsFunc(l.Overrides, isForEveryone) {
		return len(l.Overrides)
	}
	return len(l.Overrides) + 1
}

// isRefusedBy reports whether a limit denies the request for its content, such as a cost that is not a number.
func (s *subject) isRefusedBy(l policy.Limit) bool {
	return s.charge.Deny && !slices.ContainsFunc(l.Overrides, func(o policy.Override) bool { return o.Deny })
}

func (s *subject) hasSameRate(other subject) bool {
	return s.meter == other.meter && s.charge.Quota == other.charge.Quota
}

func (s *subject) suffix() string {
	switch {
	case s.charge.Deny:
		return "-deny"
	case s.charge.Unlimited:
		return "-unlimited"
	case s.meter.Variant > 0:
		return fmt.Sprint("-override-", s.meter.Variant-1)
	}
	return ""
}

// setCost puts a number wherever a limit may read its cost. It reports whether the limit applies, and charges something.
func (s *subject) setCost(n int64) bool {
	s.request.Cost = limit.Amount(n)
	s.response = request.Response{
		Status: http.StatusUnauthorized, Headers: constant(fmt.Sprint(n)), Usage: request.Usage{Input: n, Output: n, Seen: true, Final: true},
	}
	charges := s.chargesIn(s.snapshot)
	if len(charges) == 0 {
		return false
	}
	s.charge = charges[0]
	compiled := s.snapshot.Domain(s.request.Domain).Limits[0]
	if !s.counts() {
		s.charge.Cost = 1
		s.charge.Meter = compiled.Meter
	} else if s.charge.Awaited {
		in := expression.Input{HTTP: s.request.HTTP, Descriptor: &s.request.Descriptors[0], Response: &s.response, Prices: compiled.Prices}
		cost, _ := compiled.ResponseCost.Tokens(&in)
		s.charge.Cost = limit.Amount(cost)
	}
	s.meter = &s.snapshot.Meters[s.charge.Meter]
	return s.charge.Cost > 0
}

// raiseCost lets about a hundred requests use up a large burst, unless the limit has a fixed cost.
func (s *subject) raiseCost() {
	if s.burst() > manyRequests {
		s.setCost(int64(s.burst() / 100))
	}
}

func (s *subject) chargesIn(snapshot *policy.Snapshot) []match.Charge {
	matcher := match.Matcher{Now: epoch}
	charges, _ := matcher.Match(snapshot.Domain(s.request.Domain), match.Seed{}, &s.request, nil)
	return charges
}

func (s *subject) isTightestOfSeveral(file *policy.Snapshot) bool {
	charges := s.chargesIn(file)
	isTighter := func(c match.Charge) bool { return c.Quota.Burst < s.charge.Quota.Burst }
	return len(charges) > 1 && !slices.ContainsFunc(charges, isTighter)
}

// counts reports whether the client has a counter.
func (s *subject) counts() bool { return !s.charge.Deny && !s.charge.Unlimited }

// burst returns the number of requests that a new client may send at once.
func (s *subject) burst() int { return int(s.meter.Quota.Burst / s.charge.Cost) }

// interval returns the time between two requests of a client that uses exactly its limit.
func (s *subject) interval() limit.Span {
	q := s.meter.Quota
	if q.InFlight {
		return s.workTime() / limit.Span(q.Requests)
	}
	return limit.Span(float64(q.Per) * float64(s.charge.Cost) / float64(q.Requests))
}

// workTime returns the time from the admission of a request to its response.
func (s *subject) workTime() limit.Span {
	if s.meter.InFlight {
		return 2500 * limit.Millisecond
	}
	return limit.Millisecond
}

var (
	literal = regexp.MustCompile(`'([^']*)'`)
	absence = regexp.MustCompile(`!\('[^']*' in `) // a condition that only an empty value meets
)

// wordsOf returns the hints, the strings in a limit's expressions, and a value for each pattern of its overrides.
func wordsOf(l policy.Limit) []string {
	words := slices.Clone(hints)
	text, _ := json.Marshal(l)
	for _, found := range literal.FindAllStringSubmatch(string(text), -1) {
		words = append(words, found[1])
	}
	if absence.Match(text) {
		words = append(words, "")
	}
	for _, o := range l.Overrides {
		for _, pattern := range o.Key {
			if policy.IsNetwork(pattern) {
				pattern, _, _ = strings.Cut(pattern, "/")
			}
			words = append(words, pattern)
		}
	}
	slices.Sort(words)
	return slices.Compact(words)
}

// guesser makes random requests from a list of words.
type guesser struct {
	random *rand.Rand
	words  []string
}

func (g guesser) word() string { return g.words[g.random.IntN(len(g.words))] }

// host avoids paths and patterns, because an override with such a host gets a warning.
func (g guesser) host() string {
	for {
		if word := g.word(); !strings.Contains(word, "/") && word == strings.ToLower(word) {
			return word
		}
	}
}

func (g guesser) address() string {
	for {
		if address, ok := canonical.Address(g.word()); ok {
			return address.String()
		}
	}
}

func (g guesser) request(domain *policy.Domain) request.Request {
	var descriptor request.Descriptor
	for _, name := range domain.Limits[0].Reads.Entries {
		descriptor.Entries = append(descriptor.Entries, request.Entry{Key: name, Value: g.word()})
	}
	values := &guessed{guesser: g, known: map[string]string{}}
	method := g.word()
	path := g.word()
	return request.Request{Domain: domain.Name, Descriptors: []request.Descriptor{descriptor}, HTTP: &request.HTTP{
		Method: method, Path: path, RawPath: path, Host: g.host(), Source: g.address(), Route: &request.Route{Rule: g.word()},
		Headers: values, Query: values, JSON: values, JWT: values,
	}}
}

// guessed has a value for every header, parameter, field and claim. It picks each value when it is first read.
type guessed struct {
	guesser
	known map[string]string
}

func (g *guessed) Get(name string) string {
	if _, ok := g.known[name]; !ok {
		g.known[name] = g.word()
	}
	return g.known[name]
}

func (g *guessed) Claim(_, name string) string { return g.Get(name) }

// constant has the same value for every name.
type constant string

func (c constant) Get(string) string { return string(c) }
