package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// ErrIncomplete means that the logs may lack some denials of a client. Why has still written what they have.
var ErrIncomplete = errors.New("the answer is incomplete")

// Why says which limits have denied a client, from the logs of enforcers with a log of denials.
type Why struct {
	// Paths are as in Logs.
	Paths []string

	// Key has the values by which limits may know the client, or their hashes.
	Key []string

	// Limit selects limits, as [[NAMESPACE/]POLICY/]LIMIT. Options.Namespace selects a namespace. The default is all.
	Limit string

	// From and To are the time to search. The default is the whole log. The output has the time zone of From, or the local one.
	From, To time.Time
}

// whyResult is the output of Why.
type whyResult struct {
	denial.Answer
	Incomplete []string `json:"incomplete"` // the reasons

	damaged      int
	firstDamaged string
	coverage     *denial.Coverage
}

// kubectlPrefix matches what kubectl logs --prefix puts before a line.
var kubectlPrefix = regexp.MustCompile(`^\[pod/([^/]+)/`)

// whyInput passes the lines of all logs to a search.
type whyInput struct {
	search  *denial.Search
	result  *whyResult
	scanner *denial.Scanner // of the current file
	source  denial.Source
	lines   int
}

func (in *whyInput) line(file string, number int, line string) {
	if number == 1 {
		in.endFile()
		in.scanner = &denial.Scanner{Found: in.found, Damaged: in.damaged}
	}
	in.lines++
	in.source = denial.Source{File: file}
	if m := kubectlPrefix.FindStringSubmatch(line); m != nil {
		in.source.Pod = strings.Clone(m[1])
	}
	in.scanner.Line(line)
}

func (in *whyInput) endFile() {
	if in.scanner != nil {
		in.scanner.Flush()
	}
}

func (in *whyInput) found(e denial.Entry) {
	in.result.coverage.Add(in.source, e)
	if e.Sum != nil {
		in.search.Add(e.Sum)
	}
}

func (in *whyInput) damaged(line int, reason error) {
	in.result.damaged++
	if in.result.damaged == 1 {
		in.result.firstDamaged = fmt.Sprintf("%s:%d, because %v", in.source.File, line, reason)
	}
}

// limitName returns the limits that Why selects. A policy's name may contain slashes if it is a domain of envoyproxy/ratelimit.
func (c Why) limitName(namespace string) denial.Name {
	name := denial.Name{Namespace: namespace}
	parts := strings.Split(c.Limit, "/")
	if len(parts) > 2 {
		name.Namespace, parts = parts[0], parts[1:]
	}
	name.Policy = strings.Join(parts[:len(parts)-1], "/")
	name.Limit = parts[len(parts)-1]
	return name
}

func (c Why) run(ctx context.Context, o *Options) error {
	r, err := c.search(ctx, o)
	if err != nil {
		return err
	}
	zone := time.Local //nolint:gosmopolitan // the user asks in that zone
	if !c.From.IsZero() {
		zone = c.From.Location()
	}
	r.Incomplete = c.gaps(r, zone)
	if o.Output == outputJSON {
		err = o.writeJSON(r)
	} else {
		_, err = io.WriteString(o.Out, c.text(r, zone))
	}
	if err == nil && len(r.Incomplete) > 0 {
		err = fmt.Errorf("%w:\n  %s", ErrIncomplete, strings.Join(r.Incomplete, "\n  "))
	}
	return err
}

func (c Why) search(ctx context.Context, o *Options) (*whyResult, error) {
	if len(c.Paths) == 0 {
		if o.In == nil || o.InTerminal {
			return nil, errors.New("name the logs of the enforcers, or pipe them into this command")
		}
		c.Paths = []string{"-"}
	}
	q := denial.Question{Key: c.Key, Limit: c.limitName(o.Namespace), From: c.From, To: c.To}
	progress := &progressLine{out: o.Err, now: time.Now}
	defer progress.erase()
	report := progress.report
	if !o.ErrTerminal {
		report = nil
	}
	r := &whyResult{coverage: denial.NewCoverage()}
	in := &whyInput{search: denial.NewSearch(q), result: r}
	err := accesslog.Lines(ctx, c.Paths, o.In, report, in.line)
	in.endFile()
	r.Answer = in.search.Answer()
	if err != nil || len(r.Nodes) > 0 {
		return r, err
	}
	if r.damaged > 0 {
		return nil, fmt.Errorf("no line with denials is readable, such as %s: export the lines as the enforcers wrote them", r.firstDamaged)
	}
	return nil, fmt.Errorf("%w: the input has %s, and none with denials. Either no client was denied, or the pool lacks spec.denialLog (--denial-log). "+
		"Lines appear up to %v after a denial, and kubectl logs -l needs --tail=-1", ErrIncomplete, counted(in.lines, "line"), denial.Interval)
}

// gaps returns the reasons why the logs may lack denials of the client.
func (c Why) gaps(r *whyResult, zone *time.Location) []string {
	const maxOmitted = 10
	gaps := []string{}
	for _, s := range r.Omitted[:min(len(r.Omitted), maxOmitted)] {
		gaps = append(gaps, fmt.Sprintf("%s: the log does not name the clients of %s %s", accesslog.Printable(s.String()), counted(int(s.Count), "denial"), between(s.First, s.Last, zone)))
	}
	if more := len(r.Omitted) - maxOmitted; more > 0 {
		gaps = append(gaps, fmt.Sprintf("-o json lists %d more such gaps", more))
	}
	if len(r.Omitted) > 0 {
		gaps = append(gaps, "Select the client's limits with --limit. To name more clients in the future, raise spec.denialLog.linesPerSecond")
	}
	if r.damaged > 0 {
		gaps = append(gaps, fmt.Sprintf("%s with denials could not be read, such as %s", counted(r.damaged, "line"), r.firstDamaged))
	}
	for _, name := range r.Computed {
		gaps = append(gaps, accesslog.Printable(name)+" computes its key, so the search may have missed the client: "+
			"add the result of its expression as another --key, or select other limits with --limit")
	}
	gaps = append(gaps, c.missingLogs(r, zone)...)
	if !r.HasLimit {
		gaps = append(gaps, "the logs have no denial of any client by the selected limits: check -n and --limit")
	}
	return gaps
}

// missingLogs returns the signs that lines are missing in the time to search. By default, that is the time that has denials.
func (c Why) missingLogs(r *whyResult, zone *time.Location) (gaps []string) {
	logs := r.coverage
	from := r.First
	to := r.Last
	if !c.To.IsZero() {
		from = c.From
		to = c.To
	}
	if logs.Began.After(from) || logs.Ended.Before(from) {
		gaps = append(gaps, fmt.Sprintf("the logs have lines only %s: add those of other days and of earlier pods, or check --at",
			between(logs.Began, logs.Ended, zone)))
	}
	if !c.To.IsZero() {
		from = from.Add(-denial.Interval) // Gaps lets a log begin that much later
	}
	for _, gap := range logs.Gaps(from, to, func(t time.Time) string { return t.In(zone).Format(momentLayout) }) {
		gaps = append(gaps, accesslog.Printable(gap))
	}
	return gaps
}
