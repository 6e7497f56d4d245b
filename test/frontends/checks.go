package frontends

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// streamProbe is the time between two attempts to take the slot of a stream.
const streamProbe = 50 * time.Millisecond

// trial is one check of one front end, with a client of its own.
type trial struct {
	*Frontend
	ctx  context.Context
	user string
}

func newTrial(ctx context.Context, f *Frontend) *trial { return &trial{f, ctx, rand.Text()} }

// header returns the header of the client, with more names and values.
func (t *trial) header(more ...string) http.Header {
	h := http.Header{"X-User": {t.user}, "X-Team": {t.user}}
	for i := 0; i < len(more); i += 2 {
		h.Add(more[i], more[i+1])
	}
	return h
}

// expect sends a request, and compares its status.
func (t *trial) expect(want int, path string, header http.Header) error {
	got, err := t.decide(path, header)
	if err == nil && got != want {
		return fmt.Errorf("%s with %v gets %d, want %d", path, header, got, want)
	}
	return err
}

// decide returns the status of a request. It waits while a limit cannot be checked, because such a request does not count.
func (t *trial) decide(path string, header http.Header) (status int, err error) {
	_, err = wait.Within(t.ctx, "a decision on "+path, wait.Patience, func() (err error) {
		status, err = t.Call(t.ctx, path, header)
		switch {
		case err != nil:
			return wait.Final(err)
		case status == http.StatusServiceUnavailable:
			return errors.New("the status is 503")
		}
		return nil
	})
	return status, err
}

// awaitSlot repeats a request until it is admitted.
func (t *trial) awaitSlot(path string, header http.Header) error {
	_, err := wait.Within(t.ctx, "the slot to return", wait.Patience, func() error { return t.expect(http.StatusOK, path, header) })
	return err
}

// running is a request that the application works on. Each function ends it, and waits for its client.
type running struct{ finish, leave func() }

// start sends a request that stays in the application.
func (t *trial) start(path string) (running, error) {
	w := t.Application.newWork()
	ctx, cancel := context.WithCancel(t.ctx)
	client := &trial{t.Frontend, ctx, t.user}
	ended := make(chan struct{})
	var err error
	go func() {
		defer close(ended)
		err = client.expect(http.StatusOK, path, t.header(workHeader, w.id))
	}()
	select {
	case <-w.began:
		leave := func() {
			cancel()
			<-ended
		}
		finish := func() {
			defer cancel()
			close(w.finish)
			<-ended
		}
		return running{finish, leave}, nil
	case <-ended:
		cancel()
		return running{}, errors.Join(errors.New("the request does not reach the application"), err)
	}
}

func (t *trial) leaverCounts() error {
	r, err := t.start(oncePath)
	if err != nil {
		return err
	}
	r.leave()
	return t.expect(http.StatusTooManyRequests, oncePath, t.header())
}

func (t *trial) leaverPaysEstimate() error { return t.leaverPays(CostPath) }

func (t *trial) leaverPays(path string) error {
	r, err := t.start(path)
	if err != nil {
		return err
	}
	r.leave()
	// The reservation has ended when a colleague gets the slot of the team.
	if err := t.awaitSlot(path, http.Header{"X-User": {rand.Text()}, "X-Team": {t.user}}); err != nil {
		return err
	}
	return t.expect(http.StatusTooManyRequests, path, http.Header{"X-User": {t.user}, "X-Team": {rand.Text()}})
}

func (t *trial) responseCost() error {
	for range 3 { // successes are free
		if err := t.awaitSlot(statusPath, http.Header{"X-User": {t.user}, "X-Team": {rand.Text()}}); err != nil {
			return err
		}
	}
	return newTrial(t.ctx, t.Frontend).leaverPays(statusPath)
}

func (t *trial) grpcStatus() error {
	t.Frontend = &Frontend{Call: t.CallGRPC}
	return errors.Join(t.expect(http.StatusOK, oncePath, t.header()), t.expect(http.StatusTooManyRequests, oncePath, t.header()))
}

func (t *trial) conflictIsRefused() error {
	return errors.Join(
		t.expect(http.StatusBadRequest, oncePath, http.Header{"X-User": {t.user, rand.Text()}}),
		t.expect(http.StatusOK, oncePath, t.header()), // the refusal has charged nothing
		t.expect(http.StatusBadRequest, oncePath, http.Header{"X-User": {rand.Text(), t.user}}),
	)
}

func (t *trial) repeatsPass() error {
	h := t.header("X-User", t.user, "X-Unread", "one", "X-Unread", "two", "X-Forwarded-For", "192.0.2.1", "X-Forwarded-For", "192.0.2.2")
	return errors.Join(t.expect(http.StatusOK, oncePath, h), t.expect(http.StatusTooManyRequests, oncePath, h))
}

func (t *trial) spellingIsRefused() error {
	return errors.Join(
		t.expect(http.StatusBadRequest, oncePath, http.Header{"X_user": {t.user}}),
		t.expect(http.StatusBadRequest, oncePath, t.header("X.User", rand.Text())),
		t.expect(http.StatusOK, oncePath, t.header()), // the refusals have charged nothing
	)
}

func (t *trial) spellingsPass() error {
	h := t.header("X_User", t.user, "X-Unread", "one", "X_Unread", "two")
	return errors.Join(t.expect(http.StatusOK, oncePath, h), t.expect(http.StatusTooManyRequests, oncePath, h))
}

// ownQuota raises a quota by one in each step.
func (t *trial) ownQuota() error {
	for _, header := range []http.Header{t.header(), t.header("X-Quota", "2"), t.header("X-Plan", "pro")} {
		if err := errors.Join(t.expect(http.StatusOK, planPath, header), t.expect(http.StatusTooManyRequests, planPath, header)); err != nil {
			return err
		}
	}
	return nil
}

// trustedHops acts as a proxy, which appends the address of its client to what that client sends.
func (t *trial) trustedHops() error {
	return errors.Join(
		t.expect(http.StatusOK, addressPath, t.header("X-Forwarded-For", "192.0.2.1")),
		t.expect(http.StatusOK, addressPath, t.header("X-Forwarded-For", "192.0.2.2")),
		t.expect(http.StatusTooManyRequests, addressPath, t.header("X-Forwarded-For", "192.0.2.3, 192.0.2.1")),
		t.expect(http.StatusTooManyRequests, addressPath, t.header("X-Forwarded-For", "192.0.2.4", "X-Forwarded-For", "192.0.2.1")),
	)
}

func (t *trial) slotUntilEnd() error     { return t.slotUntil(func(r running) { r.finish() }) }
func (t *trial) slotUntilLeaving() error { return t.slotUntil(func(r running) { r.leave() }) }

func (t *trial) slotUntil(end func(running)) error {
	r, err := t.start(slotPath)
	if err != nil {
		return err
	}
	err = t.expect(http.StatusTooManyRequests, slotPath, t.header())
	end(r)
	return errors.Join(err, t.awaitSlot(slotPath, t.header()))
}

// longStream tries to take the slot of a stream all the time. While the machine stalls, no front end can renew the slot
// before its timeout, so the check may be void.
func (t *trial) longStream() error {
	meter := stall.Start()
	r, err := t.start(streamPath)
	if err != nil {
		return err
	}
	defer r.finish()
	probe := time.NewTicker(streamProbe)
	defer probe.Stop()
	for began := time.Now(); time.Since(began) < streamTime; <-probe.C {
		switch got, err := t.decide(streamPath, t.header()); {
		case err != nil:
			return err
		case got == http.StatusOK:
			return meter.Judge(os.Stdout, fmt.Errorf("a stream has lost its slot after %v", time.Since(began).Round(streamProbe)))
		case got != http.StatusTooManyRequests:
			return fmt.Errorf("a request beside a stream gets %d, want 429", got)
		}
	}
	return nil
}
