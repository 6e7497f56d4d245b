package plugin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/sluice-dev/sluice/internal/ratelimit"
	"github.com/sluice-dev/sluice/internal/textfile"
)

const (
	// maxCalls is the highest Count of Compare, which keeps all calls in memory.
	maxCalls = 1_000_000

	// callsOfAClient is the number of generated calls after which other clients follow.
	callsOfAClient = 500
)

// calls returns the calls of a comparison in JSON.
func (c Compare) calls() ([][]byte, error) {
	switch {
	case (c.Config == "") == (c.Calls == ""):
		return nil, errors.New("the calls need one source: add -f with the files of envoyproxy/ratelimit, or --calls FILE")
	case c.Calls != "":
		return readCalls(c.Calls)
	case c.Count < 1 || c.Count > maxCalls:
		return nil, fmt.Errorf("--count %d: write a number from 1 to %d", c.Count, maxCalls)
	}
	configs, problems := (&ratelimit.Files{Path: c.Config}).Load()
	tree, err := ratelimit.Build(configs)
	if err := errors.Join(problems, err); err != nil || len(tree.Rules) == 0 {
		return nil, errors.Join(fmt.Errorf("-f %s is no valid configuration with a limit", c.Config), err)
	}
	byDomain, all, run := map[string][]*ratelimit.Rule{}, make([][]byte, c.Count), rand.Uint32()
	for _, r := range tree.Rules {
		byDomain[r.Domain] = append(byDomain[r.Domain], r)
	}
	for i := range all {
		rule, client := anyOf(tree.Rules), fmt.Sprintf("compare-%x-%d", run, i/callsOfAClient)
		descriptors := []any{descriptorFor(rule, client)}
		for rand.N(3) == 0 {
			descriptors = append(descriptors, descriptorFor(anyOf(byDomain[rule.Domain]), client))
		}
		all[i], _ = json.Marshal(map[string]any{"domain": rule.Domain, "descriptors": descriptors}) // texts and numbers only
	}
	return all, nil
}

func anyOf[T any](all []T) T { return all[rand.N(len(all))] }

// descriptorFor returns a descriptor that matches a rule. Some nearly match it, or have another cost.
func descriptorFor(r *ratelimit.Rule, client string) map[string]any {
	var entries []map[string]string
	for _, n := range r.Path {
		value := n.Value
		if n.IsPattern() || value == "" {
			value = strings.ReplaceAll(cmp.Or(value, "*"), "*", client+anyOf([]string{"a", "b"}))
		}
		entries = append(entries, map[string]string{"key": n.Key, "value": value})
	}
	out := map[string]any{}
	switch rand.N(20) {
	case 0:
		anyOf(entries)["value"] = client
	case 1:
		entries = entries[:1+rand.N(len(entries))]
	case 2:
		out["hitsAddend"] = rand.N(2 + r.RequestsPerUnit/4)
	}
	out["entries"] = entries
	return out
}

func readCalls(path string) (all [][]byte, err error) {
	files, err := textfile.Read(path)
	for _, f := range files {
		for i, line := range bytes.Split(f.Text, []byte("\n")) {
			if line = bytes.TrimSpace(line); json.Valid(line) {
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
