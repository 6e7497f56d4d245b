package observe

import (
	"fmt"
	"maps"
	"net/netip"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
)

// manyUnsent is the number of streams without their body that starts a warning, unless the proxy has recently sent one.
// Smaller: a few clients that leave early start it. Larger: a limit with little traffic gets it later.
const manyUnsent = 8

// unsentBodies finds the limits whose bodies a proxy never sends to ext_proc. It is safe for concurrent use. The zero value is
// ready.
type unsentBodies struct {
	mu      sync.Mutex
	entries map[bodyReader]bodyEvidence // guarded by mu
	pruneAt limit.Instant               // guarded by mu
}

// bodyReader is a limit at one proxy, so that a correct proxy does not hide a wrong one.
type bodyReader struct {
	limitID uint64
	proxy   netip.Addr
}

// bodyEvidence has the times until which streams with and without their body count.
type bodyEvidence struct {
	sent, unsent limit.Instant
	streams      int // without their body, since the last one with it
}

func (e bodyEvidence) isLacking(now limit.Instant) bool {
	return e.streams >= manyUnsent && e.unsent > now && e.sent <= now
}

// NoteBody records whether an ext_proc filter has sent the bodies that a limit reads of one request.
func (o *Observer) NoteBody(proxy netip.Addr, limitID uint64, sent bool) {
	if !o.keys.bodies.add(o.now(), bodyReader{limitID, proxy}, sent) {
		return
	}
	if l := o.engine.Snapshot().BodyReaders[limitID]; l != nil {
		warning := unsentWarning(l)
		o.warn(fmt.Sprintf("%s; the proxy is %s", warning.String(), proxy))
	}
}

// add counts a stream, and reports whether a warning begins with it.
func (u *unsentBodies) add(now limit.Instant, key bodyReader, sent bool) (begins bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.pruneLocked(now)
	e := u.entries[key]
	wasLacking := e.isLacking(now)
	if sent {
		e = bodyEvidence{sent: now.Add(suppliedFor)}
	} else {
		e.unsent = now.Add(suppliedFor)
		e.streams++
	}
	u.entries[key] = e
	return e.isLacking(now) && !wasLacking
}

func (u *unsentBodies) pruneLocked(now limit.Instant) {
	if u.entries == nil {
		u.entries = map[bodyReader]bodyEvidence{}
	}
	if now >= u.pruneAt {
		u.pruneAt = now.Add(suppliedFor)
		maps.DeleteFunc(u.entries, func(_ bodyReader, e bodyEvidence) bool { return max(e.sent, e.unsent) <= now })
	}
}

// current returns one warning for each limit that still reads a body.
func (u *unsentBodies) current(now limit.Instant, s *policy.Snapshot) (all []report.Unsupplied) {
	u.mu.Lock()
	defer u.mu.Unlock()
	reported := map[uint64]bool{}
	for key, e := range u.entries {
		if l := s.BodyReaders[key.limitID]; l != nil && e.isLacking(now) && !reported[key.limitID] {
			reported[key.limitID] = true
			all = append(all, unsentWarning(l))
		}
	}
	return all
}

func unsentWarning(l *policy.CompiledLimit) report.Unsupplied {
	value := bodyValue
	if l.Reads.Usage {
		value = usageValue
	}
	return report.Unsupplied{
		Namespace: l.Quota.Namespace, Policy: l.Quota.Policy, Limit: l.Quota.Limit, Value: value, Frontend: "extproc",
		Message: fmt.Sprintf("limit %s reads a body that Envoy does not send, so it cannot count requests correctly: in the ext_proc filter, set request_body_mode to BUFFERED, "+
			"response_body_mode to STREAMED and all other modes to SEND, or set allow_mode_override: true if you can raise max_outbound_frames of its cluster; "+
			"for kgateway, see docs/proxies/kgateway.md", l.Quota.Limit),
	}
}
