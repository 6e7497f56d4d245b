package importer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// This file translates the blocks that nginx.go has collected.

// zoneOf returns the name of the zone in the arguments of limit_req.
func zoneOf(limit string) string {
	for arg := range strings.FieldsSeq(limit) {
		if zone, ok := strings.CutPrefix(arg, "zone="); ok {
			return zone
		}
	}
	return ""
}

// countsPerServer reports whether the key of a limit depends on the name of the server.
func (n *nginx) countsPerServer(limits []string) bool {
	return slices.ContainsFunc(limits, func(limit string) bool { return n.zones[zoneOf(limit)].perServer })
}

// nginxDomain is the translation of a set of limit_req directives.
type nginxDomain struct {
	name string   // "" if no limit is translated
	kept []string // the zones that are not translated
}

func (n *nginx) translate() {
	domains := map[string]nginxDomain{} // by the directives of a block
	uses := map[string]map[string]int{} // the domains of each zone, by server if that has its own counts
	for _, b := range n.blocks {
		id := fmt.Sprintf("%q %t", b.limits, b.dryRun)
		if n.countsPerServer(b.limits) {
			id += " " + b.serverName
		}
		domain, known := domains[id]
		if !known {
			domain = n.addDomain(b, uses)
			domains[id] = domain
		}
		if domain.name != "" {
			n.noteNginx("nginx")
			n.advise(b, domain)
		} else if known {
			n.note(leftOut, b.source, "keep limit_req: zone %s is not translated", strings.Join(domain.kept, ", "))
		}
	}
	for _, zone := range slices.Sorted(maps.Keys(n.zones)) {
		if len(uses[zone]) == 0 {
			n.note(leftOut, "nginx", "no limit_req uses zone %s", zone)
		} else if slices.Max(slices.Collect(maps.Values(uses[zone]))) > 1 {
			n.note(differs, "nginx", "blocks with different limits shared zone %s, and their policies count apart", zone)
		}
	}
}

func (n *nginx) addDomain(b *nginxBlock, uses map[string]map[string]int) (domain nginxDomain) {
	var all []v1alpha1.Limit
	for _, args := range b.limits {
		zone := zoneOf(args)
		server := ""
		if n.zones[zone].perServer {
			server = b.serverName
		}
		if uses[zone] == nil {
			uses[zone] = map[string]int{}
		}
		uses[zone][server]++
		limits, err := n.limits(b, args)
		if err != nil {
			n.note(leftOut, b.source, "zone %s: %v", zone, err)
			domain.kept = append(domain.kept, zone)
			continue
		}
		all = append(all, limits...)
	}
	name := zoneOf(b.limits[0])
	if n.countsPerServer(b.limits) {
		name += "-" + b.serverName
	}
	domain.name = n.add(b.source, n.Namespace, name, "", all)
	return domain
}

// limits translates one limit_req. If maps give its zone several kinds of key, each kind gets a limit.
func (n *nginx) limits(b *nginxBlock, args string) ([]v1alpha1.Limit, error) {
	name := zoneOf(args)
	zone, known := n.zones[name]
	switch {
	case !known:
		return nil, errors.New("its limit_req_zone is missing: name that file with -f")
	case zone.ambiguous:
		return nil, errors.New("several files define it differently: name only those that nginx loads")
	case zone.perServer && !b.inServer:
		return nil, errors.New("its key has $server_name, but the server of this file is unknown: import the output of nginx -T")
	}
	number, unit, _ := strings.Cut(zone.rate, "r/")
	rate, err := strconv.ParseUint(number, 10, 31)
	if err != nil {
		return nil, fmt.Errorf("rate=%s: write it like rate=10r/s", zone.rate)
	}
	burst, delayed, err := burstOf(args)
	if err != nil {
		return nil, err
	}
	per := "1" + cmp.Or(unit, "s")
	l := bucket(name, nil, int64(rate), per, burst+1) // the burst of nginx lacks the first request
	if b.dryRun {
		l.Mode = v1alpha1.ModeShadow
	}
	limits, err := n.withKey(l, n.definitions, "zone "+name, zone.key, b.serverName)
	if err == nil && delayed > 0 {
		n.note(differs, b.source, "nginx delayed the burst of zone %s, and Sluice admits it at once%s", name, offerWait(burst, delayed, int64(rate), per))
	}
	return limits, err
}

// offerWait says how a limit can delay requests as nginx does. The policy does not get these fields, because the smaller
// burst would deny requests until nginx declares the wait.
func offerWait(burst, delayed, rate int64, per string) string {
	period, err := time.ParseDuration(per)
	if err != nil || rate == 0 { // the policy is reported as invalid
		return ""
	}
	needed := (delayed*period.Milliseconds() + rate - 1) / rate
	ms := min(needed, maxwait.Longest.Milliseconds())
	wait := fmt.Sprintf("%dms", ms) // neither nginx nor a policy accepts a fraction
	if ms%1000 == 0 {
		wait = fmt.Sprintf("%ds", ms/1000)
	}
	offer := fmt.Sprintf("; to delay it, add &wait=%[1]s to the address of Sluice, raise its proxy_read_timeout by %[1]s, set proxy_next_upstream_tries 6, and then set burst: %[2]d and wait: {upTo: %[1]s}",
		wait, burst-delayed+1)
	if needed > maxwait.Longest.Milliseconds() {
		offer += ", which denies requests that nginx delayed for longer"
	}
	return offer
}

// burstOf reads the arguments of limit_req. Delayed is the part of the burst that nginx delays.
func burstOf(args string) (burst, delayed int64, err error) {
	numbers := map[string]uint64{}
	nodelay := false
	for arg := range strings.FieldsSeq(args) {
		switch name, value, _ := strings.Cut(arg, "="); {
		case arg == "nodelay":
			nodelay = true
		case name == "burst" || name == "delay":
			if numbers[name], err = strconv.ParseUint(value, 10, 31); err != nil {
				return 0, 0, fmt.Errorf("%s: write it like %s=20", arg, name)
			}
		case name != "zone":
			return 0, 0, fmt.Errorf(`limit_req has no argument %s: correct it, or add the missing ";"`, arg)
		}
	}
	burst = int64(numbers["burst"])
	if !nodelay {
		delayed = max(0, burst-int64(numbers["delay"]))
	}
	return burst, delayed, nil
}

// advise says how a block can ask Sluice.
func (n *nginx) advise(b *nginxBlock, domain nginxDomain) {
	const keep = "keep limit_req and add no auth_request"
	if certain := append(b.access.list(), b.inner...); len(certain) > 0 {
		n.noteConflicts(b.source, keep, domain.name, certain)
		return
	}
	if possible := n.access.possible(b); len(possible) > 0 {
		n.noteConflicts(b.source, keep+" until you have checked the includes", domain.name, possible)
		return
	}
	except := ""
	if len(domain.kept) > 0 {
		except = ", but keep that of zone " + strings.Join(domain.kept, ", ")
	}
	n.note(toDo, b.source, "replace limit_req by auth_request to /v1/auth/%s, as in docs/switch/nginx.md%s", domain.name, except)
	if len(n.redirects) > 0 {
		n.note(toDo, "nginx", "%s can make nginx ask twice for one request: copy the lines with $sluice_asked of config/proxies/nginx.conf too",
			strings.Join(slices.Sorted(maps.Keys(n.redirects)), " or "))
	}
}
