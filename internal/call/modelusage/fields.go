package modelusage

// field is a place in the JSON of a response or an event. The names of all APIs are known at once, so the result never
// depends on the format that a policy states. The packages for Python and TypeScript have the same names: add a new one there too,
// with a call in internal/testkit/modeltest.
type field uint8

const (
	ignored field = iota

	// Objects, and lists of them.
	root
	response // in an event; its text repeats the deltas. Ollama has its text here.
	message  // in Anthropic's first event, and in Ollama's events
	delta    // text, or an object with text
	envelope // an object around the usage
	usage
	metrics // Bedrock's own usage, beside that of the model
	inputDetails
	metaInfo // of SGLang
	tgiDetails
	iterations
	predictions // Vertex's embeddings, each with its own count
	results     // of Titan
	timings     // of llama.cpp
	tokenIDs    // llama.cpp's output as IDs
	tokenOdds   // and with probabilities
	choices
	content // generated text, or an object with some

	// Generated values.
	arguments // of a tool: text, or any JSON
	reasoning // some servers repeat it as altReasoning
	altReasoning
	sound // base64

	// Other values.
	iterationType
	eventType
	choiceIndex
	finishReason
	timedOutput // the tokens of the one choice that the timings describe
	contentKind // the role or the type of some content
	foreignMark // the text around it may be the result of a tool, or a summary
	id
	model
	status
	background
	done
	doneReason
	failure
	greeting // Gemini Live's first message

	// The values of one answer in a native format, see answerList.
	answerIndex
	answerInput
	answerNewInput // only the part that was not in llama.cpp's cache
	answerCached
	answerOutput
	tgiToken // one token of a stream
	tgiText  // the whole answer; in a stream it repeats the tokens

	firstCount // the fields from here on are counters
)

// The counters of a usage report.
const (
	input      = firstCount + iota // includes cachedPart and writtenPart
	wholeInput                     // includes all tokens of the cache
	toolInput                      // in addition to the input
	cachedPart
	writtenPart
	cachedPrompt // a part of wholeInput, and meaningless without it
	cacheRead    // in addition to input
	cacheWrite
	output
	thoughts // in addition to the output
	total    // some servers count tokens only here
	seconds  // of audio, in place of tokens
	endCounts
)

// fieldOf returns the field with a key in an object. In a stream, it ignores text that only repeats the deltas.
func fieldOf(object field, key []byte, stream bool) field {
	switch object {
	case root:
		return rootField(key, stream)
	case response, envelope:
		return reportField(key)
	case message, delta:
		if string(key) == "usage" || string(key) == "model" {
			return reportField(key)
		}
	case usage, metrics, iterations:
		return usageField(object, key)
	case inputDetails:
		switch string(key) {
		case "cached_tokens":
			return cachedPart
		case "cache_write_tokens":
			return writtenPart
		}
		return ignored
	case predictions, results, timings:
		return vendorField(object, key)
	case metaInfo, tgiDetails, tokenIDs, tokenOdds:
		return answerField(object, key)
	case choices:
		return choiceField(key, stream)
	}
	return contentField(key)
}

// vendorField returns a field of an object that only one server has.
func vendorField(object field, key []byte) field {
	switch {
	case object == predictions && (string(key) == "embeddings" || string(key) == "statistics"):
		return predictions
	case object == predictions && string(key) == "token_count":
		return input
	case object == results && string(key) == "tokenCount":
		return output
	case object == results && string(key) == "outputText":
		return content
	case object == timings && string(key) == "predicted_n":
		return timedOutput
	}
	return ignored
}

// answerField returns a field of an object that describes one answer in a native format.
func answerField(object field, key []byte) field {
	switch {
	case object == metaInfo && string(key) == "prompt_tokens", object == tgiDetails && string(key) == "input_length":
		return answerInput
	case object == metaInfo && string(key) == "completion_tokens", object == tgiDetails && string(key) == "generated_tokens":
		return answerOutput
	case object == metaInfo && string(key) == "cached_tokens":
		return answerCached
	}
	return ignored
}

func choiceField(key []byte, stream bool) field {
	switch string(key) {
	case "index":
		return choiceIndex
	case "finish_reason":
		return finishReason
	case "usage": // Moonshot
		return usage
	case "message":
		if stream {
			return ignored
		}
	}
	return contentField(key)
}

func rootField(key []byte, stream bool) field {
	switch string(key) {
	case "type", "event_type":
		return eventType
	case "choices":
		return choices
	case "delta":
		return delta
	case "response":
		return response
	case "message":
		return message
	case "x_groq", "interaction":
		return envelope
	case "amazon-bedrock-invocationMetrics":
		return metrics
	case "predictions":
		return predictions
	case "results":
		return results
	case "timings":
		return timings
	case "candidates", "content", "thinking", "completion", "serverContent", "toolCall", "generation", "outputs", "outputText", "contentBlockDelta":
		return content
	case "output", "text", "steps":
		if !stream {
			return content
		}
	case "prompt_eval_count", "prompt_token_count", "inputTextTokenCount":
		return wholeInput
	case "eval_count", "generation_token_count", "totalOutputTextTokenCount":
		return output
	case "done":
		return done
	case "done_reason":
		return doneReason
	case "error":
		return failure
	case "setupComplete":
		return greeting
	case "index":
		return answerIndex
	case "meta_info":
		return metaInfo
	case "details":
		return tgiDetails
	case "token":
		return tgiToken
	case "generated_text":
		return tgiText
	case "tokens_evaluated":
		return answerInput
	case "timings/prompt_n": // llama.cpp has such keys for the nested fields in response_fields
		return answerNewInput
	case "tokens_predicted", "timings/predicted_n":
		return answerOutput
	case "tokens":
		return tokenIDs
	case "completion_probabilities":
		return tokenOdds
	}
	return reportField(key)
}

// reportField returns a field of an object that describes a whole response.
func reportField(key []byte) field {
	switch string(key) {
	case "usage", "usageMetadata", "billed_units":
		return usage
	case "meta":
		return envelope
	case "model", "modelVersion":
		return model
	case "id":
		return id
	case "status":
		return status
	case "background":
		return background
	}
	return ignored
}

func usageField(object field, key []byte) field {
	switch string(key) {
	case "input_tokens", "inputTokens", "inputTokenCount":
		return input
	case "prompt_tokens", "promptTokenCount", "total_input_tokens":
		return wholeInput
	case "toolUsePromptTokenCount", "total_tool_use_tokens":
		return toolInput
	case "cached_tokens", "num_cached_tokens", "prompt_cache_hit_tokens", "cachedContentTokenCount", "total_cached_tokens":
		return cachedPrompt
	case "cache_read_input_tokens", "cacheReadInputTokens", "cacheReadInputTokenCount":
		return cacheRead
	case "cache_creation_input_tokens", "cacheWriteInputTokens", "cacheWriteInputTokenCount":
		return cacheWrite
	case "completion_tokens", "output_tokens", "outputTokens", "outputTokenCount", "candidatesTokenCount", "responseTokenCount", "total_output_tokens":
		return output
	case "thoughtsTokenCount", "total_thought_tokens":
		return thoughts
	case "total_tokens", "totalTokens", "totalTokenCount":
		return total
	}
	if object == iterations {
		if string(key) == "type" {
			return iterationType
		}
		return ignored
	}
	switch string(key) {
	case "seconds":
		return seconds
	case "prompt_tokens_details", "input_tokens_details", "input_token_details":
		return inputDetails
	case "iterations":
		return iterations
	case "billed_units": // Cohere
		return usage
	}
	return ignored
}

// contentField returns a field of what the model has generated. Nothing below it counts as usage.
func contentField(key []byte) field {
	switch string(key) {
	case "content", "text", "delta", "message", "parts", "thinking", "summary", "refusal", "transcript", "value", "partial_json",
		"tool_calls", "tool_plan", "function", "function_call", "functionCall", "functionCalls", "toolUse", "reasoningContent", "executableCode", "code",
		"modelTurn", "outputTranscription", "audio", "inlineData":
		return content
	case "arguments", "args", "input":
		return arguments
	case "reasoning":
		return reasoning
	case "reasoning_content":
		return altReasoning
	case "data":
		return sound
	case "role", "type":
		return contentKind
	case "tool_use_id", "executed_tools", "thought":
		return foreignMark
	}
	return ignored
}
