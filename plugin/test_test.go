package plugin_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/plugin"
)

// runTests returns the output of the command, followed by its error.
func runTests(t *testing.T, c plugin.Test) (out string, passed bool) {
	t.Helper()
	var b strings.Builder
	err := plugin.Run(t.Context(), plugin.Options{Out: &b, Err: &b}, c)
	if err != nil {
		b.WriteString(err.Error())
	}
	return b.String(), err == nil
}

func textOfFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// inFolderWith changes to a new folder with some files, and with the policies kinds.yaml and failed-logins.yaml.
func inFolderWith(t *testing.T, files map[string]string) {
	t.Helper()
	files["kinds.yaml"] = textOfFile(t, "testdata/test/kinds.yaml")
	files["failed-logins.yaml"] = textOfFile(t, "../config/cookbook/failed-logins.yaml")
	t.Chdir(t.TempDir())
	for path, text := range files {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

var currentFolder = plugin.Test{Paths: []string{"."}}

func TestTheLoginRecipeOfTheGuide(t *testing.T) {
	const head = "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: guide}\nspec:\n  limits:"
	limits := regexp.MustCompile("\n- name: logins\n[^`]*username[^`]*").FindString(textOfFile(t, "../docs/policies.md"))
	inFolderWith(t, map[string]string{
		"guide.yaml":      head + strings.ReplaceAll(limits, "\n", "\n  "),
		"guide_test.yaml": textOfFile(t, "testdata/logins.yaml"),
	})
	if out, passed := runTests(t, currentFolder); !passed {
		t.Error(out)
	}
}

func TestEachRecipeIsListedAndPassesItsTests(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	page := textOfFile(t, "../docs/cookbook.md")
	recipes, err := filepath.Glob("../config/cookbook/*.yaml")
	if err != nil || len(recipes) == 0 {
		t.Fatalf("found %d recipes, %v", len(recipes), err)
	}
	for _, recipe := range recipes {
		name := filepath.Base(recipe)
		if !strings.Contains(page, "config/cookbook/"+name) {
			t.Errorf("docs/cookbook.md does not list %s", name)
		}
		if test := "../config/cookbook/tests/" + strings.TrimSuffix(name, ".yaml") + "_test.yaml"; !strings.Contains(textOfFile(t, test), "../"+name) {
			t.Errorf("%s does not test %s", test, name)
		}
	}
	if out, passed := runTests(t, plugin.Test{Paths: []string{"../config/cookbook"}, Strict: true}); !passed {
		t.Error(out)
	}
}

func TestEveryKindOfLimitCanBeTested(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	if out, passed := runTests(t, plugin.Test{Paths: []string{"testdata/test"}}); !passed || out != "PASS: 10/10\n" {
		t.Error(out)
	}
}

// sixthLogin returns the example of docs/test.md.
func sixthLogin(t *testing.T) string {
	t.Helper()
	_, example, _ := strings.Cut(textOfFile(t, "../docs/test.md"), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	return example
}

func TestTheDocumentedTestPassesHoweverItIsSaved(t *testing.T) {
	example := sixthLogin(t)
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(example)
	if err != nil {
		t.Fatal(err)
	}
	inFolderWith(t, map[string]string{
		"tests/plain_test.yaml": example, "tests/wide_test.yml": wide, "tests/marked_test.yaml": "---\n" + example + "---\n",
		"tests/Windows_Test.YAML": "\ufeff" + strings.ReplaceAll(example, "\n", "\r\n"), ".hidden/a_test.yaml": "not read",
	})
	if out, passed := runTests(t, currentFolder); !passed || out != "PASS: 4/4\n" {
		t.Error(out)
	}
}

func TestAFailureShowsTheRequestTheLimitAndItsCount(t *testing.T) {
	example := sixthLogin(t)
	wrong := strings.NewReplacer("repeat: 5", "repeat: 7", "the sixth login gets 429", `"seven \e[2J"`, "/login}", "/login, claims: {sub: a}}")
	inFolderWith(t, map[string]string{"t/a_test.yaml": example, "t/b_test.yaml": wrong.Replace(example)})
	want := filepath.FromSlash("FAIL t/b_test.yaml") + `:5: seven \x1b[2J
  request 6 of 7, at 2029-01-01T00:00:00Z
  sent:     POST example.com/login from 192.0.2.1, rule login of HTTPRoute shop/api, claims {"sub":"a"}
  expected: {status: 401}
  got:      {outcome: denied, status: 429, limit: shop/failed-logins/failures, retryAfter: 11m0s}
  limit:    shop/failed-logins/failures: 5 of 5 used, 0 remaining
PASS: 1/2
FAIL: 1/2
not all tests passed`
	if out, passed := runTests(t, currentFolder); passed || out != want {
		t.Errorf("got\n%s\nwant\n%s", out, want)
	}
	selected := plugin.Test{Paths: []string{"t", "t/a_test.yaml"}, Run: regexp.MustCompile("sixth"), Verbose: true}
	if out, passed := runTests(t, selected); !passed || !strings.HasSuffix(out, "a_test.yaml:3: the sixth login gets 429\nPASS: 1/1\n") {
		t.Errorf("with --run and -v: %s", out)
	}
	var out strings.Builder
	var result struct{ Tests []struct{ Result string } }
	err := plugin.Run(t.Context(), plugin.Options{Out: &out, Output: "json"}, currentFolder)
	if err == nil || json.Unmarshal([]byte(out.String()), &result) != nil || len(result.Tests) != 2 || result.Tests[1].Result != "FAIL" {
		t.Errorf("with -o json: %s, %v", out.String(), err)
	}
}

func TestAWrongTestDoesNotPass(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	const paced, shadow = "request: {domain: kinds, path: /paced}, ", "request: {domain: kinds, path: /shadow}, "
	const drained = paced + "expect: {status: 200}}, {"
	const ok = ", expect: {status: 200}"
	cases := map[string]string{ // a part of the output, by the fields of the steps
		paced + "expect: {status: 429}":                                      "got:      {outcome: admitted, status: 200}",
		paced + "expect: {outcome: not_limited}":                             "FAIL",
		paced + "expect: {limit: paced}":                                     "FAIL",
		paced + "expect: {emptyKey: true}":                                   "FAIL",
		paced + "expect: {waited: 1s}":                                       "FAIL",
		paced + "expect: {remaining: {paced: 1}}":                            "1 of 1 used, 0 remaining",
		paced + "expect: {remaining: {queue: 0}}":                            "FAIL",
		drained + "expect: {limit: queue}":                                   "did not wait, because it has no maxWait",
		drained + "expect: {retryAfter: 1s}":                                 "retryAfter: 2s",
		drained + "response: {status: 429}, expect: {status: 429}":           "outcome: denied",
		shadow + "expect: {wouldDeny: shadow}":                               "FAIL",
		shadow + "repeat: 2, expect: {wouldDeny: []}":                        "wouldDeny: [shop/kinds/shadow]",
		"request: {domain: kinds, path: /typo}, expect: {outcome: admitted}": "no limit applied; kubectl sluice explain",

		"request: {domain: kinds, path: /typo}" + ok:                    "a_test.yaml:2: test: no limit applied to any request",
		"request: {domain: typo}" + ok:                                  "a_test.yaml:3: request: no policy applies to domain typo: write target: httproute/models or domain: kinds",
		"request: {target: httproute/typo}" + ok:                        "no policy applies to HTTPRoute shop/typo",
		"request: {target: httproute/models, namespace: x}" + ok:        "no policy applies to HTTPRoute x/models",
		"request: {target: httproute/models, gateway: a/b/c}" + ok:      "request: gateway a/b/c: write NAMESPACE/NAME",
		"request: {target: httproute/models, domain: kinds}" + ok:       "both select policies",
		"request: {target: httproute/models, descriptors: {a: b}}" + ok: "no Gateway sends descriptors",
		"request: {target: httproute/models, claims: {sub: a}}" + ok:    `add iss: "login" to claims`,
		"request: {domain: kinds, namespace: shop}" + ok:                "belong to a target",
		"request: {domain: plans}" + ok:                                 "add tables: {customers: FILE}",
		"request: {}" + ok:                                              "the policies apply to different requests",
		`request: {domain: "\e[2J"}` + ok:                               `domain \x1b[2J`,
		paced + "expect: {limit: typo}":                                 `a_test.yaml:3: limit: the request's policies have no limit "typo": write one of exact-paced, fair`,
		paced + "expect: {remaining: {local: 1}}":                       "write one of shop/kinds/local, shop/more/local",
		shadow + "expect: {limit: shadow}":                              "write wouldDeny instead",
		paced + "expect: {wouldDeny: paced}":                            "write limit instead",

		"request: {domain: kinds, path: /many}, repeat: 500, response: {after: 1h}" + ok + "}, {after: 1h" + ok: "takes too long to simulate",
	}
	inFolderWith(t, map[string]string{})
	for steps, want := range cases {
		text := "policies: kinds.yaml\ntests: [{name: a, steps: [\n  {" + steps + "}]}]"
		if err := os.WriteFile("a_test.yaml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, passed := runTests(t, currentFolder); passed || !strings.Contains(out, want) {
			t.Errorf("%s: want a failure with %q, got\n%s", steps, want, out)
		}
	}
}

func TestAStepThatMayPassByAccidentGetsAWarning(t *testing.T) {
	const policy = `{apiVersion: sluice.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: web, namespace: shop}, spec: {domain: web, limits: [
  {name: login, when: ["request.path == '/login'"], key: [source.address, "request.headers['x-user']"], rate: {requests: 5, per: 1m}},
  {name: hash, when: ["request.path == '/hash'"], key: ["sha256(request.headers['x-user'])"], rate: {requests: 5, per: 1m}},
  {name: body, when: ["request.path == '/body'"], key: ["request.json['user']", "request.headers['content-type']"], rate: {requests: 5, per: 1m}},
  {name: proxy, when: ["request.path == '/proxy'"], key: ["request.headers['host']", "request.headers['x-forwarded-for']"], rate: {requests: 5, per: 1m}}]}}`
	inFolderWith(t, map[string]string{"web.yaml": policy})
	for step, want := range map[string]string{
		"request: {source: 10.1.2.3}, expect: {status: 200}":                  "a_test.yaml:3: step: no limit applies to GET example.com/ from 10.1.2.3",
		"request: {source: 10.1.2.3}, expect: {outcome: not_limited}":         "",
		"request: {path: /login, headers: {x-usr: a}}, expect: {status: 200}": "request.headers['x-user'] is empty in the key of shop/web/login",
		"request: {path: /hash}, expect: {status: 200}":                       "request.headers['x-user'] is empty",
		"request: {path: /hash, headers: {x-user: a}}, expect: {status: 200}": "",
		"request: {path: /login}, expect: {emptyKey: true}":                   "",
		"request: {path: /body, json: {usr: a}}, expect: {status: 200}":       "request.json['user'] is empty",
		"request: {path: /body, json: {user: a}}, expect: {emptyKey: false}":  "",
	} {
		text := "policies: web.yaml\ntests: [{name: a, steps: [{request: {path: /proxy}, expect: {status: 200}},\n  {" + step + "}]}]"
		if err := os.WriteFile("a_test.yaml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, strict := range []bool{false, true} {
			out, passed := runTests(t, plugin.Test{Paths: []string{"."}, Strict: strict})
			if passed != (want == "" || !strict) || !strings.Contains(out, want) {
				t.Errorf("%s, strict %t: want the warning %q, got\n%s", step, strict, want, out)
			}
		}
	}
}

func TestTestsThatCannotBeFoundOrLoadedAreErrors(t *testing.T) {
	example := sixthLogin(t)
	inFolderWith(t, map[string]string{
		"good/a_test.yaml": example, "empty/README": "", "misnamed/a_test.yaml": example, "misnamed/b-test.yaml": example,
		"beside/a_test.yaml":  strings.Replace(example, "../failed-logins.yaml", ".", 1),
		"missing/a_test.yaml": strings.Replace(example, "failed-logins", "typo", 1),
		"table/a_test.yaml":   "tables: {typo: a.csv}\n" + example,
	})
	for want, c := range map[string]plugin.Test{
		"name a test file":             {},
		"typo":                         {Paths: []string{"good", "typo"}},
		"empty has no tests":           {Paths: []string{"good", "empty"}},
		`--run "typo" matches no test`: {Paths: []string{"good"}, Run: regexp.MustCompile("typo")},
		"b-test.yaml has tests that would not run":          {Paths: []string{"misnamed"}},
		"move the test to a subfolder":                      {Paths: []string{"beside"}},
		"PASS: 1/2\nERROR: 1/2":                             {Paths: []string{"good", "missing"}},
		"a_test.yaml:1: tables: typo: no policy reads this": {Paths: []string{"table"}},
	} {
		if out, passed := runTests(t, c); passed || !strings.Contains(out, want) {
			t.Errorf("%v: want a failure with %q, got\n%s", c.Paths, want, out)
		}
	}
}
