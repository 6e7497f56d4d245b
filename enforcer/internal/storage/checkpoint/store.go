package checkpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
)

const (
	// secretCount is the number of Secrets. It divides record.Parts.
	secretCount = v1alpha1.UsageSecrets

	// readTime and writeTime are the longest waits for the API server. A write passes admission webhooks, and the API server
	// waits up to 30 s for one that is silent.
	readTime, writeTime = 5 * time.Second, 35 * time.Second

	// The times between two steps, while the enforcer waits for the stored usage, and afterwards.
	startPoll, poll = 20 * limit.Millisecond, 250 * limit.Millisecond
)

// Secrets are those of the pool's namespace. Update fails with a conflict if a Secret has changed since it was read. Calls for
// different Secrets may overlap.
type Secrets interface {
	Get(ctx context.Context, name string) (*corev1.Secret, error)
	Update(context.Context, *corev1.Secret) error
}

// Copies keeps files for the next start of this enforcer. Load returns nil for an unknown name.
type Copies interface {
	Save(name string, file []byte)
	Load(name string) ([]byte, error)
}

// Options configure a Store.
type Options struct {
	Pool    string
	Engine  engine.Storage // without a view
	Secrets Secrets
	Copies  Copies
	Now     func() limit.Instant
	Log     *slog.Logger

	// OnlyRestores is for an enforcer whose storage is new. It takes the usage over, and saves nothing.
	OnlyRestores bool
}

// Store is the checkpoints of a pool, as one enforcer sees them. It is safe for concurrent use. A nil Store does nothing.
type Store struct {
	Options
	maxFile int // bytes

	// work guards the next fields, and is held during calls of the API server. The parallel saves under it take turns by folding.
	work, folding sync.Mutex
	start         start
	departures    departures
	merges        merges
	seen          seen
	schedule      schedule
	encoder       encoder

	fetched []content // the first Secrets, while the API server interrupts readAll

	mu     sync.Mutex
	status status
}

// status is what other goroutines may ask while the Store works.
type status struct {
	loaded, settled bool        // the pool has what this enforcer could restore; and what the others could
	restored        backup.Seed // of the usage that it has restored at its start, or zero
	unread          string      // why it could not read the Secrets
	secrets         [secretCount]secretStatus

	lost      string // see report.Checkpoints
	lostUntil limit.Instant
}

// secretStatus is the result of the last attempt to save a Secret.
type secretStatus struct {
	bytes   int
	full    bool
	problem string
}

// New returns a Store, and makes the pool wait for it. Call Run, or Step.
func New(o Options) *Store {
	o.Engine.AwaitCheckpoint()
	return &Store{Options: o, maxFile: maxFile}
}

// Run calls Step in real time until ctx ends.
func (s *Store) Run(ctx context.Context) {
	if s == nil {
		return
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(s.Step(ctx).Duration()):
		}
	}
}

// Step does whatever is due, and returns the time until the next call. It waits for the API server.
func (s *Store) Step(ctx context.Context) limit.Span {
	s.work.Lock()
	defer s.work.Unlock()
	members := s.Engine.Members()
	if !s.Settled() {
		s.begin(ctx, &members)
		return startPoll
	}
	if s.OnlyRestores {
		return limit.Hour
	}
	s.protectAdoptedSeed()
	s.owe(s.departures.watch(s.Now(), &members))
	s.restoreAgain(ctx)
	s.saveInTurn(ctx, &members)
	return poll
}

// Settled reports whether the pool has the stored usage that it can get, so that the enforcer may answer calls.
func (s *Store) Settled() bool { return s == nil || s.current().settled }

func (s *Store) current() status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

func (s *Store) update(change func(*status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.status)
}

// Report describes the checkpoints to operators.
func (s *Store) Report() *report.Checkpoints {
	if s == nil {
		return nil
	}
	now := s.current()
	r := &report.Checkpoints{Saves: !s.OnlyRestores, Restoring: !now.loaded, Problem: now.unread}
	r.Restored = now.restored == s.Engine.Seed().Value
	if s.Now() < now.lostUntil {
		r.Lost = now.lost
	}
	for _, secret := range now.secrets {
		r.Bytes += int64(secret.bytes)
		r.Full = r.Full || secret.full
		r.Problem = cmp.Or(r.Problem, secret.problem)
	}
	return r
}

func (s *Store) name(number int) string { return v1alpha1.UsageSecret(s.Pool, number) }

// read returns a Secret and its content. A damaged file counts as an empty one, because no enforcer could ever read it.
func (s *Store) read(ctx context.Context, number int) (*corev1.Secret, content, error) {
	ctx, cancel := context.WithTimeout(ctx, readTime)
	defer cancel()
	secret, err := s.Secrets.Get(ctx, s.name(number))
	if err != nil {
		return nil, content{}, err
	}
	c, err := decode(secret.Data[fileKey])
	if errors.Is(err, backup.ErrNewer) {
		return nil, c, fmt.Errorf("a later release has written Secret %s: upgrade the enforcers, or delete it", secret.Name)
	}
	if err != nil {
		s.Log.Warn("a Secret with usage is damaged, and is written anew", "secret", secret.Name, "error", err)
	}
	_, c.hasSiblings = secret.Data[siblingsKey]
	return secret, c, nil
}

// readCopy returns the content of the copy of a Secret.
func (s *Store) readCopy(number int) content {
	file, err := s.Copies.Load(s.name(number))
	c, damage := decode(file)
	if err = cmp.Or(err, damage); err != nil {
		s.Log.Warn("the journal's copy of a Secret with usage is unusable", "secret", s.name(number), "error", err)
	}
	return c
}

// mostUsedSeed returns the hash seed under which the files have the most bytes of records, and that size. The seed is zero without
// any file. Files differ while a pool replaces its seed, and after a restore of only some Secrets.
func mostUsedSeed(all []content) (seed backup.Seed, size int) {
	sizes := map[backup.Seed]int{}
	for _, c := range all {
		sizes[c.seed] += len(c.rows)
		if sizes[c.seed] > size || seed == (backup.Seed{}) {
			seed = c.seed
			size = sizes[seed]
		}
	}
	return seed, size
}
