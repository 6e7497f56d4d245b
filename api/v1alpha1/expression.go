package v1alpha1

// Expression is a CEL expression over a request. It can read request.method,
// request.path, request.rawPath, request.host, request.query['x'],
// request.headers['x'] (with names in lower case), request.cookies['x'],
// source.address, source.principal, source.namespace, source.serviceAccount,
// jwt['claim'], route.name, route.namespace, route.rule and, with
// the Envoy rate limit protocol, descriptor['x']. A missing header, query
// parameter, cookie, claim or route is an empty string.
//
// jwt has only the claims of a token that the proxy has verified. In a key, all
// callers without the claim share one counter.
//
// row['column'] reads the row that spec.table selects. A missing row or column is
// an empty string. sha256(text) is the hash of a text, in hexadecimal.
// Only a cost can read response.status, response.headers['x'],
// response.trailers['x'], and the tokens of a language model: usage.input,
// usage.cachedInput, usage.cacheWrite, usage.output, usage.total, usage.model and
// usage.price.
//
// request.query.anyCase('x') reads the parameter x whatever the case of its name.
//
// request.path is the path as servers resolve it: '/a//b/../%63' is '/a/c'.
// If servers disagree, as for '/;/login', a limit applies to each of their paths.
// request.rawPath is the path as the client sent it.
//
// source.address.network(64) is the /64 network of an IPv6 client, and the
// address of an IPv4 client. Use it as a key, because an IPv6 client can change
// its address within its network. descriptor['remote_address'].network(64) does
// the same.
//
// source.address.inNetwork('10.0.0.0/8') tests whether an address is in a network,
// or in one of a list.
//
// descriptor['x'] is the first entry named x. descriptor.values('x') lists
// all of them. descriptor.keys() lists the names of all entries, in order.
//
// A limit does not apply if one of its expressions reads a descriptor entry that
// is missing. A limit that reads request, source, jwt or route does not apply to
// a call that has only descriptors.
//
// If an expression does not compile or has the wrong type, the policy is
// Accepted=False with the reason Invalid, and the message has the position. If an
// expression fails for a request, the limit still applies: a condition counts as
// true, a part of a key as empty, and a cost as 1. A cost from the response keeps
// its estimate instead. A cost that overflows is higher than any quota.
//
// +kubebuilder:validation:MinLength=1
// +kubebuilder:validation:MaxLength=1024
type Expression string
