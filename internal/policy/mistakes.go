package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
)

// This file finds valid limits that cannot do what their author meant. Such limits stay in force, with a warning.

// maxWarnings is the number of warnings that a limit keeps.
const maxWarnings = 3

// Warnings returns those of all limits. Each begins with the name of its policy.
func (s *Snapshot) Warnings() (all []string) {
	for _, l := range s.warned {
		for _, w := range l.Warnings() {
			all = append(all, l.Quota.Namespace+"/"+l.Quota.Policy+": "+w)
		}
	}
	if mixed := s.mixedSpellings(); len(mixed) > 0 {
		for i := range s.Document.Policies {
			p := &s.Document.Policies[i]
			if w := mixed[Name{Namespace: p.Namespace, Policy: p.Name}]; w != "" {
				all = append(all, p.Namespace+"/"+p.Name+": "+w)
			}
		}
	}
	return all
}

// Warnings say why the limit cannot do what it says, and what to write instead. Each begins with its field.
func (l *CompiledLimit) Warnings() []string {
	if l.warnings == nil {
		return nil
	}
	return *l.warnings
}

// mistakesIn returns the warnings of a limit. At is the field of the limit.
func (c *compiler) mistakesIn(at string, out *CompiledLimit, p *Policy, l *Limit) (all []string) {
	add := func(field, format string, args ...any) {
		if len(all) < maxWarnings {
			all = append(all, at+field+": "+fmt.Sprintf(format, args...))
		}
	}
	for field, e := range out.expressions() {
		if mistake := e.Mistake(); mistake != nil {
			add("."+field.String(), "%v", mistake)
		}
	}
	checkConditions(out.When, add)
	checkMethodParameter(out.When, add)
	if len(out.Key) > 0 && len(out.KeyLookups()) == 0 && out.Key[0].Mistake() == nil {
		add(".key", "the key is constant, so all clients share one counter: read a value such as source.address, or remove key")
	}
	if out.Reads.Descriptor && len(p.Targets) > 0 {
		add("", "the limit reads descriptor, which no Gateway sends, so it never applies to the targets: read request.* or source.address")
	}
	if cost, err := strconv.ParseInt(l.Cost, 10, 64); err == nil && cost > int64(out.Quota.Burst) && l.Charge != Always && len(l.Overrides) == 0 && out.From == nil {
		add(".cost", "a request costs %d tokens, and a client never has more than %d, so all are denied: raise rate.requests or burst", cost, out.Quota.Burst)
	}
	if approval.IsSmall(&c.snapshot.Meters[out.Meter].Params) && !selectsRequests(out, p, l) && c.countsFailures(out) {
		add(".when", "each open request reserves a token, and keeps it if it is canceled, so more than %d parallel requests are denied even if none fails: "+
			"select the requests that can fail, as with request.path == '/login', or write when: ['true'] if only those arrive here", out.Quota.Burst)
	}
	if at := slices.IndexFunc(out.overrides.list(), blocks); at >= 0 && l.Mode == Shadow {
		add(fmt.Sprintf(".overrides[%d]", at), "this block has no effect, because the limit is in mode Shadow: move it to a limit in mode Enforce")
	}
	if at := slices.IndexFunc(l.Overrides, isTemporaryForAll); at >= 0 && slices.ContainsFunc(l.Overrides[at:], func(o Override) bool { return o.Deny }) {
		add(fmt.Sprintf(".overrides[%d]", at), "it also admits the clients that a later override blocks: move it below all overrides with deny")
	}
	out.overrides.checkReach(add)
	out.checkPatterns(add)
	for i := range l.Overrides {
		if rate := l.Overrides[i].Rate; rate != nil {
			checkCalendar(fmt.Sprintf(".overrides[%d].rate", i), rate, &l.Rate, add)
		}
		checkRaise(fmt.Sprintf(".overrides[%d]", i), &l.Overrides[i], l, add)
	}
	if out.Table != nil && len(out.Table.Key.Lookups()) == 0 && out.Table.Key.Mistake() != nil {
		add("", "spec.table.key: %v", out.Table.Key.Mistake())
	}
	return all
}

// countsFailures reports whether the cost of a limit depends on the status of the response, and is 0 for a success.
func (c *compiler) countsFailures(l *CompiledLimit) bool {
	if l.ResponseCost == nil || l.Reads.Usage || !l.ResponseCost.Lookups().Uses(expression.ResponseStatus) {
		return false
	}
	evaluating := c.expressions.compiler // the expressions of a dry run cannot be evaluated
	evaluating.DryRun = false
	evaluating.Table = nil
	e, err := evaluating.Int(l.ResponseCost.Source())
	if err != nil { // it reads a row
		return false
	}
	cost, err := e.Eval(&expression.Input{HTTP: &request.HTTP{}, Response: &request.Response{Status: 200}})
	return err == nil && cost == 0
}

// selectsRequests reports whether a limit with a cost from the response reserves tokens for only some requests.
func selectsRequests(out *CompiledLimit, p *Policy, l *Limit) bool {
	beforeResponse, _, _ := strings.Cut(l.Cost, "response.")
	costHasCondition := strings.ContainsAny(beforeResponse, "&|?")
	onlyRoutes := len(p.Targets) > 0 && !slices.ContainsFunc(p.Targets, func(t Target) bool { return t.Kind == "Gateway" })
	return len(l.When) > 0 || out.Reads.Descriptor || costHasCondition || onlyRoutes
}

// isTemporaryForAll reports whether an override is the runbook's raise for all clients.
func isTemporaryForAll(o Override) bool {
	return o.Until != "" && !o.Deny && len(o.Key) == 0 && slices.Equal(o.When, []string{"true"})
}

// checkRaise finds an override with a rate that does something other than raise the limit.
func checkRaise(field string, o *Override, l *Limit, add warner) {
	if o.Rate == nil {
		return
	}
	isTemporary := o.Until != ""
	own := lengthOf(l.Rate.Per)
	isHigher := o.Rate.Per == l.Rate.Per && o.Rate.Requests > l.Rate.Requests
	copiesQuota := o.Rate.From.Requests != "" && o.Rate.From.Requests == l.Rate.From.Requests
	switch {
	case isTemporary && own >= limit.Day && lengthOf(o.Rate.Per) < own:
		add(field+".rate.per", "its clients get a fresh quota in each of these shorter periods: write per: %s", l.Rate.Per)
	case isTemporaryForAll(*o) && l.Rate.From.Requests != "" && o.Rate.From.Requests == "":
		add(field+".rate", "one number replaces the quotas of all clients, also higher ones and 0: copy from.requests of the limit, and multiply it")
	case isHigher && copiesQuota && (isTemporary || len(o.Key) > 0):
		add(field+".rate", "the raise has no effect, because from.requests replaces its number: remove from.requests from the override, or multiply it")
	case isTemporary && isHigher && o.Burst == 0 && o.Rate.Requests < l.Burst:
		add(field, "the raise lowers the burst from %d to its rate.requests: add a burst above %[1]d", l.Burst)
	}
}

// lengthOf returns the usual length of a period, or 0 if it is invalid.
func lengthOf(per string) limit.Span {
	length, calendar, _ := ParsePer(per)
	if calendar != 0 {
		return calendar.Nominal()
	}
	return length
}

// warner adds a warning about a field of a limit.
type warner func(field, format string, args ...any)

func checkConditions(when []*expression.Bool, add warner) {
	for i, e := range when {
		field := fmt.Sprintf(".when[%d]", i)
		if len(e.Lookups()) == 0 && strings.TrimSpace(e.Source()) != "true" {
			add(field, "the condition reads nothing of a request, so it never changes: remove the quotes around its variable, or the condition")
		}
		for j := range i {
			if text := expression.Contradiction(when[j].Requires(), e.Requires()); text != "" {
				add(field, "the limit never applies, because all entries of when must hold, and %s: join when[%d] and when[%d] with ||", text, j, i)
				break
			}
		}
	}
}

// checkMethodParameter finds a condition that a POST avoids by naming another method in the field _method of a form.
// That is no reading of the method, because most front ends do not see a form.
func checkMethodParameter(when []*expression.Bool, add warner) {
	isOverridden := func(method string) bool { return slices.Contains([]string{"GET", "PUT", "PATCH", "DELETE"}, method) }
	for i, e := range when {
		for _, r := range e.Requires() {
			at := slices.IndexFunc(r.Values, isOverridden)
			if r.Lookup.From == expression.Method && at >= 0 && !slices.Contains(r.Values, "POST") {
				add(fmt.Sprintf(".when[%d]", i), "a form that is posted with _method=%s avoids this condition, and servers such as Rails and Laravel take it for that method: "+
					"select POST too, or add || '_method' in request.query if your server does not read _method from forms", r.Values[at])
			}
		}
	}
}

// checkCalendar finds the rate of an override whose periods differ from those of the limit's own rate only by omission.
// Inheriting the fields would move the periods of existing policies.
func checkCalendar(field string, rate, own *Rate, add warner) {
	if _, calendar, _ := ParsePer(rate.Per); calendar == 0 {
		return
	}
	if rate.TimeZone == "" && own.TimeZone != "" && own.TimeZone != "UTC" {
		add(field, "its periods begin in UTC, unlike those of the limit: write timeZone: %s, or timeZone: UTC to keep them", own.TimeZone)
	}
	switch {
	case rate.Per != own.Per, rate.StartDay != 0, rate.From.StartDay != "":
	case own.From.StartDay != "":
		add(field, "its periods begin on day 1, unlike those of the limit: repeat from.startDay, or write startDay: 1 to keep them")
	case own.StartDay > 1:
		add(field, "its periods begin on day 1, unlike those of the limit: write startDay: %d, or startDay: 1 to keep them", own.StartDay)
	}
}

// checkReach finds overrides that no client gets.
func (o *overrides) checkReach(add warner) {
	for i := range o.list() {
		field := fmt.Sprintf(".overrides[%d]", i)
		if at := slices.IndexFunc(o.all[i].parts, pattern.isBadNetwork); at >= 0 {
			add(field, "%q is no network, so it matches only its own text: write an address and its bits, such as 10.0.0.0/8", o.all[i].parts[at].text)
		}
		addToOverride := func(when, format string, args ...any) { add(field+when, format, args...) }
		checkConditions(o.all[i].conditions(), addToOverride)
		if blocks(o.all[i]) {
			checkMethodParameter(o.all[i].conditions(), addToOverride)
		}
		if first := slices.IndexFunc(o.all[:i], func(earlier override) bool { return earlier.covers(&o.all[i]) }); first >= 0 {
			add(field, "it never applies, because overrides[%d] matches all its clients, and the first match wins: move it before that one", first)
		}
	}
}

func (p pattern) isBadNetwork() bool {
	const longest = len("ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255/1280")
	address, bits, found := strings.Cut(p.text, "/")
	if !found || p.network != nil || p.prefix || len(p.text) > longest {
		return false
	}
	_, isAddress := canonical.Address(address)
	return isAddress && strings.Trim(bits, "0123456789.") == "" && !IsNetwork(p.text)
}

// covers reports whether an override matches all clients of another one.
func (o *override) covers(other *override) bool {
	if o.plan != nil || o.ends {
		return false
	}
	if len(other.parts) == 0 {
		return !slices.ContainsFunc(o.parts, func(p pattern) bool { return !p.prefix || p.text != "" })
	}
	return slices.EqualFunc(o.parts, other.parts, func(p, q pattern) bool {
		switch {
		case p.network != nil:
			return !q.prefix && contains(*p.network, networkOf(q.text))
		case q.hash != nil && p.hash == nil && !p.prefix:
			return q.hash.Matches(clientname.Of(p.text))
		case q.network != nil:
			return p.prefix && p.text == ""
		}
		return p.match(q.text) && (p.prefix || !q.prefix)
	})
}
