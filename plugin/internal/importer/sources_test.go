package importer_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/plugin/internal/importer"
)

func TestTraefikInEveryFormat(t *testing.T) {
	labels := func(format, separator string) string {
		var all []string
		for _, l := range [][2]string{{"average", "100"}, {"Period", "1m"}, {"burst", "50"}, {"sourcecriterion.requestheadername", "X-User"}} {
			all = append(all, strings.NewReplacer("NAME", "traefik.http.middlewares.api.ratelimit."+l[0], "VALUE", l[1]).Replace(format))
		}
		return strings.Join(all, separator)
	}
	const toml = "# limits\n[http.middlewares.api.rateLimit]\naverage = 100\nperiod = '1m'\nburst = 50\nsourceCriterion.requestHeaderName = 'X-User'"
	for path, text := range map[string]string{
		"dynamic.toml": toml,
		"toml":         toml,
		"quoted.yaml":  `http: {middlewares: {api: {ratelimit: {average: "100", period: "60", burst: 50, sourceCriterion: {requestHeaderName: X-User}}}}}`,
		"json":         `{"http": {"middlewares": {"api": {"rateLimit": {"average": 100, "period": 60, "burst": 50, "sourceCriterion": {"requestHeaderName": "X-User"}}}}}}`,
		"compose.yaml": "services: {a: {labels: [traefik.enable=true, " + labels("NAME=VALUE", ", ") + "]}}",
		"merged.yaml":  "x-limit: &limit {" + labels("NAME: VALUE", ", ") + "}\nservices: {a: {deploy: {labels: {<<: *limit}}}, b: {labels: *limit}}",
		"list":         labels(`- "NAME=VALUE"`, "\n"),
		"inspect.json": `[{"Config": {"Labels": {` + labels(`"NAME": "VALUE"`, ", ") + `}}}]`,
		"labels":       "# traefik.http.middlewares.api.ratelimit.average=1\r\n" + labels("NAME=VALUE", "\r\n"),
		"Dockerfile":   "FROM scratch\n" + labels(`LABEL "NAME"="VALUE"`, "\n"),
		"run.sh":       "docker run " + labels("-l 'NAME=VALUE'", " ") + " app",
	} {
		t.Run(path, func(t *testing.T) {
			checkImport(t, importTexts(t, path, text), "api: 100/1m+50 [request.headers['x-user']]", "forwardAuth to /v1/auth/shop.api")
		})
	}
}

func TestNothingVanishesBesideAnotherLimit(t *testing.T) {
	const other = "http: {middlewares: {a: {rateLimit: {average: 1}}}}\n---\n"
	for text, note := range map[string]string{
		"http: {middlewares: {b: {plugin: {cluster: {average: 5}}}}}":                          "the plugin cluster",
		"tcp: {middlewares: {b: {inFlightConn: {amount: 5}}}}":                                 "middleware b: inFlightConn",
		"{kind: MiddlewareTCP, spec: {inFlightConn: {amount: 5}}}":                             "inFlightConn",
		"- traefik.http.middlewares.b.inflightreq.amount=5":                                    "middleware b: inFlightReq",
		"- traefik.http.middlewares.b.ratelimit.average=${RATE}":                               `average is "${RATE}": write a whole number`,
		"- traefik.frontend.rateLimit.rateSet.a.average=5":                                     "Traefik 1",
		"http: {middlewares: {b: {rateLimit: {average: {{ env RATE }} }}}}":                    "average is a list or a map",
		"extraObjects: [{spec: {rateLimit: {average: 5}}}]":                                    "outside http.middlewares",
		"ingress: {annotations: {nginx.ingress.kubernetes.io/limit-rps: 5}}":                   "limits of nginx",
		"config: {rules: [{rate_limit: {requests_per_unit: 5}}]}":                              "rules of envoyproxy/ratelimit",
		"{kind: ConfigMap, data: {a: 'rules: {requests_per_unit: 5}'}}":                        "rules of envoyproxy/ratelimit",
		"{kind: ingress, metadata: {annotations: {nginx.ingress.kubernetes.io/limit-rpm: 5}}}": "limits of nginx",
		"{kind: Ingress, metadata: {annotations: {example.com/rate-limit-rps: 10}}}":           "example.com/rate-limit-rps",
		"{kind: Other, data: {a: {b: [c]}}, items: 5, spec: [], http: true}":                   "",

		"[traefik.http.middlewares.b.ratelimit.average=5, traefik.http.middlewares.b.ratelimit.average=6]": "several values",
	} {
		t.Run(text, func(t *testing.T) {
			checkImport(t, importTexts(t, "f.yaml", other+text), "a: 1/1s+1 [source.address]", note)
		})
	}
}

func TestRefusals(t *testing.T) {
	const tooDeep = "more than 100 levels deep"
	nested := func(open, end string) string { return strings.Repeat(open, 2000) + strings.Repeat(end, 2000) }
	for _, c := range []struct{ path, text, want string }{
		{"a.conf", "limit_req zone=z;" + nested("a {", "}"), tooDeep},
		{"a.yaml", "domain: a\ndescriptors: " + nested("[{key: a, descriptors: ", "}]"), tooDeep},
		{"a.yaml", "&a [*a]", tooDeep},
		{"a.json", nested("[", "]"), tooDeep},
		{"a.toml", "[" + strings.Repeat("a.", 2000) + "a]", tooDeep},
		{"a.yaml", "- &a " + strings.Repeat("x", 10_000) + strings.Repeat("\n- *a", 1000), "its aliases repeat too much"},
		{"a.toml", strings.Repeat("\n", 256<<10+1), "more than 256 KiB of TOML"},
		{"a.conf", strings.Repeat("\n", 64<<20+1), "more than 64 MiB"},
		{"a.json", "[" + strings.Repeat("0,", 5_000_001) + "0]", "more than 5000000 values"},
		{"a.conf", "limit_req" + strings.Repeat(" a", 1_000_001) + ";", "a.conf:1: this directive has more than 1000000 arguments"},
		{"a.toml", "\n[http", "a.toml: line 2: "},
		{"a.conf", "server {\n\tlimit_req zone=z\n}", `a.conf:2: this directive has no end: add ";"`},
	} {
		err := new(importer.Result).AddFiles([]textfile.File{{Path: c.path, Text: []byte(c.text)}})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.40q: got %v, want %q", c.text, err, c.want)
		}
	}
}
