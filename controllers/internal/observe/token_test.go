package observe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

func TestTheManagerSendsATokenOnlyWhereOneIsNeeded(t *testing.T) {
	now := time.Unix(1000, 0)
	created := 0
	var createErr error
	c := newClients(NewHTTPClient(), &stateToken{now: func() time.Time { return now }, create: func(context.Context) (string, error) {
		created++
		return fmt.Sprint("t", created), createErr
	}})
	accepted := make(chan string, 1)
	sent := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := r.Header.Get(v1alpha1.AdminTokenHeader)
		want := <-accepted
		accepted <- want
		sent <- token
		if want != "" && token != want {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = io.WriteString(w, "{}")
	}))
	defer server.Close()
	for _, step := range []struct {
		name, pool, accepts string // accepts "": the enforcer is open
		after               time.Duration
		err                 error
		want                []string
		problem             string
	}{
		{name: "an open enforcer", want: []string{""}},
		{name: "the first protected enforcer", accepts: "t1", want: []string{"", "t1"}},
		{name: "the next poll", accepts: "t1", after: time.Minute, want: []string{"t1"}},
		{name: "another pool", pool: "open", want: []string{""}},
		{name: "the token is old", accepts: "t2", after: tokenLifetime / 2, want: []string{"t2"}},
		{name: "it is refused at once", accepts: "t3", want: []string{"t2"}, problem: tokenRefused},
		{name: "it is refused again", accepts: "t3", after: tokenRetry, want: []string{"t2", "t3"}},
		{name: "a renewal fails", accepts: "t3", after: tokenLifetime / 2, err: errors.New("down"), want: []string{"t3"}},
		{
			name: "the token has expired", accepts: "t9", after: tokenLifetime / 2, err: errors.New("down"), want: []string{""},
			problem: "needs a token, and the API server has not given the manager one",
		},
	} {
		now = now.Add(step.after)
		createErr = step.err
		accepted <- step.accepts
		problem := c.fetchWithToken(t.Context(), step.pool, c.plain, server.URL, nil).Problem
		<-accepted
		var got []string
		for len(sent) > 0 {
			got = append(got, <-sent)
		}
		if problem != step.problem || !slices.Equal(got, step.want) {
			t.Errorf("%s: sent %q with problem %q, want %q and %q", step.name, got, problem, step.want, step.problem)
		}
	}
}
