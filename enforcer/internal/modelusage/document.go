package modelusage

import (
	"strconv"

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

	eventType
	model
	input
	cachedInput
	cacheWrite
	output
)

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
	if object != usage {
		return outerField(object, key, "message")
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

	scanner scanner
	objects [inputDetails]field // that the scanner has entered
	field   field               // of the next value

	counts   request.Usage // as reported
	complete bool          // the JSON has reached its end

	ends      bool // the event has a type that ends a stream
	lastEvent bool // such an event is complete
	hasTotals bool // the stream has reported more than the usage at its beginning
}

func (d *document) read(p []byte) {
	for s := &d.scanner; len(p) > 0; {
		token, n := s.next(p)
		switch token {
		case keyEnd:
			if object := d.objects[s.objects-1]; d.anthropic {
				d.field = anthropicField(object, s.unquoted())
			} else {
				d.field = openAIField(object, s.unquoted())
			}
		case valueStart:
			if s.objects == 0 {
				d.field, d.complete, d.ends = root, false, false
			}
			if p[0] == '{' && d.field >= root && d.field <= inputDetails {
				d.objects[s.objects], n = d.field, 1
				s.enter()
			}
		case valueEnd:
			d.value()
		case objectEnd:
			if s.objects == 0 {
				d.complete, d.lastEvent = true, d.lastEvent || d.ends && d.hasTotals
			}
		}
		p = p[n:]
	}
}

// value reads the value that has ended.
func (d *document) value() {
	switch s := &d.scanner; d.field {
	case root:
		d.lastEvent = d.lastEvent || string(s.text()) == "[DONE]" && d.hasTotals
	case eventType:
		switch string(s.unquoted()) {
		case "message_stop", "response.completed", "response.incomplete", "response.failed":
			d.ends = true
		}
	case model:
		if name := s.unquoted(); len(name) > 0 && string(name) != d.counts.Model {
			d.counts.Model = string(name)
		}
	case input:
		d.count(&d.counts.Input)
	case cachedInput:
		d.count(&d.counts.CachedInput)
	case cacheWrite:
		d.count(&d.counts.CacheWrite)
	case output:
		d.count(&d.counts.Output)
	}
}

// count stores a number of tokens. Null, and anything else that is no such number, keeps the value before.
func (d *document) count(into *int64) {
	text := d.scanner.text()
	if len(text) == 0 || text[0] < '0' || text[0] > '9' {
		return
	}
	n, _ := strconv.ParseFloat(string(text), 64) // infinite if it is too large, and 0 if it is malformed
	*into = int64(min(n, maxCount))
	d.hasTotals = d.hasTotals || !d.anthropic || d.objects[1] != wrapper // Anthropic has only message_start in a wrapper
}
