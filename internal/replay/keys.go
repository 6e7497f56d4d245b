package replay

import (
	"cmp"
	"fmt"
)

// Hider replaces the values of keys by numbers. Equal values get the same number. A hash would not hide an address, because
// there are few enough to try them all.
type Hider map[string]int

// Hide returns a key with a placeholder for each value that is not empty.
func (h Hider) Hide(key []string) []string {
	hidden := make([]string, len(key))
	for i, part := range key {
		if part != "" {
			h[part] = cmp.Or(h[part], len(h)+1)
			hidden[i] = fmt.Sprint("hidden-", h[part])
		}
	}
	return hidden
}

func (r *Result) hideKeys() {
	r.KeysHidden = true
	hider := Hider{}
	for i := range r.Limits {
		for j := range r.Limits[i].MostDenied {
			c := &r.Limits[i].MostDenied[j]
			c.Key = hider.Hide(c.Key)
		}
	}
}
