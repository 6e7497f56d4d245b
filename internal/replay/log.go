package replay

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// Load parses a log, and returns its summary. A log without requests is an error. With hideText, neither the summary nor
// the error quotes a line.
func Load(log *accesslog.Reader, hideText bool) (accesslog.Summary, error) {
	if err := log.Load(); err != nil {
		return accesslog.Summary{}, err
	}
	s := log.Summary()
	if hideText {
		s.Samples = slices.Clone(s.Samples)
		s.FirstNamed = ""
		for i := range s.Samples {
			s.Samples[i].Text = ""
		}
	}
	if s.Requests == 0 {
		return s, ErrNoRequest(s)
	}
	return s, nil
}

// Describe returns what a result says about its input.
func Describe(s accesslog.Summary) Log {
	log := Log{First: s.First.Time(), Last: s.Last.Time(), Lines: s.Lines, Unreadable: s.Unreadable}
	for _, format := range slices.Sorted(maps.Keys(s.Formats)) {
		log.Formats = append(log.Formats, string(format))
	}
	for _, one := range s.Samples {
		log.Samples = append(log.Samples, Sample{File: accesslog.Printable(one.File), Line: one.Line, Reason: one.Reason, Text: one.Text})
	}
	return log
}

// String returns FILE:LINE, the reason and the text.
func (s Sample) String() string {
	return strings.TrimSuffix(fmt.Sprintf("%s:%d: %s: %s", s.File, s.Line, s.Reason, s.Text), ": ")
}

// ErrNoRequest returns the error for a log without requests.
func ErrNoRequest(s accesslog.Summary) error {
	lines := []string{"the log has no request: it is empty"}
	if s.Lines > 0 {
		lines[0] = fmt.Sprintf("the log has no request (unreadable lines: %d, other messages: %d): --help lists the formats, and --field reads other JSON or CSV", s.Unreadable, s.Messages)
	}
	for _, sample := range Describe(s).Samples {
		lines = append(lines, "  "+sample.String())
	}
	return errors.New(strings.Join(append(lines, s.Warnings...), "\n"))
}

// LogWarnings returns the warnings about a log, whatever the policies are.
func LogWarnings(s accesslog.Summary) (all []Warning) {
	if s.Unreadable > 0 {
		all = append(all, Warning{
			Kind: Unreadable, Message: fmt.Sprintf("%d of %d lines could not be read.", s.Unreadable, s.Lines), Inconclusive: s.Unreadable > s.Requests,
		})
	}
	for _, message := range s.Doubts {
		all = append(all, Warning{Kind: Input, Message: message, Inconclusive: true})
	}
	for _, message := range s.Warnings {
		all = append(all, Warning{Kind: Input, Message: message})
	}
	if s.WholeSeconds {
		all = append(all, Warning{
			Kind: WholeSeconds, Message: "The log has only whole seconds. Requests are spread evenly over their second, so shorter bursts do not show.",
		})
	}
	return all
}

// AddressWarnings returns the warnings about the clients' addresses, for limits that read some values.
func AddressWarnings(s accesslog.Summary, lookups expression.Lookups) []Warning {
	switch reads := lookups.Uses(expression.SourceAddress); {
	case !reads && s.TrustedHops > 0:
		return []Warning{{Kind: Input, Message: "--trusted-hops has no effect, because no expression reads source.address."}}
	case !reads || s.Named == 0:
		return nil
	}
	sample := ""
	if s.FirstNamed != "" {
		sample = `, such as "` + s.FirstNamed + `"`
	}
	return []Warning{{Kind: NoAddress, Inconclusive: s.ManyNamed(), Message: fmt.Sprintf("The client of %d of %d requests is no IP address%s, "+
		"so an enforcer would see another source.address. Begin each line with the client's address, as the combined format does.", s.Named, s.Requests, sample)}}
}

// Missing returns the values that a log lacks, as expressions name them.
func Missing(s accesslog.Summary, lookups expression.Lookups) (names []string) {
	for _, l := range lookups {
		impliedByCookie := l.From == expression.Header && l.Name == "cookie" && lookups.Uses(expression.Cookie)
		if !has(&s.Has, l) && !impliedByCookie {
			names = append(names, l.Variable())
		}
	}
	return names
}

func has(v *accesslog.Values, l expression.Lookup) bool {
	switch l.From {
	case expression.Method:
		return v.Method
	case expression.Path, expression.RawPath:
		return v.Path
	case expression.Query:
		return v.Query
	case expression.Host:
		return v.Host
	case expression.SourceAddress:
		return v.Source
	case expression.Header:
		return v.Header(l.Name)
	case expression.Cookie:
		return v.Header("cookie")
	case expression.RouteName, expression.RouteNamespace:
		return v.Route
	case expression.ResponseStatus:
		return v.Status
	case expression.UsageInput, expression.UsageCachedInput, expression.UsageCacheWrite, expression.UsageOutput, expression.UsageTotal, expression.UsagePrice:
		return v.Tokens
	case expression.UsageModel:
		return v.Model
	case expression.Row, expression.PeriodStart, expression.PeriodToday: // the key of the row has lookups of its own
		return true
	}
	return false
}
