package checkpoint

import (
	"context"
	"errors"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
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
}

func (s *Store) versions() (all [secretCount]version) {
	seed, clears := s.Engine.Keys()
	for part, stamp := range s.Engine.Records().Stamps() {
		v := &all[part/partsPerSecret]
		v.seed = seed.Value
		v.clears = clears
		v.changes += stamp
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
		if versions[number] == p.saved[number] && now.Sub(p.savedAt[number]) < checkTime {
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

func (s *Store) saveNow(ctx context.Context, numbers []int, stopping bool) (failure error) {
	if s == nil || s.OnlyRestores || !s.current().loaded {
		return nil
	}
	s.work.Lock()
	defer s.work.Unlock()
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var conflicts, failures [secretCount]int
	for ; len(numbers) > 0; numbers = numbers[1:] {
		number := numbers[0]
		if !stopping && s.versions()[number] == s.schedule.saved[number] {
			continue
		}
		_, _, err := s.save(ctx, number, stopping)
		switch {
		case err == nil || apierrors.IsNotFound(err):
			continue
		case apierrors.IsConflict(err):
			conflicts[number]++
		default:
			failures[number]++
		}
		if errors.Is(err, context.DeadlineExceeded) && failures[number] > 1 {
			giveUp() // the remaining saves still write their copies
		}
		switch {
		case conflicts[number] >= maxConflicts || failures[number] >= maxFailures || ctx.Err() != nil:
			failure = err
		case apierrors.IsConflict(err): // the other enforcer is probably at the next one by now
			numbers = append(numbers, number)
		default:
			numbers = slices.Insert(numbers, 1, number)
		}
	}
	return failure
}

// save merges this enforcer's records into a Secret and its copy. It returns the size of the file, in bytes.
func (s *Store) save(ctx context.Context, number int, stopping bool) (size int, wrote bool, err error) {
	p := &s.schedule
	v := s.versions()[number]
	result := s.current().secrets[number]
	defer func() { s.noteSave(ctx, number, result, err) }()

	secret, stored, unread := s.read(ctx, number)
	if unread != nil {
		if v == p.copied[number] {
			return 0, false, unread
		}
		stored = s.readCopy(number)
	}
	replaces := stored.seed != v.seed && len(stored.rows) > 0
	if stored.seed != v.seed {
		stored.rows = nil
	}
	now := s.Now()
	records, err := s.Engine.Records().Fold(now, stored.rows, number*partsPerSecret, (number+1)*partsPerSecret)
	if err != nil {
		return 0, false, err
	}
	file, kept, err := s.fit(now, v.seed, records)
	if _, clears := s.Engine.Keys(); err != nil || clears != v.clears { // the records may have either seed
		return len(file), false, errors.Join(err, engine.ErrOtherSeed)
	}
	if !s.Engine.Minority() {
		p.agreed = v.seed
	} else if replaces && (!stopping || p.agreed != v.seed) {
		return len(file), false, errMinority
	}
	hasNews := replaces || slices.ContainsFunc(kept, func(r record.Folded) bool { return r.IsNew })
	if hasNews || v != p.copied[number] {
		s.Copies.Save(s.name(number), file)
		p.copied[number] = v
	}
	result.bytes = len(file)
	result.full = len(kept) < len(records)
	if unread != nil {
		return len(file), false, unread
	}
	if hasNews {
		secret.Data = map[string][]byte{fileKey: file}
		ctx, cancel := context.WithTimeout(ctx, callTime)
		defer cancel()
		if err := s.Secrets.Update(ctx, secret); err != nil {
			return len(file), true, err
		}
	}
	if replaces {
		s.Log.Warn("the pool has another hash seed than a Secret, whose usage it has replaced by its own", "secret", secret.Name)
	}
	p.saved[number] = v
	p.savedAt[number] = now
	return len(file), hasNews, nil
}

// noteSave keeps the result of a save for Report, and logs the first problem of each kind.
func (s *Store) noteSave(ctx context.Context, number int, result secretStatus, err error) {
	passes := apierrors.IsConflict(err) || errors.Is(err, engine.ErrOtherSeed) || errors.Is(ctx.Err(), context.Canceled)
	switch {
	case err == nil:
		result.problem = ""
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
