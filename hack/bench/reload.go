package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const (
	manyPolicies = 1000

	// afterReload is how long an edit is measured after it is in force. The garbage collector may still be at work.
	afterReload = time.Second
)

// layout is a way to write many policies into one file.
type layout struct {
	name string
	join func(policies []string) string
}

var layouts = []layout{
	{"YAML documents", func(policies []string) string { return strings.Join(policies, "---\n") }},
	{"a List", func(policies []string) string {
		var text strings.Builder
		text.WriteString("apiVersion: v1\nkind: List\nitems:\n")
		for _, p := range policies {
			text.WriteString("- " + strings.ReplaceAll(strings.TrimSpace(p), "\n", "\n  ") + "\n")
		}
		return text.String()
	}},
}

// write replaces a file with many policies. The edit is a number that changes the rate of the first.
func (l layout) write(path string, edit int) error {
	policies := make([]string, manyPolicies)
	for i := range policies {
		q := quota{
			domain: fmt.Sprint("team-", i), requests: 100, per: "1s", when: fmt.Sprintf("request.path.startsWith('/v%d/')", i),
			beside: `{name: monthly, key: ["request.headers['x-customer']"], algorithm: FixedWindow, rate: {requests: 10000, per: Month}}`,
		}
		if i == 0 {
			q.requests += edit
		}
		policies[i] = q.policy()
	}
	if err := os.WriteFile(path+"~", []byte(l.join(policies)), 0o644); err != nil {
		return err
	}
	return os.Rename(path+"~", path)
}

// reloadCost measures the CPU time that an enforcer needs for an edit of one policy among many, beside the last release.
func reloadCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	earlier, err := s.buildRelease()
	if err != nil {
		return false, err
	}
	met = true
	for _, l := range layouts {
		times, err := s.timeEdits(l, s.enforcer(), earlier)
		if err != nil {
			return false, err
		}
		what := fmt.Sprintf("CPU of one edit among %d policies in %s, relative to the last release", manyPolicies, l.name)
		ratio := times[0].Seconds() / times[1].Seconds()
		measured := fmt.Sprintf("%.2f (%.2f s and %.2f s)", ratio, times[0].Seconds(), times[1].Seconds())
		met = reloadGoal.judgeAs(t, what, measured, ratio) && met
	}
	return met, nil
}

// timeEdits returns the mean CPU time of an edit for each binary. They take turns, each with its own file.
func (s *stage) timeEdits(l layout, binaries ...string) ([]time.Duration, error) {
	var pods []*pod
	var paths []string
	defer func() { stopPool(pods) }()
	for _, binary := range binaries {
		path := filepath.Join(s.Dir, fmt.Sprintf("many-policies-%d.yaml", s.pools))
		if err := l.write(path, 0); err != nil {
			return nil, err
		}
		started, err := s.startPoolOf(binary, 1, nil, func(e *program.Enforcer) { e.Flags = append(slices.Clip(e.Flags), "--policies", path) })
		if err != nil {
			return nil, err
		}
		pods = append(pods, started...)
		paths = append(paths, path)
	}
	times := make([]time.Duration, len(pods))
	for round := range s.opts.rounds {
		for i, p := range pods {
			used, err := s.timeEdit(p, func() error { return l.write(paths[i], 1+round) })
			if err != nil {
				return nil, err
			}
			times[i] += used / time.Duration(s.opts.rounds)
		}
	}
	return times, nil
}

// timeEdit returns the CPU time that an enforcer uses for an edit. It reads the log, because a request would cost CPU time too.
func (s *stage) timeEdit(p *pod, edit func() error) (time.Duration, error) {
	loads := func() int {
		log, _ := os.ReadFile(p.Log) // the wait fails without it
		return strings.Count(string(log), "policies are in force")
	}
	loadsBefore := loads()
	before, err := p.process().cpu()
	if err != nil {
		return 0, err
	}
	if err := edit(); err != nil {
		return 0, err
	}
	err = s.Eventually("the edit is in force", func() error {
		if loads() == loadsBefore {
			return errors.New("the log has no new load")
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	if err := s.wait(afterReload); err != nil {
		return 0, err
	}
	after, err := p.process().cpu()
	return after - before, err
}
