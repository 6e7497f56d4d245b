package extproc

import (
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/internal/request"
)

const (
	// maxRules is the capacity of a ruleCache. An entry takes about 300 bytes. Smaller: a request to a huge Gateway
	// allocates its route again.
	maxRules = 20_000

	// maxName is the highest length of the name of a rule or a route in the Gateway API.
	maxName = 253

	// maxRouteName is the number of bytes that count in Envoy's name of a route. It bounds the memory of caches.
	maxRouteName = 1024
)

// ruleCache has the routes whose rule the proxy has named. When it is full, it starts again. It is safe for concurrent
// use, and its zero value is ready to use.
type ruleCache struct {
	mu     sync.RWMutex
	routes map[ruleKey]*request.Route // guarded by mu
}

type ruleKey struct{ domain, rule string }

// of returns a route with the name of its rule. It ignores names that the Gateway API does not allow.
func (c *ruleCache) of(route *request.Route, rule string) *request.Route {
	if rule == "" || route.Kind == "" || max(len(rule), len(route.Namespace), len(route.Name)) > maxName || strings.ContainsAny(rule, "/:") {
		return route
	}
	c.mu.RLock()
	named := c.routes[ruleKey{route.Domain(), rule}]
	c.mu.RUnlock()
	if named != nil {
		return named
	}
	fields := *route
	fields.Rule = strings.Clone(rule)
	named = request.NewRoute(fields)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.routes == nil || len(c.routes) >= maxRules {
		c.routes = map[ruleKey]*request.Route{}
	}
	c.routes[ruleKey{route.Domain(), named.Rule}] = named
	return named
}
