package policy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// This file finds the client that a user means: by its own values, or by their hashes. Only a denying override gets that help.
// Any other one could favour more clients than it names, so it gets a warning instead.

// Spell returns the key of the client with the typed values, one for each part. See expression.String.Spell.
func (l *CompiledLimit) Spell(typed []string) []string {
	key := slices.Clone(typed)
	for i := range min(len(key), len(l.Key)) {
		key[i], _ = l.Key[i].Spell(key[i])
	}
	return key
}

// OverrideCount returns the number of the limit's overrides.
func (l *CompiledLimit) OverrideCount() int { return len(l.overrides.list()) }

// IsLongHash reports whether a pattern is a hash by which an override can deny a client.
func IsLongHash(pattern string) bool {
	hash, _ := clientname.Parse(pattern)
	return hash.IsLong()
}

// spelled returns a denying override with the keys of the clients that it names. Other overrides stay as they are.
func (l *CompiledLimit) spelled(o *Override) *Override {
	if !o.Deny || len(o.Key) != len(l.Key) {
		return o
	}
	out := *o
	out.Key = slices.Clone(o.Key)
	for i, text := range o.Key {
		right, _ := parsePattern(text, o.Networks).spelling(l.Key[i])
		if right != text && !strings.HasSuffix(right, "*") {
			out.Key[i] = right
		}
	}
	return &out
}

// spelling returns the pattern that matches what the author of p has meant. If it knows none, it returns p and false.
func (p pattern) spelling(key *expression.String) (_ string, ok bool) {
	switch {
	case p.prefix:
		return key.SpellPrefix(p.text) + "*", true
	case p.network != nil:
		if wider, ok := key.NetworkOf(p.text); ok && !contains(*p.network, networkOf(wider)) && !p.matchesAddress(key) {
			return wider, true
		}
		return p.text, true
	case clientname.IsHash(p.text), p.isBadNetwork(), IsNetwork(p.text):
		return p.text, true
	}
	return key.Spell(p.text)
}

// matchesAddress reports whether a key can be a single address in the network of p.
func (p pattern) matchesAddress(key *expression.String) bool {
	address := p.network.Addr().String()
	spelled, ok := key.Spell(address)
	return ok && spelled == address
}

// checkPatterns finds the patterns that miss the client that they name.
func (l *CompiledLimit) checkPatterns(add warner) {
	for i, o := range l.overrides.list() {
		for j, p := range o.parts[:min(len(o.parts), len(l.Key))] {
			if text := p.mistake(l.Key[j], o.exception.Deny); text != "" {
				add(fmt.Sprintf(".overrides[%d].key[%d]", i, j), "%q %s", p, text)
			}
		}
	}
}

func (p pattern) mistake(key *expression.String, denies bool) string {
	right, ok := p.spelling(key)
	switch isHash := clientname.IsHash(p.String()); {
	case p.hash != nil:
		return ""
	case isHash && denies:
		return "matches only its own text, because clients can share a short hash: write the long hash that kubectl sluice keys shows for it"
	case isHash:
		return "matches only its own text, because a hash needs deny: true: write the client's own value"
	case !ok:
		return fmt.Sprintf("never matches, because %.80q cannot return it: write the key that kubectl sluice explain shows for the client", key.Source())
	case right != p.String():
		return fmt.Sprintf("never matches, because %.80q cannot return it: write %q", key.Source(), right)
	}
	if network, ok := key.NetworkOf(p.text); ok && !p.prefix && p.network == nil {
		return fmt.Sprintf("misses the requests whose key is the network of that address: write %q", network)
	}
	return ""
}

// parseHashes makes the long hashes among the patterns match their clients.
func (o *override) parseHashes() {
	for i, p := range o.parts {
		if hash, _ := clientname.Parse(p.String()); hash.IsLong() {
			o.parts[i].hash = &hash
		}
	}
}

func (p pattern) isHash() bool { return p.hash != nil }

// hashedKey has what overrides with hashes need of a key. It computes each value once, however many overrides there are.
type hashedKey struct {
	hashes   [MaxKey]clientname.Hash
	networks [MaxKey]netip.Prefix
	parsed   [MaxKey]bool
}

// matches compares all patterns of an override with the parts of the key.
func (k *hashedKey) matches(o *override, parts []string) bool {
	if len(parts) != len(o.parts) {
		return false
	}
	for i, p := range o.parts {
		if !k.matchesPart(p, i, parts[i]) {
			return false
		}
	}
	return true
}

func (k *hashedKey) matchesPart(p pattern, i int, part string) bool {
	switch {
	case p.network != nil:
		if !k.parsed[i] {
			k.networks[i] = networkOf(part)
			k.parsed[i] = true
		}
		return contains(*p.network, k.networks[i])
	case p.match(part): // a key may itself look like a hash
		return true
	case p.hash == nil:
		return false
	case !k.hashes[i].IsLong():
		k.hashes[i] = clientname.Of(part)
	}
	return p.hash.Matches(k.hashes[i])
}

// firstHashed returns the position of the first override with a hash that matches a request, if it is below best, and
// otherwise best. Holds decides the conditions of an override that has any.
func (o *overrides) firstHashed(parts []string, best int, holds func(*plan) bool) int {
	var key hashedKey
	for _, at := range o.hashed {
		if at >= best {
			break
		}
		if next := &o.all[at]; key.matches(next, parts) && (next.plan == nil || holds(next.plan)) {
			return at
		}
	}
	return best
}

// selectHashed returns the first override with a hash and conditions that matches a request, if it comes before the override
// at first. Otherwise it returns first, which is -1 for none.
func (o *overrides) selectHashed(parts []string, first int, in *expression.Input, failures []Failure) (int, []Failure) {
	best := first
	if first < 0 {
		best = len(o.all)
	}
	at := o.firstHashed(parts, best, func(p *plan) (holds bool) {
		holds, failures = p.holds(in, failures)
		return holds
	})
	if at == best {
		return first, failures
	}
	return at, failures
}
