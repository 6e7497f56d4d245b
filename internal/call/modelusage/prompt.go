package modelusage

import (
	"bytes"
	"strings"

	"github.com/sluice-dev/sluice/internal/call/modelusage/jsonscan"
)

// The output to expect of a request that states no maximum, in tokens.
const (
	defaultOutput    = 1024
	backgroundOutput = 16384 // the client need not wait, and may never read the real usage
)

// claudeToolTokens is the size of the system prompt that Anthropic adds to a request with tools. It is 300 to 550 tokens.
const claudeToolTokens = 400

// maxUnreadable is the highest estimate for a body that is not JSON, in tokens. Hardly any model reads more.
const maxUnreadable = 1 << 20

// role is the meaning of a value in a request.
type role uint8

const (
	promptText role = iota
	media           // base64, unless it has other characters
	sealed          // earlier reasoning, as base64
	label           // not for the model

	// These exist only in settings.
	settings  // the request, or an object with more of its settings
	sampling  // settings, or a list with those of each prompt
	batch     // a list of requests
	batchItem // one of them
	modelName
	maxOutput
	choiceCount
	streamFlag
	backgroundFlag
	echoFlag
	messageType
)

// roleOf returns the role of a key in an object. It ignores case and underscores, as some servers do.
func roleOf(object role, key []byte) role {
	var buffer [24]byte
	if len(key) > len(buffer) {
		return promptText
	}
	name := buffer[:0]
	for _, c := range key {
		if c != '_' {
			name = append(name, c|0x20)
		}
	}
	switch string(name) {
	case "data", "url", "imageurl", "filedata", "image", "images", "audio", "bytes":
		return media
	case "signature", "thoughtsignature", "encryptedcontent":
		return sealed
	case "mimetype":
		return label
	}
	if object != settings && object != batchItem {
		return promptText
	}
	switch string(name) {
	case "generationconfig", "options", "inferenceconfig", "params", "request", "batch", "inputconfig", "setup", "session", "parameters":
		return settings
	case "samplingparams":
		return sampling
	case "requests":
		return batch
	case "model":
		return modelName
	case "maxtokens", "maxcompletiontokens", "maxoutputtokens", "maxtokenstosample", "maxnewtokens", "numpredict", "npredict":
		return maxOutput
	case "n", "ncmpl", "bestof", "candidatecount":
		return choiceCount
	case "stream":
		return streamFlag
	case "background":
		return backgroundFlag
	case "echo":
		return echoFlag
	case "type":
		return messageType
	case "eventid":
		return label
	}
	return promptText
}

// bounds is what a request says about the size of its output. A value is 0 if it is not stated.
type bounds struct {
	tokens, choices, prompts int64
	endless                  bool // a maximum is negative, which lifts it, and may win over the others
}

// addMaximum reads a stated maximum. Even for 0, llama.cpp generates one token.
func (b *bounds) addMaximum(text []byte) {
	b.endless = b.endless || bytes.HasPrefix(text, []byte("-"))
	if isCount(text) {
		b.tokens = max(b.tokens, parseCount(text), 1)
	}
}

func (b bounds) isBounded() bool { return b.tokens > 0 && !b.endless }

// answers returns the number of texts that the model generates.
func (b bounds) answers() int64 { return product(max(b.choices, 1), max(b.prompts, 1)) }

func (b bounds) output(unstated int64) int64 {
	if !b.isBounded() {
		b.tokens = max(b.tokens, unstated)
	}
	return product(b.tokens, b.answers())
}

// prompt reads the body of a request, or the messages of a socket's client.
type prompt struct {
	upload, compressed bool // according to the headers
	live               bool // media arrives in small pieces, so it counts by size

	scanner jsonscan.Scanner
	roles   [jsonscan.MaxDepth]role // one for each open object or list
	role    role                    // the role of the current value
	isModel bool                    // that value is the member "model" of the request, in exactly that spelling
	inQuery bool                    // it is in the member "query" of the request
	scalar  bool                    // it is a number, true, false or null
	start   int64                   // text.units before the current key or value
	base64  int64                   // bytes of the current value, while it may be media

	text             estimator
	query            int64 // units of that text which a reranker reads again with each document
	size, unreadable int64 // bytes
	notJSON          bool
	complete         bool

	stated, item       bounds
	list               promptList
	inItem             int   // depth of the batch's current request, or 0
	batchOutput        int64 // of its requests so far
	model              string
	stream, background bool
	echo               bool // the response repeats the prompt
	selectsFields      bool // the client chooses the members of llama.cpp's response
	hasTools           bool
	beyondMetadata     bool // it has a key that a request without model work lacks
	passive            bool // the message has a type that asks for no response
}

func (r *prompt) write(p []byte) {
	r.size += int64(len(p))
	for s := &r.scanner; len(p) > 0; {
		if r.notJSON || r.compressed {
			r.unreadable += int64(len(p))
			return
		}
		token, n := s.Next(p)
		switch token {
		case jsonscan.KeyPart:
			r.text.write(p[:n])
		case jsonscan.KeyEnd:
			r.endKey(p[:n])
		case jsonscan.ValueStart:
			n = r.beginValue(p[0])
		case jsonscan.ValuePart:
			r.valuePart(p[:n])
		case jsonscan.ValueEnd:
			r.valuePart(p[:n])
			r.endValue()
		case jsonscan.ObjectEnd, jsonscan.ArrayEnd:
			r.leave()
		case jsonscan.Invalid:
			n = 0
			r.notJSON = true
		}
		p = p[n:]
	}
}

// endKey counts a key as text if the model may see it, as it does in the schema of a tool.
func (r *prompt) endKey(last []byte) {
	s := &r.scanner
	key := s.Unquoted()
	r.role = roleOf(r.roles[s.Depth()-1], key)
	r.list.key(s.Depth(), key)
	r.isModel = s.Depth() == 1 && string(key) == "model"
	r.inQuery = r.inQuery && s.Depth() > 1 || s.Depth() == 1 && string(key) == "query"
	r.selectsFields = r.selectsFields || s.Depth() == 1 && string(key) == "response_fields"
	r.hasTools = r.hasTools || string(key) == "tools"
	if s.Depth() == 1 && string(key) != "metadata" && string(key) != "items" && string(key) != "safety_identifier" {
		r.beyondMetadata = true
	}
	if r.role == promptText && s.Depth() > 1 {
		r.text.write(last)
	} else {
		r.text.units = r.start
	}
	r.next()
}

func (r *prompt) next() {
	r.text.endWord()
	r.start = r.text.units
	r.base64 = 0
}

// beginValue enters an object or an array, and returns the number of bytes to skip.
func (r *prompt) beginValue(first byte) int {
	s := &r.scanner
	if s.InArray() {
		r.list.element(s.Depth(), first)
	}
	switch depth := s.Depth(); {
	case depth == 0:
		r.role = settings
		r.notJSON = first != '{' && first != '['
		r.beyondMetadata = r.beyondMetadata || first != '{'
	case s.InArray() && r.roles[depth-1] == batch && r.inItem == 0 && first == '{':
		r.role = batchItem
		r.inItem = depth + 1
	case s.InArray() && r.roles[depth-1] == media && first == '"':
		r.role = media
	case s.InArray() && r.roles[depth-1] == sampling && first == '{':
		r.role = settings
	case s.InArray():
		r.role = promptText
	case r.role == batch && first == '{': // Gemini nests its list in an object of the same name
		r.role = settings
	case r.role == sampling && first == '{':
		r.role = settings
	}
	if first != '{' && first != '[' || s.Depth() == jsonscan.MaxDepth {
		r.scalar = first != '"' && first != '{' && first != '['
		return 0
	}
	r.roles[s.Depth()] = r.role
	if first == '{' {
		s.Enter()
	} else {
		s.EnterArray()
	}
	return 1
}

func (r *prompt) leave() {
	depth := r.scanner.Depth()
	if depth < r.inItem {
		r.batchOutput = min(r.batchOutput+r.item.output(defaultOutput), maxCount)
		r.item = bounds{}
		r.inItem = 0
	}
	r.stated.prompts = r.list.count
	r.complete = r.complete || depth == 0
}

// isBase64 has the characters of both alphabets, of the start of a data URL, and of the string around them.
var isBase64 = func() (table [256]bool) {
	for c := range table {
		k := classOf(byte(c))
		table[c] = k >= vowel && k <= digit || strings.ContainsRune(`+/-_=:;,."\`, rune(c))
	}
	return table
}()

func (r *prompt) valuePart(p []byte) {
	if r.role == media || r.role == sealed {
		n := 0
		for n < len(p) && isBase64[p[n]] {
			n++
		}
		r.base64 += int64(n)
		if n == len(p) {
			return
		}
		r.text.units += r.base64 * perToken / bytesPerUnreadable
		r.role = promptText
		r.base64 = 0
		p = p[n:]
	}
	r.text.write(p)
}

func (r *prompt) endValue() {
	short := r.scanner.Text() != nil // anything longer is text, whatever its key says
	switch {
	case r.role == sealed:
		r.text.units += r.base64 * perToken / bytesPerSealed
	case r.role == media && r.live:
		r.text.units += min(r.base64*perToken/bytesPerSound, mediaTokens*perToken)
	case r.role == media:
		r.text.units += min(r.base64/2, mediaTokens) * perToken
	case short && r.role != promptText:
		r.text.units = r.start
		r.setting()
	case short && r.scalar: // a prompt may be a list of token IDs
		r.text.units = r.start + perToken
	}
	if r.inQuery {
		r.query += r.text.units - r.start
	}
	r.next()
}

// setting reads the short value that has ended. The highest bound wins, because servers differ in which one they obey.
func (r *prompt) setting() {
	s := &r.scanner
	b := &r.stated
	if r.inItem > 0 {
		b = &r.item
	}
	text := s.Unquoted() // some servers accept a number in a string
	if text == nil {
		text = s.Text()
	}
	switch r.role {
	case maxOutput:
		b.addMaximum(text)
	case choiceCount:
		b.choices = max(b.choices, parseCount(text))
	case modelName:
		if !r.scalar && (r.isModel || r.model == "") {
			r.model = string(text)
		}
	}
	if s.Depth() > 1 {
		return
	}
	switch on := string(text) == "true" || string(text) == "1"; r.role {
	case streamFlag:
		r.stream = on || r.stream && string(text) == "null"
	case backgroundFlag:
		r.background = r.background || on
	case echoFlag:
		r.echo = on
	case messageType:
		r.passive = string(text) != "response.create"
	}
}

// onlyMetadata reports whether the whole body is an object with only the metadata and the items of a conversation.
func (r *prompt) onlyMetadata() bool { return r.complete && !r.notJSON && !r.beyondMetadata }

// input returns the estimated tokens of the body so far.
func (r *prompt) input(model string) int64 {
	rest := r.unreadable / bytesPerUnreadable
	if r.compressed { // text shrinks to about a byte for each token
		rest = r.unreadable
	} else if r.upload {
		rest = max(min(rest, mediaTokens), r.unreadable/bytesPerUpload)
	}
	tokens := roundUp(r.text.units) + min(rest, maxUnreadable)
	tokens += product(roundUp(r.query), max(0, r.list.documents-1))
	if r.hasTools && strings.Contains(model, "claude") {
		tokens += claudeToolTokens
	}
	return tokens
}

// output returns the number of tokens that the request allows the model to generate.
func (r *prompt) output() int64 {
	switch {
	case r.batchOutput > 0:
		return max(r.batchOutput, r.stated.output(0))
	case r.background:
		return r.stated.output(backgroundOutput)
	}
	return r.stated.output(defaultOutput)
}
