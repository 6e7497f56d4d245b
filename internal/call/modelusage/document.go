package modelusage

import (
	"bytes"

	"github.com/sluice-dev/sluice/internal/call/modelusage/jsonscan"
	"github.com/sluice-dev/sluice/internal/request"
)

// maxDepth is the number of objects and arrays around the deepest field of a response.
const maxDepth = 12

// document reads the JSON of a response, or that of one event after another.
type document struct {
	stream    bool // the response has several events
	framed    bool // the caller separates them, so an array is not a list of events
	isList    bool // the response is an array
	keepsText bool // the caller decides which text a report covers

	scanner jsonscan.Scanner
	fields  [maxDepth]field // that the scanner has entered
	field   field           // of the current value

	event event
	shape shape
	progress
	choices choiceList
	answers answerList

	ids, odds int64 // elements of tokenIDs and of tokenOdds

	passed  int64 // units of all text in complete events, without sound
	foreign bool  // some of that text is not output: a message of the user, the result of a tool, or a summary

	model, id  string
	pending    bool // its status says that the work goes on
	background bool
	failed     bool        // it has an error
	failure    failureText // the last one
	events     int
	onlyLoads  bool // Ollama has loaded or unloaded a model, because the request had no prompt
}

// event describes the current or last JSON object.
type event struct {
	open, complete bool
	phase          phase
	known          bool // its type belongs to the Responses or Realtime API
	isGreeting     bool
	isError        bool // it describes an error, and has not just an empty member of that name
	isSound        bool // its delta is audio

	hasCounts bool

	textSize, soundSize int64 // bytes
	start               int64 // text.units before it
}

// shape says which members the events have had since the filter has reset it.
type shape struct{ hasChoices, hasUsage, hasError bool }

// phase is what the type of an event says about its response.
type phase uint8

const (
	middle phase = iota
	opening
	closing
	refusal // an error instead of a response
	aside   // its usage is not that of the response
)

// progress is what a response has reported and generated.
type progress struct {
	counts    counts // the last value wins, because the numbers in a stream are cumulative
	extra     extraIterations
	report    request.Usage // at the end of the last event, because half an event may be inconsistent
	hasTotals bool          // it has reported more than the usage at its beginning
	stale     bool          // text has followed the last report
	ended     bool          // the last event of a stream is complete

	// These describe the text that the reported output does not cover.
	text      estimator
	deltas    int64
	reasoning field // the spelling that this response uses
}

func (d *document) read(p []byte) {
	for s := &d.scanner; len(p) > 0; {
		token, n := s.Next(p)
		switch token {
		case jsonscan.KeyEnd:
			d.endKey(s.Unquoted())
		case jsonscan.ValueStart:
			n = d.beginValue(p[0])
		case jsonscan.ValuePart:
			d.generated(p[:n])
		case jsonscan.ValueEnd:
			if d.field != ignored {
				d.generated(p[:n])
				d.endValue()
			}
		case jsonscan.ObjectEnd:
			if s.Objects() == 0 {
				d.endEvent()
			} else if d.fields[s.Depth()] == iterations {
				d.extra.endIteration()
			}
		case jsonscan.ArrayEnd:
			if d.fields[s.Depth()] == iterations {
				d.extra.endList()
			}
			d.ended = d.ended || s.Depth() == 0 && (d.answers.hasCounts() || d.answers.isTGI)
		}
		p = p[n:]
	}
}

func (d *document) endKey(key []byte) {
	d.field = fieldOf(d.fields[d.scanner.Depth()-1], key, d.stream)
	if d.field == tgiText {
		d.answers.noteTGI()
	}
	if d.field == tgiText && !d.framed || d.field == tgiToken && d.framed {
		d.field = content
	}
}

// beginElement prepares for an element of an array.
func (d *document) beginElement(array field) {
	d.field = array
	switch array {
	case choices:
		d.shape.hasChoices = true
	case tokenIDs:
		d.ids++
		d.field = ignored
	case tokenOdds:
		d.odds++
		d.field = ignored
	}
}

// listedTokens returns the number of tokens that a response has listed one by one, or in its timings. A client of llama.cpp
// can ask for those in place of the text and the counts.
func (d *document) listedTokens() int64 { return max(d.ids, d.odds, d.choices.timed) }

// beginValue enters the value that begins with a byte, if it has fields that matter. It returns the number of bytes to skip.
func (d *document) beginValue(first byte) int {
	s := &d.scanner
	depth := d.scanner.Depth()
	inArray := s.InArray()
	if depth == 0 {
		d.field = root
	} else if inArray {
		d.beginElement(d.fields[depth-1])
	}
	switch {
	case d.field == ignored:
		return 0
	case d.field > content || depth == maxDepth || first != '{' && first != '[':
		d.beginLeaf(first)
		return 0
	case first == '{':
		if d.field == root {
			d.beginEvent()
		}
		d.shape.hasUsage = d.shape.hasUsage || d.field == usage && depth == 1
		s.Enter()
	case !inArray && (d.field >= iterations || d.field == root && !d.framed):
		d.stream = d.stream || d.field == root // Gemini streams an array
		d.isList = d.isList || d.field == root
		if d.field == iterations {
			d.extra.beginList()
		}
		s.EnterArray()
	default:
		d.beginLeaf(first)
		return 0
	}
	d.fields[depth] = d.field
	return 1
}

// beginLeaf prepares for a value that is not entered. Generated text becomes content or reasoning.
func (d *document) beginLeaf(first byte) {
	switch d.field {
	case response, delta, content, arguments:
		if first == '"' || first == '{' && d.field == arguments {
			d.field = content
		} else {
			d.field = ignored
		}
	case reasoning, altReasoning:
		if first != '"' || d.reasoning != ignored && d.reasoning != d.field {
			d.field = ignored
		}
	case failure:
		if first != 'n' { // null
			d.shape.hasError = true
			d.failed = true
		}
		d.failure = failureText{start: d.failure.start[:0]}
		d.event.isError = first == '{' || first == '"'
	case greeting:
		d.event.isGreeting = true
	case foreignMark:
		d.foreign = true
	}
}

// generated reads a part of the current value, if the model has generated it.
func (d *document) generated(p []byte) {
	switch d.field {
	case content, reasoning, altReasoning:
		d.text.write(p)
		d.event.textSize += int64(len(p))
	case failure:
		d.failure.write(p)
	case sound:
		d.event.soundSize += int64(len(p))
	}
}

func (d *document) endValue() {
	s := &d.scanner
	switch d.field {
	case content, reasoning, altReasoning:
		if len(s.Text()) == len(`""`) {
			d.event.textSize -= int64(len(`""`))
		} else if d.field != content {
			d.reasoning = d.field
		}
	case root:
		d.ended = d.ended || string(s.Text()) == "[DONE]"
	case failure:
		d.event.isError = d.event.isError && string(s.Text()) != `""`
	case iterationType:
		d.extra.setType(s.Unquoted())
	case eventType:
		d.event.setType(s.Unquoted())
		d.foreign = d.foreign || isForeign(s.Unquoted())
	case choiceIndex:
		d.choices.setIndex(s.Text())
	case finishReason:
		d.choices.finish(s.Unquoted())
	case timedOutput:
		d.choices.timed = parseCount(s.Text())
	case answerIndex:
		d.answers.index = parseCount(s.Text())
	case answerInput, answerNewInput, answerCached, answerOutput:
		d.countAnswer(s.Text())
	case contentKind:
		d.foreign = d.foreign || isForeign(s.Unquoted())
	case done:
		if string(s.Text()) == "true" {
			d.event.phase = closing
		}
	case doneReason:
		d.onlyLoads = string(s.Text()) == `"load"` || string(s.Text()) == `"unload"`
	case model:
		if name := s.Unquoted(); len(name) > 0 && string(name) != d.model {
			d.model = string(name)
		}
	case id:
		if d.id == "" {
			d.id = string(s.Unquoted())
		}
	case status:
		d.setStatus(s.Unquoted())
	case background:
		d.background = string(s.Text()) == "true"
	default:
		if d.field >= firstCount {
			d.count(s.Text())
		}
	}
}

// isForeign reports whether a role or a type marks text that the output does not include. Summaries of reasoning
// come from another model, and are not billed.
func isForeign(name []byte) bool {
	switch string(name) {
	case "user", "user_input", "summary_text", "response.reasoning_summary_text.delta", "thought", "thought_summary":
		return true
	}
	return false
}

func (d *document) setStatus(name []byte) {
	d.pending = string(name) == "queued" || string(name) == "in_progress"
	if string(name) == "completed" || string(name) == "incomplete" { // llama.cpp has a whole response for each choice
		d.choices.finish(name)
	}
}

// count stores a counter. Null keeps the value before. So does zero, which gateways send for what they do not know, except
// for the tokens of the cache: Anthropic may move those to an iteration.
func (d *document) count(text []byte) {
	switch n := parseCount(text); {
	case n == 0 && (string(text) != "0" || d.field != cacheRead && d.field != cacheWrite):
	case d.fields[d.scanner.Depth()-1] == iterations:
		d.extra.current[d.field-firstCount] = n
		d.event.hasCounts = true
	default:
		switch d.fields[d.scanner.Depth()-1] {
		case predictions:
			n = min(n+d.counts.of(d.field), maxCount)
		case metrics: // they can be below the model's own count if it calls a tool
			n = max(n, d.counts.of(d.field))
		}
		d.counts[d.field-firstCount] = n
		d.event.hasCounts = true
		d.choices.current[d.field-firstCount] = n
		d.hasTotals = d.hasTotals || d.scanner.Depth() == 1 || d.fields[1] != message
	}
}

func (d *document) countAnswer(text []byte) {
	if !isCount(text) {
		return
	}
	d.answers.count(d.field, parseCount(text))
	if d.fields[d.scanner.Depth()-1] == metaInfo { // SGLang omits the output only for embeddings and scores
		d.answers.count(answerOutput, 0)
	}
}

func (e *event) setType(name []byte) {
	switch string(name) {
	case "response.created":
		e.phase = opening
	case "message_stop", "response.completed", "response.incomplete", "response.failed", "response.done", "interaction.completed", "interaction.cancelled":
		e.phase = closing
	case "error":
		e.phase = refusal
	case "conversation.item.input_audio_transcription.completed":
		e.phase = aside
	}
	e.isSound = bytes.HasSuffix(name, []byte("audio.delta"))
	switch family, _, _ := bytes.Cut(name, []byte(".")); string(family) {
	case "response", "session", "transcription_session", "error":
		e.known = true
	}
}

func (d *document) beginEvent() {
	d.stream = d.stream || d.event.complete // a second object makes it a stream of lines
	d.text.escape = 0                       // the last event may be damaged
	d.event = event{open: true, start: d.text.units}
	d.events++
	d.answers.beginEvent()
}

func (d *document) endEvent() {
	e := &d.event
	if !e.isSound {
		d.passed += d.text.units - e.start
	}
	d.text.units, d.deltas = d.uncovered()
	e.open = false
	e.complete = true
	d.answers.endEvent(d.isList, d.unreported())
	d.stale = !e.hasCounts && (d.stale || e.textSize > 0)
	d.ended = d.ended || e.phase == closing
	if !e.hasCounts {
		return
	}
	d.choices.endReport()
	// Gemini's first events have text, but report only the input.
	before := d.report.Output
	d.report = d.counts.usage(d.extra.sum)
	if d.report.Output > before && !d.keepsText {
		d.text.units = 0
		d.deltas = 0
	}
}

// uncovered returns the text that the reported output does not cover, including that of an unfinished event.
func (d *document) uncovered() (units, deltas int64) {
	switch e := &d.event; {
	case !e.open:
		return d.text.units, d.deltas
	case e.isSound:
		return e.start + e.textSize*perToken/bytesPerSound, d.deltas
	default:
		return d.text.units + e.soundSize*perToken/bytesPerSound, d.deltas + min(e.textSize, 1)
	}
}

// unreported estimates the tokens of that text. A delta has at least one token.
func (d *document) unreported() int64 {
	units, deltas := d.uncovered()
	return max(roundUp(units), deltas)
}

// generates reports whether the response has text that a model has just written. Other JSON may have stored text.
func (d *document) generates() bool {
	return (d.stream || d.choices.listed > 0) && d.unreported() > 0
}

// isOnlyAnError reports whether the server has refused the call, although its status may say otherwise.
func (d *document) isOnlyAnError() bool {
	e := &d.event
	return d.events == 1 && e.complete && (e.isError || e.phase == refusal) && d.unreported() == 0
}

// reported returns the usage so far.
func (d *document) reported() request.Usage {
	u := d.report
	u.Model = d.model
	return u
}

// covers reports whether the reported usage claims to include all the work.
func (d *document) covers() bool {
	onlyInput := d.stream && d.report.Output == 0 && d.deltas > 0 && d.counts.of(wholeInput) > 0
	goesOn := d.pending && !d.ended
	return d.hasTotals && !d.stale && !d.event.open && !onlyInput && !goesOn
}
