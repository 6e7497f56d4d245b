package source

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// cache keeps what earlier loads have found valid, so that a reload parses only the documents that have changed, and validates
// only the policies that have changed. It keeps no errors, so each error is that of a first load. A nil cache keeps nothing.
type cache struct {
	documents memo[*parsedDocument]           // by their text
	policies  memo[*v1alpha1.RateLimitPolicy] // by their JSON before validation; one List can have thousands
}

// digest identifies a text.
type digest [sha256.Size]byte

// parsedDocument is the content of a valid YAML document. Nothing changes it after its load.
type parsedDocument struct {
	at       string // with which the other positions begin
	policies []located
	leftOut  []leftOut
}

// movedTo returns the content of the document for another position.
func (d *parsedDocument) movedTo(at string) ([]located, []leftOut) {
	policies := slices.Clone(d.policies)
	for i := range policies {
		policies[i].at = at + strings.TrimPrefix(policies[i].at, d.at)
	}
	others := slices.Clone(d.leftOut)
	for i := range others {
		others[i].at = at + strings.TrimPrefix(others[i].at, d.at)
	}
	return policies, others
}

// document returns the content of a text that was valid before, or nil.
func (c *cache) document(text digest) *parsedDocument {
	if c == nil {
		return nil
	}
	return c.documents.get(text)
}

// keepDocument notes that the current load has a valid document. Its policies stay too, for the time when one of them changes.
func (c *cache) keepDocument(text digest, d *parsedDocument) {
	if c == nil {
		return
	}
	c.documents.put(text, d)
	for _, l := range d.policies {
		c.policies.put(l.digest, l.RateLimitPolicy)
	}
}

// policy returns the result of validate for an object, and the object's digest. Validate may change the object.
func (c *cache) policy(object map[string]any, validate func() (*v1alpha1.RateLimitPolicy, error)) (*v1alpha1.RateLimitPolicy, digest, error) {
	if c == nil {
		p, err := validate()
		return p, digest{}, err
	}
	text, err := json.Marshal(object)
	if err != nil {
		return nil, digest{}, err
	}
	sum := digest(sha256.Sum256(text))
	p := c.policies.get(sum)
	if p == nil {
		if p, err = validate(); err != nil {
			return nil, sum, err
		}
	}
	c.policies.put(sum, p)
	return p, sum, nil
}

// endLoad drops what the files no longer have.
func (c *cache) endLoad(succeeded bool) {
	c.documents.endLoad(succeeded)
	c.policies.endLoad(succeeded)
}

// memo has the values of the last successful load. It also has those of the last load, if that has failed. A syntax error can hide
// a whole file, and its repair should be as cheap as any other edit.
type memo[V comparable] struct{ good, failed, current map[digest]V }

// get returns the zero value for an unknown key.
func (m *memo[V]) get(key digest) V { return cmp.Or(m.good[key], m.failed[key]) }

// put notes that the current load has a value.
func (m *memo[V]) put(key digest, value V) {
	if m.current == nil {
		m.current = make(map[digest]V, len(m.good))
	}
	m.current[key] = value
}

func (m *memo[V]) endLoad(succeeded bool) {
	if succeeded {
		*m = memo[V]{good: m.current}
	} else {
		*m = memo[V]{good: m.good, failed: m.current}
	}
}
