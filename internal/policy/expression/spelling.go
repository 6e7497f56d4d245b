package expression

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/overloads"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// This file knows the literals that no request can have, because front ends give each value one spelling.

// comparison is a literal, and how an expression compares a value with it: operators.Equals, or a function such as startsWith.
type comparison struct{ how, literal string }

func (c comparison) isWhole() bool { return c.how == operators.Equals }
func (c comparison) isStart() bool { return c.isWhole() || c.how == overloads.StartsWith }

// neverMatches says why a value never matches a literal, and what to write instead. It returns "" if they can match.
func neverMatches(value ast.Expr, how string, other ast.Expr) string {
	literal, _ := literalString(other)
	if literal == "" {
		return ""
	}
	c := comparison{how, literal}
	remedy := ""
	lookup, _ := lookupOf(value)
	switch {
	case value.Kind() == ast.CallKind && value.AsCall().IsMemberFunction():
		remedy = c.forResult(value.AsCall())
	case lookup.From == Method:
		remedy = c.forMethod()
	case lookup.From == Host:
		remedy = c.forHost()
	case lookup.From == Path:
		remedy = cmp.Or(c.forTarget("request.path"), c.forPath())
	case lookup.From == RawPath:
		remedy = c.forTarget("request.rawPath")
	case lookup == Lookup{From: Header, Name: authorizationHeader} && c.isStart():
		remedy = c.forAuthorization()
	case lookup.From == SourceAddress:
		remedy = c.forAddress()
	case lookup.From == SourcePrincipal && c.isStart() && strings.Contains(literal, "/") && !request.Principal(literal).IsURI():
		remedy = c.unless("spiffe://"+literal, "source.principal is a whole URI")
	case lookup.From == SourceServiceAccount && strings.Contains(literal, "/"):
		remedy = "source.serviceAccount is only the name: compare source.namespace separately"
	}
	if remedy == "" {
		return ""
	}
	return quote(literal) + " never matches, because " + remedy
}

// unless returns a reason and the right spelling, unless the literal has that spelling.
func (c comparison) unless(right, reason string) string {
	if right == c.literal {
		return ""
	}
	return reason + ": write " + quote(right)
}

func (c comparison) forResult(call ast.CallExpr) string {
	switch call.FunctionName() {
	case "lowerAscii":
		return c.unless(lowerASCII(c.literal), "lowerAscii returns lower case")
	case "upperAscii":
		return c.unless(upperASCII(c.literal), "upperAscii returns upper case")
	case networkFunction:
		n, _ := networkOf(call)
		address, _, _ := strings.Cut(c.literal, "/")
		if result, ok := n.appendTo(nil, address); ok && c.isWhole() && string(result) != c.literal {
			return fmt.Sprintf("network returns %s for that address: to test for a network, write source.address.inNetwork('10.0.0.0/8')", quote(string(result)))
		}
	}
	return ""
}

func (c comparison) forMethod() string {
	if strings.ContainsAny(c.literal, " ,|*") {
		return "a request has one method: write request.method in ['GET', 'POST']"
	}
	return c.unless(strings.ToUpper(c.literal), "request.method is in upper case")
}

func (c comparison) forAuthorization() string {
	scheme, token, found := strings.Cut(c.literal, " ")
	if !found {
		return ""
	}
	return c.unless(canonical.Scheme(scheme)+" "+strings.TrimLeft(token, " "), "the scheme of this header has its usual case, and one space follows it")
}

func (c comparison) forHost() string {
	host := c.literal
	if _, rest, ok := strings.Cut(host, "://"); ok {
		host = rest
	}
	host, _, _ = strings.Cut(host, "/")
	if strings.Contains(host, "*") {
		return fmt.Sprintf("* is no wildcard here: write request.host.endsWith(%s)", quote(host[strings.LastIndexByte(host, '*')+1:]))
	}
	right := strings.ToLower(host)
	if c.isWhole() || c.how == overloads.EndsWith && strings.Contains(host, ".") {
		var h request.HTTP
		_, _ = (&canonical.Received{Host: host}).Describe(&h) // only a path can be malformed
		right = h.Host
	}
	return c.unless(right, "request.host is in lower case, without a scheme, a port or a last dot")
}

// forTarget checks what both variables for the path have in common.
func (c comparison) forTarget(variable string) string {
	start := c.literal
	pattern := strings.IndexAny(c.literal, "*{^")
	if pattern >= 0 {
		start = c.literal[:pattern]
	}
	switch {
	case c.literal == "*" && c.isWhole(): // OPTIONS *
	case c.isStart() && c.literal[0] == '/' && pathParameter.MatchString(c.literal):
		return fmt.Sprintf("it is compared as plain text: write %s.matches(%s)", variable, c.asPattern())
	case pattern >= 0 && c.isStart() && strings.HasPrefix(start, "/"):
		return fmt.Sprintf("it is compared as plain text: write %s.startsWith(%s), or use matches", variable, quote(strings.TrimSuffix(start, ".")))
	case pattern >= 0 && (c.isStart() || c.literal[pattern] == '*'):
		return "it is compared as plain text: use startsWith, endsWith or matches"
	case strings.Contains(c.literal, "?"):
		return variable + " has no query: read request.query['name']"
	case c.isStart() && strings.Contains(c.literal, "://") && c.literal[0] != '/':
		return variable + " has no scheme and no host: compare the host with request.host"
	case c.isStart() && c.literal[0] != '/':
		return "the path of a request begins with a slash: write " + quote("/"+c.literal)
	}
	return ""
}

// pathParameter matches a placeholder of a router, as in /users/{id}, /users/<id> and /users/:id.
var pathParameter = regexp.MustCompile(`\{[^/{}]*\}|<[^/<>]*>|\B:[A-Za-z_]\w*`)

// routerSegment matches a segment of a regular expression that is a router's placeholder or wildcard. A final /* is left out,
// because it also stands for any number of slashes.
var routerSegment = regexp.MustCompile(`/(?:(:[A-Za-z_]\w*|\{[A-Za-z_][^/]*\}|<[A-Za-z_][\w:]*>)(?:[/$(]|\\\.|$)|(\*)/)`)

// routerNotation says why a pattern for the path does not match what its author meant, or returns "".
func routerNotation(value, pattern ast.Expr) string {
	lookup, _ := lookupOf(value)
	text, _ := literalString(pattern)
	found := routerSegment.FindStringSubmatch(text)
	if found == nil || lookup.From != Path && lookup.From != RawPath {
		return ""
	}
	return quote(cmp.Or(found[1], found[2])) + " stands for a segment only in a router, but matches takes a regular expression: write [^/]+ instead"
}

// asPattern returns a literal with a regular expression for a path with placeholders.
func (c comparison) asPattern() string {
	parts := pathParameter.Split(c.literal, -1)
	for i := range parts {
		parts[i] = strings.ReplaceAll(regexp.QuoteMeta(parts[i]), `\*`, ".*")
	}
	pattern := "^" + strings.Join(parts, "[^/]+")
	if c.isWhole() {
		pattern += "$"
	}
	return quoteAll(pattern)
}

func (c comparison) forPath() string {
	const reason = "request.path is decoded, and has no empty or dot segments"
	right, err := url.PathUnescape(c.literal)
	switch {
	case err != nil, c.literal == "*":
		return ""
	case c.isWhole():
		right, _ = canonical.Path(c.literal)
	case strings.Contains(right, "//") || strings.Contains(right, "/../") || strings.Contains(right, "/./"):
		return reason + ": read request.rawPath for the path as it was sent"
	}
	return c.unless(right, reason)
}

func (c comparison) forAddress() string {
	if _, ok := ParseNetwork(c.literal); ok {
		return fmt.Sprintf("source.address is one address: write source.address.inNetwork(%s)", quote(c.literal))
	}
	if strings.Contains(c.literal, "*") {
		return "* is no wildcard here: write source.address.inNetwork('10.0.0.0/8')"
	}
	if address, ok := canonical.Address(c.literal); ok && c.isWhole() {
		return c.unless(address.String(), "source.address has the shortest form of an address, without a port")
	}
	return ""
}
