package queueing

import "container/heap"

// Ranking is a heap whose members know their position, so that any of them can change or leave.
type Ranking[T any] struct{ sorted members[T] }

// NewRanking returns an empty Ranking. Position returns the field in which it notes where a member is; 0 means nowhere.
func NewRanking[T any](before func(a, b T) bool, position func(T) *int) Ranking[T] {
	return Ranking[T]{members[T]{before: before, position: position}}
}

// Put adds a member, or moves it after a change.
func (r *Ranking[T]) Put(x T) {
	if at := *r.sorted.position(x); at > 0 {
		heap.Fix(&r.sorted, at-1)
	} else {
		heap.Push(&r.sorted, x)
	}
}

// Drop removes x, if it is a member.
func (r *Ranking[T]) Drop(x T) {
	if at := *r.sorted.position(x); at > 0 {
		heap.Remove(&r.sorted, at-1)
	}
}

// First returns the first member, or the zero value.
func (r *Ranking[T]) First() (x T) {
	if len(r.sorted.all) > 0 {
		x = r.sorted.all[0]
	}
	return x
}

// members implements heap.Interface.
type members[T any] struct {
	all      []T
	before   func(a, b T) bool
	position func(T) *int // from 1
}

func (m *members[T]) Len() int           { return len(m.all) }
func (m *members[T]) Less(i, j int) bool { return m.before(m.all[i], m.all[j]) }

func (m *members[T]) Swap(i, j int) {
	m.all[i], m.all[j] = m.all[j], m.all[i]
	*m.position(m.all[i]) = i + 1
	*m.position(m.all[j]) = j + 1
}

// Push implements heap.Interface.
func (m *members[T]) Push(x any) {
	m.all = append(m.all, x.(T))
	*m.position(x.(T)) = len(m.all)
}

// Pop implements heap.Interface.
func (m *members[T]) Pop() any {
	end := len(m.all) - 1
	last := m.all[end]
	*m.position(last) = 0
	clear(m.all[end:])
	m.all = m.all[:end]
	return last
}
