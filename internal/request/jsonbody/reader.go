// Package jsonbody reads the fields that limits name as request.json['…'] from a body that streams by, with bounded
// memory. It reads JSON objects, and the top-level fields of forms.
//
// A limit must see every value that the application might. So a field has all the values that servers find for it in a form
// and in the query. The package refuses a body whose structure parsers disagree about.
package jsonbody

import (
	"bytes"
	"cmp"
	"encoding/json"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// The largest sizes, in bytes.
const (
	MaxBody  = 1 << 30
	MaxValue = 1 << 10 // of a field that is read

	// MaxWithheld is how much of a form may wait for its further fields, see Reader.Withheld. Larger: slow clients take
	// more memory. Smaller: more forms need several decisions.
	MaxWithheld = 64 << 10
)

// IDField is the field that identifies a call of JSON-RPC.
const IDField = "id"

// Field is a field that a limit reads. Dots in its name separate keys and positions, as in messages.0.role.
type Field struct {
	Name     string
	Enforced bool // a problem with a field that only shadow limits read refuses nothing
}

// Reader reads one body. It is not safe for concurrent use.
type Reader struct {
	values       values
	size, length int64 // written, and declared; a length of -1 is unknown
	declaresJSON bool
	needsASCII   bool // a byte of another charset could swallow a quote or a separator
	begun, ended bool // begun: a byte other than white space has come
	inPosition   bool // a form has begun with a bracket that is still open

	// Many servers ignore the content type, so a body can be both.
	object *object // nil unless the body begins like JSON
	form   form    // nil unless the content type declares one
}

// form parses one of the two encodings of forms.
type form interface {
	write(p []byte)
	end()
	closed() bool

	// unread returns the number of last bytes in which a value may have begun unnoticed.
	unread() int
}

// New returns a reader of some fields. It keeps no reference to the headers.
func New(fields []Field, headers request.Lookup) *Reader {
	r := &Reader{values: newValues(fields), length: -1}
	if n, err := strconv.ParseInt(request.Find(headers, "content-length"), 10, 64); err == nil {
		r.length = n
	}
	encoding := request.Find(headers, "content-encoding")
	switch {
	case r.length == 0:
		r.ended = true
	case r.length > MaxBody:
		r.values.fail(http.StatusRequestEntityTooLarge, tooLarge)
	case encoding != "" && !strings.EqualFold(encoding, "identity"):
		r.values.fail(http.StatusUnsupportedMediaType, "The body is compressed. Send it without a Content-Encoding.")
	default:
		r.declare(request.Find(headers, "content-type"))
	}
	return r
}

// ReadQuery adds the values in the raw query of the request, which many servers merge with a form. Call it before Write.
func (r *Reader) ReadQuery(query string) {
	for i := 0; query != "" && i < len(r.values.fields); i++ {
		f := &r.values.fields[i]
		found := canonical.Query(query).AppendValues(nil, f.Name, canonical.AnySpelling)
		hasValue := slices.ContainsFunc(found, func(value string) bool { return value != "" })
		f.mayLack = hasValue && canonical.Query(query).MayLack(f.Name)
		for j := 0; hasValue && j < len(found); j++ {
			r.values.add(f, found[j])
		}
	}
}

// AwaitsFirstByte reports whether the request has a body of which nothing has arrived.
func (r *Reader) AwaitsFirstByte() bool { return r.size == 0 && !r.ended }

// Has reports whether a field has a value.
func (r *Reader) Has(name string) bool {
	f := r.values.named(name)
	return f != nil && len(f.all) > 0
}

const (
	tooLarge = "The body is larger than 1 GiB. Send a smaller one."
	isBatch  = "The body is a JSON array, such as a batch of JSON-RPC. Send one object in each request."
	notUTF8  = "The body is not in UTF-8. Send it in UTF-8."
)

func (r *Reader) declare(contentType string) {
	if contentType == "" {
		return
	}
	media, params, err := mime.ParseMediaType(contentType)
	lacksQuotes := err != nil
	if lacksQuotes {
		media, params, err = mime.ParseMediaType(unquotedBoundary.ReplaceAllString(contentType, `$1"$2"$3`))
	}
	encoding := charsetOf(params["charset"])
	r.values.onlyASCII = encoding == extendsASCII
	r.needsASCII = r.values.onlyASCII && media != "multipart/form-data" // servers split that before they decode it
	switch {
	case err != nil, hasExtendedParameter(contentType):
		r.values.fail(http.StatusUnsupportedMediaType, "The Content-Type is malformed. Send one type, such as application/json.")
	case encoding == isForeign, r.values.onlyASCII && slices.ContainsFunc(r.values.fields, func(f field) bool { return !isASCII(f.Name) }):
		r.values.fail(http.StatusUnsupportedMediaType, notUTF8)
	case media == "application/x-www-form-urlencoded":
		r.form = &urlencoded{values: &r.values, isLatin1: strings.EqualFold(params["charset"], "iso-8859-1")}
	case media == "multipart/form-data":
		if !isClearBoundary(params["boundary"], contentType) {
			r.values.fail(http.StatusBadRequest, "The Content-Type has no clear boundary. Send one of up to 70 letters, digits and dashes.")
			return
		}
		r.form = newParts(&r.values, params["boundary"], lacksQuotes)
	default:
		r.declaresJSON = strings.HasSuffix(media, "/json") || strings.HasSuffix(media, "+json")
	}
}

// Write reads the next chunk, and keeps no reference to it.
func (r *Reader) Write(chunk []byte) {
	offset := r.size
	r.size += int64(len(chunk))
	switch {
	case len(chunk) == 0, r.values.failed():
		return
	case r.size > MaxBody:
		r.values.fail(http.StatusRequestEntityTooLarge, tooLarge)
		return
	case r.ended, r.length > 0 && r.size > r.length:
		r.values.fail(http.StatusBadRequest, "The body is longer than its Content-Length. Send the right length.")
		return
	case r.needsASCII && !isASCII(chunk):
		r.values.fail(http.StatusUnsupportedMediaType, notUTF8)
		return
	}
	text := chunk
	if !r.begun {
		text = r.begin(chunk, offset)
	}
	if r.inPosition {
		r.skipPosition(text)
	}
	if r.object != nil {
		r.object.write(text)
	}
	if r.form != nil {
		r.form.write(chunk)
	}
	r.compare()
	if r.size == r.length { // the application does not wait for the end of the stream
		r.End()
	}
}

// begin skips white space and a byte-order mark, and finds out from the next byte what the body is. It returns the
// chunk from that byte on.
func (r *Reader) begin(p []byte, offset int64) []byte {
	const mark = "\xef\xbb\xbf"
	for len(p) > 0 && (strings.IndexByte(space, p[0]) >= 0 || offset < int64(len(mark)) && p[0] == mark[offset]) {
		p = p[1:]
		offset++
	}
	if len(p) == 0 {
		return nil
	}
	r.begun = true
	switch c := p[0]; {
	case c == '{':
		r.object = &object{values: &r.values, grammar: newGrammar()}
	case c == '[' && r.form != nil:
		r.inPosition = true
		return p[1:]
	case c == '[':
		r.values.fail(http.StatusBadRequest, isBatch)
	case c == 0, c >= 0xfe: // UTF-16 or UTF-32, which some parsers detect by themselves
		r.values.fail(http.StatusUnsupportedMediaType, notUTF8)
	case r.declaresJSON, c == '/', c == '#': // a comment could hide an object in a form
		r.values.fail(http.StatusBadRequest, invalidJSON)
	case r.form == nil:
		r.values.fail(http.StatusUnsupportedMediaType, "The body is neither JSON nor a form. Send a JSON object.")
	}
	return p
}

// skipPosition tells a form that begins like [0].id=1 from a JSON array that could have fields.
func (r *Reader) skipPosition(p []byte) {
	rest := bytes.TrimLeft(p, "0123456789")
	r.inPosition = len(rest) == 0
	if len(rest) > 0 && rest[0] != ']' {
		r.values.fail(http.StatusBadRequest, isBatch)
	}
}

// compare notes that a field is missing for some servers, because only the query has it, or only the reading of a JSON object
// as a form. It refuses such an object if it is too long to be withheld.
func (r *Reader) compare() {
	complete := r.begun && r.Complete()
	for i := range r.values.fields {
		f := &r.values.fields[i]
		missing := !f.inBody || (r.object != nil && f.first == 0)
		switch {
		case len(f.all) == 0:
		case complete && missing:
			r.values.add(f, "")
		case r.object != nil && f.inBody && !complete && r.Withheld() > MaxWithheld: // the rest may change what the request costs
			r.values.reject(f, "differs between the body as JSON and as a form. Send the Content-Type application/json.")
		}
	}
}

// End tells the reader that the body has ended.
func (r *Reader) End() {
	if r.ended {
		return
	}
	r.ended = true
	if r.values.failed() || !r.begun {
		return
	}
	if r.form != nil {
		r.form.end()
	}
	switch {
	case r.object != nil && !r.object.closed:
		r.values.fail(http.StatusBadRequest, "The JSON in the body is incomplete. Send a whole object.")
	case r.object == nil && !r.form.closed():
		r.values.fail(http.StatusBadRequest, "The form lacks its last boundary. Send the whole form.")
	}
	r.compare()
}

// Complete reports whether the application could act on what has been written: the JSON object has closed, the last
// boundary of a form has come, the body has its declared length, or it has ended.
func (r *Reader) Complete() bool {
	if r.object != nil {
		return r.ended || r.object.closed
	}
	return r.ended || r.form != nil && r.form.closed()
}

// EndWithTrailers is End for a request with trailers. A proxy can no longer add to such a body, so it is refused if bytes are
// still withheld.
func (r *Reader) EndWithTrailers(withholds bool) {
	if withholds {
		r.values.fail(http.StatusBadRequest, "The form has trailers. Send it without them.")
	}
	r.End()
}

// HasAll reports whether each field has a value.
func (r *Reader) HasAll() bool {
	return !slices.ContainsFunc(r.values.fields, func(f field) bool { return len(f.all) == 0 })
}

// Changes returns a number that grows with each new value and each problem.
func (r *Reader) Changes() int { return r.values.changes }

// Withheld returns how many of the last bytes the application must not get yet, because many servers act on a form that
// is cut short. They begin with the first value of an enforced field that is new since Release, or has not ended. Without
// enforced fields, they are the bytes that mode Enforce would withhold.
func (r *Reader) Withheld() int {
	switch from := cmp.Or(r.values.newAt, r.values.openAt); {
	case r.form == nil, r.ended, r.values.failed():
		return 0
	case from > 0:
		return int(r.size - from)
	}
	return min(r.form.unread(), int(r.size))
}

// Release tells the reader that the limits decide about the values so far before the application gets more.
func (r *Reader) Release() {
	r.values.newAt = 0
	for i := range r.values.fields {
		f := &r.values.fields[i]
		f.released = len(f.all)
	}
}

// Refusal returns why the request must be refused, or nil. The headers alone can be the reason. It never quotes the client.
func (r *Reader) Refusal() *request.Refusal {
	if !r.values.enforces {
		return nil
	}
	return r.values.problem
}

// RefusalOf returns the Refusal that the reader would have if some fields were enforced.
func (r *Reader) RefusalOf(names []string) *request.Refusal {
	for _, name := range names {
		if f := r.values.named(name); f != nil && f.problem != nil {
			return f.problem
		}
	}
	return r.values.problem
}

// Get implements request.Lookup, with the first value of a field. A field that is missing, or that New was not given, is "".
func (r *Reader) Get(name string) string {
	if f := r.values.named(name); f != nil && len(f.all) > 0 {
		return f.all[0]
	}
	return ""
}

// AppendValues appends all values of a field, as canonical.Query.AppendValues does.
func (r *Reader) AppendValues(to []string, name string, _ canonical.Spelling) []string {
	if f := r.values.named(name); f != nil && len(f.all) > 0 {
		return append(to, f.all...)
	}
	return append(to, "")
}

// MayLack reports whether an application may find no value for a field that has some. A value may have come under another
// spelling of the name, as a file, or after more parameters than some servers read.
func (r *Reader) MayLack(name string) bool {
	f := r.values.named(name)
	return f != nil && f.mayLack
}

// ID returns the field IDField as JSON, if it is a string or a number in a JSON object. Otherwise it returns "".
func (r *Reader) ID() string {
	switch f := r.values.named(IDField); {
	case f == nil, f.problem != nil:
	case f.first == '"':
		quoted, _ := json.Marshal(f.inJSON) // never fails for a string
		return string(quoted)
	case f.first == '-', f.first >= '0' && f.first <= '9':
		return f.inJSON
	}
	return ""
}
