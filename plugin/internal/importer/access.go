package importer

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// nginx asks Sluice by auth_request, which is part of its access control. limit_req is not. This file
// finds the settings beside which one cannot replace the other.

// conflict is a setting that does not work together with a call to Sluice.
type conflict struct {
	setting, where, effect string
}

// The effects of conflicts.
const (
	replacesAuth = "nginx makes only one such call, so asking Sluice would switch authentication off or break the configuration"
	grantsAccess = "every request that Sluice admits would be let in without authentication"
	checkedFirst = "nginx checks credentials before it asks Sluice, so wrong ones would never be limited"
)

var (
	accessEffects   = map[string]string{"auth_request": replacesAuth, "satisfy": grantsAccess, "auth_basic": checkedFirst, "auth_jwt": checkedFirst}
	accessDirective = regexp.MustCompile(`(?m)(?:^|[;{}])\s*(auth_request|satisfy|auth_basic|auth_jwt)\s+([^;]+)`)
)

// conflictOf returns the conflict of a directive in accessEffects, or nothing if its value is harmless.
func conflictOf(directive, value, where string) []conflict {
	if value == "off" || directive == "satisfy" && !strings.EqualFold(value, "any") {
		return nil
	}
	return []conflict{{directive + " " + value, where, accessEffects[directive]}}
}

// snippetConflicts returns the conflicts in a snippet of ingress-nginx.
func snippetConflicts(text, where string) (all []conflict) {
	for _, match := range accessDirective.FindAllStringSubmatch(text, -1) {
		all = append(all, conflictOf(match[1], strings.Trim(match[2], "\"' \t\r\n"), where)...)
	}
	return all
}

// noteConflicts adds a note that begins with advice. It names the first conflict with each effect.
func (r *Result) noteConflicts(source, advice, domain string, conflicts []conflict) {
	named := map[string]bool{}
	for _, c := range conflicts {
		if !named[c.effect] {
			named[c.effect] = true
			r.note(toDo, source, "%s, because of %s in %s: %s; see docs/proxies.md#nginx-with-authentication for a safe way to ask /v1/auth/%s",
				advice, c.setting, c.where, c.effect, domain)
		}
	}
}

// nginxAccess has the conflicts of a whole configuration.
type nginxAccess struct {
	all      []conflict
	unplaced []conflict // those outside a server block
	inParts  bool       // an include was not found, or no include names a snippet
}

// inherited has the conflicts that are in force in a block, by directive.
type inherited map[string][]conflict

func (in inherited) list() (all []conflict) {
	for _, directive := range slices.Sorted(maps.Keys(in)) {
		all = append(all, in[directive]...)
	}
	return all
}

// set applies a directive in accessEffects to a block, where it replaces the inherited one.
func (a *nginxAccess) set(b *nginxBlock, directive, value, where string) {
	found := conflictOf(directive, value, where)
	b.access = maps.Clone(b.access)
	b.access[directive] = found
	a.all = append(a.all, found...)
	if !b.inServer {
		a.unplaced = append(a.unplaced, found...)
	}
}

// possible returns the conflicts that may reach a block through an include. If the place of a
// file is unknown, anything outside a server block may belong to any server.
func (a *nginxAccess) possible(b *nginxBlock) []conflict {
	switch {
	case !a.inParts:
		return nil
	case b.inServer:
		return a.unplaced
	}
	return a.all
}

const globalAuthURL = "global-auth-url"

// conflicts returns the conflicts of the Ingress, and those of the controller that apply to it.
func (i ingress) conflicts(controller []conflict) (all []conflict) {
	const where = "its annotations"
	for _, c := range []conflict{{"auth-url", where, replacesAuth}, {"auth-type", where, checkedFirst}} {
		if i.annotations[ingressPrefix+c.setting] != "" {
			all = append(all, c)
		}
	}
	all = append(all, conflictOf("satisfy", strings.TrimSpace(i.annotations[ingressPrefix+"satisfy"]), where)...)
	for _, name := range []string{"server-snippet", "configuration-snippet"} {
		all = append(all, snippetConflicts(i.annotations[ingressPrefix+name], "its annotation "+name)...)
	}
	usesGlobal, err := strconv.ParseBool(i.annotations[ingressPrefix+"enable-global-auth"])
	for _, c := range controller {
		if c.setting != globalAuthURL || usesGlobal || err != nil {
			all = append(all, c)
		}
	}
	return all
}

// adviseIngress says how an Ingress can ask Sluice.
func (r *Result) adviseIngress(i ingress, domain string) {
	if conflicts := i.conflicts(r.ingress.conflicts); len(conflicts) > 0 {
		r.noteConflicts(i.source, "keep its limit annotations and do not point auth-url at Sluice", domain, conflicts)
	} else {
		r.note(toDo, i.source, "set auth-url to /v1/auth/%s, as in docs/switch/nginx.md", domain)
	}
}

// controllerConflicts returns the conflicts in a ConfigMap of ingress-nginx.
func controllerConflicts(source string, data map[string]string) (found []conflict) {
	if data[globalAuthURL] != "" {
		found = append(found, conflict{globalAuthURL, source, replacesAuth})
	}
	for _, name := range []string{"http-snippet", "server-snippet", "location-snippet"} {
		found = append(found, snippetConflicts(data[name], name+" of "+source)...)
	}
	return found
}
