package importer_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/plugin/internal/importer"
)

// TestImport of package plugin checks the translation of these sources.
func FuzzAddFiles(f *testing.F) {
	files, _ := textfile.Read("testdata/sources")
	for _, file := range files {
		f.Add(file.Text)
	}
	for _, c := range nginxKeys {
		f.Add([]byte(withZone(c.definitions, c.key)))
	}
	f.Add([]byte("# configuration file a:\nhttp { include b; a_by_lua_block { --[[ } ]] '}' } }\n# configuration file b:\nlimit_req zone=z;"))
	f.Add([]byte("[http.middlewares.a.rateLimit]\naverage = 1"))
	f.Add([]byte("- traefik.http.middlewares.a.ratelimit.average=1"))
	f.Fuzz(func(t *testing.T, text []byte) {
		r := importer.Result{Namespace: "shop"}
		r.AddFiles([]textfile.File{{Path: "file", Text: text}})
		r.Finish()
		for _, p := range r.Policies {
			if err := policy.CompilePolicy(new(assemble.Policy(&p, nil))); err != nil {
				t.Error(err)
			}
		}
	})
}
