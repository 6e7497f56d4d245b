package source_test

import (
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source"
)

// standalone returns the source of an enforcer that reads a folder.
func standalone(t testing.TB, dir string) *source.Files {
	t.Helper()
	f := newFiles(t, dir, nil)
	f.Standalone = true
	return f
}

// team returns a policy with expressions of its own.
func team(number, requests int) string {
	return fmt.Sprintf(`apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: p%d, namespace: shop}
spec:
  limits:
  - name: rate
    when: ["request.path.startsWith('/v%[1]d/')"]
    key: ["request.headers['x-customer']"]
    rate: {requests: %d, per: 1s}
`, number, requests)
}

// exported gives a policy the fields that it has in a cluster. An edit of its file changes neither.
func exported(text string) string {
	name, _, _ := strings.Cut(text[strings.Index(text, "{name: ")+len("{name: "):], ",")
	return strings.Replace(text, "metadata: {", "metadata: {uid: uid-"+name+", generation: 3, ", 1)
}

func asDocuments(objects []string) string { return strings.Join(objects, "---\n") }

func asList(objects []string) string {
	var text strings.Builder
	text.WriteString("apiVersion: v1\nitems:\n")
	for _, o := range objects {
		text.WriteString("- " + strings.ReplaceAll(strings.TrimSpace(o), "\n", "\n  ") + "\n")
	}
	text.WriteString("kind: List\n")
	return text.String()
}

func teams(n int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = team(i, 10)
	}
	return all
}

// The number of allocations stands for the CPU time, because it does not depend on the machine.
func TestAnEditCostsAFractionOfTheFirstLoad(t *testing.T) {
	for name, layout := range map[string]func([]string) string{"documents": asDocuments, "List": asList} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			f := standalone(t, dir)
			load := func(text string, valid bool) (allocations uint64) {
				t.Helper()
				write(t, dir, map[string]string{"all.yaml": text})
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				_, err := f.Load(t.Context())
				runtime.ReadMemStats(&after)
				if (err == nil) != valid {
					t.Fatalf("the load has the error %v", err)
				}
				return after.Mallocs - before.Mallocs
			}
			all := teams(100)
			first := load(layout(all), true)
			for _, step := range []struct {
				name, policy string
				valid        bool
			}{
				{"no change", team(50, 10), true},
				{"an edit", team(50, 11), true},
				{"an invalid policy", team(50, -1), false},
				{"its repair", team(50, 12), true},
				{"a syntax error", "a: [\n", false},
				{"another one", "b: [\n", false},
				{"their repair", team(50, 13), true},
				{"an invalid expression", strings.Replace(team(50, 13), "startsWith", "begins", 1), false},
				{"its repair", team(50, 14), true},
			} {
				all[50] = step.policy
				if got := load(layout(all), step.valid); got > first/5 {
					t.Errorf("%s has %d allocations, and the first load had %d", step.name, got, first)
				}
			}
		})
	}
}

// outcome is all that a load tells its caller.
type outcome struct {
	Digest, Err       string
	Warnings, LeftOut []string
}

func outcomeOf(t testing.TB, f *source.Files) (outcome, *policy.Document) {
	document, err := f.Load(t.Context())
	if err != nil {
		return outcome{Err: err.Error(), LeftOut: f.LeftOut()}, nil
	}
	return outcome{Digest: document.Digest(), Warnings: f.Warnings(), LeftOut: f.LeftOut()}, document
}

// drawObject returns an object that is often valid, and seldom new.
func drawObject(t *rapid.T) string {
	number := rapid.IntRange(0, 30).Draw(t, "policy")
	valid := team(number, rapid.IntRange(1, 2).Draw(t, "requests"))
	with := func(old, text string) string { return strings.Replace(valid, old, text, 1) }
	if rapid.IntRange(0, 5).Draw(t, "invalid") == 5 {
		return rapid.SampledFrom([]string{
			with("per: 1s", "per: 1"),
			with("name: rate", "nam: rate"),
			with("startsWith", "begins"),
			with("requests: ", "requests: 01"),
			with("requests: 1", "requests: 001"),
			with("spec:", "spec: ["),
			with("spec:", "spec:\n  domain: bank.web") + "---\n" + strings.Replace(valid, "shop", "bank", 1),
			"text\n",
		}).Draw(t, "mistake")
	}
	return rapid.SampledFrom([]string{
		valid,
		exported(valid),
		with(", namespace: shop", ""),
		with("namespace: shop", "namespace: default"),
		with("{requests", "&rate {requests") + "  - {name: same, rate: *rate}\n",
		with("startsWith('/v", "matches('(a{1,30}){1,30}/v"),
		"apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n",
		"apiVersion: sluice.dev/v1alpha1\nkind: EnforcerPool\nmetadata: {name: default}\n",
	}).Draw(t, "object")
}

func TestAReloadEqualsAFirstLoad(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir := t.TempDir()
		f := standalone(t, dir)
		objects := rapid.SliceOfN(rapid.Custom(drawObject), 5, 5).Draw(rt, "objects")
		for range 6 {
			objects[rapid.IntRange(0, len(objects)-1).Draw(rt, "edited")] = drawObject(rt)
			order := rapid.Permutation(objects).Draw(rt, "order")
			if rapid.Bool().Draw(rt, "moved") {
				objects = order
			}
			layout := rapid.SampledFrom([]func([]string) string{asDocuments, asList}).Draw(rt, "layout")
			write(t, dir, map[string]string{"a.yaml": asList(objects[:2]), "b.yaml": layout(objects[2:])})
			got, _ := outcomeOf(t, f)
			want, _ := outcomeOf(t, standalone(t, dir))
			if diff := cmp.Diff(want, got); diff != "" {
				rt.Fatalf("(-first load +reload):\n%s", diff)
			}
		}
	})
}

func TestAnEditCountsAlthoughTheGenerationStays(t *testing.T) {
	dir := t.TempDir()
	f := standalone(t, dir)
	for _, requests := range []int{1, 2} {
		write(t, dir, map[string]string{"a.yaml": exported(team(0, requests))})
		_, document := outcomeOf(t, f)
		if got, want := summary(document), fmt.Sprint("shop/p0 generation 3 domain shop.p0: ", requests); !slices.Equal(got, []string{want}) {
			t.Errorf("the document has %q, want %q", got, want)
		}
	}
}

func TestADocumentSharesNoMemoryWithTheCache(t *testing.T) {
	const path = "../../config/cookbook"
	f := standalone(t, path)
	want, document := outcomeOf(t, f)
	if document == nil {
		t.Fatal(want.Err)
	}
	overwrite(reflect.ValueOf(document.Policies))
	if got, _ := outcomeOf(t, f); !cmp.Equal(got, want) {
		t.Errorf("a change of the first document has changed the next (-first +next):\n%s", cmp.Diff(want, got))
	}
}

// overwrite sets everything that a value can reach to zero.
func overwrite(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		overwrite(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			overwrite(v.Index(i))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			overwrite(field)
		}
	default:
		if v.CanSet() {
			v.SetZero()
		}
	}
}

func TestTheCacheKeepsOnlyTheCurrentFilesAndTheLastGoodOnes(t *testing.T) {
	dir := t.TempDir()
	f := standalone(t, dir)
	expect := func(objects []string, want int) {
		t.Helper()
		write(t, dir, map[string]string{"a.yaml": asDocuments(objects)})
		outcomeOf(t, f)
		if documents, policies := f.Cached(); documents != want || policies != want {
			t.Errorf("the cache has %d documents and %d policies, want %d", documents, policies, want)
		}
	}
	expect(teams(10), 10)
	for requests := 1; requests < 5; requests++ {
		expect([]string{team(0, requests), team(1, requests)}, 2)
	}
	for requests := 5; requests < 9; requests++ {
		expect([]string{team(0, requests), "a: ["}, 2+1)
	}
	expect(teams(1), 1)
}
