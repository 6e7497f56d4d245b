package modelusage

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/call/modelusage/jsonscan"
	"github.com/sluice-dev/sluice/internal/request"
)

// Kind says what a request can cost, judged from its headers.
type Kind uint8

// The kinds of requests.
const (
	Work      Kind = iota // may make a model work; the default for anything unknown
	Auxiliary             // a known call without model work, such as an upload; its body is not read
	Stored                // counts tokens, or reads or deletes something stored; it needs no budget
	Socket                // an upgrade to WebSocket
)

// KindOf returns the kind of a request. Only canonical paths are Auxiliary or Stored, because a server may route another
// spelling to a model. The path may have any prefix.
func KindOf(h *request.HTTP, hasBody bool) Kind {
	for protocol := range strings.SplitSeq(request.Find(h.Headers, "upgrade"), ",") {
		if strings.EqualFold(strings.TrimSpace(protocol), "websocket") {
			return Socket
		}
	}
	if !isCanonical(h) {
		return Work
	}
	switch h.Method {
	case "GET", "HEAD", "DELETE":
		return kindOfRead(h, hasBody)
	case "POST":
		return kindOfPost(h.Path)
	case "PATCH":
		if matchesOnly(h.Path, patchPaths) && !matchesAny(h.Path, modelMethods) {
			return Auxiliary
		}
	}
	return Work
}

func kindOfRead(h *request.HTTP, hasBody bool) Kind {
	switch {
	case h.Method == "DELETE" && matchesOnly(h.Path, deletePaths):
		return Stored
	case hasBody || matchesAny(h.Path, modelMethods):
		return Work
	case matchesAny(h.Path, storedPaths) || matchesAny(h.Path, adminPaths):
		return Stored
	}
	return Work
}

func kindOfPost(path string) Kind {
	switch {
	case matchesOnly(path, queryPaths):
		return Stored
	case matchesOnly(path, auxiliaryPaths) || matchesOnly(path, adminPaths) || matchesOnly(path, cancelPaths):
		return Auxiliary
	}
	return Work
}

// isCanonical allows one escape: that of a colon, which Amazon's SDKs send in the name of a model.
func isCanonical(h *request.HTTP) bool {
	raw := cmp.Or(h.RawPath, h.Path)
	path := h.Path
	for {
		before, after, found := strings.Cut(raw, "%3A")
		if !found || raw == path {
			return raw == path && !strings.ContainsAny(h.Path, `;#\`)
		}
		if !strings.HasPrefix(path, before) || !strings.HasPrefix(path[len(before):], ":") {
			return false
		}
		raw = after
		path = path[len(before)+1:]
	}
}

// isCompletions reports whether a path may lead to OpenAI's completions, in any spelling. vLLM and others also serve
// them at /invocations.
func isCompletions(h *request.HTTP) bool {
	hosted := !strings.ContainsAny(h.Path, `;#\`) && slices.ContainsFunc(hostedPrefixes, func(prefix string) bool {
		return strings.Contains(h.Path, prefix)
	})
	beforeParameters, _, _ := strings.Cut(h.Path, ";")
	rawBeforeParameters, _, _ := strings.Cut(h.RawPath, ";")
	for _, path := range [...]string{h.Path, beforeParameters, rawBeforeParameters} {
		if name := endpointOf(path); strings.EqualFold(name, "completions") || strings.EqualFold(name, "invocations") && !hosted {
			return true
		}
	}
	return false
}

// endpointOf returns the last segment of a path, without what some servers ignore: a final slash or newline, and parameters.
func endpointOf(path string) string {
	path = strings.TrimRight(path, "/\\\n")
	name, _, _ := strings.Cut(path[strings.LastIndexAny(path, `/\`)+1:], ";")
	return name
}

// deploymentInPath returns the name in Azure's /deployments/NAME/ in lower case, or "".
func deploymentInPath(path string) string {
	_, rest, _ := strings.Cut(strings.ToLower(path), "/deployments/")
	name, _, _ := strings.Cut(rest, "/")
	return strings.Clone(name)
}

// modelInPath returns the model of Gemini's /models/NAME:generateContent or of Bedrock's /model/NAME/converse, or "".
func modelInPath(path string) string {
	_, rest, found := strings.Cut(path, "/models/")
	end := strings.LastIndexByte(rest, ':')
	if !found {
		_, rest, _ = strings.Cut(path, "/model/")
		end = strings.LastIndexByte(rest, '/')
	}
	if end < 0 || end > jsonscan.MaxText {
		return ""
	}
	return strings.Clone(rest[:end])
}
