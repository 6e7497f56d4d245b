package simulated

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// customers is the table of a script with credits.
var customers = policy.Table{Name: "customers", Key: "descriptor['" + robustness.CustomerEntry + "']"}

// addCustomers gives each client a row in the table of a snapshot.
func (c *Cluster) addCustomers(s *policy.Snapshot) {
	rows := table.New()
	for _, name := range c.script.Customers() {
		if err := rows.Put(name, []table.Field{{Column: robustness.CustomerEntry, Value: name}}); err != nil {
			c.t.Fatal(err)
		}
	}
	s.Tables.Of(table.Name{Namespace: "test", Name: customers.Name}).Store(rows.Table())
}

// notePayers copies from the answer which limits were paid by credits.
func (c *openCall) notePayers() {
	c.HidesPayer = c.answer.Outcome == request.Denied && c.answer.Verdict.Shortfall == 0
	for _, v := range c.answer.Applied {
		if v.Quota.Credits {
			c.PaidByCredits = append(c.PaidByCredits, c.positionOf(v.Quota))
		}
	}
}

// positionOf returns the position in the script of one of the call's limits.
func (c *openCall) positionOf(q *request.Quota) int {
	name, _, _ := strings.Cut(q.Limit, "-")
	return c.Limits[slices.IndexFunc(c.Limits, func(position int) bool { return name == robustness.LimitName(position) })]
}

// payment is the part of a settlement for one limit with credits.
type payment struct {
	*engine.Payment
	call     *robustness.Call
	position int // of the limit
}

// keepPayments remembers the costs of a settlement that may still move to their other payer.
func (c *openCall) keepPayments() {
	update, isSettlement := c.operation.(*call.Update)
	if !isSettlement {
		return
	}
	for _, p := range update.Payments() {
		l := c.process.engine.LimitIndex().ByID(p.Ticket().Rule().Limit)
		c.process.cluster.payments = append(c.process.cluster.payments, payment{p, c.Call, c.positionOf(l.Quota)})
	}
}

// NotePayers implements robustness.Archive.
func (c *Cluster) NotePayers() {
	for _, p := range c.payments {
		if p.call.Payers == nil {
			p.call.Payers = map[int]robustness.Payment{}
		}
		t := p.Ticket()
		p.call.Payers[p.position] = robustness.Payment{IsOnCredits: t.Rule().NeverRenews(), Since: t.ReservedAt().Sub(c.epoch).Duration()}
	}
}

// BackUp implements robustness.Archive.
func (c *Cluster) BackUp() {
	c.backup = nil
	for _, n := range c.nodes {
		for part := 0; n.serves() && part < record.Parts; part++ {
			c.backup = n.process.engine.Records().AppendPart(c.backup, part)
			c.backupSeed = n.process.engine.Seed().Value
		}
	}
}

// Restore implements robustness.Archive. Like a user, it leaves a pool alone that has lost the hash seed of the backup.
func (c *Cluster) Restore(number int) {
	p := c.node(number).process
	if p.engine.Seed().Value != c.backupSeed {
		return
	}
	if _, err := p.engine.Storage().RestoreRecords(p.now(), c.backupSeed, c.backup); err != nil {
		c.t.Errorf("restore at %s: %v", p.name(), err)
	}
}
