package modelusage_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/request"
)

// The first byte of a frame.
const (
	textFrame       = 0x81
	binaryFrame     = 0x82
	pingFrame       = 0x89
	compressedFrame = 0xc1
)

const (
	createMessage = `{"type":"response.create",` + tenTokens + `}`
	deltaMessage  = `{"type":"response.output_text.delta","delta":"a"}`
	doneMessage   = `{"type":"response.done","response":{"usage":{"input_tokens":900,"input_token_details":{"cached_tokens":100},"output_tokens":100}}}`
)

func frame(first byte, masked bool, payload string) []byte {
	out := []byte{first, byte(len(payload))}
	data := []byte(payload)
	if len(data) >= 1<<16 {
		out = binary.BigEndian.AppendUint64([]byte{first, 127}, uint64(len(data)))
	} else if len(data) >= 126 {
		out = binary.BigEndian.AppendUint16([]byte{first, 126}, uint16(len(data)))
	}
	if masked {
		mask := []byte{0x11, 0x7b, 0, 0xe4}
		out[1] |= 0x80
		out = append(out, mask...)
		for i := range data {
			data[i] ^= mask[i%4]
		}
	}
	return append(out, data...)
}

// socket is an open WebSocket with its budget.
type socket struct {
	*modelusage.Call
	left     int64
	charges  []request.Usage
	received []byte
}

func (s *socket) Charge(u *request.Usage) {
	s.left -= u.Total()
	s.charges = append(s.charges, *u)
}
func (s *socket) UsedUp() bool { return s.left <= 0 }

func dial(budget int64, status int) *socket {
	s := &socket{left: budget}
	s.Call = modelusage.Begin(&request.HTTP{Method: "GET", Query: request.Values{"model": "m"}}, modelusage.Socket, true, s)
	if status != 0 {
		s.BeginResponse(status, nil)
	}
	return s
}

func (s *socket) receive(chunks ...[]byte) {
	for _, chunk := range chunks {
		out, _ := s.Response(chunk, false)
		s.received = append(s.received, out...)
	}
}

// talk exchanges messages. The client's messages begin with >.
func (s *socket) talk(messages ...string) {
	for _, m := range messages {
		if sent, ok := strings.CutPrefix(m, ">"); ok {
			for _, chunk := range bytewise(frame(textFrame, true, sent)) {
				s.Request(chunk)
			}
		} else {
			s.receive(frame(textFrame, false, m))
		}
	}
}

func (s *socket) rest() request.Usage { return describe(s.Call, 101, true).Usage }

func TestWhatASocketPays(t *testing.T) {
	const (
		create      = ">" + createMessage
		transcribed = `{"type":"conversation.item.input_audio_transcription.completed","usage":{"input_tokens":7,"output_tokens":2}}`
		geminiText  = `{"serverContent":{"modelTurn":{"parts":[{"text":"a"}]}}}`
	)
	audio := strings.Repeat("QUJD", 5000)
	done := final(800, 100, 0, 100, "m")
	for _, tc := range []struct {
		name     string
		messages []string
		charges  []request.Usage
		rest     request.Usage
	}{
		{"nothing", nil, nil, free},
		{"only a session", []string{`{"type":"session.created"}`, `>{"type":"session.update",` + tenTokens + `}`}, nil, free},
		{"two responses", []string{create, createdEvent, deltaMessage, doneMessage, create, doneMessage}, []request.Usage{done, done}, free},
		{"left at once", []string{create}, nil, estimated(10, 0)},
		{"refused", []string{create, `{"type":"error"}`}, nil, free},
		{"left in the second", []string{create, doneMessage, create, createdEvent, deltaMessage}, []request.Usage{done}, estimated(10, 1)},
		{"sent ahead", []string{create, createdEvent, create, doneMessage}, []request.Usage{done}, estimated(10, 0)},
		{"a transcription", []string{create, createdEvent, deltaMessage, transcribed}, []request.Usage{final(7, 0, 0, 2, "m")}, estimated(10, 1)},
		{"no usage", []string{create, createdEvent, deltaMessage, `{"type":"response.done"}`}, []request.Usage{estimated(10, 1)}, free},
		{
			"audio",
			[]string{`>{"type":"input_audio_buffer.append","audio":"` + audio + `"}`, createdEvent, `{"delta":"` + audio + `","type":"response.audio.delta"}`},
			nil, estimated(10, 10),
		},
		{
			"Gemini Live",
			[]string{`>{"setup":{"model":"models/g"}}`, `{"setupComplete":{}}`, geminiText, `{"usageMetadata":{"promptTokenCount":5,"responseTokenCount":3}}`},
			[]request.Usage{final(5, 0, 0, 3, "g")},
			free,
		},
	} {
		s := dial(1e6, 101)
		s.talk(tc.messages...)
		if !slices.Equal(s.charges, tc.charges) || s.rest() != tc.rest || s.Closed() {
			t.Errorf("%s: %+v and %+v, want %+v and %+v", tc.name, s.charges, s.rest(), tc.charges, tc.rest)
		}
	}
}

func TestASocketClosesAfterTheMessageThatUsesUpItsBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		padding := rapid.SampledFrom([]int{0, 70_000}).Draw(t, "padding")
		message := strings.Repeat(" ", padding) + doneMessage
		at, opcode := rapid.IntRange(0, len(message)).Draw(t, "fragment"), rapid.ByteRange(1, 2).Draw(t, "opcode")
		one := slices.Concat(frame(opcode, false, message[:at]), frame(pingFrame, false, "}"), frame(0x80, false, message[at:]))
		s := dial(2000, 101)
		s.receive(split(t, bytes.Repeat(one, 3))...)
		last, ok := bytes.CutPrefix(s.received, bytes.Repeat(one, 2))
		if !ok || !bytes.Equal(last, frame(0x88, false, "\x03\xf0"+string(last[4:]))) || !s.Closed() || s.left != -1000 || s.rest() != free {
			t.Fatalf("closed %t with %d left, after %.50q", s.Closed(), s.left, last)
		}
	})
}

func TestASocketNoticesThatOthersHaveUsedUpItsBudget(t *testing.T) {
	s := dial(0, 101)
	s.talk(">" + createMessage)
	if !s.Closed() || s.rest() != free {
		t.Errorf("closed %t with %+v after a request", s.Closed(), s.rest())
	}
	s = dial(0, 101)
	s.talk(slices.Repeat([]string{deltaMessage}, 64)...)
	if !s.Closed() {
		t.Error("still open during a long response")
	}
}

func TestASocketWithoutUsageIsBounded(t *testing.T) {
	filler := strings.Repeat("word ", 200)
	for name, message := range map[string][]byte{
		"compressed":   frame(compressedFrame, false, doneMessage),
		"not JSON":     frame(textFrame, false, filler),
		"binary":       frame(binaryFrame, false, filler),
		"unknown JSON": frame(textFrame, false, `{"words":"`+filler+`"}`),
		"only deltas":  frame(textFrame, false, deltaMessage),
		"never done":   slices.Concat(frame(textFrame, false, createdEvent), frame(textFrame, false, `{"delta":"`+filler+`"}`)),
	} {
		s := dial(5000, 101)
		s.receive(message)
		if !s.rest().Estimated {
			t.Errorf("%s is free", name)
		}
		for i := 0; i < 6000 && !s.Closed(); i++ {
			s.receive(message)
		}
		if !s.Closed() || !s.charges[0].Estimated {
			t.Errorf("%s: closed %t after %+v", name, s.Closed(), s.charges)
		}
	}
}

func TestAnAdvanceIsDeducted(t *testing.T) {
	s := dial(1e6, 101)
	s.talk(slices.Repeat([]string{deltaMessage}, 1500)...)
	s.talk(`{"usage":{"output_tokens":1500}}`)
	if len(s.charges) != 2 || s.left != 1e6-1500 {
		t.Errorf("%+v", s.charges)
	}
}

func TestAnIgnoredUpgradeIsAnOrdinaryCall(t *testing.T) {
	s := dial(1, 0)
	s.Request([]byte(plainBody))
	s.BeginResponse(200, nil)
	s.receive([]byte(`{"id":`))
	if got := describe(s.Call, 200, true).Usage; got != estimated(10, 500) || s.charges != nil || !slices.Contains(s.RequestHeaders(), "sec-websocket-extensions") {
		t.Errorf("%+v after %+v", got, s.charges)
	}
}

// FuzzSocket checks that chunks have no effect on the charges, or on what the client gets.
func FuzzSocket(f *testing.F) {
	f.Add(frame(textFrame, true, createMessage), slices.Concat(frame(textFrame, false, createdEvent), frame(binaryFrame, false, deltaMessage),
		frame(pingFrame, false, ""), frame(textFrame, false, doneMessage), frame(compressedFrame, true, "x")))
	f.Fuzz(func(t *testing.T, sent, received []byte) {
		whole, s := dial(500, 101), dial(500, 101)
		whole.Request(sent)
		whole.receive(received)
		for _, chunk := range bytewise(sent) {
			s.Request(chunk)
		}
		s.receive(bytewise(received)...)
		if !slices.Equal(s.charges, whole.charges) || s.rest() != whole.rest() || !bytes.Equal(s.received, whole.received) {
			t.Fatalf("%+v and %+v byte by byte, but %+v and %+v at once", s.charges, s.rest(), whole.charges, whole.rest())
		}
		if !s.Closed() && !bytes.Equal(s.received, received) {
			t.Fatalf("the client gets %q", s.received)
		}
	})
}

func TestASocketPaysALoneTotalAsReported(t *testing.T) {
	for _, words := range []int{1, 50_000} { // a long response pays a part in advance
		s := dial(1e6, 101)
		s.talk(">"+createMessage, createdEvent, `{"type":"response.output_text.delta","delta":"`+strings.Repeat("word ", words)+`"}`,
			`{"type":"response.done","response":{"usage":{"total_tokens":70000}}}`)
		if paid := 1e6 - s.left; paid != 70_000 {
			t.Errorf("%d words cost %d: %+v", words, paid, s.charges)
		}
	}
}
