package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/format/backup"
)

// stableTimeout is how long a backup or a restore waits for the end of a change of the pool.
const stableTimeout, stablePoll = time.Minute, 100 * time.Millisecond

// Backup writes the usage records of a pool to a file. See backup.Replace for a file that exists.
type Backup struct{ File string }

// backupResult is the output of Backup and Restore.
type backupResult struct {
	File      string    `json:"file"`
	Created   time.Time `json:"created"`
	Records   int       `json:"records"`
	Enforcers int       `json:"enforcers"`
	Changed   *int      `json:"changed,omitempty"` // by a restore, see backup.Restored
}

func (b Backup) run(ctx context.Context, o *Options) error {
	enforcers, err := o.pool(ctx)
	if err != nil {
		return err
	}
	k := keepersOf(ctx, enforcers)
	if err := k.complete(); err != nil {
		return err
	}
	if k.missing() > 0 {
		if k, err = k.await(ctx, func(k *keepers) bool { return k.complete() == nil && k.stable() }); err != nil {
			return err
		}
		o.note("One enforcer of the pool is missing. The others have copies of its records, apart from its last second.")
	}
	for _, s := range k.statuses {
		if s.Evicted > 0 {
			o.note(fmt.Sprintf("Enforcer %s has dropped %d records for lack of room, so the backup may lack them: raise spec.maxKeys or --max-keys.", s.Node, s.Evicted))
		}
	}
	result := backupResult{File: b.File, Created: time.Now().UTC().Truncate(time.Second), Enforcers: len(k.enforcers)}
	err = backup.Replace(b.File, k.statuses[0].SeedID, func(out io.Writer) (err error) {
		result.Records, err = k.export(ctx, out, result.Created, newProgress(o))
		return err
	})
	switch {
	case err != nil:
		return fmt.Errorf("%s is not written: %w", b.File, err)
	case o.Output == outputJSON:
		return o.writeJSON(result)
	}
	_, err = fmt.Fprintf(o.Out, "Wrote %s from %s to %s.\n", counted(result.Records, "record"), counted(result.Enforcers, "enforcer"), b.File)
	return err
}

// keepers are the enforcers of a pool that have described their records.
type keepers struct {
	enforcers []enforcer
	statuses  []*backup.Status // by position in enforcers
	problem   error            // of the others
}

func keepersOf(ctx context.Context, enforcers []enforcer) *keepers {
	answers, problem := askAll[backup.Status](ctx, enforcers, http.MethodGet, "/v1/records", nil)
	k := &keepers{problem: problem}
	for i, s := range answers {
		if s != nil && !k.has(s.Node) { // two URLs may name one enforcer
			k.enforcers = append(k.enforcers, enforcers[i])
			k.statuses = append(k.statuses, s)
		}
	}
	return k
}

func (k *keepers) has(node string) bool {
	return slices.ContainsFunc(k.statuses, func(s *backup.Status) bool { return s.Node == node })
}

// missing returns how many enforcers of the pool have not answered, or were not asked.
func (k *keepers) missing() (n int) {
	for _, s := range k.statuses {
		n = max(n, s.Enforcers-len(k.statuses))
	}
	return n
}

// stable reports whether all keepers have answered, and have the records that they should have.
func (k *keepers) stable() bool {
	return k.problem == nil && !slices.ContainsFunc(k.statuses, func(s *backup.Status) bool { return s.HandingOver })
}

// await asks the keepers again until their state meets a condition, and returns that state.
func (k *keepers) await(ctx context.Context, condition func(*keepers) bool) (*keepers, error) {
	for deadline := time.Now().Add(stableTimeout); ; {
		next := keepersOf(ctx, k.enforcers)
		if condition(next) {
			return next, nil
		}
		if time.Now().After(deadline) {
			return nil, errors.Join(fmt.Errorf("the pool is still changing after %v: check that its enforcers reach each other, and try again", stableTimeout), next.problem)
		}
		if err := pause(ctx, stablePoll); err != nil {
			return nil, err
		}
	}
}

// usable returns an error if no enforcer has answered, or if one has rejected the call.
func (k *keepers) usable() error {
	if len(k.statuses) == 0 {
		return k.problem
	}
	if joined, ok := k.problem.(interface{ Unwrap() []error }); ok { // askAll joins the errors
		for _, err := range joined.Unwrap() {
			if _, ok := rejected(err); ok {
				return err
			}
		}
	}
	return nil
}

// complete returns an error unless the keepers have all records of their pool. Two enforcers keep each record, so
// one may be missing.
func (k *keepers) complete() error {
	if err := k.usable(); err != nil {
		return err
	}
	for _, s := range k.statuses {
		if first := k.statuses[0]; s.SeedID != first.SeedID {
			return fmt.Errorf("enforcers %s and %s do not count together: name the enforcers of one pool, and check that they reach each other", first.Node, s.Node)
		}
	}
	if n := len(k.statuses); k.missing() > 1 {
		return errors.Join(fmt.Errorf(
			"only %d of %d enforcers answer, so a backup would lack records: wait until they are ready, or name each of them with --enforcer", n, n+k.missing(),
		), k.problem)
	}
	return nil
}

// export writes a backup, and returns its number of records. It reads each part from all enforcers at the same time,
// so it also finds a record that moves between them.
func (k *keepers) export(ctx context.Context, out io.Writer, created time.Time, p *progress) (records int, err error) {
	var w *backup.Writer
	for part := range backup.Parts {
		answers, err := askAll[backup.Part](ctx, k.enforcers, http.MethodPut, "/v1/records/export", backup.Selection{Part: part})
		if err != nil {
			return 0, err
		}
		var copies [][]byte
		for _, a := range answers {
			if a.Seed.ID() != k.statuses[0].SeedID {
				return 0, errors.New("the pool has restarted, or was restored meanwhile: try again")
			}
			copies = append(copies, a.Rows)
		}
		if w == nil {
			w = backup.NewWriter(out, answers[0].Seed, created)
		}
		if err := w.Add(copies...); err != nil {
			return 0, err
		}
		p.report(int64(part+1), backup.Parts)
	}
	if err := keepersOf(ctx, k.enforcers).complete(); err != nil { // new enforcers may have taken records
		return 0, err
	}
	return w.Records(), w.Finish()
}

// progressInterval is the time between two lines of progress. A shorter run has none.
const progressInterval = 2 * time.Second

// progress tells the user how far a long run has come.
type progress struct {
	options *Options
	shownAt time.Time
}

func newProgress(o *Options) *progress { return &progress{o, time.Now()} }

func (p *progress) report(done, total int64) {
	if time.Since(p.shownAt) >= progressInterval {
		p.shownAt = time.Now()
		p.options.note(fmt.Sprintf("%d%% done", 100*done/max(1, total)))
	}
}

// note writes a line to Err, if there is one.
func (o *Options) note(line string) {
	if o.Err != nil {
		fmt.Fprintln(o.Err, line)
	}
}

// counted returns a number and a noun, such as "1 record" or "2 records".
func counted(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
