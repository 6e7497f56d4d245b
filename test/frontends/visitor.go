package frontends

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// visit is a request of a probe. Each has an address, a token and a body, and an empty field means the usual value.
type visit struct {
	path, address string
	user          string   // in the token
	model         string   // in the body
	cost          int      // that the application reports
	work          string   // the ID of work in the application
	service       *Service // nil: the client has no certificate
}

// visitor is a new client of the limit for one feature.
type visitor struct {
	ctx     context.Context
	subject *Subject
	app     *Application
	feature capability.Feature
	key     string
}

func newVisitor(ctx context.Context, s *Subject, app *Application, f capability.Feature) *visitor {
	return &visitor{ctx: ctx, subject: s, app: app, feature: f, key: PolicyName(f) + "." + rand.Text()}
}

func (v *visitor) another() *visitor { return newVisitor(v.ctx, v.subject, v.app, v.feature) }

// answer is the result of a visit.
type answer struct {
	status int
	err    error
}

// errUndecided is a request that was neither admitted nor denied. It says nothing about the limit.
var errUndecided = errors.New("a request has no decision")

// failure returns errUndecided, or nil.
func (a answer) failure() error {
	switch {
	case a.err != nil:
		return fmt.Errorf("%w: %w", errUndecided, a.err)
	case a.status != http.StatusOK && a.status != http.StatusTooManyRequests:
		return fmt.Errorf("%w: its status is %d", errUndecided, a.status)
	}
	return nil
}

// expect returns errNotEnforced if the request got the opposite decision.
func (a answer) expect(what string, want int) error {
	if err := a.failure(); err != nil {
		return err
	}
	if a.status != want {
		return fmt.Errorf("%w: %s gets %d", errNotEnforced, what, a.status)
	}
	return nil
}

func (v *visitor) send(to visit) answer {
	ctx, cancel := context.WithTimeout(v.ctx, wait.Patience)
	defer cancel()
	if to.service != nil && v.subject.acceptsCertificates {
		ctx = context.WithValue(ctx, serviceKey{}, *to.service)
	}
	body := fmt.Sprintf(`{"model": %q}`, cmp.Or(to.model, "small"))
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://shop.example"+cmp.Or(to.path, listPath), strings.NewReader(body))
	if err != nil {
		return answer{err: err}
	}
	r.RemoteAddr = net.JoinHostPort(cmp.Or(to.address, "127.0.0.2"), "0")
	r.Header.Set("Authorization", "Bearer "+tokenOf(cmp.Or(to.user, "alice")))
	r.Header.Set("Content-Length", strconv.Itoa(len(body))) // for the front ends in this process
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Api-Key", v.key)
	r.Header.Set("X-Forwarded-Client-Cert", "URI=spiffe://cluster.local/ns/shop/sa/"+rand.Text()) // no front end may believe it
	r.Header.Set("X-Request-Id", rand.Text())
	r.Header.Set(costHeader, strconv.Itoa(to.cost))
	r.Header.Set(workHeader, to.work)
	status, err := v.subject.Send(r)
	return answer{status, err}
}

// sendAtOnce returns the answers in the order of their arrival.
func (v *visitor) sendAtOnce(requests int, to visit) <-chan answer {
	answers := make(chan answer, requests)
	for range requests {
		go func() { answers <- v.send(to) }()
	}
	return answers
}

// decide returns the status 200 or 429, or an error.
func (v *visitor) decide(to visit) (int, error) {
	a := v.send(to)
	return a.status, a.failure()
}

func (v *visitor) expect(what string, want int, to visit) error { return v.send(to).expect(what, want) }

// await repeats a request until it gets a status.
func (v *visitor) await(want int, to visit) error {
	_, err := wait.Within(v.ctx, fmt.Sprint("the status ", want), wait.Patience, func() error {
		a := v.send(to)
		if a.err == nil && a.status != want {
			return fmt.Errorf("the status is %d", a.status)
		}
		return a.err
	})
	return err
}

// hold sends a request that stays in the application. Finish ends it, and waits for its answer.
func (v *visitor) hold() (finish func(), err error) {
	w := v.app.newWork()
	answers := v.sendAtOnce(1, visit{work: w.id})
	select {
	case <-w.began:
		return func() {
			close(w.finish)
			<-answers
		}, nil
	case a := <-answers:
		return nil, errors.Join(fmt.Errorf("the first request gets %d, and does not reach the application", a.status), a.err)
	}
}
