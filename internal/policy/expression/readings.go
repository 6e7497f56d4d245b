package expression

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// Readings goes through the ways in which servers may read a request. A parameter, a field or the method can have several
// values, as in n=1&n=50, and a reading chooses one value for each.
//
// Evaluate some expressions, and repeat that while Next returns true. Only what they read has a choice, so a list that a
// condition skips adds no readings. The zero value is ready.
type Readings struct {
	// OtherPaths are the further readings of request.path, for an index of conditions. Next and Reset ignore them: to evaluate
	// expressions for one, change Input.HTTP.
	OtherPaths []string

	known []parameter
	texts []string // the values of known
	path  []int    // the positions in known for which this reading has made a choice, in that order

	choices int  // see Choices
	repeats bool // this is not the first reading
}

// source identifies a parameter, a field or the method.
type source struct {
	name     string
	spelling canonical.Spelling
	query    canonical.Query // from a descriptor; "" for the query and the body of the request
	isMethod bool
}

type parameter struct {
	source
	first, end int // of its values in Readings.texts, which are distinct and, after a sent method, sorted
	chosen     int // the same kind of position

	mayLack   bool // its first value is "" only because of looselyMatched
	onPath    bool
	inspected bool // an expression has read more of the chosen value than whether it is empty
}

// ambiguous is a request.Lookup in which a name can have several values, see canonical.Query.AppendValues.
type ambiguous interface {
	AppendValues(to []string, name string, spelling canonical.Spelling) []string
}

// looselyMatched has fields that count under any spelling, although the application may know only one.
type looselyMatched interface {
	MayLack(name string) bool
}

// maxKnown is how many parameters are kept for later expressions. With more, a search among them would take too long.
const maxKnown = 16

// Reset forgets the request, and returns to the first reading.
func (r *Readings) Reset() {
	r.known = r.known[:0]
	r.texts = r.texts[:0]
	r.path = r.path[:0]
	r.repeats = false
}

// Differ reports whether the expressions have read something with several values.
func (r *Readings) Differ() bool { return len(r.path) > 0 }

// OverlooksField reports whether the current reading is that of an application which does not know the client's spelling of a field.
func (r *Readings) OverlooksField() bool {
	return slices.ContainsFunc(r.path, func(at int) bool {
		p := &r.known[at]
		return p.mayLack && p.chosen == p.first
	})
}

// Choices returns a number that grows whenever an expression reads something with several values. r may be nil.
func (r *Readings) Choices() int {
	if r == nil {
		return 0
	}
	return r.choices
}

// Next moves to the next reading. After the last one, it returns false, and is back at the first.
func (r *Readings) Next() bool {
	for ; len(r.path) > 0; r.path = r.path[:len(r.path)-1] {
		p := &r.known[r.path[len(r.path)-1]]
		restMayDiffer := p.inspected || r.texts[p.chosen] == ""
		p.inspected = false
		p.chosen++
		if restMayDiffer && p.chosen < p.end {
			r.repeats = true
			return true
		}
		p.chosen = p.first
		p.onPath = false
	}
	r.repeats = false
	return false
}

// choose returns the value of a source in the current reading. Pass inspects=false if only its presence matters.
func (in *Input) choose(from request.Lookup, s source, inspects bool) string {
	r := in.Readings
	several, ok := from.(ambiguous)
	if r == nil || !ok {
		return request.Find(from, s.name)
	}
	at := r.find(s)
	if at < 0 {
		if text, scans := from.(request.Scanner); r.repeats && scans && !in.spend(int64(text.Len())) {
			return ""
		}
		at = r.add(several, s)
	}
	p := &r.known[at]
	if p.end-p.first > 1 {
		if !p.onPath {
			r.path = append(r.path, at)
		}
		p.onPath = true
		p.inspected = p.inspected || inspects
		r.choices++
	}
	return r.texts[p.chosen]
}

// find returns the position of a source in known, or -1.
func (r *Readings) find(s source) int {
	for i := range r.known {
		if r.known[i].source == s {
			return i
		}
	}
	return -1
}

// add looks up the values of a source, and returns its position in known.
func (r *Readings) add(from ambiguous, s source) int {
	if len(r.known) >= maxKnown && !r.Differ() {
		r.Reset()
	}
	first := len(r.texts)
	r.texts = from.AppendValues(r.texts, s.name, s.spelling)
	mayLack := false
	if s.spelling == canonical.AnySpelling && !slices.Contains(r.texts[first:], "") {
		fields, ok := from.(looselyMatched)
		mayLack = ok && fields.MayLack(s.name)
	}
	if mayLack {
		r.texts = append(r.texts, "")
	}
	unsorted := first
	if s.isMethod { // the first reading is the request as it was sent
		unsorted++
	}
	if found := r.texts[unsorted:]; len(found) > 1 {
		slices.Sort(found)
		r.texts = r.texts[:unsorted+len(slices.Compact(found))]
	}
	r.known = append(r.known, parameter{source: s, first: first, end: len(r.texts), chosen: first, mayLack: mayLack})
	return len(r.known) - 1
}

// repeats reports whether an earlier reading has paid for searching the query.
func (in *Input) repeats() bool { return in.Readings != nil && in.Readings.repeats }

// parameter returns a value of the query or the body. The argument inspects is that of choose.
func (in *Input) parameter(l Lookup, inspects bool) string {
	if l.From == Query {
		return in.choose(in.HTTP.Query, source{name: l.Name}, inspects)
	}
	in.noBody = in.noBody || in.HTTP.JSON == nil
	return in.choose(in.HTTP.JSON, source{name: l.Name, spelling: canonical.AnySpelling}, inspects)
}

// method returns the method in the current reading.
func (in *Input) method() string { return in.choose(methods{in.HTTP}, source{isMethod: true}, true) }

// methods has the readings of a request's method, whatever name is asked for.
type methods struct{ *request.HTTP }

func (m methods) Get(string) string { return m.Method }

func (m methods) AppendValues(to []string, _ string, _ canonical.Spelling) []string {
	return canonical.AppendOtherMethods(append(to, m.Method), m.HTTP)
}

// hasReadings reports whether a name can have several values at a place.
func (p Place) hasReadings() bool { return p == Query || p == JSON }
