package suggest

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/replay"
)

// FewClients is the kind of the warning that the busiest client decides the limits. Package replay has further kinds.
const FewClients = "FewClients"

// minClients is the number of clients below which a log says little about the next one.
const minClients = 20

// minBrowsers is the same for the browsers of a website, whose peaks differ more than those of scripts.
const minBrowsers = 100

// checkLog returns an error if the log cannot answer the question.
func (m *measurement) checkLog() error {
	l := m.limit
	if l.Reads.Descriptor {
		return errors.New("a log has no descriptors: write source.address or request.* in their place")
	}
	const remedy = "add it to the proxy's log format, or read another value"
	if names := replay.Missing(m.log, l.KeyLookups()); len(names) > 0 {
		return fmt.Errorf("--key reads %s, which the log lacks, so different clients would count as one: %s", strings.Join(names, " and "), remedy)
	}
	if names := replay.Missing(m.log, l.Lookups()); len(names) > 0 {
		return fmt.Errorf("--when reads %s, which the log lacks, so it would select the wrong requests: %s", strings.Join(names, " and "), remedy)
	}
	if m.coveredPeriods() == 0 {
		return errors.New("the log does not cover a whole second: use a longer one, such as that of a day")
	}
	return nil
}

// checkClients returns an error if no client was found.
func (m *measurement) checkClients() error {
	switch {
	case m.onTarget == 0:
		return fmt.Errorf("the log has no request of %s in the namespace %s: correct --target, or name the route's namespace with -n",
			m.options.Target, m.policy.Namespace)
	case len(m.clients) == 0:
		return fmt.Errorf("none of %d requests meets --when: correct the condition", m.onTarget)
	case len(m.clients) == 1 && m.keyless != nil:
		return errors.New("--key is empty or fails for every request, so all would count as one client: read a value that the requests have")
	}
	return nil
}

// warnings returns the reasons to doubt a result.
func (m *measurement) warnings(r *Result) []replay.Warning {
	all := []replay.Warning{}
	add := func(kind, format string, args ...any) {
		all = append(all, replay.Warning{Kind: kind, Message: fmt.Sprintf(format, args...)})
	}
	for _, p := range periods[m.coveredPeriods():] {
		add(replay.ShortLog, "The log covers no whole %s of the clock, so the policy has no limit per %[1]s. Use the log of a busy day.", p.name)
	}
	if o := m.options; r.Clients < minClients || o.Untouched < 100 && mayDeny(r.Clients, o.Untouched) == 0 {
		hint := ""
		if m.limit.KeyLookups().Uses(expression.SourceAddress) {
			hint = " If their addresses are those of load balancers, add --trusted-hops."
		}
		add(FewClients, "The log has few clients (%d), so the busiest ones decide the limits, and other days may differ widely. Use a longer log.%s", r.Clients, hint)
	} else if n := r.Kinds[Browser]; n < minBrowsers && n > r.Kinds[Script]+r.Kinds[Unknown] {
		add(FewClients, "The log has few browsers (%d), so other days may have far busier ones. Use a longer log.", n)
	}
	if m.keyless != nil {
		add(replay.EmptyKey, "The key is empty for %d of %d requests. They count as one client; --when can exempt them.", m.keyless.requests, r.Requests)
	}
	if m.failed > 0 {
		add(replay.FailedExpressions, "An expression failed for %d requests. As in an enforcer, a condition then counts as true, and a key as empty.", m.failed)
	}
	if m.targetsRoute() && !m.log.Has.Route {
		add(replay.TargetsIgnored, "The log names no routes, so all its requests count as those of %s.", m.options.Target)
	} else if m.targetsRoute() && m.options.Target.Rule != "" {
		add(replay.TargetsIgnored, "The log names no rules, so all requests of the route count as those of %s.", m.options.Target)
	}
	all = append(all, replay.LogWarnings(m.log)...)
	all = append(all, replay.AddressWarnings(m.log, m.limit.Lookups())...)
	return append(all, replay.Warn429(m.logged429)...)
}
