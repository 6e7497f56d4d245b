package importer_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/plugin/internal/importer"
)

// importedRules are the policies for the domain shop, and the notes of their import.
type importedRules struct {
	domain *policy.Domain
	notes  string
}

func importRules(t rapid.TB, texts ...string) importedRules {
	t.Helper()
	var files []textfile.File
	for i, text := range texts {
		files = append(files, textfile.File{Path: fmt.Sprint("file", i), Text: []byte(text)})
	}
	r := importer.Result{Namespace: "shop"}
	if err := r.AddFiles(files); err != nil {
		t.Fatal(err)
	}
	r.Finish()
	var policies []policy.Policy
	for _, p := range r.Policies {
		policies = append(policies, assemble.Policy(&p, nil))
	}
	snapshot, err := policy.Compile(policy.New("pool", policies))
	if err != nil {
		t.Fatal(err)
	}
	return importedRules{snapshot.Domain("shop"), fmt.Sprint(r.Notes)}
}

// limitsOf returns the numbers of the limits that apply to entries. A limit that always denies has 0.
func (r importedRules) limitsOf(entries []ratelimit.Entry) string {
	if r.domain == nil {
		return "[]"
	}
	var numbers []string
	charges, failed := new(match.Matcher).Match(r.domain, match.Seed{}, &request.Request{Cost: 1, Descriptors: []request.Descriptor{{Entries: entries}}}, nil)
	for _, c := range charges {
		switch {
		case failed > 0:
			numbers = append(numbers, "failed")
		case c.Deny:
			numbers = append(numbers, "0")
		case c.Quota.Shadow:
			numbers = append(numbers, "shadow")
		default:
			numbers = append(numbers, fmt.Sprint(int64(c.Quota.Requests)))
		}
	}
	return fmt.Sprint(numbers)
}

func entriesOf(descriptor string) (all []ratelimit.Entry) {
	for entry := range strings.SplitSeq(descriptor, ",") {
		key, value, _ := strings.Cut(entry, "=")
		all = append(all, ratelimit.Entry{Key: key, Value: value})
	}
	return all
}

func perDay(n int) string { return fmt.Sprintf("rate_limit: {unit: day, requests_per_unit: %d}", n) }

func shopRules(descriptors ...string) string {
	return "domain: shop\ndescriptors:\n- {" + strings.Join(descriptors, "}\n- {") + "}\n"
}

// tenantRules returns a default of 2 for users, and many named ones without a limit.
func tenantRules(n int) string {
	descriptors := []string{"key: user, " + perDay(2)}
	for i := range n {
		descriptors = append(descriptors, fmt.Sprintf("key: user, value: tenant-%04d", i))
	}
	return shopRules(descriptors...)
}

func TestRulesOfRatelimit(t *testing.T) {
	const inJSON = `{"domain": "shop", "descriptors": [{"key": "user", "rate_limit": {"unit": "day", "requests_per_unit": 2}}]}`
	quoted, _ := json.Marshal(inJSON)
	user := "key: user, " + perDay(2)
	gold := "key: plan, value: gold, " + perDay(100)
	long := strings.Repeat("x", 600)
	for name, c := range map[string]struct {
		files  []string
		limits string // descriptors, each with the limits that apply
		note   string
	}{
		"a longer rule":         {[]string{shopRules(user + ", descriptors: [{" + gold + "}]")}, "user=a [2] user=a,plan=gold [100] user=a,plan=free []", ""},
		"keys that no rule has": {[]string{shopRules(user)}, "user=a [2] user=a,path=b [] path=b,user=a [] user=a,user=b []", ""},
		"very long keys": {
			[]string{shopRules("key: a" + long + ", descriptors: [{key: b" + long + ", " + perDay(2) + "}]")},
			fmt.Sprintf("a%[1]s=1,b%[1]s=2 [2] b%[1]s=2,a%[1]s=1 [] a%[1]s=1,b%[1]s=2,c=3 []", long), "",
		},
		"a key at two levels": {
			[]string{shopRules("key: ip, "+perDay(0), "key: token, descriptors: [{key: ip, "+perDay(100)+"}]")}, "ip=a [0] token=a,ip=a [100]", "",
		},
		"a domain in two files": {[]string{shopRules(user), shopRules("key: user, value: gold, " + perDay(100))}, "user=a [2] user=gold [100]", ""},
		"300 named values":      {[]string{tenantRules(300)}, "user=a [2] user=tenant-0299 []", ""},
		"1500 named values": {
			[]string{tenantRules(1500)}, "user=a [2] user=z [2] user=tenant-0750x [2] user=tenant-0000 [] user=tenant-0528 [] user=tenant-1499 []", "user becomes 3 limits",
		},
		"40 patterns":       {[]string{strings.ReplaceAll(tenantRules(40), "}\n- {key: user, value: tenant-", "}\n- {key: user, value: t*-")}, "user=a [2] user=tx-0039 []", ""},
		"a star inside":     {[]string{shopRules(user, "key: user, value: a.*.b, "+perDay(5))}, "user=a.1.b [5] user=ax1.b [2] user=a.b [2]", ""},
		"a star in a key":   {[]string{shopRules(user, "key: x*, "+perDay(5))}, "user=a [2] xy=a []", "limit x*: a policy cannot have '*' in a key"},
		"metadata":          {[]string{shopRules(user + ", metadata: {a: b}")}, "user=a [2]", "metadata of user"},
		"one quota":         {[]string{shopRules(user + ", quota_mode: true")}, "user=a [2]", ""},
		"two quotas":        {[]string{shopRules(user+", quota_mode: true", gold+", quota_mode: true")}, "user=a [shadow]", "quota_mode of plan_gold"},
		"a second document": {[]string{shopRules(user) + "---\n" + shopRules(gold)}, "plan=gold []", "only the first YAML document"},
		"two orders": {
			[]string{shopRules("key: user, descriptors: [{"+gold+"}]", "key: plan, descriptors: [{"+user+"}]")}, "user=a,plan=gold [100] plan=gold,user=a [2]", "",
		},
		"CR at the ends of lines": {[]string{strings.ReplaceAll(shopRules(user), "\n", "\r")}, "user=a [2]", ""},
		"JSON":                    {[]string{inJSON}, "user=a [2]", ""},
		"JSON in a ConfigMap":     {[]string{"apiVersion: v1\nkind: ConfigMap\ndata:\n  rules.json: " + string(quoted)}, "user=a [2]", ""},
	} {
		r := importRules(t, c.files...)
		for words := strings.Fields(c.limits); len(words) > 0; words = words[2:] {
			if got := r.limitsOf(entriesOf(words[0])); got != words[1] {
				t.Errorf("%s: %s has the limits %s, want %s", name, words[0], got, words[1])
			}
		}
		if !strings.Contains(r.notes, c.note) || c.note == "" && strings.Contains(r.notes, "left out") {
			t.Errorf("%s: the notes are %s, want %q", name, r.notes, c.note)
		}
	}
}

func TestRulesOfRatelimitThatAreTooLarge(t *testing.T) {
	for want, text := range map[string]string{
		"levels deep":   "domain: shop\ndescriptors: " + strings.Repeat("[{key: a, descriptors: ", 2000) + "[]" + strings.Repeat("}]", 2000),
		"at most 20000": "domain: shop\ndescriptors:\n" + strings.Repeat("- key: a\n", 20_001),
		"at most 8 MiB": "descriptors:\n#" + strings.Repeat("x", 8<<20),
	} {
		var r importer.Result
		if err := r.AddFiles([]textfile.File{{Path: "rules.yaml", Text: []byte(text)}}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestExclusionsHaveABound(t *testing.T) {
	var below []string
	for i := range 50 {
		below = append(below, fmt.Sprintf("{key: path, value: p%d, %s}", i, perDay(1)))
	}
	text := shopRules("key: user, value: "+strings.Repeat("x", 1<<20), "key: user, descriptors: ["+strings.Join(below, ", ")+"]", "key: ip, "+perDay(2))
	r := importRules(t, text)
	if got := r.limitsOf(entriesOf("ip=a")); got != "[2]" || !strings.Contains(r.notes, "limit user.path_p49: too many other descriptors") {
		t.Errorf("the plain rule has the limits %s, and the notes end with %s", got, r.notes[max(0, len(r.notes)-500):])
	}
}

// drawDescriptors returns a random tree in YAML. Each rule has its own number.
func drawDescriptors(t *rapid.T, depth int, rules *int) string {
	var all []string
	name := rapid.Custom(func(t *rapid.T) string {
		values := []string{"", "", "x", "xy", "x*", "*y", "x*y", "*"}
		return fmt.Sprintf("key: %s, value: %q", rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "key"), rapid.SampledFrom(values).Draw(t, "value"))
	})
	for _, d := range rapid.SliceOfNDistinct(name, 0, depth, rapid.ID).Draw(t, "names") {
		if rapid.Bool().Draw(t, "limited") {
			*rules++
			d += ", " + perDay(*rules)
		}
		if depth > 1 {
			d += ", descriptors: " + drawDescriptors(t, depth-1, rules)
		}
		all = append(all, "{"+d+"}")
	}
	return "[" + strings.Join(all, ", ") + "]"
}

// A descriptor gets exactly its rule, also if it leaves the tree.
func TestPoliciesSelectLikeTheTree(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := "domain: shop\ndescriptors: " + drawDescriptors(t, 3, new(int))
		r := importRules(t, text)
		config, _, _ := ratelimit.Parse([]byte(text))
		tree, _ := ratelimit.Build([]ratelimit.Config{config})
		check := func(entries []ratelimit.Entry) {
			want := "[]"
			if rule := tree.Domains["shop"].Match(entries); rule != nil {
				want = fmt.Sprintf("[%d]", rule.RequestsPerUnit)
			}
			if got := r.limitsOf(entries); got != want {
				t.Fatalf("%s\n%v has the limits %s, want %s", text, entries, got, want)
			}
		}
		var walk func(parent *ratelimit.Node, before []ratelimit.Entry)
		walk = func(parent *ratelimit.Node, before []ratelimit.Entry) {
			before = slices.Clip(before)
			for _, key := range []string{"a", "unknown"} {
				check(append(before, ratelimit.Entry{Key: key, Value: "x"}))
			}
			for _, n := range parent.Children {
				for _, value := range []string{"x", "xy", "xzy", "zy", "z"} {
					entries := append(before, ratelimit.Entry{Key: n.Key, Value: value}) //nolint:gocritic // before is clipped
					check(entries)
					walk(n, entries)
				}
			}
		}
		walk(tree.Domains["shop"], nil)
	})
}
