package accesslog

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/limit"
)

const (
	maxSamples     = 5
	maxSampleText  = 200  // bytes
	maxHeaderNames = 1000 // clients can invent any number of names
)

// Summary describes what a Reader has read. No line is dropped or moved for being out of order.
type Summary struct {
	Lines      int64 `json:"lines"`      // without empty ones; the sum of the next three
	Requests   int64 `json:"requests"`   // lines that Next returns
	Messages   int64 `json:"messages"`   // a proxy's other messages, and connections without a valid HTTP request
	Unreadable int64 `json:"unreadable"` // all other lines

	// Samples are the first unreadable lines.
	Samples []Sample `json:"samples,omitempty"`

	// Formats has the number of requests in each format.
	Formats map[Format]int64 `json:"formats,omitempty"`

	// WholeSeconds reports whether some times have only whole seconds. The requests of such a second were spread
	// evenly over it, for each file and pod.
	WholeSeconds bool `json:"wholeSeconds"`

	// Has says which values the logs have.
	Has Values `json:"has"`

	// Warnings are sentences for the user, such as that a file is truncated. They are printable.
	Warnings []string `json:"warnings,omitempty"`

	// First and Last are the times of the earliest and the latest request.
	First limit.Instant `json:"-"`
	Last  limit.Instant `json:"-"`
}

// Sample is an unreadable line.
type Sample struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Reason string `json:"reason"`
	Text   string `json:"text"` // printable, and shortened
}

// Values says which values at least one line has a field for.
type Values struct {
	Method bool `json:"method"`
	Path   bool `json:"path"`
	Query  bool `json:"query"`
	Host   bool `json:"host"`
	Source bool `json:"source"`
	Status bool `json:"status"`
	Route  bool `json:"route"` // its kind, namespace and name, but neither its Gateway nor its rule

	// Headers has the names of the logged headers, in lower case and sorted.
	Headers []string `json:"headers,omitempty"`

	// AllHeaders means that the proxy logs every header that a request has, except for the Redacted ones.
	AllHeaders bool     `json:"allHeaders,omitempty"`
	Redacted   []string `json:"redacted,omitempty"`
}

// Header reports whether the logs have the values of a header. Cookies are in the header "cookie".
func (v Values) Header(name string) bool {
	name = strings.ToLower(name)
	if name == "host" {
		return v.Host
	}
	return slices.Contains(v.Headers, name) || v.AllHeaders && !slices.Contains(v.Redacted, name)
}

func (s *Summary) addUnreadable(file string, number int, reason, text string) {
	s.Unreadable++
	if len(s.Samples) == maxSamples {
		return
	}
	if len(text) > maxSampleText {
		text = text[:maxSampleText] + "..."
	}
	s.Samples = append(s.Samples, Sample{file, number, reason, Printable(strings.Clone(text))})
}

func (s *Summary) finish() {
	s.Lines = s.Requests + s.Messages + s.Unreadable
	slices.Sort(s.Has.Headers)
	slices.Sort(s.Has.Redacted)
}
