package importer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/plugin/internal/importer"
)

// checkAdvice imports files. If obstacle is empty, the notes must have the usual advice. Otherwise
// they must name the obstacle instead.
func checkAdvice(t *testing.T, usual, obstacle string, texts ...string) {
	t.Helper()
	var files []textfile.File
	for i, text := range texts {
		files = append(files, textfile.File{Path: fmt.Sprint("file", i), Text: []byte(text)})
	}
	r := importer.Result{Namespace: "shop"}
	err := r.AddFiles(files)
	r.Finish()
	if err != nil || len(r.Policies) == 0 {
		t.Fatalf("%d policies, error %v", len(r.Policies), err)
	}
	notes := fmt.Sprint(r.Notes)
	if strings.Contains(notes, usual) != (obstacle == "") || !strings.Contains(notes, obstacle) {
		t.Errorf("want the obstacle %q, or without one %q, in %s", obstacle, usual, notes)
	}
}

func TestNginxBesideAuthentication(t *testing.T) {
	for _, c := range []struct{ name, files, obstacle string }{ // | separates files
		{"same block", "server { location / { LIMIT auth_request /sso; } }", "auth_request /sso in file0 > server > location /"},
		{"from the server", "server { location / { LIMIT } auth_request /sso; }", "auth_request /sso in file0 > server"},
		{"from http", "http { satisfy any; server { location / { location /a { LIMIT } } } }", "satisfy any in file0 > http"},
		{"passwords", `server { auth_basic "staff"; location / { LIMIT } }`, "auth_basic staff"},
		{"in limit_except", "server { location / { LIMIT limit_except GET { auth_basic staff; } } }", "auth_basic staff"},
		{"inherited limit", "server { LIMIT location /admin { auth_request /sso; } }", "location /admin"},
		{"inner block with its own limit", "server { LIMIT location /a { LIMIT satisfy any; } }", "satisfy any"},
		{"upper case", "server { LIMIT satisfy ANY; }", "satisfy ANY"},
		{"a realm named OFF", "server { LIMIT auth_basic OFF; }", "auth_basic OFF"},
		{"included authentication", "server { location / { LIMIT include sso; } } | auth_request /sso;", "auth_request /sso in file1"},
		{"included limit", "server { auth_request /sso; location / { include slow; } } | LIMIT", "auth_request /sso"},
		{"included location", "server { LIMIT include admin; } | location /admin { satisfy any; }", "satisfy any"},
		{"nginx -T, authentication in http", "http { auth_request /sso; include sites/*; } server { LIMIT }", "auth_request /sso"},
		{"nginx -T, limit in http", "http { LIMIT include sites/*; } server { satisfy any; }", "satisfy any"},
		{"nginx -T, two snippets", "server { LIMIT include sso; } auth_request /sso; auth_request off;", "auth_request /sso"},

		{"no authentication", "server { LIMIT allow 10.0.0.0/8; deny all; }", ""},
		{"switched off", "server { satisfy any; auth_basic a; auth_request /sso; location / { LIMIT satisfy all; auth_basic off; auth_request off; } }", ""},
		{"another location", "server { location /a { auth_request /sso; } location / { LIMIT } }", ""},
		{"another server", "http { include sites/*; } server { auth_request /sso; } server { LIMIT }", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			text := "limit_req_zone $binary_remote_addr zone=z:1m rate=1r/m; " + strings.ReplaceAll(c.files, "LIMIT", "limit_req zone=z;")
			checkAdvice(t, "replace limit_req by auth_request", c.obstacle, strings.Split(text, "|")...)
		})
	}
}

func TestIngressBesideAuthentication(t *testing.T) {
	const global = "global-auth-url: 'http://sso.example/'"
	for _, c := range []struct{ annotation, setting, obstacle string }{
		{"auth-url: 'http://sso.example/'", "", "auth-url in its annotations"},
		{"satisfy: any", "", "satisfy any in its annotations"},
		{"auth-type: basic", "", "auth-type in its annotations"},
		{"server-snippet: 'auth_request /sso;'", "", "auth_request /sso in its annotation server-snippet"},
		{"satisfy: all", global, "global-auth-url in ConfigMap shop/controller"},
		{"enable-global-auth: 'false'", "location-snippet: 'satisfy any;'", "satisfy any in location-snippet of ConfigMap"},

		{"satisfy: all", "location-snippet: 'auth_request_set $a $b;'", ""},
		{"enable-global-auth: 'false'", global, ""},
	} {
		t.Run(c.annotation+" "+c.setting, func(t *testing.T) {
			const prefix = "nginx.ingress.kubernetes.io/"
			ingress := "apiVersion: networking.k8s.io/v1\nkind: Ingress\nmetadata: {name: a, annotations: {" + prefix + "limit-rps: '5', " + prefix + c.annotation + "}}"
			controller := "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: controller}\ndata: {" + c.setting + "}"
			checkAdvice(t, "set auth-url to", c.obstacle, ingress, controller)
			checkAdvice(t, "set auth-url to", c.obstacle, controller, ingress)
		})
	}
}
