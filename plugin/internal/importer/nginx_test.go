package importer_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/plugin/internal/importer"
)

// counterOf returns the limit and the key that the first policy counts a request by, or "". The request is
// written as METHOD URL ADDRESS, followed by headers as NAME=VALUE.
func counterOf(t *testing.T, r *importer.Result, line string) string {
	t.Helper()
	if len(r.Policies) == 0 {
		t.Fatalf("no policy: %v", r.Notes)
	}
	snapshot, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Policies: []policy.Policy{assemble.Policy(&r.Policies[0], nil)}})
	if err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(line)
	target, _ := url.Parse(words[1])
	headers := request.Values{}
	query := request.Values{}
	for _, h := range words[3:] {
		name, value, _ := strings.Cut(h, "=")
		headers[name] = value
	}
	for name := range target.Query() {
		query[name] = target.Query().Get(name)
	}
	asked := request.Request{HTTP: &request.HTTP{Headers: headers, Query: query}}
	_, _ = (&canonical.Received{Method: words[0], Target: words[1], Client: words[2], Host: target.Host}).Describe(asked.HTTP)
	var counters []string
	for _, f := range match.Explain(snapshot.Domain(r.Policies[0].Spec.Domain), &asked) {
		if f.Charge != nil && f.Override < 0 {
			counter := f.Charge.Quota.Limit
			for _, part := range f.Key {
				counter += " " + part.Value
			}
			counters = append(counters, counter)
		}
	}
	return strings.Join(counters, ", ")
}

func withZone(definitions, key string) string {
	return definitions + " limit_req_zone " + key + " zone=z:1m rate=1r/m; server { server_name shop.example; limit_req zone=z; }"
}

const (
	officeGeo  = "geo $outside { default 1; 10.0.0.0/8 0; 2001:db8::/32 0; 192.0.2.1 0; } "
	carvedGeo  = "geo $outside { default 1; 10.0.0.0/8 0; 10.1.0.0/16 1; 10.1.1.1 0; 10.2.0.0/16 0; 10.3.0.0/16 1; delete 10.3.0.0/16; } "
	outsideMap = `map $outside $key { 0 ""; 1 $binary_remote_addr; }`
)

// nginxKeys has, for each key, requests and the counter that nginx uses.
var nginxKeys = []struct {
	name, definitions, key string
	counters               map[string]string
}{
	{"a literal with =", "", `"ip=$binary_remote_addr"`, map[string]string{"GET / 10.0.0.1": "z 10.0.0.1"}},
	{"the server's name", "", "$server_name", map[string]string{"GET //any/ 10.0.0.1": "z"}},
	{"an empty header", "", "$http_x_user", map[string]string{"GET / ::1 x-user=a": "z a", "GET / ::1 x_user=a": ""}},
	{"underscores", "underscores_in_headers on;", "$HTTP_api_key", map[string]string{"GET / ::1 api_key=a": "z a", "GET / ::1 api-key=a": "z a", "GET / ::1": ""}},
	{"a parameter", "", "$arg_apiKey", map[string]string{"GET /?apiKey=a ::1": "z a", "GET /?APIKEY=a ::1": "z a", "GET / ::1": ""}},
	{"a cookie", "", "$cookie_Id", map[string]string{"GET / ::1 cookie=b=1;Id=a": "z a", "GET / ::1 cookie=b=1": ""}},
	{"an allowlist", officeGeo + outsideMap, "$key", map[string]string{
		"GET / 10.9.9.9": "", "GET / 2001:db8::1": "", "GET / 192.0.2.1": "", "GET / 192.0.2.2": "z 192.0.2.2", "GET / ::1": "z ::1",
	}},
	{"the smallest network decides", carvedGeo + outsideMap, "$key", map[string]string{
		"GET / 10.0.0.1": "", "GET / 10.1.0.1": "z 10.1.0.1", "GET / 10.1.1.1": "", "GET / 10.3.0.1": "", "GET / 11.0.0.1": "z 11.0.0.1",
	}},
	{"an allowlist with another key", officeGeo + "map $outside $key { 1 $http_x_user; }", "$key", map[string]string{
		"GET / 10.9.9.9 x-user=a": "", "GET / 2001:db8::1 x-user=a": "", "GET / 11.0.0.1 x-user=a": "z a", "GET / 11.0.0.1": "",
	}},
	{"only some networks", "geo $key { 0.0.0.0/0 a; 10.0.0.0/8 b; }", "$key", map[string]string{"GET / 10.0.0.1": "z", "GET / 11.0.0.1": "z-2", "GET / ::1": ""}},
	{"a map of addresses", `map $remote_addr $key { default $remote_addr; 10.0.0.1 ""; ~^11\. ""; }`, "$key", map[string]string{
		"GET / 10.0.0.1": "", "GET / 11.0.0.1": "", "GET / 110.0.0.1": "z 110.0.0.1",
	}},
	{"other spellings of a path", "map $uri $key { ~^/login$ $binary_remote_addr; }", "$key", map[string]string{
		"POST /login ::1": "z ::1", "POST /login%0A ::1": "z ::1", "POST /;/login ::1": "z ::1", "POST /%5Clogin ::1": "z ::1", "POST /cart;login ::1": "",
	}},
	{"an exempt path", `map $uri $key { ~\.css$ ""; default $binary_remote_addr; }`, "$key", map[string]string{
		"GET /a.css ::1": "", "GET /export;.css ::1": "z ::1",
	}},
	{"a method", "map $request_method $key { post $binary_remote_addr; PUT $binary_remote_addr; }", "$key", map[string]string{"POST / ::1": "z ::1", "PUT / ::1": "z ::1", "GET / ::1": ""}},
	{"texts ignore case, and win over patterns", `map $http_user_agent $key { ~*bot bots; GoodBot ""; ~^x? $uri; }`, "$key", map[string]string{
		"GET /a ::1 user-agent=BadBOT": "z", "GET /a ::1 user-agent=goodbot": "", "GET /a ::1 user-agent=curl": "z-2 /a", "GET /a ::1": "",
	}},
	{"a fallback that looks like a header", `map $http_x_user $http_client_id { default $http_x_user; "" $binary_remote_addr; }`, "$http_client_id", map[string]string{
		"GET / ::1 client-id=b": "z ::1", "GET / ::1 x-user=a": "z-2 a",
	}},
	{"two tables", officeGeo + `map "$outside:$request_method" $key { ~^0 ""; 1:GET ""; default $binary_remote_addr; }`, "$key", map[string]string{
		"POST / 10.0.0.1": "", "GET / 11.0.0.1": "", "POST / 11.0.0.1": "z 11.0.0.1",
	}},
}

func TestNginxKeys(t *testing.T) {
	for _, c := range nginxKeys {
		t.Run(c.name, func(t *testing.T) {
			r := importTexts(t, "f", withZone(c.definitions, c.key))
			for line, want := range c.counters {
				if got := counterOf(t, r, line); got != want {
					t.Errorf("%s: got %q, want %q", line, got, want)
				}
			}
		})
	}
}

func TestAnAllowlistBecomesOverrides(t *testing.T) {
	for networks, overrides := range map[int]int{256: 256, 600: 0} {
		geo := "geo $outside { default 1; "
		for i := range networks {
			geo += fmt.Sprintf("10.%d.%d.0/24 0; ", i/256, i%256)
		}
		r := importTexts(t, "f", withZone(geo+"}"+outsideMap, "$key"))
		if counterOf(t, r, "GET / 10.0.255.1") != "" || counterOf(t, r, "GET / 10.9.0.1") == "" || len(r.Policies[0].Spec.Limits[0].Overrides) != overrides {
			t.Errorf("%d networks: %+v", networks, r.Policies)
		}
	}
}

func TestNginxNamesWhatItCannotKeep(t *testing.T) {
	const byAddress = "z: 1/1m+1 [source.address]"
	for _, c := range []struct{ definitions, key, policies, note string }{
		{"", "$http_x_forwarded_for", byAddress, "to do: nginx: zone z has the client's address instead of X-Forwarded-For"},
		{"", "$cookie_Id", "z: 1/1m+1 [request.cookies['Id']]", ""},
		{"index a; location / { try_files $uri /; }", "$remote_addr", byAddress, "index or try_files can make nginx ask twice"},
		{`access_by_lua_block { require "resty.limit.req" }`, "$remote_addr", byAddress, "access_by_lua_block has a limit in Lua"},
		{"include sso.conf;", "$remote_addr", byAddress, "include sso.conf was not found"},
		{"root /srv\nlimit_req zone=y;", "$remote_addr", byAddress, `root in line 1: add the missing ";"`},
		{"# passes apiVersion on\n", "$remote_addr", byAddress, ""},
		{"server { limit_req zone=y; limit_req zone=z; }", "$remote_addr", "y: 1/1m+1 [source.address]; " + byAddress, "but keep that of zone y"},

		{"", "$ssl_client_serial", "", "enforcers do not see $ssl_client_serial"},
		{"", "$http_x_forwarded_host", "", "enforcers do not see $http_x_forwarded_host"},
		{"server { set $http_id $ssl_client_serial; }", "$http_id", "", "set sets $http_id"},
		{"map $uri $key { ~^/(.*) $1; }", "$key", "", "enforcers do not see $1"},
		{"map $uri $key { ~^/(?!a) a; }", "$key", "", "a regular expression that CEL lacks"},
		{"map $request_uri $key { ~page= a; }", "$key", "", "an entry for a query"},
		{"map $host $key { hostnames; *.example a; }", "$key", "", `the entry "*.example a"`},
		{"map $http_x_forwarded_for $key { '' a; }", "$key", "", "enforcers do not see $http_x_forwarded_for"},
		{"map $key $key { default $key; }", "$key", "", "or a cycle"},
		{"map $uri $key { }", "$key", "", "always empty"},
		{"geo $key { default a; include office; }", "$key", "", "include office, which was not found"},
		{"geo $key { default a; proxy 10.0.0.0/8; }", "$key", "", `the entry "proxy 10.0.0.0/8"`},
		{"geo $http_x_real_ip $key { default a; }", "$key", "", "another address than the client's"},
		{"limit_req_zone $uri zone=z:1m rate=5r/s;", "$uri", "", "several files define it differently"},
	} {
		t.Run(c.definitions+c.key, func(t *testing.T) {
			checkImport(t, importTexts(t, "f", withZone(c.definitions, c.key)), c.policies, c.note)
		})
	}
}

func TestNginxBlocksKeepTheirPlace(t *testing.T) {
	const zones = "limit_req_zone $uri zone=slow:1m rate=1r/m; limit_req_zone $uri zone=fast:1m rate=9r/s; limit_req_zone $server_name zone=all:1m rate=5r/s;"
	const slow, fast = "slow: 1/1m+1 [request.path]", "fast: 9/1s+21 [request.path]"
	for _, c := range []struct {
		name           string
		files          []string
		policies, note string
	}{
		{
			"two locations",
			[]string{"main", "http { ZONES server { location /a { include a; } location /b { include b; } } }", "a", "limit_req zone=slow;", "b", "limit_req zone=fast burst=20 nodelay;"},
			slow + "; " + fast, "b > http > server > location /b: replace limit_req by auth_request to /v1/auth/shop.fast",
		},
		{"a dry run", []string{"main", "http { ZONES limit_req_dry_run on; include a; }", "a", "server { limit_req zone=slow; }"}, slow + " Shadow", ""},
		{"a site that no include names", []string{"main", "http { ZONES limit_req_dry_run on; }", "a", "server { limit_req zone=slow; }"}, slow + " Shadow", "no include of main names"},
		{"authentication in an include", []string{"main", "http { ZONES server { include a; limit_req zone=slow; } }", "a", "satisfy any;"}, slow, "add no auth_request, because of satisfy any in a > http > server"},
		{"the server's name in a map", []string{"main", "http { ZONES map $uri $k { /a $server_name; } limit_req_zone $k zone=m:1m; limit_req zone=m; server { server_name a; } server { server_name b; } }"}, "m-a: 1/1s+1 []; m-b: 1/1s+1 []", ""},
		{"each server counts apart", []string{"main", "http { ZONES limit_req zone=all; server { server_name a; } server { server_name b; } }"}, "all-a: 5/1s+1 []; all-b: 5/1s+1 []", "server b: replace"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.files[1] = strings.Replace(c.files[1], "ZONES", zones, 1)
			checkImport(t, importTexts(t, c.files...), c.policies, c.note)
			dump := ""
			for i := 0; i < len(c.files); i += 2 {
				dump += "# configuration file " + c.files[i] + ":\n" + c.files[i+1] + "\n"
			}
			for _, end := range []string{"\n", "\r\n", "\r"} {
				checkImport(t, importTexts(t, "all.conf", strings.ReplaceAll(dump, "\n", end)), c.policies, c.note)
			}
		})
	}
}

func TestIngressesHaveTheKeyOfTheirController(t *testing.T) {
	const ingress = "kind: Ingress\nmetadata: {name: a, annotations: {nginx.ingress.kubernetes.io/limit-rps: 5, nginx.ingress.kubernetes.io/limit-allowlist: 10.0.0.0/8}}"
	const controller = "kind: ConfigMap\ndata: {limit-conn-zone-variable: %s, http-snippet: 'map $uri $user { default $http_x_user; }'}"
	r := importTexts(t, "a.yaml", ingress, "b.yaml", fmt.Sprintf(controller, "$user"))
	if inside, outside := counterOf(t, r, "GET / 10.0.0.1 x-user=a"), counterOf(t, r, "GET / 11.0.0.1 x-user=a"); inside != "" || outside != "rps a" {
		t.Errorf("got the counters %q and %q", inside, outside)
	}
	checkImport(t, importTexts(t, "a.yaml", ingress, "b.yaml", fmt.Sprintf(controller, "$ssl_client_serial")), "", "limit-conn-zone-variable: enforcers do not see $ssl_client_serial")
}

func TestADelayedBurstIsOfferedAsAWait(t *testing.T) {
	for _, c := range []struct{ rate, args, policies, note string }{
		{"10r/s", "burst=20", "z: 10/1s+21 [source.address]", "add &wait=2s to the address of Sluice, raise its proxy_read_timeout by 2s, set proxy_next_upstream_tries 6, and then set burst: 1 and wait: {upTo: 2s}"},
		{"3r/s", "burst=12 delay=8", "z: 3/1s+13 [source.address]", "set burst: 9 and wait: {upTo: 1334ms}"},
		{"1r/m", "burst=5", "z: 1/1m+6 [source.address]", "{upTo: 60s}, which denies requests that nginx delayed for longer"},
		{"10r/s", "burst=20 nodelay", "z: 10/1s+21 [source.address]", ""},
		{"10r/s", "burst=20 delay=30", "z: 10/1s+21 [source.address]", ""},
	} {
		r := importTexts(t, "nginx.conf", "limit_req_zone $remote_addr zone=z:1m rate="+c.rate+"; server { limit_req zone=z "+c.args+"; }")
		checkImport(t, r, c.policies, c.note)
		if c.note == "" && strings.Contains(fmt.Sprint(r.Notes), "wait") {
			t.Errorf("%s: %v", c.args, r.Notes)
		}
	}
}
