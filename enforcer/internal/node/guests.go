package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/guest"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/source"
)

// podNamespaceFile has the namespace of a pod with a ServiceAccount token.
const podNamespaceFile = "/var/run/secrets/kubernetes.io/serviceaccount/namespace"

// fromHost is the source of the policies of a guest.
type fromHost struct{ enforcer *Enforcer }

// Run implements loader.Source.
func (h fromHost) Run(ctx context.Context, update func(source.Update)) {
	h.enforcer.guest.Run(ctx, func(d *policy.Document, err error) {
		if err != nil {
			d = nil
		}
		update(source.Update{Document: d, Err: err})
	})
}

// newGuest returns what asks a host for the policies.
func (e *Enforcer) newGuest() *guest.Guest {
	received := ""
	if s := e.engine.Snapshot(); s != nil { // from the cache
		received = s.Digest
	}
	e.loadHostStatus()
	return guest.NewGuest(guest.Options{
		State: e.guestState, Names: e.engine.Names(), Log: e.opts.Log, SetUnavailableStatus: e.followHostStatus, Denials: e.denials,
		Usage:   func() guest.Usage { return e.reporter.GuestUsage() },
		Clients: func() []inspect.Share { return e.observer.Shares().Clients },
		Recent:  func(n int) []inspect.RecentClient { return e.observer.Roster.Clients(n) },
		Enforcers: func() []string {
			if names := e.enforcers.Load(); names != nil {
				return *names
			}
			return nil
		},
		Send: func(node string, message []byte) error { return e.membership.Send(node, message) },
	}, received)
}

// guestState describes this guest to its host.
func (e *Enforcer) guestState() report.Guest {
	state := e.reporter.Guest()
	if e.opts.GossipKeyFile == "" {
		return state
	}
	// The first file can appear later: a manager of an earlier release does not write it.
	for _, path := range []string{filepath.Join(filepath.Dir(e.opts.GossipKeyFile), gossipkey.NamespaceFile), podNamespaceFile} {
		if text, err := os.ReadFile(path); err == nil {
			state.Namespace = strings.TrimSpace(string(text))
			break
		}
	}
	return state
}

// newHost returns what answers the guests of the pool.
func (e *Enforcer) newHost() *guest.Host {
	var denials func([]denial.Sum)
	if e.opts.DenialLog > 0 {
		denials = e.denials.Merge
	}
	return guest.NewHost(guest.HostOptions{
		Node: e.opts.Node, Names: e.engine.Names(), Log: e.opts.Log, UnavailableStatus: e.opts.UnavailableStatus, Denials: denials,
		Unavailable: func(calls int64) { e.observer.Refused.Counter("guest", admin.Unavailable).Add(float64(calls)) },
		Document: func() (*policy.Document, string) {
			s := e.engine.Snapshot()
			if s == nil || !e.hostsGuests {
				return nil, ""
			}
			return s.Document, s.Digest
		},
		Send: func(node string, message []byte) error { return e.membership.Send(node, message) },
	})
}
