package plugin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/process/textfile"
)

const (
	// maxCalls is the highest Count of Compare, which keeps all calls in memory.
	maxCalls = 1_000_000

	// callsOfAClient is the number of generated calls after which other clients follow.
	callsOfAClient = 500
)

// calls returns the calls of a comparison in JSON. The tree has the rules of Config, and none with Calls.
func (c Compare) calls() ([][]byte, *ratelimit.Tree, error) {
	switch {
	case (c.Config == "") == (c.Calls == ""):
		return nil, nil, errors.New("the calls need one source: add -f with the files of envoyproxy/ratelimit, or --calls FILE")
	case c.Calls != "":
		calls, err := readCalls(c.Calls)
		return calls, &ratelimit.Tree{}, err
	case c.Count < 1 || c.Count > maxCalls:
		return nil, nil, fmt.Errorf("--count %d: write a number from 1 to %d", c.Count, maxCalls)
	}
	configs, problems := (&ratelimit.Files{Path: c.Config}).Load()
	tree, err := ratelimit.Build(configs)
	if err := errors.Join(problems, err); err != nil || len(tree.Rules) == 0 {
		return nil, nil, errors.Join(fmt.Errorf("-f %s is no valid configuration with a limit", c.Config), err)
	}
	return generateCalls(tree, c.Count), tree, nil
}

// generateCalls returns calls for random rules. The first half has one descriptor and one hit each. All
// limiters count such calls alike, so a wrong rule shows before a denied call makes the counts drift.
func generateCalls(tree *ratelimit.Tree, count int) [][]byte {
	byDomain := map[string][]*ratelimit.Rule{}
	all := make([][]byte, count)
	run := rand.Uint32()
	for _, r := range tree.Rules {
		byDomain[r.Domain] = append(byDomain[r.Domain], r)
	}
	for i := range all {
		rule := anyOf(tree.Rules)
		client := fmt.Sprintf("compare-%x-%d", run, i/callsOfAClient)
		mixed := i > count/2
		descriptors := []any{descriptorFor(rule, client, mixed)}
		for mixed && rand.N(2) == 0 {
			descriptors = append(descriptors, descriptorFor(anyOf(byDomain[rule.Domain]), client, mixed))
		}
		all[i], _ = json.Marshal(map[string]any{"domain": rule.Domain, "descriptors": descriptors}) // texts and numbers only
	}
	return all
}

func anyOf[T any](all []T) T { return all[rand.N(len(all))] }

// descriptorFor returns a descriptor that matches a rule. Some nearly match it. With costs, some have
// several hits.
func descriptorFor(r *ratelimit.Rule, client string, costs bool) map[string]any {
	var entries []map[string]string
	for _, n := range r.Path {
		key := n.Key
		value := n.Value
		if text := client + anyOf([]string{"a", "b"}); n.IsPattern() || value == "" {
			key, value = strings.ReplaceAll(key, "*", "x"), strings.ReplaceAll(cmp.Or(value, "*"), "*", text)
		}
		entries = append(entries, map[string]string{"key": key, "value": value})
	}
	out := map[string]any{}
	switch rand.N(20) {
	case 0:
		anyOf(entries)["value"] = client
	case 1:
		entries = entries[:1+rand.N(len(entries))]
	case 2:
		if costs {
			out["hitsAddend"] = 1 + rand.N(2+r.RequestsPerUnit/4)
		}
	}
	out["entries"] = entries
	return out
}

// sentDescriptor is a descriptor of a call.
type sentDescriptor struct {
	rule    *ratelimit.Rule // nil if it has none, or the rules are unknown
	name    string          // of the rule; without one, the keys
	counter string          // equal for descriptors that count together
}

// descriptorsOf returns the descriptors of a call, or nil if it is unreadable.
func descriptorsOf(text []byte, tree *ratelimit.Tree) (all []sentDescriptor) {
	var call struct {
		Domain      string
		Descriptors []struct{ Entries []ratelimit.Entry }
	}
	if json.Unmarshal(text, &call) != nil {
		return nil
	}
	for _, d := range call.Descriptors {
		var sent sentDescriptor
		if domain := tree.Domains[call.Domain]; domain != nil {
			sent.rule = domain.Match(d.Entries)
		}
		keys := make([]string, len(d.Entries))
		for i, e := range d.Entries {
			keys[i] = e.Key
			if sent.rule != nil && sent.rule.Path[i].Shared {
				d.Entries[i].Value = sent.rule.Path[i].Value
			}
		}
		sent.name = call.Domain + ": " + strings.Join(keys, ".")
		sent.counter = fmt.Sprintf("%q %q", call.Domain, d.Entries)
		if sent.rule != nil {
			sent.name = call.Domain + ": " + sent.rule.String()
		}
		all = append(all, sent)
	}
	return all
}

func readCalls(path string) (all [][]byte, err error) {
	files, err := textfile.Read(path)
	for _, f := range files {
		for i, line := range bytes.Split(f.Text, []byte("\n")) {
			line = bytes.TrimSpace(line)
			if json.Valid(line) {
				all = append(all, line)
			} else if len(line) > 0 {
				return nil, fmt.Errorf("%s: line %d is not JSON: write one call on each line", f.Path, i+1)
			}
		}
	}
	if err == nil && len(all) == 0 {
		err = fmt.Errorf("%s is empty: write one call on each line", path)
	}
	return all, err
}
