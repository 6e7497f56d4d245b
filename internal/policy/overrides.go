package policy

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// overrides finds the first override that matches a client. A map finds overrides without a
// '*' and without a network, so a long list of named clients needs only one look-up. The others
// are compared in order.
type overrides struct {
	exact    map[string]int // position of the first override with these parts, by joinParts
	patterns []int          // positions of the overrides with a '*', and without a network
	networks []int          // positions of the overrides with a network
	plans    []int          // positions of the overrides with conditions, which are in no other list
	hashed   []int          // positions of the overrides with a hash, with or without conditions; they are in no other list
	all      []override

	addressParts [MaxKey]bool // parts of the key that some override compares with a network
	hashedPlans  bool         // an override has a hash and conditions

	pausedQuota *request.Quota // of a paused limit, if one of these denies
}

type override struct {
	parts     []pattern
	exception Exception
	plan      *plan // nil without conditions

	ends, ended bool // it has until, and that time has come
}

// blocks reports whether an override still denies its clients.
func blocks(o override) bool { return o.exception.Deny && !o.ended }

// pattern matches one part of a key. The pattern '*' is an empty prefix.
type pattern struct {
	text    string
	prefix  bool
	network *netip.Prefix    // nil: compare the text
	hash    *clientname.Hash // nil unless the pattern also matches the part with this hash
}

// parsePattern returns the pattern in a policy. Networks says whether it may be a network.
func parsePattern(s string, networks bool) pattern {
	if network, ok := expression.ParseNetwork(s); ok && networks {
		return pattern{text: s, network: &network}
	}
	text, prefix := strings.CutSuffix(s, "*")
	return pattern{text: text, prefix: prefix}
}

// String returns the pattern as in the policy.
func (p pattern) String() string {
	if p.prefix {
		return p.text + "*"
	}
	return p.text
}

func (p pattern) match(s string) bool {
	if p.prefix {
		return strings.HasPrefix(s, p.text)
	}
	return s == p.text
}

// list returns all overrides. O may be nil.
func (o *overrides) list() []override {
	if o == nil {
		return nil
	}
	return o.all
}

// compared returns the positions of the overrides that no map finds. O may be nil.
func (o *overrides) compared() []int {
	if o == nil {
		return nil
	}
	return slices.Concat(o.patterns, o.networks, o.plans, o.hashed)
}

// add appends an override. It has at most MaxKey patterns.
func (o *overrides) add(source *Override, e Exception, plan *plan, ended bool) {
	at := len(o.all)
	next := override{exception: e, plan: plan, ends: source.Until != "", ended: ended}
	star := false
	network := false
	for i, p := range source.Key {
		parsed := parsePattern(p, source.Networks)
		next.parts = append(next.parts, parsed)
		star = star || parsed.prefix
		if parsed.network != nil {
			network = true
			o.addressParts[i] = true
		}
	}
	if source.Hashes && source.Deny {
		next.parseHashes()
	}
	o.all = append(o.all, next)
	switch {
	case ended:
		return
	case slices.ContainsFunc(next.parts, pattern.isHash):
		o.hashed = append(o.hashed, at)
		o.hashedPlans = o.hashedPlans || plan != nil
		return
	case plan != nil:
		o.plans = append(o.plans, at)
		return
	case network:
		o.networks = append(o.networks, at)
		return
	case star:
		o.patterns = append(o.patterns, at)
		return
	}
	if o.exact == nil {
		o.exact = map[string]int{}
	}
	if joined := string(joinParts(nil, source.Key)); !has(o.exact, joined) {
		o.exact[joined] = at
	}
}

// find returns the exception of the first override that matches.
func (o *overrides) find(parts []string) (Exception, bool) {
	at := o.at(parts)
	if at < 0 {
		return Exception{}, false
	}
	return o.all[at].exception, true
}

// at returns the position of the first override without conditions that matches, or -1.
func (o *overrides) at(parts []string) int {
	if o == nil {
		return -1
	}
	best := len(o.all)
	if len(o.exact) > 0 {
		var room [128]byte
		if at, ok := o.exact[string(joinParts(room[:0], parts))]; ok {
			best = at
		}
	}
	for _, at := range o.patterns {
		if at >= best {
			break
		}
		if o.all[at].match(parts) {
			best = at
			break
		}
	}
	if len(o.networks) > 0 {
		best = o.firstNetwork(parts, best)
	}
	if len(o.hashed) > 0 {
		best = o.firstHashed(parts, best, func(*plan) bool { return false })
	}
	if best == len(o.all) {
		return -1
	}
	return best
}

// firstNetwork returns the position of the first override with a network that matches, if it is
// below best, and otherwise best. It parses the client's addresses once for all overrides.
func (o *overrides) firstNetwork(parts []string, best int) int {
	var client [MaxKey]netip.Prefix
	for i, p := range parts {
		if i < MaxKey && o.addressParts[i] {
			client[i] = networkOf(p)
		}
	}
	for _, at := range o.networks {
		if at >= best {
			break
		}
		if o.all[at].matchNetworks(parts, &client) {
			return at
		}
	}
	return best
}

// matchNetworks is match for an override with networks. Client has the parts that are addresses
// or networks.
func (o *override) matchNetworks(parts []string, client *[MaxKey]netip.Prefix) bool {
	if len(parts) != len(o.parts) {
		return false
	}
	for i, p := range o.parts {
		if p.network == nil && !p.match(parts[i]) || p.network != nil && !contains(*p.network, client[i]) {
			return false
		}
	}
	return true
}

func (o *override) match(parts []string) bool {
	if len(parts) != len(o.parts) {
		return false
	}
	for i, p := range o.parts {
		if !p.match(parts[i]) {
			return false
		}
	}
	return true
}

// joinParts joins parts so that different lists have different results: it appends the length
// after each part.
func joinParts(out []byte, parts []string) []byte {
	for _, p := range parts {
		out = append(out, p...)
		out = append(out, byte(len(p)>>24), byte(len(p)>>16), byte(len(p)>>8), byte(len(p)))
	}
	return out
}

func has(m map[string]int, key string) bool {
	_, ok := m[key]
	return ok
}
