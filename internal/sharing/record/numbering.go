package record

// numbering gives small numbers to the values that packed entries share, for as long as an entry has them. Values with the same key
// share a number. The zero value is empty.
type numbering[K comparable, V any] struct {
	items   []numbered[K, V]
	numbers map[K]uint32
	free    []uint32
}

type numbered[K comparable, V any] struct {
	key     K
	value   V
	entries int
}

// use returns the small number that stands for a value, such as a rule, in packed entries, and assigns one if necessary. Each
// call adds a reference, which release drops.
func (t *numbering[K, V]) use(key K, value V) uint32 {
	number, ok := t.find(key)
	if !ok {
		number = t.add(key, value)
	}
	t.items[number].entries++
	return number
}

// find returns the number that stands for a rule or writer in packed entries, or false if it has none. Most shards have only a
// few rules and writers, and a linear search is then faster than the map.
func (t *numbering[K, V]) find(key K) (number uint32, ok bool) {
	const few = 8
	if len(t.items) > few {
		number, ok = t.numbers[key]
		return number, ok
	}
	for i := range t.items {
		if e := &t.items[i]; e.entries > 0 && e.key == key {
			return uint32(i), true
		}
	}
	return 0, false
}

func (t *numbering[K, V]) add(key K, value V) uint32 {
	if len(t.free) == 0 {
		t.free = append(t.free, uint32(len(t.items)))
		t.items = append(t.items, numbered[K, V]{})
	}
	if t.numbers == nil {
		t.numbers = map[K]uint32{}
	}
	number := t.free[len(t.free)-1]
	t.free = t.free[:len(t.free)-1]
	t.items[number] = numbered[K, V]{key: key, value: value}
	t.numbers[key] = number
	return number
}

// release drops one packed entry's reference to a numbered value, such as a rule. After the last reference, the number can be
// reused.
func (t *numbering[K, V]) release(number uint32) {
	e := &t.items[number]
	e.entries--
	if e.entries == 0 {
		delete(t.numbers, e.key)
		*e = numbered[K, V]{}
		t.free = append(t.free, number)
	}
}
