package shipped

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source/files"
)

const root = "../../../../"

var (
	yamlBlock     = regexp.MustCompile("(?ms)^```yaml[^\n]*\n(.*?)^```")
	hasQuota      = regexp.MustCompile(`\b(rate|inFlight):`)
	singleAddress = regexp.MustCompile(`source\.address($|[^.])`)
)

// policiesOf compiles the examples of a page that are a policy, or a list of limits.
func policiesOf(t *testing.T, page string) (all []*policy.Snapshot) {
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range yamlBlock.FindAllStringSubmatch(string(text), -1) {
		example := strings.TrimPrefix(block[1], "limits:\n")
		if strings.HasPrefix(example, "- name:") || strings.HasPrefix(example, "- {name:") {
			const head = "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: example}\nspec:\n  limits:\n  "
			example = head + strings.ReplaceAll(example, "\n", "\n  ")
		}
		if !strings.Contains(example, "kind: RateLimitPolicy") || !hasQuota.MatchString(example) {
			continue
		}
		snapshot, err := files.Parse(t.Context(), page, []byte(example))
		if err != nil {
			t.Error(err)
			continue
		}
		all = append(all, snapshot)
	}
	return all
}

func TestTheGuidesShowSoundPolicies(t *testing.T) {
	examples := 0
	for _, pattern := range []string{"README.md", "docs/*.md", "docs/*/*.md"} {
		pages, _ := filepath.Glob(root + pattern)
		for _, page := range pages {
			for _, snapshot := range policiesOf(t, page) {
				examples++
				checkExample(t, page, snapshot)
			}
		}
	}
	if examples < 10 {
		t.Errorf("found only %d examples", examples)
	}
}

func checkExample(t *testing.T, page string, snapshot *policy.Snapshot) {
	for _, warning := range snapshot.Warnings() {
		t.Errorf("%s: %s", page, warning)
	}
	for _, p := range snapshot.Document.Policies {
		for _, l := range p.Limits {
			if singleAddress.MatchString(strings.Join(l.Key, " ")) {
				t.Errorf("%s: the limit %s counts single IPv6 addresses: write source.address.network(64)", page, l.Name)
			}
		}
	}
}
