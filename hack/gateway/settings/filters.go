package main

const (
	requestModifier  = "RequestHeaderModifier"
	responseModifier = "ResponseHeaderModifier"
	urlRewrite       = "URLRewrite"
	injection        = "credentialInjection"

	opSet    = "set"
	opAdd    = "add"
	opRemove = "remove"
)

// edit is a change of one header.
type edit struct {
	operation string
	header    string
	value     string
}

// filter is a filter of a route.
type filter struct {
	kind       string
	edit       edit // an injection has only the header
	overwrites bool
	onBackend  bool
}

func drawFilter(d dice, kind string, e edit) filter {
	return filter{kind: kind, edit: e, onBackend: d.oneIn(3)}
}

func drawInjection(d dice, header string) filter {
	f := drawFilter(d, injection, edit{header: header})
	f.overwrites = !d.oneIn(3)
	return f
}

func (f filter) String() string {
	text := f.kind
	if f.edit.operation != "" {
		text += " " + f.edit.operation
	}
	if f.overwrites {
		text += " overwrite"
	}
	if f.onBackend {
		text += " on a backendRef"
	}
	return text
}

// spec returns the entry in the route. An injection refers to the objects of injectionObjects.
func (f filter) spec(route string) fields {
	switch f.kind {
	case requestModifier:
		return fields{"type": f.kind, "requestHeaderModifier": modifier(f.edit)}
	case responseModifier:
		return fields{"type": f.kind, "responseHeaderModifier": modifier(f.edit)}
	case urlRewrite:
		rewrite := fields{"hostname": "rewritten.example"}
		if !f.onBackend { // Envoy Gateway cannot rewrite the path for one backend
			rewrite["path"] = fields{"type": "ReplacePrefixMatch", "replacePrefixMatch": "/rewritten"}
		}
		return fields{"type": f.kind, "urlRewrite": rewrite}
	default:
		ref := fields{"group": envoyGroup, "kind": "HTTPRouteFilter", "name": route}
		return fields{"type": "ExtensionRef", "extensionRef": ref}
	}
}

func (f filter) injectionObjects(namespace, route string) []object {
	secretName := route + "-provider"
	settings := fields{"overwrite": f.overwrites, "credential": fields{"valueRef": fields{"name": secretName}}}
	if f.edit.header != "authorization" { // the default
		settings["header"] = f.edit.header
	}
	return []object{
		secret(namespace, secretName, fields{"credential": "Bearer provider-key"}),
		newObject("HTTPRouteFilter", namespace, route, fields{injection: settings}),
	}
}

// modifier returns edits in the form that routes and ClientTrafficPolicies share.
func modifier(edits ...edit) map[string]list {
	byOperation := map[string]list{}
	for _, e := range edits {
		var entry any = fields{"name": e.header, "value": e.value}
		if e.operation == opRemove {
			entry = e.header
		}
		byOperation[e.operation] = append(byOperation[e.operation], entry)
	}
	return byOperation
}
