package shipped

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// The recipe has a test file, which then also covers the guide's copy.
func TestTheGuideShowsTheRecipeForModelRoutes(t *testing.T) {
	recipe, err := os.ReadFile(root + "config/cookbook/model-routes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	guide, err := os.ReadFile(root + "docs/models.md")
	if err != nil {
		t.Fatal(err)
	}
	_, limits, _ := strings.Cut(string(recipe), "  limits:\n  ")
	want := strings.ReplaceAll(limits, "\n  ", "\n")
	if !slices.ContainsFunc(yamlBlock.FindAllStringSubmatch(string(guide), -1), func(block []string) bool { return block[1] == want }) {
		t.Errorf("docs/models.md lacks this example:\n%s", want)
	}
}
