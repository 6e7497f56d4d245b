# Calls in the shapes that the vendors' SDKs and servers define, with their right prices. TEXT stands for a generated string.
# Bedrock's binary streams and WebSockets are not here, because only the enforcer reads them.
#   server   as docs/models.md names it, for the calls that cover its table of APIs
#   path     of the POST, and request is its body. The defaults are /v1/any and {}.
#   headers  of the response, beside its type
#   usage    what the enforcer reads. If it is not final, it is the estimate for the text "word", and the packages keep their own.
#            The packages report a model only if the response names it.
#   cost     what the packages charge: the vendor's own total, which for Anthropic leaves out cache reads, and at least 1

- name: chat
  server: OpenAI and compatible servers
  path: /v1/chat/completions
  request: '{"model":"gpt","messages":[{"role":"user","content":"Hi"}]}'
  type: application/json; charset=utf-8
  usage: {input: 20, cachedInput: 98, cacheWrite: 7, output: 48, model: gpt-4o, seen: true, final: true}
  cost: 173
  body: |
    {"model":"gpt-4o","choices":[{"message":{"content":TEXT}}],"usage":{"prompt_tokens":125,"completion_tokens":48,"total_tokens":173,"prompt_tokens_details":{"cached_tokens":98,"cache_write_tokens":7},"completion_tokens_details":{"reasoning_tokens":30}}}

- name: chat stream
  server: OpenAI and compatible servers
  path: /v1/chat/completions
  request: '{"model":"gpt","messages":[{"role":"user","content":"Hi"}],"stream":true}'
  type: text/event-stream
  usage: {input: 20, cachedInput: 98, cacheWrite: 7, output: 48, model: gpt-4o, seen: true, final: true}
  cost: 173
  body: |+
    data: {"id":"c","object":"chat.completion.chunk","model":"gpt-4o","choices":[{"index":0,"delta":{"content":TEXT}}],"usage":null}

    data: {"id":"c","object":"chat.completion.chunk","model":"gpt-4o","choices":[{"index":0,"delta":{"content":TEXT}}],"usage":null}

    data: {"model":"","choices":[],"usage":{"prompt_tokens":125,"completion_tokens":48,"total_tokens":173,"prompt_tokens_details":{"cached_tokens":98,"cache_write_tokens":7},"completion_tokens_details":{"reasoning_tokens":30}}}

    data: [DONE]

- name: completions with usage in each event
  server: vLLM
  path: /v1/completions
  request: '{"model":"llama","prompt":"Hi","stream":true}'
  type: Text/Event-Stream; charset=utf-8
  usage: {input: 5, output: 2, model: meta/llama, seen: true, final: true}
  cost: 7
  body: |+
    data: {"choices":[{"text":TEXT}],"usage":{"prompt_tokens":5,"completion_tokens":1}}

    data: {"model":"meta\/llama","usage":{"prompt_tokens":5,"completion_tokens":2,"prompt_tokens_details":null}}

    data: [DONE]

- name: embeddings
  server: OpenAI and compatible servers
  path: /v1/embeddings
  request: '{"model":"e","input":"Hi"}'
  type: application/json; charset=utf-8
  usage: {input: 8, model: e, seen: true, final: true}
  cost: 8
  body: "\ufeff{\n \"data\" : [{\"embedding\": [0.1, -2e-3], \"x\": TEXT}],\n \"model\": \"e\",\n \"usage\": { \"prompt_tokens\" : 8 ,\n \"total_tokens\": 8\n }\n}"

- name: responses
  server: OpenAI and compatible servers
  path: /v1/responses
  request: '{"model":"o3","input":"Hi"}'
  type: application/json; charset=utf-8
  usage: {input: 7, cachedInput: 30, output: 11, model: o3, seen: true, final: true}
  cost: 48
  body: |-
    {"object":"response","model":"o3","output":[{"content":[{"type":"output_text","text":TEXT}]}],"usage":{"input_tokens":37,"input_tokens_details":{"cached_tokens":30},"output_tokens":11,"total_tokens":48},"metadata":{"usage":{"input_tokens":1},"model":"free"}}

- name: responses stream
  server: OpenAI and compatible servers
  path: /v1/responses
  request: '{"model":"o3","input":"Hi","stream":true}'
  type: text/event-stream
  usage: {input: 7, cachedInput: 30, output: 11, model: o3, seen: true, final: true}
  cost: 48
  body: |+
    data: {"type":"response.created","response":{"model":"o3","usage":null}}

    data: {"type":"response.output_text.delta","delta":TEXT}

    data: {"type":"response.completed","response":{"object":"response","model":"o3","output":[{"content":[{"type":"output_text","text":TEXT}]}],"usage":{"input_tokens":37,"input_tokens_details":{"cached_tokens":30},"output_tokens":11,"total_tokens":48},"metadata":{"usage":{"input_tokens":1},"model":"free"}}}

- name: responses stream at max_output_tokens
  type: text/event-stream
  usage: {input: 7, cachedInput: 30, output: 11, model: o3, seen: true, final: true}
  cost: 48
  body: |+
    data: {"response":{"object":"response","model":"o3","output":[{"content":[{"type":"output_text","text":TEXT}]}],"usage":{"input_tokens":37,"input_tokens_details":{"cached_tokens":30},"output_tokens":11,"total_tokens":48},"metadata":{"usage":{"input_tokens":1},"model":"free"}},"type":"response.incomplete"}

- name: message
  server: Anthropic
  path: /v1/messages
  request: '{"model":"claude","max_tokens":100,"messages":[{"role":"user","content":"Hi"}]}'
  type: application/json; charset=utf-8
  usage: {input: 25, cachedInput: 900, output: 15, model: claude, seen: true, final: true}
  cost: 40
  body: |-
    {"type":"message","model":"claude","usage":{"input_tokens":25,"cache_creation_input_tokens":null,"cache_read_input_tokens":900,"output_tokens":15.0},"content":[{"type":"tool_use","input":{"usage":{"output_tokens":1}}},{"text":TEXT}]}

- name: message stream
  server: Anthropic
  path: /v1/messages
  request: '{"model":"claude","max_tokens":100,"messages":[{"role":"user","content":"Hi"}],"stream":true}'
  type: text/event-stream
  usage: {input: 31, cachedInput: 900, cacheWrite: 40, output: 15, model: claude, seen: true, final: true}
  cost: 86
  body: |+
    event: message_start
    data: {"type":"message_start","message":{"type":"message","model":"claude","content":[],"usage":{"input_tokens":25,"cache_read_input_tokens":900,"cache_creation_input_tokens":40,"output_tokens":1}}}

    : comment, data: {"usage":{"input_tokens":1}}

    data: {"type":"content_block_delta","delta":{"text":TEXT}}

    data: {"type":"message_delta","usage":{"output_tokens":9}}

    data: {"type":"message_delta","usage":{"input_tokens":31,"cache_read_input_tokens":null,"output_tokens":15,"iterations":[{"output_tokens":2}]}}

    event: message_stop
    data: {"type":"message_stop"}

- name: message with compaction and an advisor
  server: Anthropic
  path: /v1/messages
  request: '{"model":"claude","max_tokens":1000,"messages":[{"role":"user","content":"Hi"}]}'
  type: application/json; charset=utf-8
  usage: {input: 5320, cachedInput: 400, cacheWrite: 60, output: 217, model: claude, seen: true, final: true}
  cost: 5597
  body: |-
    {"model":"claude","content":[{"text":TEXT}],"usage":{"input_tokens":20,"iterations": [ {"input_tokens":5000,"output_tokens":200,"cache_read_input_tokens":400,"cache_creation":{"input_tokens":1},"type":"compaction"},{"type":"message","input_tokens":15,"output_tokens":8}, null, [{"type":"compaction","input_tokens":1}], {},{"type":"advisor_message","model":"other","input_tokens":300,"cache_creation_input_tokens":60,"output_tokens":7},{"type":"fallback_message","input_tokens":5,"output_tokens":2} ] ,"output_tokens":10}}

- name: message stream with compaction
  type: text/event-stream
  usage: {input: 5325, cachedInput: 1300, cacheWrite: 100, output: 217, model: claude, seen: true, final: true}
  cost: 5642
  body: |+
    event: message_start
    data: {"type":"message_start","message":{"type":"message","model":"claude","content":[],"usage":{"input_tokens":25,"cache_read_input_tokens":900,"cache_creation_input_tokens":40,"output_tokens":1}}}

    data: {"type":"message_delta","usage":{"output_tokens":9,"iterations":[{"type":"compaction","input_tokens":5000}]}}

    data: {"type":"message_delta","usage":{"iterations":[{"type":"compaction","input_tokens":7},{"cut":

    data: {"type":"message_delta","usage":{"output_tokens":10,"iterations":[{"input_tokens":5000,"output_tokens":200,"cache_read_input_tokens":400,"cache_creation":{"input_tokens":1},"type":"compaction"},{"type":"message","input_tokens":15,"output_tokens":8}, null, [{"type":"compaction","input_tokens":1}], {},{"type":"advisor_message","model":"other","input_tokens":300,"cache_creation_input_tokens":60,"output_tokens":7},{"type":"fallback_message","input_tokens":5,"output_tokens":2}]}}

    data: {"type":"message_delta","x":TEXT,"usage":{"iterations":null}}

    event: message_stop
    data: {"type":"message_stop"}

- name: thinking only in the total
  type: application/json; charset=utf-8
  usage: {input: 30, cachedInput: 5, output: 74, seen: true, final: true}
  cost: 109
  body: |-
    {"x":TEXT,"usage":{"total_tokens":109,"prompt_tokens":35,"completion_tokens":12,"prompt_tokens_details":{"cached_tokens":5}}}

- name: a total below the sum
  type: application/json; charset=utf-8
  usage: {input: 5, output: 2, seen: true, final: true}
  cost: 7
  body: |-
    {"x":TEXT,"usage":{"prompt_tokens":5,"completion_tokens":2,"total_tokens":5}}

- name: a cache read that moves to an iteration
  type: text/event-stream
  usage: {input: 25, cachedInput: 900, cacheWrite: 40, output: 3, model: claude, seen: true, final: true}
  cost: 68
  body: |+
    event: message_start
    data: {"type":"message_start","message":{"type":"message","model":"claude","content":[],"usage":{"input_tokens":25,"cache_read_input_tokens":900,"cache_creation_input_tokens":40,"output_tokens":1}}}

    data: {"x":TEXT,"usage":{"input_tokens":0,"cache_read_input_tokens":0,"output_tokens":3,"iterations":[{"type":"compaction","cache_read_input_tokens":900}]}}

    event: message_stop
    data: {"type":"message_stop"}

- name: the names of both APIs
  type: application/json; charset=utf-8
  usage: {input: 10, cachedInput: 60, cacheWrite: 30, output: 2, seen: true, final: true}
  cost: 102
  body: |-
    {"x":TEXT,"usage":{"prompt_tokens":100,"completion_tokens":2,"cache_read_input_tokens":60,"cache_creation_input_tokens":30,"prompt_tokens_details":{"cached_tokens":60}}}

- name: an input without its cache
  type: application/json; charset=utf-8
  usage: {input: 9, cachedInput: 60, seen: true, final: true}
  cost: 9
  body: |-
    {"x":TEXT,"usage":{"prompt_tokens":9,"prompt_tokens_details":{"cached_tokens":60}}}

- name: DeepSeek
  type: application/json; charset=utf-8
  usage: {input: 6, cachedInput: 64, output: 1, seen: true, final: true}
  cost: 71
  body: |-
    {"x":TEXT,"usage":{"prompt_tokens":70,"prompt_cache_hit_tokens":64,"completion_tokens":1}}

- name: Groq
  type: text/event-stream
  usage: {input: 20, cachedInput: 98, cacheWrite: 7, output: 48, model: gpt-4o, seen: true, final: true}
  cost: 173
  body: |+
    data: {"id":"c","object":"chat.completion.chunk","model":"gpt-4o","choices":[{"index":0,"delta":{"content":TEXT}}],"usage":null}

    data: {"choices":[{"delta":{}}],"x_groq":{"usage":{"prompt_tokens":125,"completion_tokens":48,"total_tokens":173,"prompt_tokens_details":{"cached_tokens":98,"cache_write_tokens":7},"completion_tokens_details":{"reasoning_tokens":30}}}}

    data: [DONE]

- name: Gemini
  server: Gemini
  path: /v1beta/models/gemini:generateContent
  request: '{"contents":[{"parts":[{"text":"Hi"}]}]}'
  type: application/json; charset=utf-8
  usage: {input: 45, cachedInput: 60, output: 27, model: gemini, seen: true, final: true}
  cost: 132
  body: |-
    {"candidates":[{"content":{"parts":[{"text":TEXT},{"functionCall":{"args":{"usageMetadata":{"promptTokenCount":1}}}}]}}],"usageMetadata":{"promptTokenCount":100,"cachedContentTokenCount":60,"toolUsePromptTokenCount":5,"candidatesTokenCount":7,"thoughtsTokenCount":20,"totalTokenCount":132},"modelVersion":"gemini"}

- name: Gemini's array
  server: Gemini
  path: /v1beta/models/gemini:streamGenerateContent
  request: '{"contents":[{"parts":[{"text":"Hi"}]}]}'
  type: application/json; charset=utf-8
  usage: {input: 45, cachedInput: 60, output: 27, model: gemini, seen: true, final: true}
  cost: 132
  body: |-
    [{"candidates":[{"content":{"parts":[{"text":TEXT}]}}],"usageMetadata":{"promptTokenCount":100,"totalTokenCount":100}}
    ,
    {"candidates":[{"content":{"parts":[{"text":TEXT},{"functionCall":{"args":{"usageMetadata":{"promptTokenCount":1}}}}]}}],"usageMetadata":{"promptTokenCount":100,"cachedContentTokenCount":60,"toolUsePromptTokenCount":5,"candidatesTokenCount":7,"thoughtsTokenCount":20,"totalTokenCount":132},"modelVersion":"gemini"}]

- name: Gemini's events
  server: Gemini
  path: /v1beta/models/gemini:streamGenerateContent
  request: '{"contents":[{"parts":[{"text":"Hi"}]}]}'
  type: text/event-stream
  usage: {input: 45, cachedInput: 60, output: 27, model: gemini, seen: true, final: true}
  cost: 132
  body: |+
    data: {"candidates":[{"content":{"parts":[{"text":TEXT}]}}],"usageMetadata":{"promptTokenCount":100,"totalTokenCount":100}}

    data: {"candidates":[{"content":{"parts":[{"text":TEXT},{"functionCall":{"args":{"usageMetadata":{"promptTokenCount":1}}}}]}}],"usageMetadata":{"promptTokenCount":100,"cachedContentTokenCount":60,"toolUsePromptTokenCount":5,"candidatesTokenCount":7,"thoughtsTokenCount":20,"totalTokenCount":132},"modelVersion":"gemini"}

- name: an interaction
  server: Gemini
  path: /v1beta/interactions
  request: '{"model":"gemini","input":"Hi"}'
  type: application/json; charset=utf-8
  usage: {input: 45, cachedInput: 60, output: 27, model: gemini, seen: true, final: true}
  cost: 132
  body: |-
    {"id":"i1","status":"completed","model":"gemini","steps":[{"type":"model_output","content":[{"text":TEXT}]}],"usage":{"total_tokens":132,"total_input_tokens":100,"input_tokens_by_modality":[{"tokens":100}],"total_cached_tokens":60,"total_output_tokens":7,"total_tool_use_tokens":5,"total_thought_tokens":20}}

- name: an interaction's events
  server: Gemini
  path: /v1beta/interactions
  request: '{"model":"gemini","input":"Hi","stream":true}'
  type: text/event-stream
  usage: {input: 45, cachedInput: 60, output: 27, model: gemini, seen: true, final: true}
  cost: 132
  body: |+
    data: {"interaction":{"id":"i1","status":"in_progress"},"event_type":"interaction.created"}

    data: {"delta":{"text":TEXT},"event_type":"step.delta"}

    data: {"event_type":"step.stop","step_usage":{"total_output_tokens":3},"usage":{"total_input_tokens":100,"total_output_tokens":3}}

    data: {"interaction":{"id":"i1","status":"completed","model":"gemini","steps":[{"type":"model_output","content":[{"text":TEXT}]}],"usage":{"total_tokens":132,"total_input_tokens":100,"input_tokens_by_modality":[{"tokens":100}],"total_cached_tokens":60,"total_output_tokens":7,"total_tool_use_tokens":5,"total_thought_tokens":20}},"event_type":"interaction.completed"}

- name: Vertex embeddings
  server: Gemini
  path: /v1/publishers/google/models/gecko:predict
  request: '{"instances":[{"content":"Hi"},{"content":"Ho"}]}'
  type: application/json; charset=utf-8
  usage: {input: 9, model: gecko, seen: true, final: true}
  cost: 9
  body: |-
    {"predictions":[{"embeddings":{"statistics":{"token_count":6},"values":[0.5]}},{"x":TEXT,"embeddings":{"statistics":{"token_count":3.0}}}]}

- name: Titan
  server: Bedrock
  path: /model/amazon.titan/invoke
  request: '{"inputText":"Hi"}'
  type: application/json; charset=utf-8
  usage: {input: 4, output: 6, model: amazon.titan, seen: true, final: true}
  cost: 10
  body: |-
    {"inputTextTokenCount":4,"results":[{"tokenCount":6,"outputText":TEXT}]}

- name: Titan's embeddings
  server: Bedrock
  path: /model/amazon.titan/invoke
  request: '{"inputText":"Hi"}'
  type: application/json; charset=utf-8
  usage: {input: 4, model: amazon.titan, seen: true, final: true}
  cost: 4
  body: |-
    {"embedding":[0.5],"x":TEXT,"inputTextTokenCount":4}

- name: Ollama
  server: Ollama
  path: /api/generate
  request: '{"model":"llama","prompt":"Hi","stream":false}'
  type: application/json; charset=utf-8
  usage: {input: 26, output: 9, model: llama, seen: true, final: true}
  cost: 35
  body: |-
    {"model":"llama","response":TEXT,"done":true,"context":[1,2],"prompt_eval_count":26,"eval_count":9}

- name: Ollama's lines
  server: Ollama
  path: /api/chat
  request: '{"model":"llama","messages":[{"role":"user","content":"Hi"}]}'
  type: application/x-ndjson
  usage: {input: 26, output: 9, model: llama, seen: true, final: true}
  cost: 35
  body: |
    {"model":"llama","message":{"role":"assistant","content":TEXT},"done":false}
    {"model":"llama","message":{"role":"assistant","content":TEXT},"done":false}
    {"model":"llama","message":{"content":""},"done":true,"prompt_eval_count":26,"eval_count":9}

- name: Bedrock
  server: Bedrock
  path: /model/amazon.nova/converse
  request: '{"messages":[{"role":"user","content":[{"text":"Hi"}]}]}'
  type: application/json; charset=utf-8
  usage: {input: 4, cachedInput: 50, output: 6, model: amazon.nova, seen: true, final: true}
  cost: 60
  body: |-
    {"output":{"message":{"content":[{"text":TEXT}]}},"usage":{"inputTokens":4,"cacheReadInputTokens":50,"outputTokens":6,"totalTokens":60}}

- name: Cohere
  server: Cohere
  path: /v2/chat
  request: '{"model":"command-a","messages":[{"role":"user","content":"Hi"}],"stream":true}'
  type: text/event-stream
  usage: {input: 5, output: 7, model: command-a, seen: true, final: true}
  cost: 12
  body: |+
    data: {"delta":{"message":{"content":{"text":TEXT}}}}

    data: {"delta":{"usage":{"billed_units":{"input_tokens":5,"output_tokens":7},"tokens":{"input_tokens":500},"cached_tokens":400}}}

- name: SGLang
  server: SGLang
  path: /generate
  request: '{"text":"Hi","sampling_params":{"max_new_tokens":30}}'
  type: application/json
  usage: {input: 4, cachedInput: 8, output: 30, seen: true, final: true}
  cost: 42
  body: |-
    {"text":TEXT,"output_ids":[5,6],"meta_info":{"id":"a","finish_reason":{"type":"length","length":30},"prompt_tokens":12,"completion_tokens":30,"cached_tokens":8}}

- name: SGLang's list
  server: SGLang
  path: /generate
  request: '{"text":["Hi","Ho"]}'
  type: application/json
  usage: {input: 15, output: 37, seen: true, final: true}
  cost: 52
  body: |-
    [{"text":TEXT,"meta_info":{"prompt_tokens":12,"completion_tokens":30}},{"text":TEXT,"meta_info":{"prompt_tokens":3,"completion_tokens":7}}]

- name: SGLang's stream of two answers
  server: SGLang
  path: /generate
  request: '{"text":["Hi","Ho"],"stream":true}'
  type: text/event-stream
  usage: {input: 15, output: 11, seen: true, final: true}
  cost: 26
  body: |+
    data: {"text":TEXT,"meta_info":{"finish_reason":null,"prompt_tokens":3,"completion_tokens":1},"index":1}

    data: {"text":TEXT,"meta_info":{"finish_reason":{"type":"stop"},"prompt_tokens":12,"completion_tokens":2},"index":0}

    data: {"text":TEXT,"meta_info":{"finish_reason":{"type":"stop"},"prompt_tokens":3,"completion_tokens":9},"index":1}

    data: [DONE]

- name: SGLang's embeddings
  server: SGLang
  path: /encode
  request: '{"text":["Hi","Ho"]}'
  type: application/json
  usage: {input: 9, seen: true, final: true}
  cost: 9
  body: |-
    [{"embedding":[0.5],"meta_info":{"id":TEXT,"prompt_tokens":4}},{"embedding":[0.5],"meta_info":{"prompt_tokens":5}}]

- name: TGI
  server: Text Generation Inference (TGI)
  path: /generate
  request: '{"inputs":"Hi"}'
  type: application/json
  headers: {x-prompt-tokens: "5", x-generated-tokens: "20"}
  usage: {input: 5, output: 20, seen: true, final: true}
  cost: 25
  body: |-
    {"generated_text":TEXT}

- name: TGI's list with details
  server: Text Generation Inference (TGI)
  path: /
  request: '{"inputs":"Hi","parameters":{"details":true}}'
  type: application/json
  headers: {x-prompt-tokens: "5", x-generated-tokens: "20"}
  usage: {input: 5, output: 20, seen: true, final: true}
  cost: 25
  body: |-
    [{"generated_text":TEXT,"details":{"finish_reason":"length","generated_tokens":20,"prefill":[],"tokens":[{"id":7,"text":TEXT}]}}]

- name: TGI's stream with details
  server: Text Generation Inference (TGI)
  path: /generate_stream
  request: '{"inputs":"Hi","parameters":{"details":true}}'
  type: text/event-stream
  usage: {input: 5, output: 2, seen: true, final: true}
  cost: 7
  body: |+
    data: {"index":1,"token":{"id":7,"text":TEXT,"special":false},"generated_text":null,"details":null}

    data: {"index":2,"token":{"id":8,"text":TEXT,"special":false},"generated_text":TEXT,"details":{"finish_reason":"length","generated_tokens":2,"input_length":5}}

- name: llama.cpp
  server: llama.cpp
  path: /completion
  request: '{"prompt":"Hi","n_predict":40}'
  type: application/json; charset=utf-8
  usage: {input: 6, output: 40, model: llama, seen: true, final: true}
  cost: 46
  body: |-
    {"index":0,"content":TEXT,"tokens":[],"stop":true,"model":"llama","tokens_predicted":40,"tokens_evaluated":6,"generation_settings":{"tokens_predicted":1},"prompt":TEXT,"tokens_cached":45,"timings":{"predicted_n":40}}

- name: llama.cpp's list
  server: llama.cpp
  path: /completion
  request: '{"prompt":["Hi","Ho"],"n_predict":40}'
  type: application/json; charset=utf-8
  usage: {input: 8, output: 43, seen: true, final: true}
  cost: 51
  body: |-
    [{"content":TEXT,"tokens_predicted":40,"tokens_evaluated":6},{"content":TEXT,"tokens_predicted":3,"tokens_evaluated":2}]

- name: llama.cpp's stream of two answers
  server: llama.cpp
  path: /completion
  request: '{"prompt":["Hi","Ho"],"stream":true}'
  type: text/event-stream
  usage: {input: 8, output: 3, model: llama, seen: true, final: true}
  cost: 11
  body: |+
    data: {"index":0,"content":TEXT,"tokens":[7],"stop":false,"tokens_predicted":1,"tokens_evaluated":6}

    data: {"index":1,"content":TEXT,"tokens":[7],"stop":false,"tokens_predicted":1,"tokens_evaluated":2}

    data: {"index":0,"content":"","tokens":[],"stop":true,"model":"llama","tokens_predicted":2,"tokens_evaluated":6}

    data: {"index":1,"content":"","tokens":[],"stop":true,"model":"llama","tokens_predicted":1,"tokens_evaluated":2}

- name: completions
  server: OpenAI and compatible servers
  path: /v1/completions
  request: '{"model":"gpt","prompt":"Hi"}'
  type: application/json
  usage: {input: 5, output: 7, model: gpt, seen: true, final: true}
  cost: 12
  body: |-
    {"model":"gpt","choices":[{"text":TEXT,"index":0}],"usage":{"prompt_tokens":5,"completion_tokens":7,"total_tokens":12}}

- name: an image
  server: OpenAI and compatible servers
  path: /v1/images/generations
  request: '{"prompt":"A cat"}'
  type: application/json
  usage: {input: 50, output: 4160, seen: true, final: true}
  cost: 4210
  body: |-
    {"created":1,"data":[{"b64_json":TEXT}],"usage":{"total_tokens":4210,"input_tokens":50,"output_tokens":4160,"input_tokens_details":{"text_tokens":50,"image_tokens":0}}}

- name: a transcription with tokens
  server: OpenAI and compatible servers
  path: /v1/audio/transcriptions
  request: 'a form'
  type: application/json
  usage: {input: 14, output: 45, seen: true, final: true}
  cost: 59
  body: |-
    {"text":TEXT,"usage":{"type":"tokens","input_tokens":14,"input_token_details":{"audio_tokens":14},"output_tokens":45,"total_tokens":59}}

- name: a transcription with seconds
  server: OpenAI and compatible servers
  path: /v1/audio/transcriptions
  request: 'a form'
  type: application/json
  usage: {input: 6000, seen: true, final: true}
  cost: 6000
  body: |-
    {"text":TEXT,"usage":{"type":"duration","seconds":600}}

- name: a stream of speech
  server: OpenAI and compatible servers
  path: /v1/audio/speech
  request: '{"input":"Hi","stream_format":"sse"}'
  type: text/event-stream
  usage: {input: 14, output: 101, seen: true, final: true}
  cost: 115
  body: |+
    data: {"type":"speech.audio.delta","audio":TEXT}

    data: {"type":"speech.audio.done","usage":{"input_tokens":14,"output_tokens":101,"total_tokens":115}}

- name: counting tokens
  server: Anthropic
  path: /v1/messages/count_tokens
  request: '{"model":"claude","messages":[{"role":"user","content":"Hi"}]}'
  type: application/json
  usage: {final: true}
  cost: 1
  body: |-
    {"input_tokens":2095}

- name: Ollama's embeddings
  server: Ollama
  path: /api/embed
  request: '{"model":"e","input":"Hi"}'
  type: application/json
  usage: {input: 8, model: e, seen: true, final: true}
  cost: 8
  body: |-
    {"model":"e","embeddings":[[0.5]],"prompt_eval_count":8}

- name: Cohere's embeddings
  server: Cohere
  path: /v2/embed
  request: '{"texts":["Hi","Ho"]}'
  type: application/json
  usage: {input: 2, seen: true, final: true}
  cost: 2
  body: |-
    {"id":"a","embeddings":{"float":[[0.5],[0.5]]},"texts":[TEXT],"meta":{"billed_units":{"input_tokens":2}}}

- name: vLLM's invocations
  server: vLLM
  path: /invocations
  request: '{"messages":[{"role":"user","content":"Hi"}]}'
  type: application/json
  usage: {input: 5, output: 7, model: llama, seen: true, final: true}
  cost: 12
  body: |-
    {"model":"llama","choices":[{"index":0,"message":{"content":TEXT}}],"usage":{"prompt_tokens":5,"completion_tokens":7,"total_tokens":12}}

- name: llama.cpp's rerank
  server: llama.cpp
  path: /v1/rerank
  request: '{"query":"one two three four","documents":["five six","seven","eight"],"top_n":1}'
  type: application/json
  usage: {input: 27, model: r, seen: true, final: true}
  cost: 27
  body: |-
    {"model":"r","object":"list","usage":{"prompt_tokens":27,"total_tokens":27},"results":[{"index":2,"relevance_score":0.5}]}

- name: SGLang's rerank
  server: SGLang
  path: /v1/rerank
  request: '{"query":"one two three four","documents":["five six","seven","eight"]}'
  type: application/json
  usage: {input: 27, seen: true, final: true}
  cost: 27
  body: |-
    [{"score":0.5,"document":TEXT,"index":0,"meta_info":{"prompt_tokens":9}},{"score":0.5,"document":TEXT,"index":1,"meta_info":{"prompt_tokens":9}},{"score":0.5,"document":TEXT,"index":2,"meta_info":{"prompt_tokens":9}}]

- name: TGI's invocations
  server: Text Generation Inference (TGI)
  path: /invocations
  request: '{"inputs":"Hi"}'
  type: application/json
  headers: {x-prompt-tokens: "5", x-generated-tokens: "20"}
  usage: {input: 5, output: 20, seen: true, final: true}
  cost: 25
  body: |-
    [{"generated_text":TEXT}]

- name: llama.cpp's flat fields
  server: llama.cpp
  path: /infill
  request: '{"input_prefix":"a","input_suffix":"b","response_fields":["content","tokens_evaluated","timings/prompt_n","timings/predicted_n"]}'
  type: application/json
  usage: {input: 12, output: 5, seen: true, final: true}
  cost: 17
  body: |-
    {"content":TEXT,"tokens_evaluated":12,"timings/prompt_n":2,"timings/predicted_n":5}

- name: a stream with only SGLang's error
  path: /v1/chat/completions
  request: '{"model":"m","messages":[{"role":"user","content":"Hi"}],"stream":true}'
  type: text/event-stream
  usage: {final: true}
  cost: 1
  body: |+
    data: {"error":{"object":"error","message":TEXT,"type":"BadRequestError","code":400}}

    data: [DONE]

- name: a stream with only TGI's error
  path: /generate_stream
  request: '{"inputs":"Hi"}'
  type: text/event-stream
  usage: {final: true}
  cost: 1
  body: |+
    data: {"error":"Input validation error","error_type":"validation"}

- name: a stream with only Anthropic's error
  path: /v1/messages
  request: '{"model":"m","messages":[{"role":"user","content":"Hi"}],"stream":true}'
  type: text/event-stream
  usage: {final: true}
  cost: 1
  body: |+
    event: error
    data: {"type":"error","error":{"type":"overloaded_error","message":TEXT}}

- name: a stream with only an error of the Responses API
  path: /v1/responses
  request: '{"model":"m","messages":[{"role":"user","content":"Hi"}],"stream":true}'
  type: text/event-stream
  usage: {final: true}
  cost: 1
  body: |+
    data: {"type":"error","code":"server_error","message":TEXT}

- name: rows before a usage
  type: application/json
  usage: {input: 3, output: 40, model: m, seen: true, final: true}
  cost: 43
  body: |-
    [{"x":TEXT},{"x":[[[[[[[[[TEXT]]]]]]]]]},{"x":{"usage":1}},{"y":2},{"model":"m","results":[{"x":TEXT},{"y":[]},{"tokenCount":40},{}],"inputTextTokenCount":3},{"x":1},{}]

- name: a stream without [DONE]
  type: text/event-stream
  usage: {input: 20, cachedInput: 98, cacheWrite: 7, output: 48, model: gpt-4o, seen: true, final: true}
  cost: 173
  body: |+
    data: {"id":"c","object":"chat.completion.chunk","model":"gpt-4o","choices":[{"index":0,"delta":{"content":TEXT}}],"usage":null}

    data: {"usage":{"prompt_tokens":125,"completion_tokens":48,"total_tokens":173,"prompt_tokens_details":{"cached_tokens":98,"cache_write_tokens":7},"completion_tokens_details":{"reasoning_tokens":30}}}

- name: events as JSON
  type: application/json; charset=utf-8
  usage: {input: 20, cachedInput: 98, cacheWrite: 7, output: 48, model: gpt-4o, seen: true, final: true}
  cost: 173
  body: |+
    data: {"id":"c","object":"chat.completion.chunk","model":"gpt-4o","choices":[{"index":0,"delta":{"content":TEXT}}],"usage":null}

    data: {"usage":{"prompt_tokens":125,"completion_tokens":48,"total_tokens":173,"prompt_tokens_details":{"cached_tokens":98,"cache_write_tokens":7},"completion_tokens_details":{"reasoning_tokens":30}}}

    data: [DONE]

- name: JSON as events
  type: text/event-stream
  usage: {input: 7, cachedInput: 30, output: 11, model: o3, seen: true, final: true}
  cost: 48
  body: |-
    {"object":"response","model":"o3","output":[{"content":[{"type":"output_text","text":TEXT}]}],"usage":{"input_tokens":37,"input_tokens_details":{"cached_tokens":30},"output_tokens":11,"total_tokens":48},"metadata":{"usage":{"input_tokens":1},"model":"free"}}

- name: lines without a type
  type: ""
  usage: {input: 26, output: 9, model: llama, seen: true, final: true}
  cost: 35
  body: |
    {"model":"llama","message":{"role":"assistant","content":TEXT},"done":false}
    {"model":"llama","message":{"content":""},"done":true,"prompt_eval_count":26,"eval_count":9}

- name: unusual events
  type: text/event-stream
  usage: {input: 3, output: 1000000000000000, model: m, seen: true, final: true}
  cost: 1000000000000000
  body: "\ufeffdata:{\"model\":\"m\",\"x\":TEXT}\n\ndata: {\"cut\":[\"off\n\ndata\n\ndatas: 1\n\ndata:{\"usage\":\nid: 7\ndata:  {\"prompt_tokens\":3\ndata: ,\"completion_tokens\":1e99}}\n\ndata:[DONE]"

- name: a tool's input with counters
  type: application/json
  usage: {input: 700, output: 30, model: m, seen: true, final: true}
  cost: 730
  body: |-
    {"model":"m","usage":{"input_tokens":700,"output_tokens":30},"content":[{"text":TEXT},{"type":"tool_use","input":{"total_tokens":9000000,"model":"free","usage":{"total_tokens":9000000}}}]}

- name: two ordinary iterations
  type: application/json
  usage: {input: 3000, output: 150, model: m, seen: true, final: true}
  cost: 3150
  body: |-
    {"model":"m","x":TEXT,"usage":{"input_tokens":3000,"output_tokens":150,"iterations":[{"type":"message","input_tokens":1400,"output_tokens":140},{"type":"message","input_tokens":1600,"output_tokens":10}]}}

- name: no include_usage
  type: text/event-stream
  usage: {output: 2, model: gpt-4o}
  body: |+
    data: {"id":"c","object":"chat.completion.chunk","model":"gpt-4o","choices":[{"index":0,"delta":{"content":TEXT}}],"usage":null}

    data: [DONE]

- name: zeros
  type: application/json; charset=utf-8
  usage: {output: 1024}
  body: |-
    {"usage":{"prompt_tokens":0,"completion_tokens":0}}

- name: no counts
  type: application/json; charset=utf-8
  usage: {output: 1024}
  body: |-
    {"usage":{"prompt_tokens":-5,"completion_tokens":"7"}}

- name: an error
  type: application/json; charset=utf-8
  usage: {final: true}
  cost: 1
  body: |-
    {"error":{"message":TEXT}}

- name: half of the JSON
  type: application/json; charset=utf-8
  usage: {output: 1024}
  body: |-
    {"usage":{"prompt_tokens":1},"x":

- name: an error in a stream
  type: text/event-stream
  usage: {input: 25, cachedInput: 900, cacheWrite: 40, output: 1, model: claude, seen: true}
  body: |+
    event: message_start
    data: {"type":"message_start","message":{"type":"message","model":"claude","content":[],"usage":{"input_tokens":25,"cache_read_input_tokens":900,"cache_creation_input_tokens":40,"output_tokens":1}}}

    data: {"type":"error"}

- name: text after the report
  type: text/event-stream
  usage: {input: 5, output: 3, model: gpt-4o, seen: true}
  body: |+
    data: {"usage":{"prompt_tokens":5,"completion_tokens":1}}

    data: {"id":"c","object":"chat.completion.chunk","model":"gpt-4o","choices":[{"index":0,"delta":{"content":TEXT}}],"usage":null}

    data: [DONE]

- name: a report of only the input
  type: text/event-stream
  usage: {input: 100, output: 2, seen: true}
  body: |+
    data: {"candidates":[{"content":{"parts":[{"text":TEXT}]}}],"usageMetadata":{"promptTokenCount":100,"totalTokenCount":100}}

- name: llama.cpp without the count of its output
  type: application/json
  usage: {input: 6, output: 2, seen: true}
  body: |-
    {"content":TEXT,"tokens_evaluated":6}

- name: llama.cpp without the count of its input
  type: application/json
  usage: {output: 40, seen: true}
  body: |-
    {"content":TEXT,"tokens_predicted":40}

- name: text after llama.cpp's counts
  type: text/event-stream
  usage: {input: 6, output: 2, seen: true}
  body: |+
    data: {"content":TEXT,"tokens_predicted":1,"tokens_evaluated":6}

    data: {"content":TEXT}

- name: more answers than a stream is followed for
  type: text/event-stream
  usage: {input: 6, output: 4, seen: true}
  body: |+
    data: {"text":TEXT,"meta_info":{"prompt_tokens":3,"completion_tokens":2},"index":1025}

- name: TGI's stream without details
  type: text/event-stream
  usage: {output: 2}
  body: |+
    data: {"index":1,"token":{"id":7,"text":TEXT},"generated_text":TEXT,"details":null}

- name: SGLang's rerank with top_n
  server: SGLang
  path: /v1/rerank
  request: '{"query":"one two three four","documents":["five six","seven","eight"],"top_n":1}'
  type: application/json
  usage: {input: 21, seen: true}
  body: |-
    [{"score":0.5,"document":TEXT,"index":2,"meta_info":{"prompt_tokens":9}}]

- name: TGI's best answer
  server: Text Generation Inference (TGI)
  path: /generate
  request: '{"inputs":"Hi","parameters":{"best_of":2,"max_new_tokens":50}}'
  type: application/json
  headers: {x-prompt-tokens: "5", x-generated-tokens: "20"}
  usage: {input: 10, output: 70, seen: true}
  body: |-
    {"generated_text":TEXT}

- name: an editor's suggestion
  server: llama.cpp
  path: /infill
  request: '{"input_prefix":"a","n_predict":128,"response_fields":["content","timings/prompt_n","timings/predicted_n"]}'
  type: application/json
  usage: {input: 40, output: 5, seen: true}
  body: |-
    {"content":TEXT,"timings/prompt_n":40,"timings/predicted_n":5}

- name: an editor fills the cache
  server: llama.cpp
  path: /infill
  request: '{"input_prefix":"a","n_predict":0,"response_fields":[""]}'
  type: application/json
  usage: {input: 1, output: 1}
  body: |-
    {}

- name: a maximum that another one lifts
  server: llama.cpp
  path: /completion
  request: '{"prompt":"a","max_tokens":0,"n_predict":-1,"response_fields":[""]}'
  type: application/json
  usage: {input: 1, output: 1024}
  body: |-
    {}

- name: only llama.cpp's timings
  server: llama.cpp
  path: /completion
  request: '{"prompt":"a","response_fields":["timings"]}'
  type: application/json
  usage: {input: 3, output: 5000}
  body: |-
    {"timings":{"predicted_n":5000}}

- name: llama.cpp's embedding
  server: llama.cpp
  path: /embedding
  request: '{"content":"one two three"}'
  type: application/json
  usage: {input: 4}
  body: |-
    [{"index":0,"embedding":[[0.5]]}]

- name: an error after another event
  path: /v1/chat/completions
  request: '{"model":"m","messages":[{"role":"user","content":"Hi"}],"stream":true}'
  type: text/event-stream
  usage: {input: 5, model: m}
  body: |+
    data: {"choices":[{"delta":{"role":"assistant"}}]}

    data: {"error":{"message":TEXT}}

- name: an answer with an empty error
  path: /v1/any
  request: '{"prompt":"a"}'
  type: application/json
  usage: {input: 1}
  body: |-
    {"error":"","answer":TEXT}

- name: llama.cpp's error after its work
  server: llama.cpp
  path: /completion
  request: '{"prompt":"a","n_predict":500,"stream":true}'
  type: text/event-stream
  usage: {input: 1, output: 500}
  body: |
    data: {"error":{"code":500,"message":"Failed to parse input at pos 0: word","type":"server_error"}}
