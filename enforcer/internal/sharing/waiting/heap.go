package waiting

import "container/heap"

// ranking is a heap whose members know their position, so that any of them can change or leave.
type ranking[T any] struct {
	members  []T
	before   func(a, b T) bool // a total order, so that simulations are repeatable
	position func(T) *int      // from 1; 0: no member
}

// put adds a member, or moves it after a change.
func (r *ranking[T]) put(x T) {
	if at := *r.position(x); at > 0 {
		heap.Fix(r, at-1)
	} else {
		heap.Push(r, x)
	}
}

// drop removes x, if it is a member.
func (r *ranking[T]) drop(x T) {
	if at := *r.position(x); at > 0 {
		heap.Remove(r, at-1)
	}
}

// first returns the first member, or the zero value.
func (r *ranking[T]) first() (x T) {
	if len(r.members) > 0 {
		x = r.members[0]
	}
	return x
}

func (r *ranking[T]) Len() int           { return len(r.members) }
func (r *ranking[T]) Less(i, j int) bool { return r.before(r.members[i], r.members[j]) }

func (r *ranking[T]) Swap(i, j int) {
	r.members[i], r.members[j] = r.members[j], r.members[i]
	*r.position(r.members[i]), *r.position(r.members[j]) = i+1, j+1
}

// Push implements heap.Interface.
func (r *ranking[T]) Push(x any) {
	r.members = append(r.members, x.(T))
	*r.position(x.(T)) = len(r.members)
}

// Pop implements heap.Interface.
func (r *ranking[T]) Pop() any {
	var none T
	end := len(r.members) - 1
	last := r.members[end]
	r.members[end], r.members, *r.position(last) = none, r.members[:end], 0
	return last
}
