package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

const (
	// A whole pool writes at most once in a turn, and bytesPerSecond. Larger budgets: a crash loses less, but etcd keeps each
	// version for up to ten minutes, and all who watch Secrets get it.
	turn, bytesPerSecond = limit.Second, 64 << 10

	// checkTime is how often an enforcer reads a Secret although its own records are unchanged. A user may have emptied it.
	checkTime = 5 * limit.Minute

	// A save that cannot wait for its turn is repeated after conflicts, and after other errors.
	maxConflicts, maxFailures = 20, 3

	// parallelSaves is how many Secrets it works on at once. Larger: it needs more memory. Smaller: a silent webhook, which delays
	// each write, delays a stop for longer.
	parallelSaves = 8

	partsPerSecret = record.Parts / secretCount
)

var errMinority = errors.New("the Secrets have usage under another hash seed, and this enforcer reaches too few of its pool to replace it")

// schedule says which Secrets lack changes of this enforcer, and when it may write again.
type schedule struct {
	saved   [secretCount]version
	copied  [secretCount]version
	savedAt [secretCount]limit.Instant
	next    int           // the Secret to look at first
	paidAt  limit.Instant // when its part of the budget has paid for the bytes so far
	wroteIn int64         // the number of the last turn in which it has written

	agreed backup.Seed // the last hash seed that it has shared with most of its pool
}

// version identifies the state of this enforcer's records in one Secret. It is zero before the first save.
type version struct {
	seed    backup.Seed
	clears  uint64 // see engine.Keys
	changes uint64

	hasUsage bool // it has records, in any Secret; then all of them get a file, so that the loss of one shows
}

func (s *Store) versions() (all [secretCount]version) {
	seed, clears := s.Engine.Keys()
	hasUsage := s.Engine.Records().Len() > 0
	for part, stamp := range s.Engine.Records().Stamps() {
		v := &all[part/partsPerSecret]
		v.seed = seed.Value
		v.clears = clears
		v.changes += stamp
		v.hasUsage = hasUsage
	}
	return all
}

// place returns the position of an enforcer among those of its pool, and their number.
func place(m *engine.Members) (position, enforcers int) {
	others := otherEnforcers(m)
	for _, p := range others {
		if p.Name < m.Self.Name {
			position++
		}
	}
	return position, 1 + len(others)
}

// saveInTurn looks at the Secrets that may lack changes, until it has written one or has used its budget.
func (s *Store) saveInTurn(ctx context.Context, m *engine.Members) {
	p := &s.schedule
	now := s.Now()
	position, enforcers := place(m)
	thisTurn := int64(now) / int64(turn)
	if thisTurn%int64(enforcers) != int64(position) || thisTurn == p.wroteIn || now < p.paidAt {
		return
	}
	if p.paidAt == 0 { // each record has two keepers, which should save it at different times
		p.next = position * secretCount / enforcers
	}
	p.paidAt = max(p.paidAt, now.Add(-limit.Span(enforcers)*turn)) // the wait for this turn has paid too
	versions := s.versions()
	for range secretCount {
		number := p.next
		p.next = (number + 1) % secretCount
		pause := checkTime
		if int64(number) == thisTurn%secretCount && s.mayBeRestoredSoon() {
			pause = turn
		}
		if versions[number] == p.saved[number] && now.Sub(p.savedAt[number]) < pause {
			continue
		}
		size, wrote, err := s.save(ctx, number, false)
		p.paidAt = p.paidAt.Add(limit.Span(enforcers*size) * limit.Second / bytesPerSecond)
		if apierrors.IsConflict(err) {
			p.next = number
		}
		if wrote || err != nil {
			p.wroteIn = thisTurn
		}
		if p.wroteIn == thisTurn || p.paidAt > now {
			return
		}
	}
}

// Save saves the records of some keys now. It returns an error unless they are in the Secrets, or have no Secret.
func (s *Store) Save(ctx context.Context, keys ...limit.Key) error {
	var numbers []int
	for _, key := range keys {
		if number := record.PartOf(key) / partsPerSecret; !slices.Contains(numbers, number) {
			numbers = append(numbers, number)
		}
	}
	return s.saveNow(ctx, numbers, false)
}

// SaveAll is Save for all records. Set stopping if no enforcer is left to take them.
func (s *Store) SaveAll(ctx context.Context, stopping bool) error {
	if s == nil {
		return nil
	}
	members := s.Engine.Members()
	position, enforcers := place(&members)
	numbers := make([]int, secretCount)
	for i := range numbers { // enforcers that stop together begin with different Secrets
		numbers[i] = (i + position*secretCount/enforcers) % secretCount
	}
	return s.saveNow(ctx, numbers, stopping)
}

func (s *Store) saveNow(ctx context.Context, numbers []int, stopping bool) error {
	if s == nil || s.OnlyRestores || !s.current().loaded {
		return nil
	}
	s.work.Lock()
	defer s.work.Unlock()
	s.protectAdoptedSeed()
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var saves errgroup.Group
	saves.SetLimit(parallelSaves)
	versions := s.versions()
	for _, number := range numbers {
		if !stopping && versions[number] == s.schedule.saved[number] {
			continue
		}
		saves.Go(func() error {
			defer panics.Recover()
			err := s.saveUntilDone(ctx, number, stopping)
			if errors.Is(err, context.DeadlineExceeded) {
				giveUp() // the remaining saves still write their copies
			}
			return err
		})
	}
	return saves.Wait()
}

// saveUntilDone repeats the save of one Secret after conflicts and failures.
func (s *Store) saveUntilDone(ctx context.Context, number int, stopping bool) error {
	conflicts := 0
	failures := 0
	for {
		_, _, err := s.save(ctx, number, stopping)
		switch {
		case err == nil || apierrors.IsNotFound(err):
			return nil
		case apierrors.IsConflict(err):
			conflicts++
		default:
			failures++
		}
		isSilent := errors.Is(err, context.DeadlineExceeded) && failures > 1
		if isSilent || conflicts >= maxConflicts || failures >= maxFailures || ctx.Err() != nil {
			return err
		}
	}
}

// draft is the next file of one Secret.
type draft struct {
	version  version
	at       limit.Instant
	file     []byte
	full     bool // some records have no room in it
	hasNews  bool // it has to be written
	replaces bool // records under another hash seed
}

// save merges this enforcer's records into a Secret and its copy. It returns the size of the file, in bytes.
func (s *Store) save(ctx context.Context, number int, stopping bool) (size int, wrote bool, err error) {
	secret, stored, unread := s.read(ctx, number)
	d, err := s.fold(number, stored, unread, stopping)
	if err = cmp.Or(err, unread); err == nil && d.hasNews {
		wrote = true
		err = s.write(ctx, secret, d.file)
	}
	s.noteSave(ctx, number, &d, err)
	return len(d.file), wrote, err
}

// fold makes the next file of a Secret, and saves it as the copy. If the Secret is unread, it continues that copy instead.
func (s *Store) fold(number int, stored content, unread error, stopping bool) (d draft, err error) {
	s.folding.Lock()
	defer s.folding.Unlock()
	p := &s.schedule
	v := s.versions()[number]
	switch {
	case unread == nil:
		err = s.examine(number, &stored)
	case v == p.copied[number]:
		err = unread
	default:
		stored = s.readCopy(number)
	}
	if err != nil {
		return d, err
	}
	d = draft{version: v, at: s.Now(), replaces: stored.seed != v.seed && len(stored.rows) > 0}
	if stored.seed != v.seed {
		stored.rows = nil
	}
	records, err := s.Engine.Records().Fold(d.at, stored.rows, number*partsPerSecret, (number+1)*partsPerSecret)
	if err != nil {
		return draft{}, err
	}
	file, kept, err := s.fit(d.at, v.seed, records)
	if _, clears := s.Engine.Keys(); err != nil || clears != v.clears { // the records may have either seed
		return draft{}, errors.Join(err, engine.ErrOtherSeed)
	}
	d.file = file
	d.full = len(kept) < len(records)
	if !s.Engine.Minority() {
		p.agreed = v.seed
	} else if d.replaces && (!stopping || p.agreed != v.seed) {
		return d, errMinority
	}
	lacksSeed := stored.seed != v.seed && v.hasUsage
	d.hasNews = d.replaces || lacksSeed || slices.ContainsFunc(kept, func(r record.Folded) bool { return r.IsNew })
	if d.hasNews || v != p.copied[number] {
		s.Copies.Save(s.name(number), file)
		p.copied[number] = v
	}
	return d, nil
}

func (s *Store) write(ctx context.Context, secret *corev1.Secret, file []byte) error {
	secret.Data = map[string][]byte{fileKey: file, siblingsKey: {}}
	ctx, cancel := context.WithTimeout(ctx, writeTime)
	defer cancel()
	err := s.Secrets.Update(ctx, secret)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("the API server has not written Secret %s within %v: check its admission webhooks for Secrets: %w", secret.Name, writeTime, err)
	}
	return err
}

// noteSave keeps the result of a save for the schedule and for Report, and logs the first problem of each kind.
func (s *Store) noteSave(ctx context.Context, number int, d *draft, err error) {
	s.folding.Lock()
	defer s.folding.Unlock()
	result := s.current().secrets[number]
	if d.file != nil {
		result.bytes = len(d.file)
		result.full = d.full
	}
	passes := apierrors.IsConflict(err) || errors.Is(err, engine.ErrOtherSeed) || errors.Is(err, errStoredFirst) || errors.Is(ctx.Err(), context.Canceled)
	switch {
	case err == nil:
		result.problem = ""
		s.noteSaved(number, d)
	case !passes:
		result.problem = err.Error()
	}
	before := s.Report()
	s.update(func(st *status) { st.secrets[number] = result })
	after := s.Report()
	switch {
	case before.Problem == "" && after.Problem != "":
		s.Log.Warn(report.CheckpointsFail, "error", err)
	case before.Problem != "" && after.Problem == "":
		s.Log.Info("the usage is saved in Secrets again")
	}
	if after.Full && !before.Full {
		s.Log.Warn(report.CheckpointsFull)
	}
}

func (s *Store) noteSaved(number int, d *draft) {
	s.schedule.saved[number] = d.version
	s.schedule.savedAt[number] = d.at
	if d.hasNews {
		s.seen.savedAt[number] = inSeconds(d.at)
	}
	if d.replaces {
		s.Log.Warn("the pool has replaced the usage in a Secret, which had another hash seed, by its own: "+
			"if you have just restored the Secrets, scale the pool to 0 and restore them again", "secret", s.name(number))
	}
}
