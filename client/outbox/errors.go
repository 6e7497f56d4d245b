package outbox

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/client"
)

// Permanent marks an error of Options.Send that repeating cannot cure, such as the status 400. If the
// batch has several items, the outbox sends its halves, until it has found each item that fails alone.
// Those items become dead letters. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err}
}

type permanentError struct{ error }

func (e permanentError) Unwrap() error { return e.error }

func isPermanent(err error) bool {
	_, ok := errors.AsType[permanentError](err)
	return ok
}

// ItemErrors is the error of Options.Send for a partial success. It has the error of each item that
// failed, by Item.ID. All other items of the batch have arrived. An item with a Permanent error becomes
// a dead letter. The other failed items come again, before any later batch.
type ItemErrors map[string]error

// Error names one of the items.
func (e ItemErrors) Error() string {
	if len(e) == 0 {
		return "no item failed"
	}
	id := slices.Min(slices.Collect(maps.Keys(e)))
	return fmt.Sprintf("%d of the items failed, such as %s: %v", len(e), id, e[id])
}

// check returns an error if a key is not the ID of an item. Otherwise a wrong key would make a failed
// item look delivered.
func (e ItemErrors) check(items []Item) error {
	unknown := maps.Clone(e)
	for i := range items {
		delete(unknown, items[i].ID)
	}
	for id := range unknown {
		return fmt.Errorf("outbox.ItemErrors has the key %q, which is not in the batch: use Item.ID", id)
	}
	return nil
}

// retryAfter returns the time in a denial, which may be client.Never.
func retryAfter(err error) (after time.Duration, denied bool) {
	if denial, ok := errors.AsType[*client.DeniedError](err); ok {
		return denial.RetryAfter, true
	}
	return 0, false
}
