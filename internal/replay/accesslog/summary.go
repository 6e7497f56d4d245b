package accesslog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

const (
	maxSamples     = 5
	maxSampleText  = 200  // bytes
	maxHeaderNames = 1000 // clients can invent any number of names
)

// many reports whether a part of the requests is too large to ignore: more than 5 %.
func many(part, all int64) bool { return 20*part > all }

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

	// TrustedHops is Options.TrustedHops.
	TrustedHops int `json:"-"`

	// Has says which values the logs have.
	Has Values `json:"has"`

	// Warnings are sentences for the user, such as that a file is truncated. They are printable.
	Warnings []string `json:"warnings,omitempty"`

	// Doubts are warnings about files that were not understood, so that the result may lack many requests.
	Doubts []string `json:"doubts,omitempty"`

	// Named is the number of requests whose client is not an IP address, and FirstNamed is the first such client.
	Named      int64  `json:"named,omitempty"`
	FirstNamed string `json:"-"` // printable, and shortened

	// First and Last are the times of the earliest and the latest request.
	First limit.Instant `json:"-"`
	Last  limit.Instant `json:"-"`
}

// ManyNamed reports whether so many clients are not IP addresses that the lines were probably misread.
func (s *Summary) ManyNamed() bool { return many(s.Named, s.Requests) }

// Sample is an unreadable line.
type Sample struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Reason string `json:"reason"`
	Text   string `json:"text"` // printable, and shortened
}

// Values says which values at least one line has a field for.
type Values struct {
	Method   bool `json:"method"`
	Path     bool `json:"path"`
	Query    bool `json:"query"`
	Host     bool `json:"host"`
	Source   bool `json:"source"`
	Status   bool `json:"status"`
	Duration bool `json:"duration"`
	Route    bool `json:"route"`  // its kind, namespace and name, but neither its Gateway nor its rule
	Tokens   bool `json:"tokens"` // of a language model
	Model    bool `json:"model"`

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
	if len(s.Samples) < maxSamples {
		s.Samples = append(s.Samples, Sample{file, number, reason, sampleOf(text)})
	}
}

// sampleOf returns a short, printable copy of a text.
func sampleOf(text string) string {
	if len(text) > maxSampleText {
		text = text[:maxSampleText] + "..."
	}
	return Printable(strings.Clone(text))
}

// recorder adds requests to a Summary.
type recorder struct {
	*Summary
	headers map[string]string // the names in Has.Headers

	// recent has the names of the last headers by position. Most lines have the same ones, which spares the map.
	recent [32]string

	format   Format
	pending  int64 // requests in that format that Formats lacks
	local    bool  // a time had no zone
	forwards int64 // requests that came through another proxy

	// The numbers of requests that came through fewer proxies than TrustedHops, and through none of them.
	fewerHops, noHops int64
}

// addHopsLeft takes the number of trusted hops for which a request has no address.
func (r *recorder) addHopsLeft(left int) {
	if left == 0 {
		return
	}
	r.fewerHops++
	if left == r.TrustedHops {
		r.noHops++
	}
}

func (r *recorder) addRequest(f *fields) {
	r.Requests++
	if f.format != r.format {
		r.flush()
		r.format = f.format
	}
	r.pending++
	if f.client != "" {
		r.checkClient(f)
	}
	r.WholeSeconds = r.WholeSeconds || f.whole
	r.local = r.local || f.local
	has := &r.Has
	has.Method = has.Method || f.method != ""
	has.Path = has.Path || f.target != ""
	has.Host = has.Host || f.host != ""
	has.Source = has.Source || f.client != ""
	has.Status = has.Status || f.status != 0
	has.Route = has.Route || f.route != ""
	has.Query = has.Query || f.target != "" && !f.noQuery
	has.Duration = has.Duration || f.timed
	has.Tokens = has.Tokens || f.usage.Seen
	has.Model = has.Model || f.usage.Model != ""
	has.AllHeaders = has.AllHeaders || f.allHeaders
	for i, h := range f.headers {
		if recent := &r.recent[i%len(r.recent)]; *recent != h.Name {
			*recent = r.addHeader(h.Name)
		}
	}
	for _, name := range f.redacted {
		if !slices.Contains(has.Redacted, name) && len(has.Redacted) < maxHeaderNames {
			has.Redacted = append(has.Redacted, strings.Clone(name))
		}
	}
}

// checkClient counts the requests whose client may be the wrong one.
func (r *recorder) checkClient(f *fields) {
	switch client, ok := canonical.Address(f.client); {
	case !ok:
		r.Named++
		if r.Named == 1 {
			r.FirstNamed = sampleOf(f.client)
		}
	case f.namesAnother(client):
		r.forwards++
	}
}

// addHeader returns a copy of name that stays valid, or "" if there are too many names.
func (r *recorder) addHeader(name string) string {
	kept, ok := r.headers[name]
	if !ok && len(r.headers) < maxHeaderNames {
		kept = strings.Clone(name)
		r.Has.Headers = append(r.Has.Headers, kept)
		r.headers[kept] = kept
	}
	return kept
}

func (r *recorder) flush() {
	if r.pending > 0 {
		r.Formats[r.format] += r.pending
	}
	r.pending = 0
}

func (r *recorder) finish() {
	r.flush()
	r.Lines = r.Requests + r.Messages + r.Unreadable
	slices.Sort(r.Has.Headers)
	slices.Sort(r.Has.Redacted)
	if len(r.Formats) > 1 {
		r.Warnings = append(r.Warnings, "The lines have several formats. A value that only one of them has is missing from the other requests.")
	}
	if r.local {
		r.Warnings = append(r.Warnings, "The log's times have no zone, and are read as UTC. If they are local times, daily and longer windows begin at the wrong hour.")
	}
	if warning := r.hopsWarning(); warning != "" {
		r.Warnings = append(r.Warnings, warning)
	}
	if 2*r.forwards > r.Requests {
		r.Warnings = append(r.Warnings, "Most requests name another client in X-Forwarded-For. "+
			"If they came through your load balancer or CDN, set --trusted-hops to the number of proxies in front of the one that wrote the log.")
	}
}

// hopsWarning returns a warning if TrustedHops does not fit most requests, and otherwise "". It is normal that some requests,
// such as health checks, bypass the load balancer.
func (r *recorder) hopsWarning() string {
	switch {
	case 2*r.fewerHops <= r.Requests:
		return ""
	case !r.Has.Header(forwardedFor):
		return "--trusted-hops has no effect, because the log lacks X-Forwarded-For. Add that header to the proxy's log format."
	case r.noHops == r.Requests:
		return "--trusted-hops has no effect, because no request has an address in X-Forwarded-For from an earlier proxy."
	}
	return fmt.Sprintf("%d of %d requests came through fewer proxies than --trusted-hops %d, according to X-Forwarded-For. "+
		"If that number is too high, clients can choose their address.", r.fewerHops, r.Requests, r.TrustedHops)
}
