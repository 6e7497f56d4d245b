// Where vendors put the usage in a response. Whatever is not listed is skipped, such as a tool's input.
// The names are those of fields.go in the enforcer's package modelusage, which also explains the counters.

const totals = {
  input: "input_tokens inputTokens inputTokenCount",
  wholeInput: "prompt_tokens promptTokenCount total_input_tokens",
  toolInput: "toolUsePromptTokenCount total_tool_use_tokens",
  cachedPrompt:
    "cached_tokens num_cached_tokens prompt_cache_hit_tokens cachedContentTokenCount total_cached_tokens",
  cacheRead: "cache_read_input_tokens cacheReadInputTokens cacheReadInputTokenCount",
  cacheWrite: "cache_creation_input_tokens cacheWriteInputTokens cacheWriteInputTokenCount",
  output: `completion_tokens output_tokens outputTokens outputTokenCount candidatesTokenCount
    responseTokenCount total_output_tokens`,
  thoughts: "thoughtsTokenCount total_thought_tokens",
  total: "total_tokens totalTokens totalTokenCount",
};
const details = { cachedPart: "cached_tokens", writtenPart: "cache_write_tokens" };
const duration = { seconds: "seconds" };
const usage = {
  details: "prompt_tokens_details input_tokens_details input_token_details",
  iterations: "iterations",
  usage: "billed_units",
};
const report = {
  usage: "usage usageMetadata billed_units",
  envelope: "meta",
  model: "model modelVersion",
  status: "status",
};
const root = {
  eventType: "type event_type",
  done: "done",
  choices: "choices",
  delta: "delta",
  message: "message",
  response: "response",
  envelope: "x_groq interaction",
  predictions: "predictions",
  results: "results",
  content: "candidates content completion generation token",
  wholeInput: "prompt_eval_count prompt_token_count inputTextTokenCount",
  output: "eval_count generation_token_count totalOutputTextTokenCount",
  answerIndex: "index",
  answerInput: "tokens_evaluated",
  answerNewInput: "timings/prompt_n",
  answerOutput: "tokens_predicted timings/predicted_n",
  failure: "error",
  metaInfo: "meta_info",
  tgiDetails: "details",
  tgiText: "generated_text",
};
const content = {
  content:
    "content text delta parts thinking reasoning reasoning_content partial_json tool_calls function arguments",
};
const message = { ...content, usage: "usage", model: "model" };

function byKey(...groups: Record<string, string>[]): Map<string, string> {
  const places = groups.flatMap((group) => Object.entries(group));
  return new Map(places.flatMap(([place, keys]) => keys.split(/\s+/).map((key) => [key, place])));
}

/** The place of each key, by the place of its object. */
export const objects: Record<string, Map<string, string>> = {
  root: byKey(report, root),
  response: byKey(report),
  envelope: byKey(report),
  message: byKey(message),
  delta: byKey(message),
  choices: byKey(content, { usage: "usage" }),
  content: byKey(content),
  usage: byKey(totals, duration, usage),
  failure: byKey({ failureText: "message" }),
  details: byKey(details),
  iterations: byKey(totals, { iterationType: "type" }),
  predictions: byKey({ predictions: "embeddings statistics", input: "token_count" }),
  results: byKey({ output: "tokenCount" }),
  metaInfo: byKey({
    answerInput: "prompt_tokens",
    answerCached: "cached_tokens",
    answerOutput: "completion_tokens",
  }),
  tgiDetails: byKey({ answerInput: "input_length", answerOutput: "generated_tokens" }),
};

export const lists = new Set(["root", "choices", "content", "iterations", "predictions", "results"]);

export type Counter = keyof typeof totals | keyof typeof details | keyof typeof duration;

export function isCounter(place: string): place is Counter {
  return place in totals || place in details || place in duration;
}
