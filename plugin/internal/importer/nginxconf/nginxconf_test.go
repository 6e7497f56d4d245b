package nginxconf_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/plugin/internal/importer/nginxconf"
)

// show writes directives on one line, with | between the words of each.
func show(directives []*nginxconf.Directive) string {
	var all []string
	for _, d := range directives {
		text := strings.Join(append([]string{d.Name}, d.Args...), "|")
		if d.Block != nil {
			text += "{" + show(d.Block) + "}"
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

func TestParse(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"a b\r\n\tc; # d;\ne{f;}g{}", "a|b|c e{f} g{}"},
		{`a "b;{ c" 'd\'e' "" f#g h"i;`, `a|b;{ c|d'e||f#g|h"i`},
		{"a ${b}c `d` e} ~\\.(f|g)\\;$;", "a|${b}c|`d`|e}|~\\.(f|g)\\;$"},
		{`if ($a = "b") { c; }`, "if|($a|=|b|){c}"},
		{"a # b;\n c;", "a|c"},
		{"a_by_lua_block { x = \"}\" -- it's }\n y = {'\\'}', #t} } b;", "a_by_lua_block b"},
		{"set_by_lua_block $a { --[[ }\n } ]] return [==[ ]] } ]==] } b;", "set_by_lua_block|$a b"},

		{"a;\nb {\nc;", `f:3: the block of line 2 has no end: add "}"`},
		{"a {\nb\n}", `f:2: this directive has no end: add ";"`},
		{"a;\n}", `f:2: unexpected "}": remove it`},
		{"\na 'b;\n", "f:2: this string has no end: add its closing quote"},
		{"a_by_lua_block { -- }", `f:1: this block of Lua has no end: close its strings, and add "}"`},
		{"\u00a0limit_req zone=a;", "f:1: this line has a no-break space: replace it by a plain space"},
		{"a “b”;", "f:1: this line has typographic quotes: replace them by plain ones"},
		{"```nginx\na;", "f:1: this is a Markdown fence: remove it"},
		{strings.Repeat("a {", 20_000), "f:1: blocks and includes are nested more than 100 levels deep"},
	} {
		directives, err := nginxconf.Parse(textfile.File{Path: "f", Text: []byte(c.text)})
		got := show(directives)
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%.80q: got %s, want %s", c.text, got, c.want)
		}
	}
}

// load returns the roots, or the error.
func load(l nginxconf.Loader, files []textfile.File) string {
	roots, err := l.Load(files)
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, r := range roots {
		all = append(all, show(r.Directives))
	}
	return strings.Join(all, " + ")
}

func TestIncludes(t *testing.T) {
	for _, c := range []struct {
		name  string
		files []string // pairs of path and text
		want  string
	}{
		{"in any order", []string{"b", "x;", "a", "c { include b; } d { include b; }"}, "c{x} d{x}"},
		{"a pattern", []string{"m", "include d/*.conf;", "d/2.conf", "b;", "d/1.conf", "a;", "d/3.off", "c;"}, "a b + c"},
		{"relative to the main file", []string{"m", "http { include d/e/a; }", "d/e/a", "include s/b;", "s/b", "x;", "d/e/s/b", "y;"}, "http{x} + y"},
		{"a copy of /etc/nginx", []string{"copy/m", "include /etc/nginx/d/*;", "copy/d/a", "x;"}, "x"},
		{"a site alone", []string{"conf.d/a", "include snippets/*;", "snippets/b", "x;"}, "x"},
		{"a link's target", []string{"m", "http { include on/*; }", "all/a", "x;", "on/a", "x;"}, "http{x}"},
		{"by name", []string{"m", "include /srv/a;", "other/a", "x;"}, "x"},
		{"not found", []string{"m", "include a; include d/*;"}, "include|a include|d/*"},
		{"a cycle", []string{"a", "include b;", "b", "\ninclude a;"}, "b:2: a includes itself"},
	} {
		var files []textfile.File
		for i := 0; i < len(c.files); i += 2 {
			files = append(files, textfile.File{Path: c.files[i], Text: []byte(c.files[i+1])})
		}
		if got := load(nginxconf.Loader{Files: files}, files); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestTheOutputOfNginxT(t *testing.T) {
	const dump = `nginx: the configuration file /etc/nginx/nginx.conf syntax is ok
# configuration file /etc/nginx/nginx.conf:
http { include /etc/nginx/none/*; include sites/*; }

# configuration file /etc/nginx/sites/a:
a { include /opt/b; }

# configuration file /opt/b:
b;
nginx: configuration file /etc/nginx/nginx.conf test is successful
`
	for text, want := range map[string]string{
		dump:                                   "http{a{b}}",
		strings.ReplaceAll(dump, "\n", "\r\n"): "http{a{b}}",
		strings.ReplaceAll(dump, "b;\n", "\n}\n"): `all: /opt/b:2: unexpected "}": remove it`,
	} {
		if got := load(nginxconf.Loader{}, []textfile.File{{Path: "all", Text: []byte(text)}}); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOnlyTheFolderOfTheConfigurationIsRead(t *testing.T) {
	t.Chdir(t.TempDir())
	for path, text := range map[string]string{"outside": "y;", "conf/d/a": "x;", "conf/d/.hidden": "y;"} {
		os.MkdirAll(filepath.Dir(path), 0o755)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	files := []textfile.File{{Path: "conf/main", Text: []byte("include d/*; include d/*.none; include ../outside; include d;")}}
	if got, want := load(nginxconf.Loader{Files: files, Disk: true}, files), "x include|../outside include|d"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestIncludesThatMultiplyAreRefused(t *testing.T) {
	files := []textfile.File{{Path: "f30", Text: []byte("#" + strings.Repeat("x", 100_000))}}
	for i := range 30 {
		files = append(files, textfile.File{Path: fmt.Sprint("f", i), Text: fmt.Appendf(nil, "include f%[1]d; include f%[1]d;", i+1)})
	}
	if got := load(nginxconf.Loader{Files: files}, files); !strings.Contains(got, "more than 256 MiB") {
		t.Errorf("got %.80s", got)
	}
}
