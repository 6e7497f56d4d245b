package wait_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestWithin(t *testing.T) {
	errNotYet := errors.New("not yet")
	for name, tc := range map[string]struct {
		early   error // the result of the check during the first second
		timeout time.Duration
		wantErr error
		took    time.Duration
	}{
		"the condition comes to hold": {early: errNotYet, timeout: time.Minute, took: time.Second},
		"the timeout comes first":     {early: errNotYet, timeout: time.Second / 2, wantErr: errNotYet, took: time.Second / 2},
		"the error is final":          {early: wait.Final(errNotYet), timeout: time.Minute, wantErr: errNotYet},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				took, err := wait.Within(t.Context(), "a second", tc.timeout, func() error {
					if time.Since(began) < time.Second {
						return tc.early
					}
					return nil
				})
				if !errors.Is(err, tc.wantErr) {
					t.Errorf("the error is %v, want %v", err, tc.wantErr)
				}
				if took < tc.took || took > tc.took+10*time.Millisecond {
					t.Errorf("it took %v, want %v", took, tc.took)
				}
			})
		})
	}
}
