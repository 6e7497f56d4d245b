package plugin_test

import (
	"testing"

	"github.com/sluice-dev/sluice/plugin"
)

func TestMembers(t *testing.T) {
	first := serve(t, map[string]string{"GET /v1/state": `{"node": "b", "version": "v2", "now": "2026-12-18T21:40:00Z", "document": {"digest": "0123456789abcdef"},
"peers": [{"address": "a", "overTCP": true, "lastHeard": "2026-12-18T21:40:00Z"}, {"address": "lost"}],
"guests": [{"node": "envoy-1", "document": "old", "refused": "too new", "lastHeard": "2026-12-18T21:39:57Z"}]}`})
	second := serve(t, map[string]string{"GET /v1/state": `{"node": "a", "version": "v2", "now": "2026-12-18T21:40:00Z",
"guests": [{"node": "envoy-1", "version": "v2", "document": "0123456789abcdef", "lastHeard": "2026-12-18T21:40:00Z"}]}`})
	o := plugin.Options{Enforcers: []string{first.URL, second.URL}}
	shows(t, o, plugin.Members{}, `
NAME      KIND       VERSION   POLICIES   CONNECTED   PROBLEM
a         enforcer   v2        none yet   0           -
b         enforcer   v2        01234567   1           -
envoy-1   guest      v2        01234567   -           -

These members share counts by TCP, because UDP does not pass: a
`)
	fails(t, plugin.Options{Enforcers: []string{serve(t, nil).URL}}, plugin.Members{}, "404")
}
