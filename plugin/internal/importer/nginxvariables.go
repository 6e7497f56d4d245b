package importer

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/plugin/internal/importer/nginxconf"
)

// definitions has the zones and the variables of a configuration, which hold for all its blocks.
type definitions struct {
	zones       map[string]nginxZone
	variables   map[string]*nginxconf.Directive // the directive that sets each one, by lower-case name
	underscores bool                            // nginx accepts underscores in the names of headers
	realIP      bool                            // nginx takes the client's address from X-Forwarded-For
}

// nginxZone is a limit_req_zone.
type nginxZone struct {
	key, rate string
	perServer bool // the key depends on $server_name
	ambiguous bool // another one has the same name
}

func newDefinitions() *definitions {
	return &definitions{zones: map[string]nginxZone{}, variables: map[string]*nginxconf.Directive{}}
}

// collect adds the definitions in some directives.
func (defs *definitions) collect(directives []*nginxconf.Directive) {
	defs.read(directives)
	known := map[string]bool{}
	for name, zone := range defs.zones {
		zone.perServer = defs.readsServerName(zone.key, known)
		defs.zones[name] = zone
	}
}

// readsServerName reports whether a text has $server_name, also by way of maps. Known has the answers for
// the variables that were visited.
func (defs *definitions) readsServerName(text string, known map[string]bool) bool {
	return slices.ContainsFunc(nginxVariable.FindAllString(text, -1), func(variable string) bool {
		name := variableName(variable)
		_, visited := known[name]
		if d := defs.variables[name]; !visited && d != nil && d.Name == "map" {
			known[name] = false // ends a cycle
			reads := func(e *nginxconf.Directive) bool { return defs.readsServerName(e.Arg(0), known) }
			known[name] = reads(d) || slices.ContainsFunc(d.Block, reads)
		}
		return name == "server_name" || known[name]
	})
}

var setter = regexp.MustCompile(`^(set|set_by_lua.*|(js|perl|auth_request)_set|js_var)$`)

func (defs *definitions) read(directives []*nginxconf.Directive) {
	for _, d := range directives {
		switch {
		case d.Name == "limit_req_zone":
			defs.addZone(d)
		case (d.Name == "map" || d.Name == "geo" || d.Name == "split_clients") && len(d.Args) > 0:
			// As in nginx, the last table wins, but a directive that sets the variable wins over all.
			name := variableName(d.Args[len(d.Args)-1])
			if old := defs.variables[name]; old == nil || old.Block != nil {
				defs.variables[name] = d
			}
		case setter.MatchString(d.Name):
			defs.variables[variableName(d.Arg(0))] = d
		case d.Name == "underscores_in_headers" && d.Arg(0) == "on", d.Name == "ignore_invalid_headers" && d.Arg(0) == "off":
			defs.underscores = true
		case d.Name == "real_ip_header" && strings.EqualFold(d.Arg(0), "X-Forwarded-For"):
			defs.realIP = true
		case d.Name != "stream":
			defs.read(d.Block)
		}
	}
}

func (defs *definitions) addZone(d *nginxconf.Directive) {
	name := ""
	zone := nginxZone{key: d.Arg(0), rate: "1r/s"}
	for _, arg := range d.Args[min(1, len(d.Args)):] {
		if value, ok := strings.CutPrefix(arg, "zone="); ok {
			name, _, _ = strings.Cut(value, ":")
		} else if value, ok := strings.CutPrefix(arg, "rate="); ok {
			zone.rate = value
		}
	}
	old, exists := defs.zones[name]
	zone.ambiguous = exists && old != zone
	defs.zones[name] = zone
}

func variableName(text string) string { return strings.ToLower(strings.Trim(text, "${}")) }

// part is a part of a text in nginx: a value of the request, or a literal.
type part struct {
	value    v1alpha1.Expression
	literal  string
	optional bool // the value may be empty
}

// outcome is the text that a variable has for the requests that meet all conditions.
type outcome struct {
	when  []condition
	parts []part
}

const (
	// maxOutcomes limits the combinations of the tables in one key.
	maxOutcomes = 64

	// maxLookups limits the variables that one key reads. It also ends a cycle of maps.
	maxLookups = 1000
)

var errTooComplex = errors.New("its key has too many cases, or a cycle: write this limit by hand")

// keyReader evaluates the key of a zone for all requests at once.
type keyReader struct {
	*definitions
	serverName string

	lookups int
	notes   map[string]string // the kind of each text
}

func (k *keyReader) remark(kind, format string, args ...any) {
	if k.notes == nil {
		k.notes = map[string]string{}
	}
	k.notes[fmt.Sprintf(format, args...)] = kind
}

var nginxVariable = regexp.MustCompile(`\$(\w+|\{\w+\})`)

// template returns the outcomes of a text with variables. Their conditions exclude each other. Compared says
// that a table looks up the text. That needs the exact value, while a key only has to tell clients apart.
func (k *keyReader) template(text string, compared bool) ([]outcome, error) {
	all := []outcome{{}}
	for text != "" {
		var next []outcome
		switch at := nginxVariable.FindStringIndex(text); {
		case at == nil:
			next = literal(text)
			text = ""
		case at[0] > 0:
			next = literal(text[:at[0]])
			text = text[at[0]:]
		default:
			var err error
			if next, err = k.variable(strings.Trim(text[:at[1]], "${}"), compared); err != nil {
				return nil, err
			}
			text = text[at[1]:]
		}
		if len(all)*len(next) > maxOutcomes {
			return nil, errTooComplex
		}
		var joined []outcome
		for _, a := range all {
			for _, b := range next {
				joined = append(joined, outcome{slices.Concat(a.when, b.when), slices.Concat(a.parts, b.parts)})
			}
		}
		all = joined
	}
	return all, nil
}

func literal(text string) []outcome {
	if text == "" {
		return []outcome{{}}
	}
	return []outcome{{parts: []part{{literal: text}}}}
}

func (k *keyReader) variable(name string, compared bool) ([]outcome, error) {
	k.lookups++
	if k.lookups > maxLookups {
		return nil, errTooComplex
	}
	d := k.variables[strings.ToLower(name)]
	switch {
	case d != nil && d.Name == "map":
		return k.lookUpMap(d, compared)
	case d != nil && d.Name == "geo":
		return k.lookUpGeo(d)
	case d != nil:
		return nil, fmt.Errorf("%s sets $%s, which enforcers do not see: %s", d.Name, name, byHeader)
	case strings.EqualFold(name, "server_name"):
		return literal(k.serverName), nil
	}
	p, ok := k.ofRequest(name, compared)
	if !ok {
		return nil, fmt.Errorf("enforcers do not see $%s: %s", name, byHeader)
	}
	return []outcome{{parts: []part{p}}}, nil
}

const (
	byHeader = "pass it in a header, and write this limit by hand"

	requestMethod v1alpha1.Expression = "request.method"
	requestHost   v1alpha1.Expression = "request.host"
	requestPath   v1alpha1.Expression = "request.path"
)

var (
	plainVariables = map[string]v1alpha1.Expression{
		"remote_addr": clientAddress, "request_method": requestMethod, "host": requestHost, "uri": requestPath, "document_uri": requestPath,
	}

	// replacedHeaders are those that the call to Sluice does not pass on.
	replacedHeaders = []string{"connection", "content_length", "x_forwarded_for", "x_forwarded_host", "x_forwarded_method", "x_forwarded_uri"}
)

// ofRequest translates a variable that nginx takes from the request.
func (k *keyReader) ofRequest(written string, compared bool) (_ part, ok bool) {
	name := strings.ToLower(written)
	switch family, rest, _ := strings.Cut(name, "_"); {
	case plainVariables[name] != "":
		return part{value: plainVariables[name]}, true
	case name == "binary_remote_addr":
		return part{value: clientAddress}, !compared
	case name == "http_host":
		if compared {
			k.remark(differs, "has request.host, which lacks the port, instead of $http_host")
		}
		return part{value: requestHost}, true
	case name == "request_uri":
		k.remark(differs, "has request.path, which lacks the query, instead of $request_uri")
		return part{value: requestPath}, true
	case name == "http_x_forwarded_for" || name == "proxy_add_x_forwarded_for":
		if k.realIP {
			k.remark(differs, "has the client's address from real_ip_header instead of the whole X-Forwarded-For")
		} else {
			k.remark(toDo, "has the client's address instead of X-Forwarded-For: behind a load balancer, add set_real_ip_from and "+
				"real_ip_header X-Forwarded-For, or all clients share a counter")
		}
		return part{value: clientAddress}, !compared
	case family == "http" && rest != "" && !slices.Contains(replacedHeaders, rest):
		return part{value: k.header(rest), optional: true}, true
	case family == "arg" && rest != "":
		return part{value: expression("request.query.anyCase(%s)", quote(rest)), optional: true}, true
	case family == "cookie" && rest != "":
		return part{value: expression("request.cookies[%s]", quote(written[len("cookie_"):])), optional: true}, true
	}
	return part{}, false
}

// header translates the name in $http_NAME, where an underscore stands for a dash, and perhaps for itself.
func (k *keyReader) header(name string) v1alpha1.Expression {
	dashed := header(strings.ReplaceAll(name, "_", "-"))
	if !k.underscores || !strings.Contains(name, "_") {
		return dashed
	}
	if strings.Count(name, "_") > 1 {
		k.remark(differs, "does not read a header whose name mixes dashes and underscores, as $http_%s did", name)
	}
	return expression("(%[1]s != '' ? %[1]s : %[2]s)", dashed, header(name))
}

// withKey returns a copy of a limit for each kind of value that a key of nginx can have. nginx does not limit
// a request whose key is empty. Owner names the key in notes.
func (r *Result) withKey(l v1alpha1.Limit, defs *definitions, owner, key, serverName string) ([]v1alpha1.Limit, error) {
	k := keyReader{definitions: defs, serverName: serverName}
	outcomes, err := k.template(key, false)
	if err != nil {
		return nil, err
	}
	var limits []v1alpha1.Limit
	for len(outcomes) > 0 {
		parts := outcomes[0].parts
		var ways [][]condition
		outcomes = slices.DeleteFunc(outcomes, func(o outcome) bool {
			same := slices.Equal(o.parts, parts)
			if same {
				ways = append(ways, o.when)
			}
			return same
		})
		if len(parts) == 0 {
			continue
		}
		kind := restrict(keyed(l, parts), ways)
		if err := validate(&kind); err != nil {
			return nil, err
		}
		limits = append(limits, kind)
	}
	if len(limits) == 0 {
		return nil, errors.New("its key is always empty, so it limits nothing")
	}
	for _, text := range slices.Sorted(maps.Keys(k.notes)) {
		r.note(k.notes[text], "nginx", "%s %s", owner, text)
	}
	return limits, nil
}

// keyed sets the key of a limit. Literals are the same for all requests, so it leaves them out.
func keyed(l v1alpha1.Limit, parts []part) v1alpha1.Limit {
	var present []string
	for _, p := range parts {
		if p.value != "" {
			l.Key = append(l.Key, p.value)
		}
		if p.optional {
			present = append(present, string(p.value)+" != ''")
		}
	}
	if len(present) == len(parts) {
		l.When = append(l.When, v1alpha1.Expression(strings.Join(present, " || ")))
	}
	return l
}
