package requestjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/jsonbody"
)

// body looks up the fields of Request.JSON. It uses the reader of the proxies, so a value has the same text everywhere.
type body struct {
	text  []byte
	known map[string]string
}

// bodyOf returns nil if the caller has sent no fields.
func bodyOf(raw json.RawMessage) (request.Lookup, error) {
	if len(raw) == 0 || string(raw) == "null" {
		return nil, nil //nolint:nilnil // the body is unknown
	}
	var object map[string]any
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	if d.Decode(&object) != nil {
		return nil, errors.New(`json is no object: write the fields in { }, such as {"model": "small"}`)
	}
	text, _ := json.Marshal(object) // it came from JSON; of a repeated name only the last value is left
	b := &body{text, map[string]string{}}
	if refusal := b.read(jsonbody.Field{Name: "\x00", Enforced: true}).Refusal(); refusal != nil {
		return nil, fmt.Errorf("json cannot be read: %s", refusal.Detail)
	}
	if _, err := (paths{}).check("", object); err != nil {
		return nil, err
	}
	return b, nil
}

// paths has the name of each field in a body, in lower case and with dots.
type paths map[string]bool

// check adds the fields in a value. It rejects those that Get could not return as the application has them: two with the
// same name, and long ones. It returns the length of the value as an element of a list.
func (seen paths) check(prefix string, value any) (length int, err error) {
	switch value := value.(type) {
	case map[string]any:
		for name, member := range value {
			if _, err := seen.checkField(prefix+strings.ToLower(strings.ToUpper(name)), member); err != nil {
				return 0, err
			}
		}
	case []any:
		for i, element := range value {
			n, err := seen.checkField(prefix+strconv.Itoa(i), element)
			if err != nil {
				return 0, err
			}
			if text, ok := element.(string); ok {
				n += strings.Count(text, ",") * (len("%2C") - 1)
			}
			length += n + min(i, 1)
		}
	case json.Number:
		number, err := value.Float64()
		if err != nil {
			return 0, fmt.Errorf("the field %.100q of json is too large for a number: send it as a string", strings.TrimSuffix(prefix, "."))
		}
		return max(len(value), len(strconv.FormatFloat(number, 'f', -1, 64))), nil
	case string, bool:
		return len(fmt.Sprint(value)), nil
	}
	return length, nil
}

func (seen paths) checkField(name string, value any) (length int, err error) {
	switch {
	case len(name) > jsonbody.MaxValue:
		return 0, fmt.Errorf("the name %.100q in json is longer than 1 KiB: send only the fields that limits read", name)
	case seen[name]:
		return 0, fmt.Errorf("json has several spellings of the name %.100q: send only the one that you use", name)
	}
	seen[name] = true
	if length, err = seen.check(name+".", value); length > jsonbody.MaxValue {
		return 0, fmt.Errorf("the field %.100q of json is longer than 1 KiB: send only the fields that limits read", name)
	}
	return length, err
}

// Get implements request.Lookup.
func (b *body) Get(name string) string {
	value, ok := b.known[name]
	if !ok {
		value = b.read(jsonbody.Field{Name: name}).Get(name)
		b.known[name] = value
	}
	return value
}

func (b *body) read(f jsonbody.Field) *jsonbody.Reader {
	r := jsonbody.New([]jsonbody.Field{f}, nil)
	r.Write(b.text)
	r.End()
	return r
}
