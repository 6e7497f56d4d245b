package names

import "github.com/sluice-dev/sluice/internal/limit"

// Draft has the new names of one request until it is decided, so that denied clients do not fill the table or a database. It is
// not safe for concurrent use.
type Draft struct {
	Table *Table // without one, the Draft stays empty
	names []drafted
}

type drafted struct {
	id   uint64
	key  limit.Key
	text string
}

// Len returns the number of names that wait for Commit.
func (d *Draft) Len() int { return len(d.names) }

// Note is like Table.Note, but leaves the table alone until Commit.
func (d *Draft) Note(id uint64, key limit.Key, parts []string) {
	if d.Table != nil && !d.Table.knows(key) {
		d.names = append(d.names, drafted{id, key, join(parts)})
	}
}

// Commit adds the names whose keys are wanted to the table, and empties the Draft.
func (d *Draft) Commit(wanted func(limit.Key) bool) {
	for _, n := range d.names {
		if wanted(n.key) {
			d.Table.add(n.id, n.key, n.text)
		}
	}
	clear(d.names)
	d.names = d.names[:0]
}
