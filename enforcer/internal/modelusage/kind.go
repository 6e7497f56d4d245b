package modelusage

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// Kind says what a request can cost, judged from its headers.
type Kind uint8

const (
	Work      Kind = iota // may make a model work; the default for anything unknown
	Auxiliary             // a known call without model work, such as counting tokens; its body is not read
	Stored                // reads or deletes something stored, whose usage belongs to an earlier request
	Socket                // an upgrade to WebSocket
)

// KindOf returns the kind of a request. Only canonical paths are Auxiliary or Stored, because a server may route another
// spelling to a model. The path may have any prefix.
func KindOf(h *request.HTTP, hasBody bool) Kind {
	if strings.EqualFold(request.Find(h.Headers, "upgrade"), "websocket") {
		return Socket
	}
	if h.RawPath != "" && h.RawPath != h.Path || strings.Contains(h.Path, ";") {
		return Work
	}
	switch h.Method {
	case "GET", "HEAD", "DELETE":
		if !hasBody && matchesAny(h.Path, storedPaths) {
			return Stored
		}
	case "POST":
		if matchesAny(h.Path, auxiliaryPaths) {
			return Auxiliary
		}
	}
	return Work
}

// These are the ends of paths. A * stands for one segment.
var (
	storedPaths    = []string{"/models", "/models/*", "/api/tags", "/responses/*", "/batches", "/batches/*", "/files", "/files/*"}
	auxiliaryPaths = []string{"/messages/count_tokens", "/responses/input_tokens", "/tokenize", "/files", "/api/show"}
)

func matchesAny(path string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(path, pattern) })
}

// matches reports whether a path ends with a pattern.
func matches(path, pattern string) bool {
	for i := len(pattern) - 1; i >= 0; i-- {
		switch last := len(path) - 1; {
		case last < 0:
			return false
		case pattern[i] == '*' && path[last] != '/':
			path = path[:strings.LastIndexByte(path, '/')+1]
		case pattern[i] == path[last]:
			path = path[:last]
		default:
			return false
		}
	}
	return true
}
