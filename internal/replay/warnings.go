package replay

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// The values of Warning.Kind.
const (
	MissingValue      = "MissingValue"      // a limit reads a value that the log lacks
	Skipped           = "Skipped"           // a limit was not replayed
	EmptyKey          = "EmptyKey"          // requests without a key share one counter
	NoAddress         = "NoAddress"         // the clients of some requests are not IP addresses
	NoMatch           = "NoMatch"           // a limit applied to no request
	ShortLog          = "ShortLog"          // the log is shorter than the period of a limit
	LocalSharing      = "LocalSharing"      // a pool would admit more than one enforcer
	NoWait            = "NoWait"            // requests that would wait count as denied
	NoDurations       = "NoDurations"       // costs from the response are charged too early
	TargetsIgnored    = "TargetsIgnored"    // a policy with targets was applied to all requests
	AlreadyLimited    = "AlreadyLimited"    // the log has answers with status 429
	WholeSeconds      = "WholeSeconds"      // times have no fractions
	Unreadable        = "Unreadable"        // lines were left out
	Input             = "Input"             // another problem of a file, such as a missing end
	TooManyClients    = "TooManyClients"    // the engine or the lists of clients were full
	FailedExpressions = "FailedExpressions" // expressions had no value for some requests
)

// warnings returns all warnings, the inconclusive ones first.
func (r *run) warnings(s accesslog.Summary, out *Result) []Warning {
	all := []Warning{}
	var lookups expression.Lookups
	for i, l := range r.limits {
		lookups = append(lookups, l.compiled.Lookups()...)
		all = append(all, r.limitWarnings(l, &out.Limits[i], s)...)
	}
	for _, p := range r.policies {
		if r.domain != "" && len(p.Targets) > 0 {
			all = append(all, Warning{Kind: TargetsIgnored, Message: fmt.Sprintf(
				"%s was applied to all requests, not only to those of %s.", p, strings.Join(p.TargetNames(), ", "))})
		}
	}
	all = append(all, slices.Concat(LogWarnings(s), AddressWarnings(s, lookups), Warn429(r.logged429), r.engineWarnings(out))...)
	conclusive := slices.DeleteFunc(slices.Clone(all), func(w Warning) bool { return w.Inconclusive })
	return append(slices.DeleteFunc(all, func(w Warning) bool { return !w.Inconclusive }), conclusive...)
}

func (r *run) limitWarnings(l *plannedLimit, result *Limit, s accesslog.Summary) (all []Warning) {
	add := func(kind, format string, args ...any) {
		all = append(all, Warning{
			Kind: kind, Limit: l.name, Message: l.name + " " + fmt.Sprintf(format, args...), Inconclusive: kind == MissingValue || kind == Skipped,
		})
	}
	if l.skipped != "" {
		if !l.byUser {
			add(Skipped, "is not replayed: %s.", l.skipped)
		}
		return all
	}
	keyless := r.byName[l.id].clients.keyless
	switch lacks := l.missingValues(s, keyless == result.Requests); {
	case lacks != "":
		add(MissingValue, "%s", lacks)
	case result.Requests == 0:
		add(NoMatch, "applies to no request of the log. Check its conditions and targets.")
	case keyless > 0:
		add(EmptyKey, "has an empty key for %d of its %d requests. They share one counter; a condition in when can exempt them.", keyless, result.Requests)
	}
	q := l.compiled.Quota
	length := s.Last.Sub(s.First)
	if !q.InFlight && length+limit.Second < q.Per { // a log with whole seconds lacks the last one
		add(ShortLog, "counts per %s, but the log covers only %v. Clients start with a full quota, so a longer log may show more denials.",
			l.spec.Rate.Per, length.Duration().Round(time.Second))
	}
	if l.spec.Sharing == policy.Local.String() {
		add(LocalSharing, "has sharing: Local. The replay has one enforcer; a pool of N enforcers admits up to N times as much.")
	}
	if l.spec.Wait != nil {
		add(NoWait, "has wait. No request waits in a replay, so those that would have waited count as denied.")
	}
	if l.compiled.ResponseCost != nil && !s.Has.Duration {
		add(NoDurations, "has a cost from the response, and the log has no durations. Each cost counts at once, so parallel requests may be denied differently.")
	}
	return all
}

// missingValues says which of the limit's values the log lacks, and what follows. It returns "" if the log has them all.
func (l *plannedLimit) missingValues(s accesslog.Summary, allKeysEmpty bool) string {
	c := l.compiled
	var when, cost expression.Lookups
	for _, e := range c.When {
		when = append(when, e.Lookups()...)
	}
	for _, e := range []*expression.Int{c.Cost, c.ResponseCost} {
		if e != nil {
			cost = append(cost, e.Lookups()...)
		}
	}
	var effects []string
	if len(Missing(s, when)) > 0 {
		effects = append(effects, "the limit may apply to the wrong requests")
	}
	if lacks := len(Missing(s, c.KeyLookups())) > 0; lacks && allKeysEmpty {
		effects = append(effects, "all requests share one key")
	} else if lacks {
		effects = append(effects, "different clients may share a key")
	}
	if len(Missing(s, cost)) > 0 {
		effects = append(effects, "costs may be wrong")
	}
	read := slices.Concat(when, cost, c.KeyLookups())
	if len(effects) == 0 && l.computesRate() {
		read = c.Lookups()
		if len(Missing(s, read)) > 0 {
			effects = append(effects, "clients may get the wrong rate")
		}
	}
	if len(effects) == 0 {
		return ""
	}
	names := Missing(s, expression.NewLookups(read))
	return fmt.Sprintf("reads %s, which the log lacks. A missing value is empty, so %s.", strings.Join(names, " and "), strings.Join(effects, ", and "))
}

// computesRate reports whether expressions select the limit's rate.
func (l *plannedLimit) computesRate() bool {
	computed := func(r *policy.Rate) bool { return r != nil && r.From != (policy.RateFrom{}) }
	return computed(&l.spec.Rate) || slices.ContainsFunc(l.spec.Overrides, func(o policy.Override) bool { return len(o.When) > 0 || computed(o.Rate) })
}

// engineWarnings returns the warnings about full tables and failed expressions.
func (r *run) engineWarnings(out *Result) (all []Warning) {
	add := func(kind, format string, args ...any) {
		all = append(all, Warning{Kind: kind, Message: fmt.Sprintf(format, args...)})
	}
	report := r.node.engine.Inspector().Report()
	if report.Store.Evicted > 0 {
		add(TooManyClients, "The engine had no room for all clients, and evicted %d counters. So it may have denied too little. Raise --max-clients, and spec.maxKeys of the pool.", report.Store.Evicted)
	}
	if r.noRoom > 0 {
		add(TooManyClients, "The engine had no room to check %d of the requests. Raise --max-clients, and spec.maxKeys of the pool.", r.noRoom)
	}
	if slices.ContainsFunc(out.Limits, func(l Limit) bool { return l.ClientsCapped }) {
		add(TooManyClients, "The log has too many clients to list, so the figures of clients are lower bounds. Raise --max-clients above %d.", r.options.MaxClients)
	}
	if report.Failed > 0 {
		add(FailedExpressions, "Expressions failed %d times. As in an enforcer, a condition then counts as true, a key as empty, and a cost as 1.", report.Failed)
	}
	return all
}

// Warn429 returns the warning for a log in which some requests have the status 429.
func Warn429(requests int64) []Warning {
	if requests == 0 {
		return nil
	}
	return []Warning{{Kind: AlreadyLimited, Message: fmt.Sprintf(
		"The log already has the status 429 for %d of its requests. They are replayed too, but their clients may have slowed down or retried.", requests)}}
}
