package request

// maxPerQuota is the highest number of results in a PerQuota. The limits of policies are few
// and are used again and again. Limits that callers send are new in each call, and would use
// more and more memory.
const maxPerQuota = 256

// PerQuota caches what a front end computes from a quota. That works because a quota is
// immutable. The zero value is ready for use. It is not safe for concurrent use.
type PerQuota[T any] struct {
	known map[*Quota]T

	// last is the quota of the previous call, and result its entry in known.
	last   *Quota
	result T
}

// Of returns the result of the function of for q, from the cache if possible.
func (p *PerQuota[T]) Of(q *Quota, of func(*Quota) T) T {
	if q != p.last || q == nil {
		p.last = q
		p.result = p.lookUp(q, of)
	}
	return p.result
}

func (p *PerQuota[T]) lookUp(q *Quota, of func(*Quota) T) T {
	made, ok := p.known[q]
	if ok {
		return made
	}
	if p.known == nil || len(p.known) >= maxPerQuota {
		p.known = map[*Quota]T{}
	}
	made = of(q)
	p.known[q] = made
	return made
}
