package main

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/plugin"
)

const targetHelp = `A TARGET is gateway/NAME, httproute/NAME or grpcroute/NAME. For a rule of a route, add /RULE.
The policies of the Gateway, the route and the rule all apply.`

var explainCommand = command{
	name:     "explain",
	summary:  "show which limits apply to a request, and why",
	complete: completePolicy,
	usage: `Shows for every limit of a domain or a route whether it applies to a request, and why: the
value of each condition, the client's key, the override that matched, the rate and the cost.
It warns of limits that cannot do what they say, and does not read any counter.

` + targetHelp + `

Usage:
  kubectl sluice explain POLICY [flags]           use the limits of the policy's domain
  kubectl sluice explain TARGET [flags]           use the limits of a Gateway, route or rule
  kubectl sluice explain --domain DOMAIN [flags]  use the limits of this domain
  kubectl sluice explain -f PATH [flags]          use the limits in files, without a cluster

Examples:
  kubectl sluice explain storefront -n shop -X POST --path '/api/orders?page=2' -H 'X-Api-Key: alice'
  kubectl sluice explain httproute/cart -n shop --claim sub=alice
  kubectl sluice explain models -n shop --json '{"model": "small"}'
  kubectl sluice explain httproute/cart/checkout -n shop --gateway edge/public --cookie session=4f2a
  kubectl sluice explain gateway/public -n edge --source 203.0.113.9
  kubectl sluice explain httproute/cart -f policies/
  kubectl sluice explain -R -f policies/ --strict
  kustomize build overlays/prod | kubectl sluice explain -f - --strict
  kubectl sluice explain -f api.yaml --table customers=customers.csv --claim sub=alice
  kubectl sluice explain --domain envoy --descriptor generic_key=checkout,user=alice
  kubectl sluice explain -f config/samples/overrides.yaml -H 'X-Api-Key: acme'
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		q := readQuestion(set)
		files := set.StringP("filename", "f", "", "`path` of a YAML file with RateLimitPolicies, or of a folder of such files, to use instead of the policies in force; - is standard input")
		recursive := set.BoolP("recursive", "R", false, recursiveUsage)
		strict := set.Bool("strict", false, "fail if a limit has a warning; with -f, check all policies in the files")
		tables := set.StringArray("table", nil, tableUsage)
		frontEnd := set.String("front-end", "", "read the request like the front end with this `name`, and warn about the limits that it cannot enforce: "+strings.Join(plugin.FrontEnds(), ", "))
		return func(args []string) (plugin.Command, error) {
			question, err := q(args)
			return plugin.Explain{Question: question, Files: *files, Recursive: *recursive, Tables: *tables, Strict: *strict, FrontEnd: *frontEnd}, err
		}
	},
}

var tryCommand = command{
	name:     "try",
	summary:  "show how enforcers would answer a request, without charging it",
	complete: completePolicy,
	usage: `Shows how every enforcer would answer a request now: whether it would be admitted, which
limit decides, and how much would be left. Nothing is charged.

` + targetHelp + `

Usage:
  kubectl sluice try POLICY [flags]           send the request to the policy's domain
  kubectl sluice try TARGET [flags]           send it through a Gateway, route or rule
  kubectl sluice try --domain DOMAIN [flags]  send it to this domain

Examples:
  kubectl sluice try storefront -n shop --path /api/orders -H 'X-Api-Key: alice'
  kubectl sluice try httproute/cart -n shop --claim sub=alice
  kubectl sluice try --enforcer http://127.0.0.1:9090 --domain storefront -H 'X-Api-Key: alice' --cost 5
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		q := readQuestion(set)
		return func(args []string) (plugin.Command, error) {
			question, err := q(args)
			return plugin.Try{Question: question}, err
		}
	},
}

// readQuestion declares the flags that describe a request. They have the same names as in curl.
func readQuestion(set *pflag.FlagSet) func(args []string) (plugin.Question, error) {
	var q plugin.Question
	var cost int64
	var body string
	var headers, query, descriptors, claims, cookies []string
	r := &q.Request
	set.StringVar(&r.Domain, "domain", "", "`domain` of the request, instead of a policy's domain")
	set.StringVar(&q.Gateway, "gateway", "", "`Gateway` of the route, as NAMESPACE/NAME (default: the route's only one, or with -f and --enforcer the only one with policies)")
	set.StringVarP(&r.Method, "method", "X", "", "HTTP `method` of the request (default GET)")
	set.StringVar(&r.Path, "path", "", "`path` of the request, with an optional query after '?' (default /)")
	set.StringVar(&r.Host, "host", "", "`host` of the request")
	set.StringArrayVarP(&headers, "header", "H", nil, "`header` of the request, as 'Name: value'; repeat it for several")
	set.StringArrayVar(&query, "query", nil, "query `parameter`, as name=value; repeat it for several")
	set.StringArrayVarP(&cookies, "cookie", "b", nil, "`cookie` of the request, as name=value; repeat it for several")
	set.StringArrayVar(&claims, "claim", nil, "verified `claim` of the client's token, as name=value; repeat it for several, and add iss if the policy has spec.jwt")
	set.StringVar(&body, "json", "", "`object` with the fields of the body that limits read; without it, a condition on request.json is true")
	set.StringVar(&r.Source.Address, "source", "", "IP `address` of the client")
	set.StringVar((*string)(&r.Source.Principal), "principal", "", "`URI` in the client's verified certificate, such as spiffe://cluster.local/ns/shop/sa/cart")
	set.StringArrayVar(&descriptors, "descriptor", nil, "`entries` of a descriptor of Envoy's rate limit protocol, as name=value, separated by commas; repeat it for several descriptors")
	set.Int64Var(&cost, "cost", 1, "number of `tokens` that the request takes; limits with their own cost ignore it")
	return func(args []string) (plugin.Question, error) {
		if err := atMost(args, 1, "POLICY or TARGET"); err != nil {
			return q, err
		}
		q.Policy = strings.Join(args, "")
		if strings.Contains(q.Policy, "/") {
			q.Target = q.Policy
			q.Policy = ""
		}
		if set.Changed("cost") {
			r.Cost = &cost
		}
		if body != "" {
			r.JSON = json.RawMessage(body)
			if !json.Valid(r.JSON) {
				return q, fmt.Errorf(`--json %q: write an object such as '{"model": "small"}'`, body)
			}
		}
		if err := identify(&r.Request, claims, cookies); err != nil {
			return q, err
		}
		return q, describe(&r.Request, headers, query, descriptors)
	}
}

// identify adds claims and cookies to the request.
func identify(r *requestjson.Request, claims, cookies []string) error {
	for _, c := range claims {
		name, value, ok := strings.Cut(c, "=")
		if !ok {
			return fmt.Errorf("--claim %q: write name=value", c)
		}
		if r.JWT == nil {
			r.JWT = map[string]any{}
		}
		r.JWT[name] = value
	}
	for _, c := range cookies {
		if !strings.Contains(c, "=") {
			return fmt.Errorf("--cookie %q: write name=value", c)
		}
		addCookie(r, c)
	}
	return nil
}

// addCookie appends to the header Cookie, as a proxy does for several such headers.
func addCookie(r *requestjson.Request, cookie string) {
	if earlier, ok := r.Headers["Cookie"]; ok {
		r.Headers["Cookie"] = earlier + "; " + cookie
	}
	put(&r.Headers, "Cookie", cookie)
}

// describe completes the request. With only descriptors, it is a call of Envoy's protocol and
// not an HTTP request.
func describe(r *requestjson.Request, headers, query, descriptors []string) (err error) {
	path, search, _ := strings.Cut(r.Path, "?")
	if search, err = withParameters(search, query); err != nil {
		return err
	}
	for _, h := range headers {
		name, value, ok := strings.Cut(h, ":")
		if !ok {
			return fmt.Errorf("-H %q: write 'Name: value'", h)
		}
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if strings.EqualFold(name, "Cookie") {
			addCookie(r, value)
		} else {
			addHeader(r, name, value)
		}
	}
	for _, d := range descriptors {
		var entries []requestjson.Entry
		for entry := range strings.SplitSeq(d, ",") {
			name, value, ok := strings.Cut(entry, "=")
			if !ok {
				return fmt.Errorf("--descriptor %q: write name=value, separated by commas", d)
			}
			entries = append(entries, requestjson.Entry{Key: name, Value: value})
		}
		r.Descriptors = append(r.Descriptors, requestjson.Descriptor{Entries: entries})
	}
	if len(r.Descriptors) > 0 && r.Method+r.Path+r.Host == "" && r.Source == (requestjson.Source{}) && search == "" && r.Headers == nil && r.JWT == nil && r.JSON == nil {
		return nil
	}
	r.Path = path
	if path == "" {
		r.Path = "/"
	}
	if search != "" {
		r.Path += "?" + search
	}
	r.Method = strings.ToUpper(r.Method)
	if r.Method == "" {
		r.Method = "GET"
	}
	return nil
}

// withParameters appends the values of --query to a raw query.
func withParameters(search string, query []string) (string, error) {
	for _, q := range query {
		name, value, ok := strings.Cut(q, "=")
		if !ok {
			return "", fmt.Errorf("--query %q: write name=value", q)
		}
		search += "&" + url.QueryEscape(name) + "=" + url.QueryEscape(value)
	}
	return strings.TrimPrefix(search, "&"), nil
}

// addHeader adds the first value of a header, and notes if a later one differs.
func addHeader(r *requestjson.Request, name, value string) {
	put(&r.Headers, name, value)
	if r.Headers[name] != value {
		r.Conflicts = append(r.Conflicts, strings.ToLower(name))
	}
}

// put adds a value to a map, unless the name exists.
func put(all *map[string]string, name, value string) {
	if *all == nil {
		*all = map[string]string{}
	}
	if _, exists := (*all)[name]; !exists {
		(*all)[name] = value
	}
}
