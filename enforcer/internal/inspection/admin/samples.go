package admin

import "github.com/prometheus/client_golang/prometheus"

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	n := c.read()
	n.collectLimits(ch)
	n.collectQueues(ch)
	n.collectSlots(ch)
	n.collectCounters(ch)
	n.collectNetwork(ch)
	n.collectStorage(ch)
	n.collectTables(ch)
	n.collectHealth(ch)
}

// samples receives the values of one scrape.
type samples chan<- prometheus.Metric

func (s samples) counter(d *prometheus.Desc, v float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, labels...)
}

func (s samples) gauge(d *prometheus.Desc, v float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (n *Counts) collectLimits(out samples) {
	for _, u := range n.Limits {
		out.counter(limitTokens, float64(u.Admitted), u.Namespace, u.Policy, u.Limit, "admitted")
		out.counter(limitTokens, float64(u.Limited), u.Namespace, u.Policy, u.Limit, "limited")
		out.counter(policyCalls, float64(u.AdmittedCalls), u.Namespace, u.Policy, u.Limit, u.Mode, "admitted")
		out.counter(policyCalls, float64(u.LimitedCalls), u.Namespace, u.Policy, u.Limit, u.Mode, "limited")
		out.counter(overTokens, u.OverAdmitted, u.Namespace, u.Policy, u.Limit)
		out.counter(uncounted, float64(u.Uncounted), u.Namespace, u.Policy, u.Limit)
		out.gauge(activeKeys, float64(u.ActiveKeys), u.Namespace, u.Policy, u.Limit)
		if u.Bans {
			out.gauge(banned, float64(u.Banned), u.Namespace, u.Policy, u.Limit)
		}
		if u.Lost+u.Refused > 0 {
			out.gauge(limitFull, oneIf(u.Full), u.Namespace, u.Policy, u.Limit)
			out.counter(noRoom, float64(u.Lost), u.Namespace, u.Policy, u.Limit, "lost")
			out.counter(noRoom, float64(u.Refused), u.Namespace, u.Policy, u.Limit, "refused")
		}
	}
	for _, r := range n.Refunds {
		out.counter(refunds, float64(r.Granted), r.Namespace, r.Policy, r.Limit, "granted")
		out.counter(refunds, float64(r.Refused), r.Namespace, r.Policy, r.Limit, "refused")
	}
	for _, e := range n.Estimates {
		out.counter(estimates, float64(e.Requests), e.Namespace, e.Policy, e.Limit, e.Reason)
	}
}

func (n *Counts) collectCounters(out samples) {
	out.gauge(keys, float64(n.Keys))
	out.gauge(maxKeys, float64(n.MaxKeys))
	out.counter(evicted, float64(n.Evicted))
	out.counter(expired, float64(n.Expired))
	out.gauge(storeBytes, float64(n.StoreBytes))
	out.gauge(exactKeys, float64(n.Exact.Counters))
	out.gauge(exactLeases, float64(n.Exact.Leases))
	out.gauge(exactSilent, float64(n.Exact.Silent))
	for by, v := range n.Exact.Decided {
		out.counter(exactTaken, float64(v), by)
	}
	out.counter(exactWaits, float64(n.Exact.Waits))
	for by, v := range n.SmallDecided {
		out.counter(smallTaken, float64(v), by)
	}
	out.gauge(openHolds, float64(n.OpenHolds))
	out.counter(holdsLate, float64(n.ExpiredHolds))
	out.counter(holdsFull, float64(n.RefusedHolds))
}

func (n *Counts) collectNetwork(out samples) {
	for _, t := range n.Frames {
		out.counter(frames, float64(t.Frames), t.Direction, t.Protocol)
		out.counter(frameBytes, float64(t.Bytes), t.Direction, t.Protocol)
	}
	out.counter(packets, float64(n.PacketsSent), "sent")
	out.counter(packets, float64(n.PacketsReceived), "received")
	out.gauge(gossipKeys, float64(n.GossipKeys))
	for reason, v := range n.FramesDropped {
		out.counter(dropped, float64(v), reason)
	}
	out.counter(passedOn, float64(n.FramesPassedOn))
	if n.TLS != nil {
		out.gauge(tlsExpires, float64(n.TLS.Expires.Unix()))
		out.gauge(tlsReload, oneIf(!n.TLS.Stale))
	}
}

func (n *Counts) collectStorage(out samples) {
	out.gauge(storageFail, oneIf(n.StorageFailed))
	if c := n.Checkpoints; c != nil && c.Saves {
		out.gauge(savesFail, oneIf(c.Problem != ""))
		out.gauge(savesFull, oneIf(c.Full))
		out.gauge(savedBytes, float64(c.Bytes))
	}
	out.gauge(stored, float64(n.Stored))
	if d := n.Database; d != nil {
		out.gauge(syncAge, d.SyncAge)
		out.counter(rows, float64(d.RowsWritten), "written")
		out.counter(rows, float64(d.RowsRead), "read")
		out.counter(unwritten, float64(d.Unwritten))
		out.gauge(apart, oneIf(d.Apart != ""))
		out.gauge(versions, float64(len(d.OtherVersions)))
	}
}

func (n *Counts) collectHealth(out samples) {
	out.gauge(serverLost, oneIf(n.APIServerLost))
	out.gauge(journalFail, oneIf(n.JournalFailed))
	out.gauge(incomplete, oneIf(n.Incomplete))
	out.gauge(minority, oneIf(n.Minority))
	out.gauge(wrongClocks, float64(n.WrongClocks))
	out.gauge(paused, oneIf(n.Paused))
	out.counter(failures, float64(n.ExpressionErrors))
	out.gauge(peers, float64(n.Peers))
	out.gauge(peersOnTCP, float64(n.PeersOverTCP))
	out.gauge(document, 1, n.Digest)
	out.gauge(build, 1, n.Version, n.Revision)
}
