package modelusage

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/jsonscan"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Kind says what a request can cost, judged from its headers.
type Kind uint8

// The kinds of requests.
const (
	Work      Kind = iota // may make a model work; the default for anything unknown
	Auxiliary             // a known call without model work, such as counting tokens; its body is not read
	Stored                // reads or deletes something stored, whose usage belongs to an earlier request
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
	switch h.Method {
	case "GET", "HEAD", "DELETE":
		if !hasBody && isCanonical(h) && matchesAny(h.Path, storedPaths) {
			return Stored
		}
	case "POST":
		if isCanonical(h) && (matchesAny(h.Path, auxiliaryPaths) || matchesAny(h.Path, cancelPaths)) {
			return Auxiliary
		}
	}
	return Work
}

func isCanonical(h *request.HTTP) bool {
	return (h.RawPath == "" || h.RawPath == h.Path) && !strings.ContainsAny(h.Path, `;#\`)
}

// These are the ends of paths. A * stands for a segment, or for its start before a colon.
var (
	storedPaths = []string{
		"/models", "/models/*", "/api/tags", "/api/ps", "/api/version",
		"/responses/*", "/responses/*/input_items", "/interactions/*",
		"/chat/completions", "/chat/completions/*", "/chat/completions/*/messages",
		"/conversations/*", "/conversations/*/items", "/conversations/*/items/*",
		"/threads/*/runs", "/threads/*/runs/*", "/threads/*/runs/*/steps", "/threads/*/runs/*/steps/*",
		"/batches", "/batches/*", "/batches/*/results", "/batch/jobs", "/batch/jobs/*", "/operations", "/operations/*",
		"/files", "/files/*", "/files/*/content", "/cachedContents", "/cachedContents/*", "/videos", "/videos/*", "/videos/*/content",
		"/usage", "/organization/usage/*", "/organization/costs", "/organizations/usage_report/*", "/organizations/cost_report",
	}
	auxiliaryPaths = []string{
		"/messages/count_tokens", "/responses/input_tokens", ":countTokens", ":computeTokens", "/model/*/count-tokens",
		"/tokenize", "/detokenize", "/api/show",
		"/files", "/uploads", "/uploads/*/parts", "/uploads/*/complete", "/api/blobs/*",
		"/conversations/*/items", "/assistants", "/threads", "/threads/*/messages", "/vector_stores",
		"/realtime/client_secrets", "/realtime/sessions", "/realtime/transcription_sessions",
	}
	// The usage in the answer to a cancellation belongs to an earlier request.
	cancelPaths = []string{
		"/responses/*/cancel", "/interactions/*/cancel", "/runs/*/cancel", "/uploads/*/cancel", "/jobs/*/cancel",
		"/batches/*/cancel", "/batches/*:cancel", "/operations/*:cancel",
	}
	responsePaths = []string{"/responses/*", "/responses/*/cancel", "/interactions/*", "/interactions/*/cancel"}
	noOutputPaths = []string{
		"/embeddings", "/embed", ":embedContent", ":batchEmbedContents", "/multimodalembeddings", "/contextualizedembeddings",
		"/rerank", "/reranking", "/moderations", "/classify", "/score", "/pooling", "/cachedContents",
	}
	wrappedPaths = []string{"/invoke-with-response-stream"}
	streamPaths  = []string{":streamGenerateContent", "/api/chat", "/api/generate", "/converse-stream", "/invoke-with-response-stream"}
)

// isCompletions reports whether a path may lead to OpenAI's completions, in any spelling.
func isCompletions(path string) bool {
	const suffix = "/completions"
	path = strings.TrimSuffix(path, "/")
	return strings.EqualFold(path[max(0, len(path)-len(suffix)):], suffix)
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
