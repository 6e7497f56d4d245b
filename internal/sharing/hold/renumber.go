package hold

import "slices"

// Renumber changes the variants of holds and shares after an edit has moved overrides. Call SetQueues afterwards.
// Asks that still stand in line keep their variants: their nodes replace them when they get the edit.
func (n *Node) Renumber(newVariant func(limit uint64, variant uint16) uint16) {
	for _, r := range n.all {
		if renumberParts(&r.parts, newVariant) {
			n.noteChange(r.id)
		}
	}
	for id, shares := range n.shares {
		shares.Renumber(func(variant uint16) uint16 { return newVariant(id, variant) })
	}
	for _, e := range n.byHold {
		if e.status == kept {
			e.supply.count(e, -1)
			renumberParts(&e.ask.Parts, newVariant)
			e.supply.count(e, 1)
		}
	}
	for id, q := range n.byLimit {
		for i := range q.reserved {
			q.reserved[i].variant = newVariant(id, q.reserved[i].variant)
		}
		if q.order != nil {
			q.order.Renumber(func(variant uint16) uint16 { return newVariant(id, variant) })
		}
	}
}

// renumberParts reports whether a variant has changed. It changes a copy, because an Ask may share the parts.
func renumberParts(parts *[]Part, newVariant func(limit uint64, variant uint16) uint16) (changed bool) {
	for i, p := range *parts {
		if to := newVariant(p.Counter.Limit, p.Counter.Variant); to != p.Counter.Variant {
			*parts = slices.Clone(*parts)
			(*parts)[i].Counter.Variant = to
			changed = true
		}
	}
	return changed
}
