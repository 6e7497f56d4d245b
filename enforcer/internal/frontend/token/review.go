package token

import (
	"context"
	"hash/maphash"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// reviewInterval is how often a token in use is reviewed. Larger: the token of a deleted pod works for
	// longer. Smaller: more load on the API server, from every enforcer for every caller.
	reviewInterval = 5 * time.Minute

	// retryInterval is the time until the next review of a token, after any result but valid.
	retryInterval = 10 * time.Second

	reviewTimeout = 2 * time.Second
	reviewers     = 4   // reviews at the same time
	maxQueued     = 128 // reviews that wait for a reviewer

	// These are the highest numbers of reviews in a second, for tokens with a verified signature and for
	// others. One namespace, or one address for the others, gets a tenth.
	signedRate, unsignedRate = 40, 10
)

// budget limits the rate of reviews, in total and for each source. Sources share a fixed number of
// buckets, so its memory is bounded.
type budget struct {
	total   *rate.Limiter
	seed    maphash.Seed
	sources [256]*rate.Limiter
}

func newBudget(perSecond int) *budget {
	b := &budget{total: rate.NewLimiter(rate.Limit(perSecond), 2*perSecond), seed: maphash.MakeSeed()}
	for i := range b.sources {
		b.sources[i] = rate.NewLimiter(rate.Limit(perSecond)/10, perSecond/2)
	}
	return b
}

func (b *budget) allow(source string, now time.Time) bool {
	return b.sources[maphash.String(b.seed, source)%uint64(len(b.sources))].AllowN(now, 1) && b.total.AllowN(now, 1)
}

// Run reviews tokens and follows the cluster's keys, until ctx ends.
func (v *Verifier) Run(ctx context.Context) {
	var running sync.WaitGroup
	for range reviewers {
		running.Go(panics.Func(func() {
			for {
				select {
				case e := <-v.reviews:
					v.review(ctx, e)
				case <-ctx.Done():
					return
				}
			}
		}))
	}
	v.followKeys(ctx)
	running.Wait()
}

// requestReview starts the review of a cached token, if the budget allows it. Otherwise the token keeps
// its verdict, and a later call tries again.
func (v *Verifier) requestReview(e *entry, now time.Time, from Sender) {
	b := v.signed
	source := e.account.Namespace
	if !e.signed && e.verdict.Load() != valid {
		b = v.unsigned
		source = from.Address().String()
	}
	if b.allow(source, now) {
		v.enqueue(e)
	} else {
		e.endWait()
	}
}

func (v *Verifier) enqueue(e *entry) {
	select {
	case v.reviews <- e:
	default:
		v.unanswered(e)
	}
}

// unanswered ends a review without a verdict. A token about which nothing is known leaves the cache,
// because new keys may verify it at its next call.
func (v *Verifier) unanswered(e *entry) {
	if !e.signed && e.verdict.Load() == unreviewed {
		v.cache.remove(e)
	}
	e.endWait()
}

// review asks the API server about a token.
func (v *Verifier) review(ctx context.Context, e *entry) {
	limited, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	user, err := v.options.Cluster.Review(limited, e.text)
	if ctx.Err() == nil {
		v.logReview(err)
	}
	if err != nil {
		v.options.Reviewed("error")
		v.unanswered(e)
		return
	}
	defer e.endWait()
	if account, ok := accountOf(user); !ok || account != e.account {
		v.options.Reviewed("invalid")
		e.verdict.Store(invalid)
		return
	}
	v.options.Reviewed("valid")
	e.reviewAt.Store(time.Now().Add(reviewInterval).UnixNano())
	if e.verdict.Swap(valid) != valid && !e.signed {
		v.cache.trust(e)
	}
}

// logReview logs when reviews begin to fail, and when they work again.
func (v *Verifier) logReview(err error) {
	switch fails := err != nil; {
	case fails == v.reviewFails.Swap(fails):
	case fails:
		v.options.Log.Warn("cannot review the tokens of callers, so those of deleted pods and ServiceAccounts work until they expire", "error", err)
	default:
		v.options.Log.Info("reviewing the tokens of callers again")
	}
}
