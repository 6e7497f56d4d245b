package discovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// The times of DNS look-ups. With an SRV record for each enforcer, a pool of a hundred sends
// about ten look-ups a second.
const (
	dnsEvery   = 5 * time.Second        // shortest time between two look-ups
	dnsPerHost = 100 * time.Millisecond // the time between look-ups is at least this for each host of SRV records
	dnsRetry   = time.Second            // time after a failed look-up
	dnsTimeout = 4 * time.Second        // timeout of a look-up, with those of the hosts
	dnsAtOnce  = 8                      // highest number of hosts to look up at the same time
)

// Resolver looks up names in DNS, like *net.Resolver.
type Resolver interface {
	// LookupSRV returns the records of _service._proto.name, or of name itself
	// when service and proto are empty.
	LookupSRV(ctx context.Context, service, proto, name string) (cname string, records []*net.SRV, err error)

	// LookupNetIP returns the addresses of a host; network is "ip".
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// DNS returns a Source that looks up a name in DNS. The target has one of these forms:
//
//   - NAME:NUMBER: an enforcer at each address of NAME, at that port
//   - NAME:SERVICE: the SRV records _SERVICE._udp.NAME or, without any, _SERVICE._tcp.NAME
//   - _SERVICE._PROTO.NAME: the SRV records of that name
//
// SRV records have hosts and ports, and each host is one enforcer. If a name has IPv4 and IPv6
// addresses, only the IPv4 addresses count, because DNS does not say which belong to the same
// enforcer. Endpoint.Address knows the port by the given name. All members are Ready.
//
// The source looks up the name again every few seconds, and sooner after a failure. It keeps
// the last answer until it gets a new one. If the name does not exist, the pool has no members.
// Watch calls failed with the first of several successive failures; failed may be nil. A nil
// resolver is the system's.
func DNS(port, target string, resolver Resolver, failed func(error)) (Source, error) {
	s := &dnsSource{port: port, target: target, resolver: resolver, failed: failed}
	if s.resolver == nil {
		s.resolver = net.DefaultResolver
	}
	if s.failed == nil {
		s.failed = func(error) {}
	}
	if err := s.parse(); err != nil {
		return nil, err
	}
	return s, nil
}

type dnsSource struct {
	port, target string
	resolver     Resolver
	failed       func(error)

	name    string // without the final :PORT
	number  int    // port, or 0 if SRV records have the ports
	service string // "" if name is that of SRV records, or if number is set
}

// parse splits the target.
func (s *dnsSource) parse() error {
	wrong := func(format string, args ...any) error {
		return fmt.Errorf("DNS name %q: "+format, append([]any{s.target}, args...)...)
	}
	const example = "write NAME:PORT, for example enforcers.example.com:7946"
	name, port, hasPort := strings.Cut(s.target, ":")
	s.name = name
	_, ipErr := netip.ParseAddr(strings.Trim(s.target, "[]"))
	switch {
	case strings.HasPrefix(s.target, "[") || ipErr == nil:
		return wrong("this is an address: write it in the list of peers as host:port, without dns")
	case strings.Contains(port, ":"):
		return wrong("it has more than one colon: " + example)
	case name == "" || strings.ContainsAny(name, "/ \t,"):
		return wrong(example)
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return wrong("%s is an address: write it in the list of peers as host:port, without dns", name)
	}
	if isSRV(name) {
		if hasPort {
			return wrong("SRV records have the port: remove %q", ":"+port)
		}
		return nil
	}
	number, err := strconv.ParseUint(port, 10, 16)
	switch {
	case err == nil && number > 0:
		s.number = int(number)
	case isService(port):
		s.service = port
	default:
		return wrong("the port must be a number from 1 to 65535, or the name of a service with SRV records: %s", example)
	}
	return nil
}

// isSRV reports whether name has the form _service._proto.rest.
func isSRV(name string) bool {
	labels := strings.SplitN(name, ".", 3)
	return len(labels) == 3 && len(labels[0]) > 1 && len(labels[1]) > 1 && labels[0][0] == '_' && labels[1][0] == '_' && labels[2] != ""
}

// isService reports whether port can be the name of a service: letters, digits and hyphens,
// with at least one letter (RFC 6335).
func isService(port string) bool {
	letter := false
	for _, r := range port {
		isLetter := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
		if !isLetter && r != '-' && (r < '0' || r > '9') {
			return false
		}
		letter = letter || isLetter
	}
	return letter && len(port) <= 63
}

// Watch implements Source.
func (s *dnsSource) Watch(ctx context.Context, changed func([]Endpoint)) error {
	var last []Endpoint
	known := map[string]netip.Addr{} // addresses of the hosts in SRV records
	answered := false
	failing := false
	for {
		members, hosts, err := s.lookup(ctx, known)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !failing {
			s.failed(fmt.Errorf("DNS lookup of the peers %q: %w", s.target, err))
		}
		failing = err != nil
		if members != nil && (!answered || !slices.EqualFunc(members, last, equal)) {
			answered = true
			last = members
			changed(slices.Clone(members))
		}
		pause := max(dnsEvery, time.Duration(hosts)*dnsPerHost)
		if failing {
			pause = dnsRetry
		}
		// The random part spreads the look-ups of enforcers that started together.
		timer := time.NewTimer(pause + rand.N(pause/5)) //nolint:gosec // no secret
		select {
		case <-ctx.Done():
			timer.Stop()
			return nil
		case <-timer.C:
		}
	}
}

// lookup returns the members, ordered by name, and the number of hosts in SRV records. Members
// is nil if the look-up failed. If it returns members and an error, some hosts could not be
// looked up. Then their addresses come from an earlier answer, which is in known, or are
// missing.
func (s *dnsSource) lookup(ctx context.Context, known map[string]netip.Addr) (members []Endpoint, hosts int, err error) {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	if s.number == 0 {
		return s.lookupSRV(ctx, known)
	}
	addrs, err := s.resolver.LookupNetIP(ctx, "ip", s.name)
	if err != nil && !notFound(err) {
		return nil, 0, err
	}
	members = []Endpoint{}
	for _, a := range oneFamily(addrs) {
		members = append(members, s.member(net.JoinHostPort(a.String(), strconv.Itoa(s.number)), a, s.number))
	}
	return distinct(members), 0, nil
}

func (s *dnsSource) lookupSRV(ctx context.Context, known map[string]netip.Addr) (members []Endpoint, hosts int, err error) {
	records, err := s.records(ctx)
	if err != nil {
		return nil, 0, err
	}
	named := map[string]bool{}
	for _, r := range records {
		named[r.Target] = true
	}
	err = s.resolve(ctx, slices.Collect(maps.Keys(named)), known)
	maps.DeleteFunc(known, func(host string, _ netip.Addr) bool { return !named[host] })
	members = []Endpoint{}
	for _, r := range records {
		if a, ok := known[r.Target]; ok && r.Port != 0 {
			host := strings.TrimSuffix(r.Target, ".")
			members = append(members, s.member(net.JoinHostPort(host, strconv.Itoa(int(r.Port))), a, int(r.Port)))
		}
	}
	if err != nil && len(members) == 0 {
		return nil, len(named), err
	}
	return distinct(members), len(named), err
}

// records returns the SRV records of the name. It returns none if the name does not exist.
func (s *dnsSource) records(ctx context.Context) ([]*net.SRV, error) {
	protos := []string{"udp", "tcp"}
	if s.service == "" {
		protos = []string{""}
	}
	for _, proto := range protos {
		_, records, err := s.resolver.LookupSRV(ctx, s.service, proto, s.name)
		// The resolver skips invalid records. Then it returns the others together with an error.
		if len(records) > 0 {
			return records, nil
		}
		if err != nil && !notFound(err) {
			return nil, err
		}
	}
	return nil, nil
}

// resolve looks up hosts and updates their addresses in known. It removes hosts that do not
// exist, and keeps the address of a host whose look-up failed.
func (s *dnsSource) resolve(ctx context.Context, hosts []string, known map[string]netip.Addr) error {
	slices.Sort(hosts)
	addrs := make([][]netip.Addr, len(hosts))
	errs := make([]error, len(hosts))
	var all errgroup.Group
	all.SetLimit(dnsAtOnce)
	for i, host := range hosts {
		all.Go(func() error {
			defer panics.Recover()
			addrs[i], errs[i] = s.resolver.LookupNetIP(ctx, "ip", host)
			return nil
		})
	}
	_ = all.Wait() // the errors are in errs
	var first error
	for i, host := range hosts {
		switch found := oneFamily(addrs[i]); {
		case errs[i] != nil && !notFound(errs[i]):
			if first == nil {
				first = errs[i]
			}
		case len(found) == 0:
			delete(known, host)
		default:
			known[host] = found[0]
		}
	}
	return first
}

func (s *dnsSource) member(name string, a netip.Addr, port int) Endpoint {
	return Endpoint{Name: name, Host: a.String(), Ports: map[string]int{s.port: port}, Ready: true, Serving: true}
}

// oneFamily returns the IPv4 addresses in order. Without any, it returns the IPv6 addresses.
func oneFamily(addrs []netip.Addr) []netip.Addr {
	var four, six []netip.Addr
	for _, a := range addrs {
		a = a.Unmap()
		if a.Is4() {
			four = append(four, a)
		} else if a.IsValid() {
			six = append(six, a)
		}
	}
	if len(four) == 0 {
		four = six
	}
	slices.SortFunc(four, netip.Addr.Compare)
	return four
}

func distinct(members []Endpoint) []Endpoint {
	slices.SortFunc(members, byName)
	return slices.CompactFunc(members, equal)
}

// notFound reports whether DNS has answered that the name does not exist.
func notFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}
