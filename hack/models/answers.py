"""What the APIs of language models answer, for a given number of tokens."""

from dataclasses import dataclass
from typing import Any

Json = dict[str, Any]

SENTENCE = "The quick brown fox jumps over the lazy dog. "
TOKENS = [" The", " quick", " brown", " fox", " jumps", " over", " the", " lazy", " dog", "."]


def text(tokens: int) -> str:
    return SENTENCE * (tokens // len(TOKENS))


@dataclass
class Answer:
    """Each method returns an object, or the events of a stream. A stream has one event for each token."""

    model: str
    input: int
    output: int

    def pieces(self) -> list[str]:
        return [TOKENS[i % len(TOKENS)] for i in range(self.output)]

    def chat_usage(self) -> Json:
        total = self.input + self.output
        return {"prompt_tokens": self.input, "completion_tokens": self.output, "total_tokens": total}

    def chat(self) -> Json:
        content = text(min(self.output, 1000))  # a huge usage needs no huge text
        choice = {"index": 0, "message": {"role": "assistant", "content": content}}
        head = {"id": "chatcmpl-1", "object": "chat.completion", "created": 1, "model": self.model}
        return head | {"choices": [choice | {"finish_reason": "stop"}], "usage": self.chat_usage()}

    def chat_events(self, with_usage: bool) -> list[Json | str]:
        head: Json = {"id": "chatcmpl-1", "object": "chat.completion.chunk", "created": 1}
        head |= {"model": self.model} | ({"usage": None} if with_usage else {})
        choices: list[Json] = [{"delta": {"content": p}, "finish_reason": None} for p in self.pieces()]
        choices.append({"delta": {}, "finish_reason": "stop"})
        usage = [head | {"choices": [], "usage": self.chat_usage()}] if with_usage else []
        return [*(head | {"choices": [{"index": 0} | c]} for c in choices), *usage, "[DONE]"]

    def embeddings(self) -> Json:
        data = [{"object": "embedding", "index": 0, "embedding": [0.5] * 8}]
        usage = {"prompt_tokens": self.input, "total_tokens": self.input}
        return {"object": "list", "model": self.model, "data": data, "usage": usage}

    def usage(self) -> Json:
        total = self.input + self.output
        return {"input_tokens": self.input, "output_tokens": self.output, "total_tokens": total}

    def transcription(self) -> Json:
        return {"text": text(self.output), "usage": {"type": "tokens"} | self.usage()}

    def response(self, name: str, status: str = "completed", background: bool = False) -> Json:
        head = {"id": name, "object": "response", "created_at": 1, "model": self.model, "status": status}
        if status != "completed":
            return head | {"background": background, "output": [], "usage": None}
        content = [{"type": "output_text", "text": text(self.output), "annotations": []}]
        output = [{"type": "message", "id": "msg_1", "role": "assistant", "content": content}]
        return head | {"background": background, "output": output, "usage": self.usage()}

    def response_events(self, name: str) -> list[Json | str]:
        place = {"item_id": "msg_1", "output_index": 0, "content_index": 0}
        events: list[Json] = [
            {"type": "response.created", "response": self.response(name, "in_progress")},
            *({"type": "response.output_text.delta", "delta": p} | place for p in self.pieces()),
            {"type": "response.output_text.done", "text": text(self.output)} | place,
            {"type": "response.completed", "response": self.response(name)},
        ]
        return [event | {"sequence_number": i} for i, event in enumerate(events)]

    def message(self) -> Json:
        head = {"id": "msg_1", "type": "message", "role": "assistant", "model": self.model}
        cached = self.input // 2  # this API counts cached tokens apart from the input
        usage = {"input_tokens": self.input - cached, "cache_read_input_tokens": cached}
        content = [{"type": "text", "text": text(self.output)}]
        usage["output_tokens"] = self.output
        return head | {"content": content, "stop_reason": "end_turn", "usage": usage}

    def message_events(self) -> list[Json | str]:
        start: Json = Answer(self.model, self.input, 1).message() | {"content": [], "stop_reason": None}
        delta = {"type": "content_block_delta", "index": 0}
        usage = {"output_tokens": self.output}
        return [
            {"type": "message_start", "message": start},
            {"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}},
            *(delta | {"delta": {"type": "text_delta", "text": p}} for p in self.pieces()),
            {"type": "content_block_stop", "index": 0},
            {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": usage},
            {"type": "message_stop"},
        ]

    def gemini(self) -> Json:
        candidate = {"content": {"role": "model", "parts": [{"text": text(self.output)}]}}
        usage = {"promptTokenCount": self.input, "candidatesTokenCount": self.output}
        usage["totalTokenCount"] = self.input + self.output
        candidates = [candidate | {"finishReason": "STOP"}]
        return {"candidates": candidates, "usageMetadata": usage, "modelVersion": self.model}

    def gemini_events(self) -> list[Json | str]:
        usage = {"usageMetadata": {"promptTokenCount": self.input, "totalTokenCount": self.input}}
        parts = ({"candidates": [{"content": {"parts": [{"text": p}]}}]} | usage for p in self.pieces())
        return [*parts, self.gemini()]

    def ollama_events(self) -> list[Json | str]:
        def line(piece: str) -> Json:
            return {"model": self.model, "message": {"role": "assistant", "content": piece}, "done": False}

        end = {"done": True, "prompt_eval_count": self.input, "eval_count": self.output}
        return [*map(line, self.pieces()), line("") | end]
