package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// readLines calls an enforcer that answers with lines of JSON, and calls f for each. A long answer may take
// longer than patience, but each line must arrive within it.
func readLines[L any](ctx context.Context, e enforcer, path string, f func(*L) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(patience, func() { cancel(fmt.Errorf("nothing arrived for %v", patience)) })
	defer silence.Stop()
	client := *e.client
	client.Timeout = 0 // it would end a long answer
	e.client = &client
	resp, err := e.send(ctx, http.MethodGet, path, nil)
	if err != nil {
		return fmt.Errorf("enforcer %s: %w", e.name, reason(ctx, err))
	}
	defer resp.Body.Close()
	for lines := json.NewDecoder(resp.Body); ; {
		silence.Reset(patience)
		line := new(L)
		err := lines.Decode(line)
		silence.Stop() // f may wait for the user
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("enforcer %s: %w", e.name, incomplete(reason(ctx, err)))
		}
		if err := f(line); err != nil {
			return err
		}
	}
}

// reason returns why the context ended, unless it has not, or the error of the call says more.
func reason(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, errNoRoute) {
		return cause
	}
	return err
}
