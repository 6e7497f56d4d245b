package modelusage

import (
	"slices"
	"strings"
)

// The patterns in this file are the ends of paths, because a proxy may add any prefix.
//
//   - A * stands for a segment, or for its start before a colon.
//   - After the prefix of an ID, as in vs_*, it stands for the rest of the ID. So it cannot match the name of an endpoint.
//   - A final /** stands for a path and everything below it.

// The calls without model work, from the SDKs of OpenAI, Anthropic, Google and Ollama, and the routes of llama.cpp and TGI.
var (
	// GET, HEAD and DELETE. Common words have no /**, because an application may have a model below them.
	storedPaths = []string{
		"/models", "/models/*", "/tunedModels", "/tunedModels/*", "/api/tags", "/api/ps", "/api/version", "/api/blobs/*",
		"/responses/*", "/responses/*/input_items", "/interactions/*",
		"/chat/completions", "/chat/completions/*", "/chat/completions/*/messages",
		"/conversations/*", "/conversations/*/items", "/conversations/*/items/*",
		"/assistants", "/assistants/*", "/threads/*", "/threads/*/messages", "/threads/*/messages/*", "/chatkit/threads/**",
		"/threads/*/runs", "/threads/*/runs/*", "/threads/*/runs/*/steps", "/threads/*/runs/*/steps/*",
		"/batches", "/batches/*", "/batches/*/results", "/batch/jobs", "/batch/jobs/*", "/batchPredictionJobs/**", "/operations", "/operations/*",
		"/files", "/files/*", "/files/*/content", "/cachedContents", "/cachedContents/*", "/videos", "/videos/*", "/videos/*/content", "/videos/characters/*",
		"/vector_stores/**", "/fileSearchStores/**", "/memory_stores/**", "/fine_tuning/**", "/tuningJobs/**",
		"/v1/containers/**", "/v1/evals/**", "/v1/skills/**", "/v1/vaults/**", "/v1/environments/**", "/v1beta/environments/**",
		"/agents", "/agents/*", "/agents/*/versions", "/agents/sessions/**", "/agents/automations/**", "/agents/environments/**",
		"/agents/history_stores/**", "/agents/templates/*", "/v1/sessions", "/v1/sessions/sesn_*", "/v1/sessions/*/events",
		"/v1/sessions/*/events/stream", "/v1/sessions/*/resources", "/v1/sessions/*/resources/*", "/v1/sessions/*/threads",
		"/v1/sessions/*/threads/*/events", "/v1/sessions/*/threads/*/stream", "/live/sessions/*/content", "/webhook_event_types",
		"/v1/deployments", "/v1/deployments/*", "/v1/deployment_runs/**", "/v1/dreams", "/v1/dreams/*", "/v1beta/triggers/**",
		"/voices", "/voices/*", "/voice_consents/**", "/webhooks", "/webhooks/*", "/webhook_endpoints/**", "/v1beta/credentials/**",
		"/v1/user_profiles/**", "/v1/tunnels/**", "/usage", "/organizations/usage_report/*", "/organizations/cost_report", "/v1/organizations/analytics/**",
	}

	// DELETE with a body.
	deletePaths = []string{"/api/delete"}

	// POST that changes nothing.
	queryPaths = []string{
		"/messages/count_tokens", "/responses/input_tokens", ":countTokens", ":computeTokens", "/model/*/count-tokens",
		"/anthropic/models/count-tokens:rawPredict", "/tokenize", "/detokenize", "/api/show", ":fetchPredictOperation",
		"/apply-template", "/chat/completions/input_tokens", "/chat_tokenize",
	}

	// POST that stores something.
	auxiliaryPaths = []string{
		"/files", "/files:register", "/uploads", "/uploads/*/parts", "/uploads/*/complete", "/fileSearchStores",
		"/api/pull", "/api/push", "/api/copy", "/api/create", "/api/blobs/sha256:*", "/api/blobs/sha256-*",
		"/conversations/*/items", "/assistants", "/assistants/asst_*",
		"/threads", "/threads/thread_*", "/threads/*/messages", "/threads/*/messages/msg_*",
		"/vector_stores", "/vector_stores/vs_*", "/vector_stores/*/file_batches", "/vector_stores/*/files/file-*",
		"/v1/containers", "/v1/evals", "/v1/evals/eval_*", "/v1/skills", "/v1/skills/skill_*", "/v1/skills/*/versions", "/v1/vaults/**", "/memory_stores/**",
		"/v1/agents", "/v1/agents/agent_*", "/v1/agents/*/archive", "/v1beta/agents", "/agents/templates", "/agents/environments/**", "/agents/history_stores/**",
		"/v1/environments", "/v1/environments/env_*", "/v1/environments/*/archive", "/v1beta/environments", "/v1beta/credentials",
		"/voice_consents/**", "/v1beta/webhooks", "/webhook_endpoints/**", "/v1/user_profiles/**", "/v1/tunnels/**",
	}

	// Any method.
	adminPaths = []string{
		"/v1/organization/**", "/v1/organizations/users/**", "/v1/organizations/invites/**", "/v1/organizations/workspaces/**",
		"/v1/organizations/api_keys/**", "/v1/organizations/service_accounts/**", "/v1/organizations/spend_limits/**",
	}

	// POST that stops some work. The usage in its answer belongs to the request that has started the work.
	cancelPaths = []string{
		"/responses/*/cancel", "/interactions/*/cancel", "/runs/*/cancel", "/uploads/*/cancel", "/jobs/*/cancel", "/jobs/*/pause",
		"/batches/*/cancel", "/messages/batches/*/cancel", "/file_batches/*/cancel", "/chatkit/sessions/*/cancel",
		"/realtime/calls/*/hangup", "/realtime/calls/*/reject", "/live/sessions/*/hangup", "/live/sessions/*/reject", "/v1/sessions/*/threads/*/archive",
		"/v1/sessions/*/archive", "/v1/dreams/*/cancel", "/v1/dreams/*/archive", "/v1/deployments/*/pause", "/v1/deployments/*/archive", "/automations/*/pause",
		"/batches/*:cancel", "/operations/*:cancel", "/batchPredictionJobs/*:cancel", "/tuningJobs/*:cancel",
	}

	// PATCH. The usage in its answer is an earlier one too.
	patchPaths = []string{
		"/cachedContents/*", "/models/*", "/tunedModels/*", "/v1beta/agents/*", "/agents/templates/*", "/v1beta/credentials/*", "/v1beta/webhooks/*",
	}

	// POST that is free only if its body has only metadata and items. Mistral's conversations have the same paths as
	// OpenAI's, and run a model.
	metadataPaths = []string{"/conversations", "/conversations/*", "/chat/completions/*", "/threads/*/runs/*", "/v1/sessions/*"}
)

// The calls that make a model work.
var (
	// modelSegments are endpoints. A server may route anything below them to a model.
	modelSegments = []string{
		"completions", "completion", "responses", "messages", "interactions", "generate", "generate_stream", "infill", "invocations", "embeddings",
	}

	// hostedPrefixes mark the /invocations of SageMaker, Databricks and Bedrock's agents. A request to them may be signed, and
	// may have any format, so it must not change.
	hostedPrefixes = []string{"/endpoints/", "/serving-endpoints/", "/runtimes/"}

	// modelMethods are work with any HTTP method, because a request to Google can override that.
	modelMethods = []string{
		":generateContent", ":streamGenerateContent", ":batchGenerateContent", ":embedContent", ":batchEmbedContents", ":asyncBatchEmbedContent",
		":predict", ":predictLongRunning", ":rawPredict", ":streamRawPredict",
	}

	responsePaths = []string{"/responses/*", "/responses/*/cancel", "/interactions/*", "/interactions/*/cancel"}
	noOutputPaths = []string{
		"/embeddings", "/embed", ":embedContent", ":batchEmbedContents", "/multimodalembeddings", "/contextualizedembeddings",
		"/rerank", "/reranking", "/moderations", "/classify", "/score", "/pooling", "/cachedContents", "/embedding", "/encode",
	}
	anyTaskPaths = []string{"/invocations"}
	streamPaths  = []string{":streamGenerateContent", "/api/chat", "/api/generate", "/generate_stream", "/converse-stream", "/invoke-with-response-stream"}
	wrappedPaths = []string{"/invoke-with-response-stream"}
)

func matchesAny(path string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		_, found := match(path, pattern)
		return found
	})
}

// matchesOnly is matchesAny for a path that must not also lead to a model.
func matchesOnly(path string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		rest, found := match(path, pattern)
		return found && !namesModel(rest)
	})
}

// namesModel reports whether a part of a path has an endpoint of a model, or one of Google's methods.
func namesModel(part string) bool {
	for segment := range strings.SplitSeq(part, "/") {
		if slices.ContainsFunc(modelSegments, func(name string) bool { return strings.EqualFold(segment, name) }) {
			return true
		}
	}
	return strings.Contains(part, ":")
}

// match reports whether a path ends with a pattern. It also returns a part with all that the pattern leaves open at either end.
func match(path, pattern string) (rest string, found bool) {
	if tree, isTree := strings.CutSuffix(pattern, "/**"); isTree {
		_, below, found := strings.Cut(path, tree)
		return path, found && (below == "" || below[0] == '/')
	}
	for pattern != "" && path != "" {
		i := len(pattern) - 1
		last := len(path) - 1
		switch pattern[i] {
		case '*':
			before, segment := cutLastSegment(path)
			outer, prefix := cutLastSegment(pattern[:i])
			id, hasPrefix := strings.CutPrefix(segment, prefix)
			if !hasPrefix || id == "" || prefix != "" && strings.Contains(id, ":") {
				return "", false
			}
			path = before
			pattern = outer
		case path[last]:
			path = path[:last]
			pattern = pattern[:i]
		default:
			return "", false
		}
	}
	return path, pattern == ""
}

// cutLastSegment splits a path after its last slash.
func cutLastSegment(path string) (before, segment string) {
	at := strings.LastIndexByte(path, '/') + 1
	return path[:at], path[at:]
}
