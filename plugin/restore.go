package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/backup"
)

const (
	// A piece is sent up to pieceAttempts times, with a pause of retryPause. Repeating it changes nothing.
	pieceAttempts = 3
	retryPause    = time.Second

	// piecesInFlight is the number of pieces that one enforcer works on. It delays changes by up to 250 ms before it
	// sends them to the second keeper, so a single piece would mostly wait.
	piecesInFlight = 4
)

// Restore merges the usage records of a backup into a pool.
type Restore struct {
	File string

	// Replace allows deleting the records of a pool whose hash seed is not that of the backup.
	Replace bool

	// RefillCredits lets it delete the records of spent credits without asking.
	RefillCredits bool
}

func (r Restore) run(ctx context.Context, o *Options) error {
	f, err := backup.Open(r.File)
	if err != nil {
		return err
	}
	defer f.Close()
	k, owners, err := r.prepare(ctx, o, &f.Summary)
	if err != nil {
		return err
	}
	changed, err := k.restore(ctx, f.Content(), f.Seed, owners, newProgress(o))
	if err == nil {
		err = k.keptAll(ctx, f.Seed)
	}
	switch {
	case err != nil:
		return fmt.Errorf("the restore is incomplete, and it is safe to repeat: %w", err)
	case o.Output == outputJSON:
		return o.writeJSON(backupResult{r.File, f.Created, f.Records, len(k.enforcers), &changed})
	}
	effect := ""
	if changed == 0 {
		effect = " Nothing was new."
	}
	_, err = fmt.Fprintf(o.Out, "Restored %s of %s to %s.%s\n",
		counted(f.Records, "record"), f.Created.Format(time.RFC3339), counted(len(k.enforcers), "enforcer"), effect)
	return err
}

// prepare checks that the pool can take a backup. Then it gives the pool the seed of the backup, and waits until all
// enforcers have it.
func (r Restore) prepare(ctx context.Context, o *Options, s *backup.Summary) (*keepers, backup.Owners, error) {
	enforcers, err := o.pool(ctx)
	if err != nil {
		return nil, backup.Owners{}, err
	}
	k := keepersOf(ctx, enforcers)
	if err := k.canTake(s.Records); err != nil {
		return nil, backup.Owners{}, err
	}
	foreign := func(e *backup.Status) bool { return e.SeedID != s.Seed.ID() }
	if !r.Replace && slices.ContainsFunc(k.statuses, func(e *backup.Status) bool { return foreign(e) && e.Records > 0 }) {
		return nil, backup.Owners{}, errors.New("the pool has usage records that cannot be merged with the backup, because it hashes its keys with another seed: " +
			"check that this is the right pool, and add --replace to delete them")
	}
	if !r.RefillCredits && slices.ContainsFunc(k.statuses, func(e *backup.Status) bool { return foreign(e) && e.Credits > 0 }) {
		if err := o.confirmRefill("--replace deletes the pool's records of spent credits, so clients get back all that the backup does not show as spent"); err != nil {
			return nil, backup.Owners{}, err
		}
	}
	if !slices.ContainsFunc(k.statuses, func(e *backup.Status) bool { return !foreign(e) }) { // else the seed is on its way
		o.note("Long limits and budgets continue from the usage in the backup. Short limits and slots reset once, because the pool takes the backup's hash seed.")
		if slices.ContainsFunc(k.statuses, func(e *backup.Status) bool { return e.Records > 0 }) {
			o.note("The pool's own usage records no longer count. Enforcers with storage keep them in files named counts-N.db.seed-HASH.")
		}
		adoption := backup.Adoption{Seed: s.Seed, Replace: r.Replace}
		if err := k.enforcers[0].call(ctx, http.MethodPut, "/v1/records/seed", adoption, new(backup.Status)); err != nil {
			return nil, backup.Owners{}, err
		}
	}
	return k.awaitAgreement(ctx, s.Seed)
}

// canTake returns an error unless the keepers are all running enforcers of one pool, and have room for some records.
func (k *keepers) canTake(records int) error {
	if err := k.usable(); err != nil {
		return err
	}
	n := len(k.statuses)
	for _, s := range k.statuses {
		if i := slices.IndexFunc(s.Reached, func(node string) bool { return !k.has(node) }); i >= 0 {
			return errors.Join(fmt.Errorf("a restore needs enforcer %s too: wait until it is ready, or name it with --enforcer", s.Reached[i]), k.problem)
		}
		if s.Minority || len(s.Reached) < n-1 {
			return fmt.Errorf("enforcer %s reaches too few of the others: name the enforcers of one pool, and check that they reach each other", s.Node)
		}
		if each := records * min(2, n) / n; each > s.MaxRecords {
			return fmt.Errorf("enforcer %s would keep about %d records, but has room for %d: raise spec.maxKeys or --max-keys", s.Node, each, s.MaxRecords)
		}
	}
	return nil
}

// awaitAgreement waits until all keepers have a seed, agree on the owner of each record, and have finished their
// hand-overs. It returns their new state.
func (k *keepers) awaitAgreement(ctx context.Context, seed backup.Seed) (next *keepers, owners backup.Owners, err error) {
	next, err = k.await(ctx, func(k *keepers) (ok bool) {
		owners, ok = backup.NewOwners(k.statuses)
		return ok && k.allHave(seed) && k.stable()
	})
	return next, owners, err
}

func (k *keepers) allHave(seed backup.Seed) bool {
	return k.problem == nil && !slices.ContainsFunc(k.statuses, func(s *backup.Status) bool { return s.SeedID != seed.ID() })
}

// keptAll waits until each record has two keepers. It returns an error if an enforcer has dropped records since it
// reported its status.
func (k *keepers) keptAll(ctx context.Context, seed backup.Seed) error {
	after, _, err := k.awaitAgreement(ctx, seed)
	if err != nil {
		return err
	}
	for i, s := range after.statuses {
		if before := k.statuses[i].Evicted; s.Evicted > before {
			return fmt.Errorf("enforcer %s had no room for %d records: raise spec.maxKeys or --max-keys", s.Node, s.Evicted-before)
		}
	}
	return nil
}

// restore sends each record of a backup to its owner. It returns the sum of backup.Restored.Changed.
func (k *keepers) restore(ctx context.Context, file *io.SectionReader, seed backup.Seed, owners backup.Owners, p *progress) (changed int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var calls sync.WaitGroup
	var mu sync.Mutex // guards changed
	pieces := make([][]byte, len(k.enforcers))
	slots := make([]chan struct{}, len(k.enforcers))
	for i := range slots {
		slots[i] = make(chan struct{}, piecesInFlight)
	}
	flush := func(i int) {
		piece := backup.Piece{Seed: seed, Rows: pieces[i]}
		pieces[i] = nil
		slots[i] <- struct{}{}
		calls.Go(func() {
			defer func() { <-slots[i] }()
			n, err := k.enforcers[i].restore(ctx, &piece)
			if err != nil {
				cancel(err)
			}
			mu.Lock()
			defer mu.Unlock()
			changed += n
		})
	}
	_, err = backup.Read(file, func(rows []byte) error {
		read, _ := file.Seek(0, io.SeekCurrent) // never fails
		p.report(read, file.Size())
		return errors.Join(owners.Split(rows, func(i int, group []byte) {
			if len(pieces[i])+len(group) > backup.MaxPiece {
				flush(i)
			}
			pieces[i] = append(pieces[i], group...)
		}), context.Cause(ctx))
	})
	for i := range pieces {
		if err == nil && len(pieces[i]) > 0 {
			flush(i)
		}
	}
	calls.Wait()
	return changed, reason(ctx, err)
}

// restore sends one piece, and repeats it after a failure that may pass.
func (e enforcer) restore(ctx context.Context, piece *backup.Piece) (changed int, err error) {
	for attempt := 1; ; attempt++ {
		var answer backup.Restored
		err := e.call(ctx, http.MethodPut, "/v1/records", piece, &answer)
		if err == nil && attempt > 1 {
			return max(1, answer.Changed), nil // an earlier attempt may have changed the records
		}
		if _, final := rejected(err); err == nil || final || attempt == pieceAttempts || pause(ctx, retryPause) != nil {
			return answer.Changed, err
		}
	}
}

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
