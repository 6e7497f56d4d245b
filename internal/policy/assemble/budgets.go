package assemble

import (
	"fmt"
	"slices"

	apiresource "k8s.io/apimachinery/pkg/api/resource"

	"github.com/sluice-dev/sluice/internal/policy"
)

const (
	// The last eighth of each budget of the pool is for namespaces that use at most a 64th of their own. So a few large
	// namespaces cannot keep the others out.
	reservedPart, smallPart = 8, 64

	// largePattern is the memory from which an expression is the likely cause of a full namespace.
	largePattern = 512 << 10

	smallerPatterns = `use a small class such as [^/] instead of one such as \pL, and + instead of a count such as {1,64}`
)

// budget is something of which each namespace and the pool have a budget.
type budget struct {
	namespace, pool int64
	unit            int64 // to which sums are rounded
	of              func(*policy.Size) int64
	format          func(int64) string
	remedy          string
}

var budgets = [...]budget{
	{
		policy.MaxNamespaceMemory, policy.MaxPoolMemory, 1 << 20, func(s *policy.Size) int64 { return s.Memory },
		func(n int64) string { return SizeText(n) + " of memory" },
		"remove policies, overrides or regular expressions",
	},
	{
		policy.MaxNamespaceRates, policy.MaxPoolRates, 1, func(s *policy.Size) int64 { return s.Rates },
		func(n int64) string { return fmt.Sprint(n, " rates") },
		"remove limits, or overrides that have a pattern and a rate",
	},
}

// usage has an amount for each of budgets.
type usage [len(budgets)]int64

// ledger has what the policies of a document use.
type ledger struct {
	poolName   string
	pool       usage // without what namespaces have above their budgets, so that none fills the pool alone
	memory     int64 // of all policies
	namespaces map[string]usage
	everyCall  map[string]int64 // by domain, see policy.Size
	targets    map[string]load  // by policy.Target.Key
}

// load is what all policies with the same target ask of each request.
type load struct{ everyCall, limits int64 }

func newLedger(pool string) *ledger {
	return &ledger{poolName: pool, namespaces: map[string]usage{}, everyCall: map[string]int64{}, targets: map[string]load{}}
}

// add counts a version of a policy once more, or with times -1 once less. The version may be nil.
func (l *ledger) add(v *measured, times int64) {
	if v == nil {
		return
	}
	used := l.namespaces[v.Namespace]
	for i := range budgets {
		b := &budgets[i]
		before := used[i]
		used[i] += times * b.of(&v.size)
		l.pool[i] += min(used[i], b.namespace) - min(before, b.namespace)
	}
	l.namespaces[v.Namespace] = used
	l.memory += times * v.size.Memory
	l.everyCall[v.Domain] += times * v.size.EveryCall
	for _, key := range v.TargetKeys() {
		t := l.targets[key]
		l.targets[key] = load{t.everyCall + times*v.size.EveryCall, t.limits + times*int64(len(v.Limits))}
	}
}

// excess returns which budget the ledger exceeds with a version that it includes, or "". It ignores the budgets of which the
// version before needs as much, so that a policy above a budget can still be changed. Before may be nil.
func (l *ledger) excess(v, before *measured) string {
	size := &v.size
	was := &policy.Size{}
	if before != nil {
		was = &before.size
	}
	if size.Largest > policy.MaxExpressionMemory {
		return fmt.Sprintf("%s needs %s of memory, but an expression may have %s: %s",
			size.LargestField, SizeText(size.Largest), SizeText(policy.MaxExpressionMemory), smallerPatterns)
	}
	for i := range budgets {
		if b := &budgets[i]; b.of(size) > b.of(was) {
			if why := l.excessOf(i, v); why != "" {
				return why
			}
		}
	}
	grows := before == nil || before.Domain != v.Domain || size.EveryCall > was.EveryCall || size.SomeCalls > was.SomeCalls
	if cost := l.everyCall[v.Domain] + size.SomeCalls; cost > policy.MaxCallCost && grows && size.EveryCall+size.SomeCalls > 0 {
		return tooCostly(fmt.Sprintf("domain %q", v.Domain), cost, size)
	}
	for _, t := range v.Targets {
		if why := l.excessAt(t, v, before); why != "" {
			return why
		}
	}
	return ""
}

// excessOfMemory is excess for the only budget that a standalone enforcer insists on.
func (l *ledger) excessOfMemory(v *measured) string {
	if l.memory <= policy.MaxPoolMemory {
		return ""
	}
	remedy := budgets[0].remedy
	if v.size.Largest > largePattern {
		remedy = v.patternRemedy()
	}
	return fmt.Sprintf("this policy needs %s of memory, and with it all policies need about %s, but they may have %s: %s",
		SizeText(v.size.Memory), SizeText(rounded(l.memory, 1<<20)), SizeText(policy.MaxPoolMemory), remedy)
}

// patternRemedy says how to make the largest expression of a version smaller.
func (v *measured) patternRemedy() string {
	return fmt.Sprintf("%s alone needs %s, so %s", v.size.LargestField, SizeText(v.size.Largest), smallerPatterns)
}

// excessAt is excess for one target of the version. Only policies of the target's namespace share these budgets.
func (l *ledger) excessAt(t policy.Target, v, before *measured) string {
	used := l.targets[t.Key(v.Namespace)]
	size := &v.size
	isNew := before == nil || !slices.Contains(before.Targets, t)
	if used.limits > policy.MaxTargetLimits && (isNew || len(v.Limits) > len(before.Limits)) {
		return fmt.Sprintf("with this policy, %s has %d limits, but a target may have %d: remove limits, use overrides, or target single routes or rules",
			t, used.limits, policy.MaxTargetLimits)
	}
	grows := isNew || size.EveryCall > before.size.EveryCall || size.SomeCalls > before.size.SomeCalls
	if cost := used.everyCall + size.SomeCalls; cost > policy.MaxCallCost && grows {
		return tooCostly(t.String(), cost, size)
	}
	return ""
}

// tooCostly describes a domain or target whose calls exceed their budget with a policy of some size.
func tooCostly(what string, cost int64, size *policy.Size) string {
	return fmt.Sprintf("a call of %s costs about %d steps, %d of them for this policy, but it may cost %d: "+
		"remove loops such as all() and exists(), or begin conditions with == or startsWith so that calls skip most limits",
		what, rounded(cost, 1), size.EveryCall+size.SomeCalls, policy.MaxCallCost)
}

// excessOf is excess for the budget with an index.
func (l *ledger) excessOf(i int, v *measured) string {
	b := &budgets[i]
	used := l.namespaces[v.Namespace][i]
	pool := b.pool
	if used > b.namespace/smallPart {
		pool -= b.pool / reservedPart
	}
	switch {
	case used > b.namespace:
		remedy := b.remedy
		if v.size.Largest > largePattern && b.of(&v.size) == v.size.Memory {
			remedy = v.patternRemedy()
		}
		return fmt.Sprintf("this policy needs %s, and with it namespace %s needs about %s, but a namespace may have %s: %s",
			b.format(b.of(&v.size)), v.Namespace, b.format(rounded(used, b.unit)), b.format(b.namespace), remedy)
	case l.pool[i] > pool:
		return fmt.Sprintf("this policy needs %s, but EnforcerPool %s is full: namespace %s may fill it up to %s; %s, or name another pool in spec.poolRef",
			b.format(b.of(&v.size)), l.poolName, v.Namespace, b.format(pool), b.remedy)
	}
	return ""
}

// warning returns which budget a version in force exceeds, or "". It does not blame a policy for a full pool.
func (l *ledger) warning(v *measured) string {
	alone := *l
	alone.pool = usage{}
	if why := alone.excess(v, nil); why != "" {
		return why
	}
	for i := range budgets {
		if b := &budgets[i]; l.pool[i] > b.pool && l.namespaces[v.Namespace][i] > b.namespace/smallPart {
			return l.excessOf(i, v)
		}
	}
	return ""
}

// rounded rounds a positive sum up to two digits of a unit. It is part of the status of many policies, and each change is a write.
func rounded(n, unit int64) int64 {
	for n/unit >= 100 {
		unit *= 10
	}
	return (n + unit - 1) / unit * unit
}

// SizeText returns a number of bytes as a quantity of Kubernetes. It rounds up to whole Ki, and from 1Mi on to whole Mi.
func SizeText(bytes int64) string {
	unit := int64(1 << 20)
	if bytes < unit {
		unit = 1 << 10
	}
	return apiresource.NewQuantity((bytes+unit-1)/unit*unit, apiresource.BinarySI).String()
}
