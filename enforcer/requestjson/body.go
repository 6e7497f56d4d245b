package requestjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/jsonbody"
	"github.com/sluice-dev/sluice/enforcer/request"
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
	if err := checkNames(object); err != nil {
		return nil, err
	}
	text, _ := json.Marshal(object) // it came from JSON; of a repeated name only the last value is left
	b := &body{text, map[string]string{}}
	if refusal := b.read(jsonbody.Field{Name: "\x00", Enforced: true}).Refusal(); refusal != nil {
		return nil, fmt.Errorf("json cannot be read: %s", refusal.Detail)
	}
	return b, nil
}

// checkNames rejects names that differ only in case, because a limit might read another one than the application does.
func checkNames(value any) error {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			if err := checkNames(element); err != nil {
				return err
			}
		}
	case map[string]any:
		seen := make(map[string]bool, len(value))
		for name, member := range value {
			folded := strings.ToLower(strings.ToUpper(name))
			if seen[folded] {
				return fmt.Errorf("json has several spellings of the name %.100q: send only the one that you use", folded)
			}
			seen[folded] = true
			if err := checkNames(member); err != nil {
				return err
			}
		}
	}
	return nil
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
