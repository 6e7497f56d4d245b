"""Where vendors put the usage in a response. Whatever is not listed is skipped, such as a tool's input.

The names are those of fields.go in the enforcer's package modelusage, which also explains the counters.
"""


def _keys(**places: str) -> dict[str, str]:
    return {key: place for place, keys in places.items() for key in keys.split()}


_COUNTERS = _keys(
    input="input_tokens inputTokens inputTokenCount",
    whole_input="prompt_tokens promptTokenCount total_input_tokens",
    tool_input="toolUsePromptTokenCount total_tool_use_tokens",
    cached_prompt="""cached_tokens num_cached_tokens prompt_cache_hit_tokens cachedContentTokenCount
        total_cached_tokens""",
    cache_read="cache_read_input_tokens cacheReadInputTokens cacheReadInputTokenCount",
    cache_write="cache_creation_input_tokens cacheWriteInputTokens cacheWriteInputTokenCount",
    output="""completion_tokens output_tokens outputTokens outputTokenCount candidatesTokenCount
        responseTokenCount total_output_tokens""",
    thoughts="thoughtsTokenCount total_thought_tokens",
    total="total_tokens totalTokens totalTokenCount",
)
_DURATION = _keys(seconds="seconds")
_DETAILS = _keys(cached_part="cached_tokens", written_part="cache_write_tokens")
_USAGE = _keys(
    details="prompt_tokens_details input_tokens_details input_token_details",
    iterations="iterations",
    usage="billed_units",
)
_REPORT = _keys(
    usage="usage usageMetadata billed_units", envelope="meta", model="model modelVersion", status="status"
)
_ROOT = _keys(
    event_type="type event_type",
    done="done",
    choices="choices",
    delta="delta",
    message="message",
    response="response",
    envelope="x_groq interaction",
    predictions="predictions",
    results="results",
    content="candidates content completion generation token",
    whole_input="prompt_eval_count prompt_token_count inputTextTokenCount",
    output="eval_count generation_token_count totalOutputTextTokenCount",
    answer_index="index",
    answer_input="tokens_evaluated",
    answer_new_input="timings/prompt_n",
    answer_output="tokens_predicted timings/predicted_n",
    failure="error",
    meta_info="meta_info",
    tgi_details="details",
    tgi_text="generated_text",
)
_CONTENT = _keys(
    content="""content text delta parts thinking reasoning reasoning_content partial_json tool_calls
        function arguments"""
)
_MESSAGE = _CONTENT | _keys(usage="usage", model="model")

# The place of each key, by the place of its object.
OBJECTS = {
    "root": _REPORT | _ROOT,
    "response": _REPORT,
    "envelope": _REPORT,
    "message": _MESSAGE,
    "delta": _MESSAGE,
    "choices": _CONTENT | _keys(usage="usage"),
    "content": _CONTENT,
    "usage": _COUNTERS | _DURATION | _USAGE,
    "failure": _keys(failure_text="message"),
    "details": _DETAILS,
    "iterations": _COUNTERS | _keys(iteration_type="type"),
    "predictions": _keys(predictions="embeddings statistics", input="token_count"),
    "results": _keys(output="tokenCount"),
    "meta_info": _keys(
        answer_input="prompt_tokens", answer_cached="cached_tokens", answer_output="completion_tokens"
    ),
    "tgi_details": _keys(answer_input="input_length", answer_output="generated_tokens"),
}
LISTS = {"root", "choices", "content", "iterations", "predictions", "results"}
COUNTERS = {*_COUNTERS.values(), *_DETAILS.values(), *_DURATION.values()}
ANSWER_COUNTERS = {"answer_input", "answer_new_input", "answer_cached", "answer_output"}
COUNTING = COUNTERS | ANSWER_COUNTERS | {"tgi_text"}

# An element of a list matters only if it contains one of these. For the root, they are parts of all keys
# whose place is in COUNTING.
SIGNS = {
    "root": ("oken", "eval_count", "input_length", "generated_text", "timings/", "seconds"),
    **{place: tuple(f'"{key}"' for key in OBJECTS[place]) for place in LISTS - {"root", "iterations"}},
}
