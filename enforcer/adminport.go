package enforcer

import (
	"iter"
	"net/http"

	"github.com/sluice-dev/sluice/enforcer/admin"
	"github.com/sluice-dev/sluice/enforcer/inspect"
)

// newAdmin returns the handler of the admin port. No gate limits it, so probes and operators always get an
// answer.
func (e *Enforcer) newAdmin(i admin.Inspector, stored iter.Seq[*inspect.Stored]) (http.Handler, error) {
	records, _ := i.(admin.Records) // only policies have records
	return admin.New(admin.Options{
		Registry: e.registry, Ready: e.ready, Notice: e.reporter.Notice, State: e.reporter.State,
		Inspect: i, Records: records, Stored: stored, Shares: e.reporter.Shares, Console: e.console,
		Requests: func(domain string, limit int) *inspect.Requests {
			return &inspect.Requests{Node: e.opts.Node, Requests: e.observer.Requests(domain, limit)}
		},
	}), nil
}
