package recent

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// repeatAfter is the time after which a warning about the same thing is due again.
	repeatAfter = 10 * limit.Minute

	// maxWarnings is the number of things with a warning at the same time. It bounds the log
	// and the memory when clients make up domains.
	maxWarnings = 16
)

// Warnings decides which of many equal problems are worth a line in the log. K identifies
// the subject of a warning. The zero value is ready. Safe for concurrent use.
type Warnings[K comparable] struct {
	mu   sync.Mutex
	last map[K]warning // guarded by mu
}

type warning struct {
	at   limit.Instant
	text string
}

// Add returns the text of a warning that is due now, or "". Text is called only then.
func (w *Warnings[K]) Add(now limit.Instant, about K, text func() string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last, ok := w.last[about]; ok && now.Sub(last.at) < repeatAfter {
		return ""
	}
	w.expireLocked(now)
	if len(w.last) >= maxWarnings {
		return ""
	}
	if w.last == nil {
		w.last = map[K]warning{}
	}
	added := warning{now, text()}
	w.last[about] = added
	return added.text
}

// Current returns the warnings of the last minutes, oldest first.
func (w *Warnings[K]) Current(now limit.Instant) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expireLocked(now)
	var out []string
	for _, w := range slices.SortedFunc(maps.Values(w.last), func(a, b warning) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.text, b.text))
	}) {
		out = append(out, w.text)
	}
	return out
}

func (w *Warnings[K]) expireLocked(now limit.Instant) {
	maps.DeleteFunc(w.last, func(_ K, last warning) bool { return now.Sub(last.at) >= repeatAfter })
}
