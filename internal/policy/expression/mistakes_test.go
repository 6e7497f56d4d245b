package expression_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestMistakes(t *testing.T) {
	for source, want := range map[string]string{
		"request.method == 'post'":                                                         "write 'POST'",
		"'post' != request.method":                                                         "write 'POST'",
		"request.method in ['GET', 'put']":                                                 "write 'PUT'",
		"request.method == 'GET,POST'":                                                     "request.method in [",
		"request.method.lowerAscii() == 'POST'":                                            "write 'post'",
		"request.host == 'Shop.example'":                                                   "write 'shop.example'",
		"request.host == 'shop.example:8080'":                                              "write 'shop.example'",
		"request.host == 'https://shop.example/'":                                          "write 'shop.example'",
		"request.host.endsWith('.example.')":                                               "write '.example'",
		"request.host == '*.shop.example'":                                                 "endsWith('.shop.example')",
		"request.path.startsWith('api/')":                                                  "write '/api/'",
		"request.path == '/api/*'":                                                         "startsWith('/api/')",
		"request.rawPath == '/users/{id}'":                                                 "request.rawPath.matches('^/users/[^/]+$')",
		"request.path.startsWith('/v1.0/{org}/items/')":                                    `matches('^/v1\\.0/[^/]+/items/')`,
		"request.path == '/users/:id'":                                                     "matches('^/users/[^/]+$')",
		"request.path.matches('^/users/:id$')":                                             "':id' stands for a segment only in a router",
		"request.path.matches('/users/{id}/orders')":                                       "'{id}' stands for",
		"request.rawPath.matches('/users/<int:id>')":                                       "'<int:id>' stands for",
		"request.path.matches('/users/*/orders')":                                          "'*' stands for",
		"request.headers['authorization'].startsWith('bearer ')":                           "write 'Bearer '",
		"request.path.endsWith('*.png')":                                                   "plain text",
		"request.path == '/a?b=c'":                                                         "request.query['name']",
		"request.path == '/a%20b'":                                                         "write '/a b'",
		"request.path.contains('/../')":                                                    "request.rawPath",
		"request.path.startsWith('https://a.example/')":                                    "request.host",
		"source.address in ['203.0.113.0/24']":                                             "inNetwork('203.0.113.0/24')",
		"source.principal == 'cluster.local/ns/a/sa/b'":                                    "write 'spiffe://cluster.local/ns/a/sa/b'",
		"source.serviceAccount == 'a/b'":                                                   "source.namespace",
		"source.address == '10.0.*'":                                                       "inNetwork(",
		"source.address == '2001:DB8:0::1'":                                                "write '2001:db8::1'",
		"source.address.network(64) == '10.0.0.0/8'":                                       "inNetwork(",
		"request.path == '/a' && request.path == '/b'":                                     "cannot be '/a' and also be '/b': write ||",
		"request.path != '/a' || request.path != '/b'":                                     "write &&",
		"true && (request.method == 'a\\nb' || false)":                                     `write 'A\nB'`,
		"request.path.startsWith('/a') && jwt['x'] == '' && request.path.startsWith('/b')": "cannot begin with '/a'",

		"request.method == 'POST' && request.host == 'shop.example'":                "",
		"request.host == '2001:db8::1' || request.host.startsWith('a.')":            "",
		"request.path == '*' || request.path == '' || request.path == '/a/'":        "",
		"request.path.endsWith('.png') || request.path.startsWith('/.well-known/')": "",
		"request.path == '/100%' || request.rawPath == '/a%20b'":                    "",
		"request.path.startsWith('/a') && request.path == '/a/b'":                   "",
		"request.path in ['/a', '/b'] && request.path in ['/b', '/c']":              "",
		"request.path.matches('^/a/*$|/[^/:]+:get$|/x{2}/.*/(?:b)|[/:a-z]|^/{2}')":  "",
		"request.path == '/models/a:get' || request.host.matches('/:id')":           "",
		"request.headers['authorization'].startsWith('Bearer sk-')":                 "",
		"request.path != '/a' && request.path != '/b'":                              "",
		"request.headers['a'] == 'x' && request.headers['b'] == 'y*'":               "",
		"source.principal.startsWith('spiffe://a/')":                                "",
		"source.address == 'batch' || source.address.startsWith('10.')":             "",
		"source.address.network(24, 64) == '203.0.113.0/24'":                        "",
	} {
		e, err := new(expression.Compiler).Bool(source)
		if err != nil {
			t.Fatalf("%s: %v", source, err)
		}
		if got := e.Mistake(); (got == nil) != (want == "") || got != nil && !strings.Contains(got.Message, want) {
			t.Errorf("%s has the mistake %v, want %q", source, got, want)
		}
	}
}

func TestInNetwork(t *testing.T) {
	const native = "source.address.inNetwork(['10.0.0.0/8', '2001:db8::/32', '::ffff:192.0.2.0/120'])"
	for _, source := range []string{native, "[1].all(i, " + native + ")"} {
		e, err := new(expression.Compiler).Bool(source)
		if err != nil {
			t.Fatal(err)
		}
		for address, want := range map[string]bool{"10.1.2.3": true, "11.0.0.1": false, "[2001:db8::1]:443": true, "2001:db9::1": false, "::ffff:10.0.0.1": true, "192.0.2.9": true, "64:ff9b::192.0.2.9": true} {
			if got, err := e.Eval(&expression.Input{HTTP: &request.HTTP{Source: address}}); got != want || err != nil {
				t.Errorf("%s is %t for %s, with the error %v", source, got, address, err)
			}
		}
		if _, err := e.Eval(&expression.Input{HTTP: &request.HTTP{}}); err == nil {
			t.Errorf("%s does not fail without an address, so its limit may not apply", source)
		}
	}
}

func TestErrorsShowTheCorrection(t *testing.T) {
	for source, want := range map[string]string{
		"source.address.inNetwork('10.0.0.1')":    "write '10.0.0.1/32'",
		"source.address.inNetwork('10.0.0.0/33')": "is no network",
		"source.address.inNetwork(request.host)":  "must be literals",
		"request.headers.X-Api-Key == 'a'":        "write request.headers['x-api-key']",
	} {
		if _, err := new(expression.Compiler).Bool(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s has the error %v, want %q", source, err, want)
		}
	}
}
