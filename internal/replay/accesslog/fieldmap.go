package accesslog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
)

// role is what a field of JSON or CSV says about a request.
type role int

const (
	startRole role = iota
	endRole
	dateRole // the day of a time that has only the clock
	clientRole
	requestRole // the request line
	methodRole
	hostRole
	pathRole // with or without the query
	queryRole
	statusRole
	durationRole
	forwardedRole // X-Forwarded-For, to which the proxy may have added its peer
	headerRole
	modelRole // this and the following ones are the usage of a language model
	inputRole
	cachedInputRole
	cacheWriteRole
	outputRole
	roleCount
)

// field is the meaning of a member of JSON, a column of CSV, or a header that HAProxy has captured.
type field struct {
	name   string // nested members are joined by dots
	role   role
	header string     // for headerRole, in lower case
	unit   limit.Span // for durationRole
}

// fieldMap says how to read a format whose values have names.
type fieldMap struct {
	format Format
	fields []field          // if several have the same role, the first one with a value counts
	byName map[string][]int // indexes of fields
}

func newFieldMap(format Format, fields []field) *fieldMap {
	m := &fieldMap{format: format, fields: fields, byName: map[string][]int{}}
	for i, f := range fields {
		m.byName[f.name] = append(m.byName[f.name], i)
	}
	return m
}

// nginxFields has the names of nginx's variables, and those in the example of ingress-nginx. Every other http_NAME is a header.
var nginxFields = newFieldMap(NginxJSON, []field{
	{name: "msec", role: endRole},
	{name: "time_iso8601", role: endRole},
	{name: "time_local", role: endRole},
	{name: "time", role: endRole},
	{name: "timestamp", role: endRole},
	{name: "@timestamp", role: endRole},
	{name: "remote_addr", role: clientRole},
	{name: "request", role: requestRole},
	{name: "request_method", role: methodRole},
	{name: "method", role: methodRole},
	{name: "http_host", role: hostRole},
	{name: "vhost", role: hostRole},
	{name: "host", role: hostRole},
	{name: "request_uri", role: pathRole},
	{name: "uri", role: pathRole},
	{name: "path", role: pathRole},
	{name: "args", role: queryRole},
	{name: "query_string", role: queryRole},
	{name: "request_query", role: queryRole},
	{name: "status", role: statusRole},
	{name: "request_time", role: durationRole, unit: limit.Second},
	{name: "proxy_add_x_forwarded_for", role: forwardedRole},
	{name: "x_forwarded_for", role: forwardedRole},
	{name: "x-forwarded-for", role: forwardedRole},
	{name: "x-forward-for", role: forwardedRole}, // older versions of the example
	{name: "http_referrer", role: headerRole, header: "referer"},
})

// FieldValues lists what a field of Options.Fields can hold.
const FieldValues = "time, end, client, request, method, host, path, query, status, duration.UNIT, header.NAME, " +
	"usage.model, usage.input, usage.cachedInput, usage.cacheWrite or usage.output"

var (
	roleNames = map[string]role{
		"time": startRole, "end": endRole, "client": clientRole, "request": requestRole, "method": methodRole, "host": hostRole,
		"path": pathRole, "query": queryRole, "status": statusRole, "header.host": hostRole, "header." + forwardedFor: forwardedRole,
		"usage.model": modelRole, "usage.input": inputRole, "usage.cachedinput": cachedInputRole, "usage.cachewrite": cacheWriteRole, "usage.output": outputRole,
	}
	durationUnits = map[string]limit.Span{"s": limit.Second, "ms": limit.Millisecond, "us": limit.Millisecond / 1000, "ns": 1}
)

// parseFieldMap reads Options.Fields. It returns nil for an empty list.
func parseFieldMap(pairs []string, only Format) (*fieldMap, error) {
	var fields []field
	for _, pair := range pairs {
		f, err := parseField(pair)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(fields, func(o field) bool { return o.role == f.role && o.header == f.header || o.isTime() && f.isTime() }); i >= 0 {
			return nil, fmt.Errorf("--field %s and --field %s name the same value: remove one", pairs[i], pair)
		}
		fields = append(fields, f)
	}
	switch {
	case len(fields) == 0:
		return nil, nil
	case !slices.ContainsFunc(fields, func(f field) bool { return !f.isCapture() }):
		return newFieldMap(HAProxy, fields), nil
	case !slices.ContainsFunc(fields, field.isTime):
		return nil, fmt.Errorf("--field %s: add --field time=FIELD, and a --field for each other value that your limits read", pairs[0])
	case !slices.ContainsFunc(fields, field.describesRequest):
		return nil, fmt.Errorf("--field %s: a request also needs a client, request, method, host, path or header.NAME: "+
			"add a --field for each one that your limits read, or for any if they read none, such as --field client=FIELD", pairs[0])
	case only != "":
		return nil, fmt.Errorf("--format %s and --field both describe the log: remove one", only)
	}
	return newFieldMap(Mapped, fields), nil
}

// parseField reads VALUE=FIELD.
func parseField(pair string) (field, error) {
	value, name, _ := strings.Cut(pair, "=")
	value = strings.ToLower(value)
	kind, detail, _ := strings.Cut(value, ".")
	switch role, known := roleNames[value]; {
	case name == "":
		return field{}, fmt.Errorf("--field %s: write VALUE=FIELD, such as client=ClientIP", pair)
	case known:
		return field{name: name, role: role}, nil
	case kind == "header" && detail != "":
		return field{name: name, role: headerRole, header: detail}, nil
	case kind == "duration" && durationUnits[detail] != 0:
		return field{name: name, role: durationRole, unit: durationUnits[detail]}, nil
	case kind == "duration":
		return field{}, fmt.Errorf("--field %s: write duration.s, duration.ms, duration.us or duration.ns, for the unit of the field", pair)
	}
	return field{}, fmt.Errorf("--field %s: before the =, write %s", pair, FieldValues)
}

func (f field) isTime() bool { return f.role == startRole || f.role == endRole }

// describesRequest reports whether the field makes a line a request, as setRow requires.
func (f field) describesRequest() bool {
	return slices.Contains([]role{clientRole, requestRole, methodRole, hostRole, pathRole, forwardedRole, headerRole}, f.role)
}

// isCapture reports whether the field is a header that HAProxy has captured.
func (f field) isCapture() bool {
	return strings.HasPrefix(f.name, capturePrefix) && slices.Contains([]role{clientRole, hostRole, forwardedRole, headerRole}, f.role)
}
