package extproc

import (
	"strings"
	"sync"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/encoding/prototext"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// maxCachedBytes bounds the memory of routeCache. It is enough for about 20,000 rules of routes. Smaller: large
// Gateways parse metadata again and again, which takes about 30 µs.
const maxCachedBytes = 16 << 20

// entryBytes is the memory of an entry of routeCache without its metadata.
const entryBytes = 256

// routeCache has the routes in the metadata that proxies have sent. When it is full, it starts again. It is safe for
// concurrent use, and its zero value is ready to use.
type routeCache struct {
	mu     sync.RWMutex
	routes map[routeKey]*request.Route // nil for metadata without a route; guarded by mu
	bytes  int                         // guarded by mu
}

type routeKey struct{ gateway, metadata string }

// find returns the route in the value of the attribute xds.route_metadata, or nil.
func (c *routeCache) find(gateway, metadata string) *request.Route {
	if metadata == "" {
		return nil
	}
	c.mu.RLock()
	r, found := c.routes[routeKey{gateway, metadata}]
	c.mu.RUnlock()
	if found {
		return r
	}
	key := routeKey{strings.Clone(gateway), strings.Clone(metadata)}
	r = parseRoute(key.gateway, metadata)
	c.add(key, r)
	return r
}

func (c *routeCache) add(key routeKey, r *request.Route) {
	size := entryBytes + len(key.gateway) + len(key.metadata)
	if r != nil {
		size += 2 * len(r.Domain()) // its fields have the same texts
	}
	if size > maxCachedBytes {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.routes == nil || c.bytes+size > maxCachedBytes {
		c.routes, c.bytes = map[routeKey]*request.Route{}, 0
	}
	c.routes[key] = r
	c.bytes += size
}

// parseRoute returns the route that Envoy Gateway has noted in the metadata of an Envoy route, or nil. Envoy sends
// the metadata in the text format of protobuf.
func parseRoute(gateway, text string) *request.Route {
	// Some releases of Envoy print a debug string, which protobuf begins with a marker such as goo.gle/debugonly.
	if text = strings.TrimSpace(text); strings.HasPrefix(text, "goo.gle/") {
		text = text[max(0, strings.IndexAny(text, " \n")):]
	}
	var metadata corev3.Metadata
	if err := (prototext.UnmarshalOptions{DiscardUnknown: true}).Unmarshal([]byte(text), &metadata); err != nil {
		return nil
	}
	for _, resource := range metadata.GetFilterMetadata()["envoy-gateway"].GetFields()["resources"].GetListValue().GetValues() {
		get := func(name string) string { return resource.GetStructValue().GetFields()[name].GetStringValue() }
		r := request.Route{Gateway: gateway, Kind: get("kind"), Namespace: get("namespace"), Name: get("name"), Rule: get("sectionName")}
		if (r.Kind == request.HTTPRoute || r.Kind == request.GRPCRoute) && r.Namespace != "" && r.Name != "" &&
			!strings.ContainsAny(r.Namespace+r.Name+r.Rule, "/:") {
			return request.NewRoute(r)
		}
	}
	return nil
}
