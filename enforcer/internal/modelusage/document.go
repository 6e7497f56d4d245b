package modelusage

import (
	"strconv"

	"github.com/sluice-dev/sluice/enforcer/internal/jsonscan"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// maxCount is the highest number of tokens in one field, as in the rate of a limit. Sums of counts cannot overflow.
const maxCount = 1e15

// field is a place in the JSON of a response or an event.
type field uint8

const (
	ignored field = iota

	root    // the objects come first
	wrapper // the response or message in an event
	usage
	inputDetails
	iteration

	iterations
	iterationType
	eventType
	model
	input
	cachedInput
	cacheWrite
	output
	total
)

// maxDepth is the number of objects around the deepest field: root, wrapper, usage, and inputDetails or iteration.
const maxDepth = 4

// openAIField returns the field with a key in an object. Chat completions, completions and embeddings say prompt and
// completion. The Responses API says input and output.
func openAIField(object field, key []byte) field {
	switch object {
	case root, wrapper:
		return outerField(object, key, "response")
	case usage:
		switch string(key) {
		case "prompt_tokens", "input_tokens":
			return input
		case "completion_tokens", "output_tokens":
			return output
		case "total_tokens":
			return total
		case "prompt_tokens_details", "input_tokens_details":
			return inputDetails
		}
	case inputDetails:
		switch string(key) {
		case "cached_tokens":
			return cachedInput
		case "cache_write_tokens":
			return cacheWrite
		}
	}
	return ignored
}

// anthropicField returns the field with a key in an object.
func anthropicField(object field, key []byte) field {
	switch {
	case object == root || object == wrapper:
		return outerField(object, key, "message")
	case object == usage && string(key) == "iterations":
		return iterations
	case object == iteration && string(key) == "type":
		return iterationType
	}
	switch string(key) {
	case "input_tokens":
		return input
	case "cache_read_input_tokens":
		return cachedInput
	case "cache_creation_input_tokens":
		return cacheWrite
	case "output_tokens":
		return output
	}
	return ignored
}

func outerField(object field, key []byte, wrapperKey string) field {
	switch {
	case string(key) == "usage":
		return usage
	case string(key) == "model":
		return model
	case object == root && string(key) == "type":
		return eventType
	case object == root && string(key) == wrapperKey:
		return wrapper
	}
	return ignored
}

// document reads the JSON of a response, or that of one event after another. The last value of each field wins, because
// the numbers in a stream are cumulative.
type document struct {
	anthropic bool

	scanner jsonscan.Scanner
	objects [maxDepth]field // that the scanner has entered
	field   field           // of the next value

	counts   request.Usage // as reported
	total    int64         // as reported; some servers count tokens only there
	extra    extraIterations
	complete bool // the JSON has reached its end

	ends      bool // the event has a type that ends a stream
	lastEvent bool // such an event is complete
	hasTotals bool // the stream has reported more than the usage at its beginning
}

func (d *document) read(p []byte) {
	for s := &d.scanner; len(p) > 0; {
		token, n := s.Next(p)
		switch token {
		case jsonscan.KeyEnd:
			if object := d.objects[s.Objects()-1]; d.anthropic {
				d.field = anthropicField(object, s.Unquoted())
			} else {
				d.field = openAIField(object, s.Unquoted())
			}
		case jsonscan.ValueStart:
			n = d.beginValue(p[0])
		case jsonscan.ValueEnd:
			d.value()
		case jsonscan.ObjectEnd:
			if s.InArray() {
				d.extra.endIteration()
			} else if s.Objects() == 0 {
				d.complete, d.lastEvent = true, d.lastEvent || d.ends && d.hasTotals
			}
		case jsonscan.ArrayEnd:
			d.extra.endList()
		}
		p = p[n:]
	}
}

// beginValue enters the value that begins with a byte, if it has fields that matter. It returns the number of bytes to skip.
func (d *document) beginValue(first byte) int {
	s := &d.scanner
	if s.Objects() == 0 {
		d.field, d.complete, d.ends = root, false, false
	} else if s.InArray() {
		d.field = iteration
	}
	switch {
	case first == '{' && d.field >= root && d.field <= iteration:
		d.objects[s.Objects()] = d.field
		s.Enter()
	case first == '[' && d.field == iterations:
		d.extra.beginList()
		s.EnterArray()
	default:
		return 0
	}
	return 1
}

// value reads the value that has ended.
func (d *document) value() {
	s, counts := &d.scanner, &d.counts
	if s.Depth() > s.Objects() {
		counts = &d.extra.current
	}
	switch d.field {
	case iterationType:
		d.extra.setType(s.Unquoted())
	case root:
		d.lastEvent = d.lastEvent || string(s.Text()) == "[DONE]" && d.hasTotals
	case eventType:
		switch string(s.Unquoted()) {
		case "message_stop", "response.completed", "response.incomplete", "response.failed":
			d.ends = true
		}
	case model:
		if name := s.Unquoted(); len(name) > 0 && string(name) != d.counts.Model {
			d.counts.Model = string(name)
		}
	case input:
		d.count(&counts.Input)
	case cachedInput:
		d.count(&counts.CachedInput)
	case cacheWrite:
		d.count(&counts.CacheWrite)
	case output:
		d.count(&counts.Output)
	case total:
		d.count(&d.total)
	}
}

// count stores a number of tokens. Null, and anything else that is no such number, keeps the value before.
func (d *document) count(into *int64) {
	text := d.scanner.Text()
	if len(text) == 0 || text[0] < '0' || text[0] > '9' {
		return
	}
	n, _ := strconv.ParseFloat(string(text), 64) // infinite if it is too large, and 0 if it is malformed
	*into = int64(min(n, maxCount))
	d.hasTotals = d.hasTotals || !d.anthropic || d.objects[1] != wrapper // Anthropic has only message_start in a wrapper
}
