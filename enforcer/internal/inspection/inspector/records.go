package inspector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// This file implements admin.Records.

const (
	// deliveryTimeout is how long Restore waits for the other keepers. It is below the timeout of the plugin's calls.
	deliveryTimeout = 8 * time.Second
	deliveryPoll    = 10 * time.Millisecond
)

const (
	errGuest    = backup.Conflict("this is a guest, which keeps no records: name only enforcers of the pool")
	errMinority = inspect.Unavailable("this enforcer reaches at most half of its pool: try again when the others are back")
)

// keeper returns the view of the pool, or an error if this node keeps no records.
func (i *Inspector) keeper() (engine.Members, error) {
	m := i.Engine.Members()
	if m.Self.Guest {
		return m, errGuest
	}
	return m, nil
}

// majority returns an error unless this node keeps records, and can pass them on.
func (i *Inspector) majority() error {
	m, err := i.keeper()
	if err == nil && m.Minority {
		return errMinority
	}
	return err
}

func (i *Inspector) seed() backup.Seed { return i.Engine.Seed().Value }

// Status implements admin.Records.
func (i *Inspector) Status() (*backup.Status, error) {
	m, err := i.keeper()
	if err != nil {
		return nil, err
	}
	report := i.Engine.Inspector().Report()
	s := &backup.Status{
		Node: i.Node, SeedID: i.seed().ID(), Credits: i.Engine.Records().Credits(), MaxRecords: report.Store.MaxKeys, Evicted: report.Records.Evicted,
		Enforcers: max(m.Expected, len(m.Peers)+1), Reached: []string{}, Minority: m.Minority,
		HandingOver: m.MovingRecords, Owns: backup.OwnedIn(m.Table, pool.Self),
	}
	for _, records := range i.Engine.Records().CountAll() {
		s.Records += records.All
	}
	for _, p := range m.Peers {
		switch {
		case p.Guest:
			s.Enforcers--
		case p.Reachable:
			s.Reached = append(s.Reached, string(p.Name))
		}
	}
	return s, nil
}

// Export implements admin.Records.
func (i *Inspector) Export(s *backup.Selection) (*backup.Part, error) {
	if s.Part < 0 || s.Part >= backup.Parts {
		return nil, fmt.Errorf("part is %d: write a number from 0 to %d", s.Part, backup.Parts-1)
	}
	if _, err := i.keeper(); err != nil {
		return nil, err
	}
	part := &backup.Part{Seed: i.seed()}
	part.Rows = i.Engine.Records().AppendPart(nil, s.Part)
	if part.Seed != i.seed() {
		return nil, inspect.Unavailable("the hash seed of the pool has just changed: try again")
	}
	return part, nil
}

// Adopt implements admin.Records.
func (i *Inspector) Adopt(a *backup.Adoption) (*backup.Status, error) {
	if a.Seed == (backup.Seed{}) {
		return nil, errors.New("seed is missing: send that of the backup")
	}
	if err := i.majority(); err != nil {
		return nil, err
	}
	s, err := i.Status()
	switch {
	case err != nil || a.Seed == i.seed():
		return s, err
	case s.Records > 0 && !a.Replace:
		return nil, backup.Conflict("the pool has usage records under another hash seed than the backup: set replace to delete them")
	}
	i.Engine.Storage().AdoptSeed(i.Now(), match.Seed(a.Seed))
	i.Log.Warn("an operator gave the pool the hash seed of a backup, which deletes all counts", "records", s.Records)
	if err := cmp.Or(i.flushFolder(), i.Checkpoints.SaveAll(context.Background(), false)); err != nil {
		return nil, notSaved("restore", err)
	}
	return i.Status()
}

// Restore implements admin.Records.
func (i *Inspector) Restore(p *backup.Piece) (*backup.Restored, error) {
	if len(p.Rows) > backup.MaxPiece {
		return nil, fmt.Errorf("rows has %d bytes: send at most %d", len(p.Rows), backup.MaxPiece)
	}
	var keys []limit.Key
	if err := record.Split(p.Rows, func(key limit.Key, _ []byte) { keys = append(keys, key) }); err != nil {
		return nil, fmt.Errorf("%w: upgrade the enforcers to the release that has made the backup", err)
	}
	if err := i.majority(); err != nil {
		return nil, err
	}
	changed, err := i.Engine.Storage().RestoreRecords(i.Now(), match.Seed(p.Seed), p.Rows)
	if err != nil {
		return nil, backup.Conflict(err.Error())
	}
	i.Engine.Storage().NoteRestore(i.Now())
	unsaved := cmp.Or(i.flushFolder(), i.Checkpoints.Save(context.Background(), keys...))
	return &backup.Restored{Changed: changed}, cmp.Or(i.awaitDelivery(keys), notSaved("restore", unsaved))
}

// flushFolder waits until the enforcer's folder has all changes so far.
func (i *Inspector) flushFolder() error {
	if i.FlushFolder != nil && !comesInTime(func() bool { return i.FlushFolder(i.Now()) }) {
		return errors.New("the storage waits until the enforcers of the pool stop changing")
	}
	return nil
}

// comesInTime polls a condition, and reports whether it has become true within deliveryTimeout.
func comesInTime(done func() bool) bool {
	for deadline := time.Now().Add(deliveryTimeout); !done(); time.Sleep(deliveryPoll) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// notSaved returns the error for a change that is in force, but not saved yet. It returns nil without a cause.
func notSaved(change string, cause error) error {
	if cause == nil {
		return nil
	}
	return inspect.Unavailable(fmt.Sprintf("the %s is in force, but a crash of all enforcers would undo it, because it is not saved yet: repeat it (%v)", change, cause))
}

// awaitDelivery waits until the other keepers of some records have this node's rows.
func (i *Inspector) awaitDelivery(keys []limit.Key) error {
	records := i.Engine.Records()
	stamps := records.Stamps()
	delivered := comesInTime(func() bool {
		keys = records.Undelivered(keys, stamps)
		return len(keys) == 0
	})
	if !delivered {
		return inspect.Unavailable("another enforcer has not confirmed the records in time: try again")
	}
	return i.majority() // deliveries also end when their peer is gone
}
