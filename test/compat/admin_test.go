package compat

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// admin is a step at the admin port.
func (c *comparison) admin(name, want, line, body string) {
	c.t.Helper()
	c.step("admin "+name, want, func(s *side) answer { return s.send(s.Admin, line, body) })
}

func (c *comparison) adminPort() {
	for _, path := range []string{"/healthz", "/readyz", "/", "/console/console.js"} {
		c.admin(path, "200", "GET "+path, "")
	}
	for _, path := range []string{"/v1/state", "/v1/requests", "/v1/stored", "/v1/shares", "/v1/figures", "/v1/records"} {
		ask := func(s *side) func() answer {
			return func() answer { return s.send(s.Admin, "GET "+path, "").shape("body") }
		}
		c.figures("admin "+path, "200", ask(c.old), ask(c.new))
	}
	for _, k := range kinds {
		c.admin("explain "+k.domain, "200", "POST /v1/explain", client("a", `"domain": "`+k.domain+`"`))
		c.admin("try "+k.domain, "200", "POST /v1/try", client("a", `"domain": "`+k.domain+`"`))
		c.admin("look at "+k.domain, "200", "POST /v1/keys", counter(k.domain, "a"))
	}
	c.admin("explain slots", "200", "POST /v1/explain", client("a", `"domain": "slots"`))
	c.admin("explain a fair share", "200", "POST /v1/explain", client("a", `"domain": "fair"`))
	c.admin("explain an override", "200", "POST /v1/explain", client("gold", `"domain": "bucket"`))
	c.admin("explain an unknown domain", "404", "POST /v1/explain", `{"domain": "nothing"}`)
	c.admin("try with broken JSON", "400", "POST /v1/try", `{`)
	c.admin("try with GET", "405", "GET /v1/try", "")
	c.admin("reset", "200", "PUT /v1/keys", counter("ban", "a"))
	c.http("a check after the reset", "200", "POST /v1/check/ban", client("a"))
	c.admin("reset an unknown limit", "404", "PUT /v1/keys", counter("nothing", "a"))
	c.step("admin export records", "200", func(s *side) answer {
		a := s.send(s.Admin, "PUT /v1/records/export", `{"part": 0}`)
		delete(a, "body.rows") // the random seed decides whether the part has any; the plugin's backup reads them
		return a
	})
	c.admin("export an unknown part", "400", "PUT /v1/records/export", `{"part": -1}`)
	c.admin("adopt a broken seed", "400", "PUT /v1/records/seed", `{"seed": 1}`)
	c.admin("restore broken records", "400", "PUT /v1/records", `{"rows": 1}`)
	c.admin("a profile without --profiling", "404", "GET /debug/pprof/goroutine", "")
	c.admin("an unknown path", "404", "GET /v1/nothing", "")
}

func counter(policy, key string) string {
	return fmt.Sprintf(`{"namespace": "shop", "policy": %q, "limit": "main", "key": [%q]}`, policy, key)
}

// ownLabel matches the labels whose values describe a build or a process.
var ownLabel = regexp.MustCompile(`^(version|revision|go_?version|digest)$`)

// metrics compares the names, types and labels of the series. The series of the Go runtime belong to a library.
func (c *comparison) metrics(mode string) {
	c.step("metrics with "+mode, "200", func(s *side) answer {
		a, text := s.fetch(s.Admin, "GET /metrics", "")
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
		must(c.t, err)
		for name, family := range families {
			if strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_") {
				continue
			}
			for _, m := range family.GetMetric() {
				var labels []string
				for _, l := range m.GetLabel() {
					labels = append(labels, l.GetName())
					if !ownLabel.MatchString(l.GetName()) {
						labels[len(labels)-1] += "=" + l.GetValue()
					}
				}
				a["series."+name+".{"+strings.Join(labels, ",")+"}"] = family.GetType().String()
			}
		}
		return a
	})
}
