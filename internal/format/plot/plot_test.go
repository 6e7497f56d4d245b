package plot

import (
	"regexp"
	"strings"
	"testing"
)

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := Files.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The page of a replay includes the files without escaping them, and may load no others.
func TestTheFilesCanBeInlined(t *testing.T) {
	forbidden := regexp.MustCompile(`(?i)</script|</style|<!--|@import`)
	for _, name := range []string{"base.css", "plot.css", "plot.js"} {
		if found := forbidden.FindString(read(t, name)); found != "" {
			t.Errorf("%s contains %q", name, found)
		}
	}
}

func TestEachCSSVariableWithoutAFallbackIsDefined(t *testing.T) {
	style := read(t, "base.css") + read(t, "plot.css")
	uses := regexp.MustCompile(`var\((--[\w-]+)\)`).FindAllStringSubmatch(style, -1)
	if len(uses) == 0 {
		t.Fatal("the style uses no variables")
	}
	for _, use := range uses {
		if !strings.Contains(style, use[1]+":") {
			t.Errorf("%s is not defined", use[1])
		}
	}
}
