package node

import (
	"fmt"
	"iter"
	"net/http"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/access"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// newAdmin returns the handler of the admin port. No throttle limits it, so probes and operators always get an
// answer.
func (e *Enforcer) newAdmin(i admin.Inspector, stored iter.Seq[*inspect.Stored]) (http.Handler, error) {
	guard, err := e.newAdminGuard()
	if err != nil {
		return nil, fmt.Errorf("--protection %s: %w", e.opts.Protection, err)
	}
	records, _ := i.(admin.Records) // only policies have records
	return admin.New(admin.Options{
		Registry: e.registry, Ready: e.ready, Notice: e.reporter.Notice, State: e.reporter.State,
		Inspect: i, Records: records, Stored: stored, Shares: e.reporter.Shares, Recent: e.reporter.Recent, Console: e.console,
		Guard: guard, Owner: e.domainOwner, Log: e.opts.Log, Profiles: e.opts.Profiles,
		Requests: func(domain string, limit int) *inspect.Requests {
			return &inspect.Requests{Node: e.opts.Node, Requests: e.observer.Requests(domain, limit)}
		},
	}), nil
}

// newAdminGuard returns nil for an open pool.
func (e *Enforcer) newAdminGuard() (admin.Guard, error) {
	switch {
	case !e.opts.Protection.AtLeastBaseline():
		return nil, nil
	case e.restConfig == nil:
		return access.Loopback{}, nil
	}
	return access.New(e.restConfig, e.callers.Tokens)
}

// domainOwner returns the namespace of all limits of a domain, or "" if there is no such namespace.
func (e *Enforcer) domainOwner(name string) (namespace string) {
	s := e.engine.Snapshot()
	if s == nil || s.Domain(name) == nil {
		return ""
	}
	for i, l := range s.Domain(name).Limits {
		if i > 0 && l.Quota.Namespace != namespace {
			return ""
		}
		namespace = l.Quota.Namespace
	}
	return namespace
}
