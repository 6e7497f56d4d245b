package ratelimit_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/format/ratelimit"
)

const twoADay = "domain: shop\ndescriptors:\n- key: user\n  rate_limit:\n    unit: day\n    requests_per_unit: 2\n"

// limitOf returns the limit of a descriptor such as "user=a,plan=gold", or "none".
func limitOf(tree *ratelimit.Tree, descriptor string) string {
	var entries []ratelimit.Entry
	for entry := range strings.SplitSeq(descriptor, ",") {
		key, value, _ := strings.Cut(entry, "=")
		entries = append(entries, ratelimit.Entry{Key: key, Value: value})
	}
	if domain := tree.Domains["shop"]; domain != nil {
		if r := domain.Match(entries); r != nil {
			return fmt.Sprintf("%d/%s%s", r.RequestsPerUnit, r.Unit, map[bool]string{true: " shadow"}[r.Shadow])
		}
	}
	return "none"
}

func parse(t *testing.T, text string) []ratelimit.Config {
	t.Helper()
	c, _, err := ratelimit.Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return []ratelimit.Config{c}
}

func nested(depth int) string {
	return "domain: shop\ndescriptors: " + strings.Repeat("[{key: a, descriptors: ", depth) + "[]" + strings.Repeat("}]", depth)
}

func TestFilesThatRatelimitAccepts(t *testing.T) {
	for name, c := range map[string]struct{ text, limit, warning string }{
		"metadata":                 {twoADay + "  metadata: {team: web, 1: [a, {b: c}]}\n", "2/DAY", ""},
		"a field at another level": {twoADay + "    shadow_mode: true\n", "2/DAY", "line 7: shadow_mode has no effect at this level"},
		"a name beside the domain": {twoADay + "name: shop\n", "2/DAY", "line 7: name has no effect"},
		"a field twice":            {twoADay + "    unit: hour\n", "2/HOUR", "line 7: unit is written twice"},
		"a key of metadata twice":  {twoADay + "  metadata: {a: 1, a: 2}\n", "2/DAY", `"a" is written twice`},
		"a boolean of YAML 1.1":    {twoADay + "  shadow_mode: yes\n", "2/DAY shadow", ""},
		"a second document":        {twoADay + "---\n" + strings.Replace(twoADay, "user", "user\n  value: a", 1), "2/DAY", "only the first YAML document"},
		"empty documents":          {"# limits\n---\n" + twoADay + "---\n", "2/DAY", ""},
		"CR at the ends of lines":  {strings.ReplaceAll(twoADay, "\n", "\r"), "2/DAY", ""},
		"JSON":                     {`{"domain": "shop", "descriptors": [{"key": "user", "rate_limit": {"unit": "day", "requests_per_unit": 2}}]}`, "2/DAY", ""},
		"the deepest nesting":      {nested(ratelimit.MaxDepth), "none", ""},
	} {
		config, warnings, parseErr := ratelimit.Parse([]byte(c.text))
		tree, err := ratelimit.Build([]ratelimit.Config{config})
		if got := limitOf(tree, "user=a"); got != c.limit || parseErr != nil || err != nil {
			t.Errorf("%s: the limit is %s (%v, %v), want %s", name, got, parseErr, err, c.limit)
		}
		if got := strings.Join(warnings, "\n"); !strings.Contains(got, c.warning) || c.warning == "" && got != "" {
			t.Errorf("%s: the warnings are %q, want %q", name, got, c.warning)
		}
	}
}

func TestFilesWithMistakes(t *testing.T) {
	for text, want := range map[string]string{
		twoADay + "  shadow: true\n":          "line 7: field shadow not found",
		twoADay + "  metadata: web\n":         "line 7: cannot unmarshal",
		twoADay + "- value: a\n":              `the value "a" has no key`,
		"PK\x03\x04\x14\x00":                  "this is not a file of rules",
		"# the file is being written":         "no domain",
		nested(ratelimit.MaxDepth + 1):        "more than 64 levels",
		nested(2000):                          "more than 64 levels",
		twoADay + "\tshadow_mode: true\n":     "line 7: found a tab character",
		"descriptors: &a [{descriptors: *a}]": "contains itself",
	} {
		if _, _, err := ratelimit.Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.150q: %v, want %q", text, err, want)
		}
	}
}

func TestPatterns(t *testing.T) {
	text := "domain: shop\ndescriptors:\n"
	for i, node := range []string{`key: path, value: "/a/*/b"`, `key: path, value: "ab*ba"`, `key: path, value: "*x*y*"`, `key: path, value: /a/1/b`, `key: path`, `key: "u*"`} {
		text += fmt.Sprintf("- {%s, rate_limit: {unit: day, requests_per_unit: %d}}\n", node, i)
	}
	tree, _ := ratelimit.Build(parse(t, text))
	for descriptor, want := range map[string]string{
		"path=/a/2/b": "0/DAY", "path=/a//b": "0/DAY", "path=/a/xy/b": "0/DAY", "path=/a/b": "4/DAY", "path=/a/2/b/": "4/DAY",
		"path=abba": "1/DAY", "path=aba": "4/DAY", "path=1x2y3": "2/DAY", "path=yx": "4/DAY", "path=/a/1/b": "3/DAY",
		"user=a": "5/DAY", "other=u": "none",
	} {
		if got := limitOf(tree, descriptor); got != want {
			t.Errorf("%s has the limit %s, want %s", descriptor, got, want)
		}
	}
}

func TestAnUnusableLimitKeepsTheLastGoodOne(t *testing.T) {
	tree, _ := ratelimit.Build(parse(t, twoADay))
	for _, unit := range []string{"days", "weeks"} {
		var err error
		tree, err = tree.Next(parse(t, strings.Replace(twoADay, "day", unit, 1)+"- {key: ip, rate_limit: {unit: hour, requests_per_unit: 5}}"))
		if got := limitOf(tree, "user=a") + " " + limitOf(tree, "ip=a"); got != "2/DAY 5/HOUR" || err == nil {
			t.Errorf("with the unit %s the limits are %s (%v)", unit, got, err)
		}
	}
}

func TestFilesKeepTheirLastGoodContent(t *testing.T) {
	dir := t.TempDir()
	files := ratelimit.Files{Path: filepath.Join(dir, "config"), Siblings: true}
	for _, step := range []struct {
		file, text string
		wrong      bool
	}{
		{"config.yaml", twoADay, false},
		{"configuration.txt", "no rules", false},
		{"config.yaml", "", true},
		{"config.yaml", twoADay + " oops: [", true},
	} {
		if err := os.WriteFile(filepath.Join(dir, step.file), []byte(step.text), 0o600); err != nil {
			t.Fatal(err)
		}
		configs, err := files.Load()
		if tree, _ := ratelimit.Build(configs); limitOf(tree, "user=a") != "2/DAY" || (err != nil) != step.wrong {
			t.Errorf("after %+v the limit is %s (%v)", step, limitOf(tree, "user=a"), err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(twoADay + "  value: a*b\n  name: c\n  metadata: {a: [{1: b}]}\n  descriptors: [{key: '*', rate_limit: {unlimited: true}}]\n---\na")
	f.Fuzz(func(t *testing.T, text string) {
		config, _, err := ratelimit.Parse([]byte(text))
		if err != nil {
			return
		}
		tree, _ := ratelimit.Build([]ratelimit.Config{config})
		for _, r := range tree.Rules {
			if n := r.Path[len(r.Path)-1]; n.Rule != r || !r.Unlimited && ratelimit.Per(r.Unit) == 0 {
				t.Errorf("the rule %s is unusable", r)
			}
		}
	})
}
