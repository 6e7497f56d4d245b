package client

import (
	"encoding/binary"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unicode"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

// maxDomains is the number of domains whose descriptions a client keeps.
const maxDomains = 1000

// description says what the limits of a domain read. Enforcers send it with a decision.
type description struct {
	digest uint64

	headers    map[string]string // the lower-case names that limits read, each as key and value; nil if they read all
	enforced   *limitsv1.Names   // the headers that enforced limits read
	spellings  headers.Spellings
	limits     []*describedLimit
	limitNamed map[string]*describedLimit
}

// describedLimit is a limit of a description.
type describedLimit struct {
	*limitsv1.DescribedLimit

	// id is random, so nothing that was remembered about a limit outlives a change of its policy.
	id uint64

	hasDenied atomic.Bool
}

func newDescription(m *limitsv1.Description) *description {
	d := &description{digest: m.GetDigest(), enforced: m.GetEnforcedReads().GetHeaders(), limitNamed: map[string]*describedLimit{}}
	read := m.GetReads().GetHeaders()
	d.spellings = headers.NewSpellings(read.GetNames(), d.enforced.GetNames())
	if !read.GetAll() {
		d.headers = map[string]string{}
		for _, name := range read.GetNames() {
			d.headers[name] = name
		}
	}
	for _, described := range m.GetLimits() {
		l := &describedLimit{DescribedLimit: described, id: rand.Uint64()}
		d.limits = append(d.limits, l)
		d.limitNamed[l.GetLimit()] = l
	}
	return d
}

// header returns the lower-case name of a header, and whether a limit reads it in any spelling. A nil description reads all.
func (d *description) header(name string) (lower string, read bool) {
	if d == nil || d.headers == nil {
		return strings.ToLower(valid(name)), true
	}
	text := append(make([]byte, 0, 64), name...) // unlike strings.ToLower, this does not allocate
	for i, c := range text {
		if 'A' <= c && c <= 'Z' {
			text[i] += 'a' - 'A'
		}
	}
	lower, read = d.headers[string(text)]
	if !read && d.spellings.Has(name) {
		return string(text), true
	}
	return lower, read
}

// conflict returns a header that has different values in a request, in any spelling, and that an enforced limit reads.
// Otherwise it returns "".
func (d *description) conflict(r *limitsv1.Request) string {
	if d == nil {
		return ""
	}
	for _, name := range r.GetConflictingHeaders() {
		if selects(d.enforced, name) {
			return name
		}
	}
	respelled := d.spellings.AppendConflicts(nil, r.GetConflictingHeaders())
	for name, value := range r.GetHeaders() {
		respelled = d.spellings.Append(respelled, name, value, anyCaseHeaders(r.GetHeaders()))
	}
	for _, name := range respelled {
		if slices.Contains(d.enforced.GetNames(), name) {
			return name
		}
	}
	return ""
}

// anyCaseHeaders are the headers of a Request, whose caller chooses the case of their names.
type anyCaseHeaders map[string]string

// Get implements headers.Getter.
func (h anyCaseHeaders) Get(name string) string {
	for sent, value := range h {
		if strings.EqualFold(sent, name) {
			return value
		}
	}
	return ""
}

// descriptions has the latest description of each domain.
type descriptions struct {
	mu       sync.Mutex // for writers
	byDomain atomic.Pointer[map[string]*description]
}

// get returns the description of a domain, or nil.
func (s *descriptions) get(domain string) *description {
	if all := s.byDomain.Load(); all != nil {
		return (*all)[domain]
	}
	return nil
}

// set stores the description of a domain, and returns it. If there is no room, it drops that of any other domain.
func (s *descriptions) set(domain string, m *limitsv1.Description) *description {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.get(domain)
	if old != nil && old.digest == m.GetDigest() {
		return old
	}
	all := map[string]*description{}
	if current := s.byDomain.Load(); current != nil {
		all = maps.Clone(*current)
	}
	if old == nil && len(all) >= maxDomains {
		for other := range all {
			delete(all, other)
			break
		}
	}
	all[domain] = newDescription(m)
	s.byDomain.Store(&all)
	return all[domain]
}

// mayApply reports whether a request has the parts without which the limit does not apply.
func (l *describedLimit) mayApply(r *limitsv1.Request) bool {
	onlyDescriptors := len(r.GetDescriptors()) > 0 && len(r.GetHeaders()) == 0 &&
		r.GetMethod() == "" && r.GetPath() == "" && r.GetHost() == "" && r.GetSourceAddress() == ""
	if l.GetRequiresHttp() && onlyDescriptors {
		return false
	}
	for _, name := range l.GetRequiredEntries() {
		if !slices.ContainsFunc(entriesOf(r), func(e *limitsv1.Entry) bool { return e.GetKey() == name }) {
			return false
		}
	}
	return true
}

// entriesOf returns the entries of a request's descriptor. The client sends at most one.
func entriesOf(r *limitsv1.Request) []*limitsv1.Entry {
	if len(r.GetDescriptors()) == 0 {
		return nil
	}
	return r.GetDescriptors()[0].GetEntries()
}

// identity is a hash of a limit and of some values of a request. Expressions that read only these values have the same
// result for requests with the same identity. The reverse is not true: the client cannot evaluate expressions, so it
// does not know that lowerAscii() makes one key of two spellings.
type identity uint64

// identitySeed is random, so callers cannot construct a request with the identity of another.
var identitySeed = maphash.MakeSeed()

// identify returns the identity of a request for some reads of the limit.
func (l *describedLimit) identify(reads *limitsv1.Reads, r *limitsv1.Request) identity {
	// A sum does not depend on the order of maps.
	sum := identity(l.id)
	add := func(kind byte, name, value string) { sum += l.hash(kind, name, value) }
	path, query, _ := strings.Cut(r.GetPath(), "?")
	if reads.GetMethod() {
		add('m', "", r.GetMethod())
	}
	if reads.GetHost() {
		add('h', "", r.GetHost())
	}
	if reads.GetPath() || reads.GetHost() && r.GetHost() == "" { // the path may be a URL
		add('p', "", path)
	}
	if reads.GetSourceAddress() {
		add('s', "", withoutPort(r.GetSourceAddress()))
	}
	if names := reads.GetHeaders(); names != nil {
		for name, value := range r.GetHeaders() {
			name = strings.ToLower(name)
			if selects(names, name) {
				add('H', name, value)
			}
		}
	}
	if names := reads.GetQuery(); names != nil {
		add('Q', "", selectParameters(names, query))
	}
	for _, e := range entriesOf(r) {
		if selects(reads.GetEntries(), e.GetKey()) {
			add('E', e.GetKey(), e.GetValue())
		}
	}
	return sum
}

func (l *describedLimit) hash(kind byte, name, value string) identity {
	var h maphash.Hash
	h.SetSeed(identitySeed)
	var prefix [8 + 8 + 1]byte
	binary.LittleEndian.PutUint64(prefix[:], l.id)
	binary.LittleEndian.PutUint64(prefix[8:], uint64(len(name)))
	prefix[16] = kind
	_, _ = h.Write(prefix[:])
	_, _ = h.WriteString(name)
	_, _ = h.WriteString(value)
	return identity(h.Sum64())
}

func selects(names *limitsv1.Names, name string) bool {
	return names.GetAll() || slices.Contains(names.GetNames(), name)
}

// selectParameters returns a raw query without the parameters that no server takes for one of names.
func selectParameters(names *limitsv1.Names, query string) string {
	var selected strings.Builder
	for parameter := range strings.SplitSeq(query, "&") {
		raw, _, _ := strings.Cut(parameter, "=")
		name, err := url.QueryUnescape(raw)
		resembles := func(read string) bool { return lettersOf(read) == lettersOf(name) }
		isUnclear := err != nil || strings.Contains(parameter, ";") || strings.Contains(name, "\x00")
		if names.GetAll() || isUnclear || slices.ContainsFunc(names.GetNames(), resembles) {
			selected.WriteString(parameter)
			selected.WriteByte('&')
		}
	}
	return selected.String()
}

// lettersOf returns what all spellings of a parameter have in common, such as user[0] and user.
func lettersOf(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) {
			return r
		}
		return -1
	}, name)
}

func withoutPort(source string) string {
	if _, err := netip.ParseAddrPort(source); err != nil {
		return source
	}
	return strings.Trim(source[:strings.LastIndexByte(source, ':')], "[]")
}
