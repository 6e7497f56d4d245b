// Package testfile reads the files of kubectl sluice test, and compares answers with what they expect. docs/test.md
// describes the format. Package policytest runs the tests.
package testfile

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/request"
)

// Place is the position of a field, for errors.
type Place struct {
	File  string
	Line  int
	Field string
}

// Errorf returns an error that begins with the place.
func (p Place) Errorf(format string, args ...any) error {
	return fmt.Errorf("%s:%d: %.100s: %w", p.File, p.Line, p.Field, fmt.Errorf(format, args...))
}

// Value is a text that can only be checked once the policies are loaded.
type Value struct {
	Place
	Text string
}

// File is a file of tests. Its paths are as written, so they are relative to the file.
type File struct {
	Policies []Value // files or folders
	Tables   []Table
	FrontEnd *capability.FrontEnd // nil if the file names none
	Tests    []Test
}

// Table is the file with the rows of a table. Name is [NAMESPACE/]NAME[:KEY_COLUMN], as in the flag --table.
type Table struct {
	Name string
	Path Value
}

// Test is a sequence of requests that begins with full quotas.
type Test struct {
	Place
	Name  string
	Start time.Time
	Steps []Step

	// Doubts are set by a run. They name the steps that may have passed by accident.
	Doubts []error
}

// Step sends a request once or several times. Steps that repeat the previous request share its Request.
type Step struct {
	Place
	After    time.Duration // before the first request
	Every    time.Duration // between the answer to one request and the next request
	Repeat   int
	Request  *Request
	Response *Response
	Expect   Expect
}

// Request is what a client sends.
type Request struct {
	Place

	// Target, Namespace, Gateway and Domain select the policies, like the arguments of kubectl sluice explain.
	// Before a test runs, Domain must be set. For a target, that is the domain of its request.Route.
	Target, Namespace, Gateway, Domain string

	Fields  requestjson.Request // without JSON, which the front end reads from Body
	Body    []byte
	MaxWait time.Duration

	// ProxyHeaders are those that a client or a proxy adds by itself. Fields.Headers replace them.
	ProxyHeaders map[string]string

	// FrontEnd is that of the file. Before a test runs, it must be set. With nil, the request goes through the Envoy module.
	FrontEnd *capability.FrontEnd
}

// Response is what the application answers to an admitted request.
type Response struct {
	Status            int
	Headers, Trailers map[string]string // names are lower case
	Body              []byte
	After             time.Duration // how long the request stays in flight
}

// Expect is what a step expects. Zero and nil fields are not checked. Before a test runs, the names of limits must be
// completed to NAMESPACE/POLICY/LIMIT.
type Expect struct {
	Written string // as in the file, on one line

	Outcome    string // as in request.Outcome.String
	Status     int
	Limit      Value
	RetryAfter time.Duration
	Waited     *time.Duration
	WouldDeny  []Value // empty but not nil: no limit would
	Remaining  []Remaining
	EmptyKey   *bool
}

// Remaining is what is left of a limit after the last request of a step.
type Remaining struct {
	Limit  Value
	Tokens int64
}

// Answer is what came of one request. Limits are named NAMESPACE/POLICY/LIMIT.
type Answer struct {
	Outcome    request.Outcome
	Limited    bool // some limit applied, perhaps in mode Shadow
	Status     int  // that the client receives
	Limit      string
	Reason     string // of a denial for which the client's quota is not the cause
	RetryAfter time.Duration
	Waited     time.Duration
	WouldDeny  []string
	EmptyKey   string  // describes a part of a key that has no value, or is ""
	Counts     []Count // only for the last request of a step, and for one that fails
}

// Count is the client's balance of a limit that applied, after an immediate response has been charged.
type Count struct {
	Limit string
	request.Balance
}

// Failure is the first request of a test that got an unexpected answer.
type Failure struct {
	Step   *Step
	Number int // within the step, from 1
	Time   time.Time
	Got    Answer
}

// Accepts reports whether an answer is as expected, apart from its counts.
func (s *Step) Accepts(a *Answer) bool {
	e := &s.Expect
	denied := a.Outcome == request.Denied
	onlyShadow := a.Limited && a.Outcome == request.NotLimited
	switch {
	case e.Outcome != "" && e.Outcome != a.Outcome.String() && (!onlyShadow || e.Outcome != request.Admitted.String()),
		e.Status != 0 && e.Status != a.Status,
		e.Limit.Text != "" && e.Limit.Text != a.Limit,
		e.RetryAfter != 0 && e.RetryAfter != a.RetryAfter,
		e.EmptyKey != nil && *e.EmptyKey != (a.EmptyKey != ""),
		e.Waited != nil && *e.Waited != a.Waited:
		return false
	case denied && e.Status == s.Response.Status && e.Outcome == "" && e.Limit.Text == "" && e.RetryAfter == 0:
		return false // the step means the application's status, which a denial happens to have too
	case e.WouldDeny == nil:
		return true
	}
	var names []string
	for _, v := range e.WouldDeny {
		names = append(names, v.Text)
	}
	return slices.Equal(distinct(names), distinct(a.WouldDeny))
}

// Doubt says why an accepted answer may not show what its author means, or returns nil.
func (s *Step) Doubt(a *Answer) error {
	switch {
	case !a.Limited && s.Expect.Outcome != request.NotLimited.String():
		sent := "its descriptors"
		if f := &s.Request.Fields; f.Method != "" {
			sent = fmt.Sprintf("%s %s%.200s from %s", f.Method, f.Host, f.Path, f.Source.Address)
		}
		return s.Errorf("no limit applies to %s: write the whole request, or expect outcome: not_limited", sent)
	case a.EmptyKey != "" && s.Expect.EmptyKey == nil && a.Reason == "": // a request that is refused as invalid needs no key
		return s.Errorf("%s: add that value to the request, or expect emptyKey: true", a.EmptyKey)
	}
	return nil
}

func distinct(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

// AcceptsCounts reports whether the limits have as much left as expected. If a limit applies to several descriptors, the
// lowest count is compared.
func (s *Step) AcceptsCounts(counts []Count) bool {
	for _, want := range s.Expect.Remaining {
		var left []int64
		for _, c := range counts {
			if c.Limit == want.Limit.Text && !c.Unlimited {
				left = append(left, int64(c.Left))
			}
		}
		if left == nil || slices.Min(left) != want.Tokens {
			return false
		}
	}
	return true
}
