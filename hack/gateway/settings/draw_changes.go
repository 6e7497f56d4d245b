package main

import (
	"fmt"
	"slices"
)

const changesPerSeed = 2

// change is one edit of the class, of a Gateway or of a certificate.
type change struct {
	label        string
	after        layout
	gateway      int  // the index of the Gateway whose listeners change
	newName      bool // the first listener gets a name that the manager could not know
	stopsManager bool
}

func (p *plan) drawChanges(d dice) {
	now := p.start
	for i := range changesPerSeed {
		for _, c := range drawChange(d, now, p.name(fmt.Sprint("new-", i))) {
			p.changes = append(p.changes, c)
			p.note("change: " + c.label)
			now = c.after
		}
	}
}

// drawChange returns one change, or two for a certificate that goes and comes back.
func drawChange(d dice, now layout, unusedName string) []change {
	c := change{after: now.clone(), gateway: d.IntN(len(now.served()))}
	g := &c.after.gateways[c.gateway]
	first := g.listeners[0]
	switch kind := d.IntN(7); {
	case kind <= 1:
		return drawCertificateChanges(d, now, c.gateway)
	case kind == 2:
		c.label = "reorder"
		slices.Reverse(g.listeners)
	case kind == 3:
		c.label = "remove the first"
		g.listeners = g.listeners[1:]
	case kind == 4:
		c.label = "add before the first"
		c.newName = true
		g.listeners = slices.Insert(g.listeners, 0, newListener(unusedName, first.port, first.secret != ""))
	case kind == 5 && now.gateways[0].connected: // without merging, only the first Gateway has an Envoy
		c.after.merged = !now.merged
		c.label = fmt.Sprint("set mergeGateways to ", c.after.merged)
	default:
		c.label = "rename"
		c.newName = true
		g.listeners[0].name = unusedName
	}
	return []change{c}
}

// drawCertificateChanges takes the Secret of the first HTTPS listener, because Envoy's listener is named after it.
func drawCertificateChanges(d dice, now layout, index int) []change {
	https := slices.IndexFunc(now.gateways[index].listeners, func(l listener) bool { return l.secret != "" })
	without := now.clone()
	without.gateways[index].listeners[https].lacksSecret = true
	changes := []change{
		{label: "certificate goes", after: without, gateway: index},
		{label: "certificate comes back", after: now, gateway: index},
	}
	for i := range changes {
		if d.oneIn(2) {
			changes[i].stopsManager = true
			changes[i].label += " with the manager stopped"
		}
	}
	return changes
}
