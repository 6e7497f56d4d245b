package plugin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// Compare sends the same calls to two limiters, at POST /json, and counts different answers. Both limiters
// charge these calls.
type Compare struct {
	Old, New string // URLs of their HTTP ports

	// Config is a file or folder of envoyproxy/ratelimit, from which Compare generates Count calls. Calls
	// is a file with a call in JSON on each line. Set one of them.
	Config, Calls string
	Count         int
}

// limiterAnswer has the fields of an answer that do not depend on its moment.
type limiterAnswer struct {
	OverallCode string
	Statuses    []descriptorStatus
}

type descriptorStatus struct {
	Code           string
	LimitRemaining uint32
	CurrentLimit   struct {
		RequestsPerUnit uint32
		Unit            string
	}
}

// overLimit is the code of a denied call, and of a descriptor that is over its limit.
const overLimit = "OVER_LIMIT"

func (a *limiterAnswer) String() string {
	text := a.OverallCode
	for _, s := range a.Statuses {
		if s.CurrentLimit.Unit == "" {
			text += fmt.Sprintf(" [%s, no limit]", s.Code)
			continue
		}
		text += fmt.Sprintf(" [%s, %d left of %d per %s]", s.Code, s.LimitRemaining, s.CurrentLimit.RequestsPerUnit, s.CurrentLimit.Unit)
	}
	return text
}

func (c Compare) run(ctx context.Context, o *Options) error {
	if !strings.Contains(c.Old, "://") || !strings.Contains(c.New, "://") || c.Old == c.New {
		return errors.New("--old and --new need the URLs of two limiters, such as http://127.0.0.1:8080")
	}
	calls, tree, err := c.calls()
	if err != nil {
		return err
	}
	result := comparison{Rules: map[string]int{}, drift: drift{}}
	client := &http.Client{Timeout: patience}
	shown := time.Now()
	for _, call := range calls {
		awaitMiddleOfSecond()
		before, oldErr := askLimiter(ctx, client, c.Old, call)
		after, newErr := askLimiter(ctx, client, c.New, call)
		if err := errors.Join(oldErr, newErr); err != nil {
			return fmt.Errorf("call %d: %w", result.Calls+1, err)
		}
		result.add(call, descriptorsOf(call, tree), before, after)
		if o.Err != nil && time.Since(shown) > 5*time.Second {
			shown = time.Now()
			fmt.Fprintf(o.Err, "%d of %d calls\n", result.Calls, len(calls))
		}
	}
	if err := result.write(o); err != nil || result.OnlyOld+result.OnlyNew == 0 {
		return err
	}
	return errors.New("the limiters decide differently")
}

// awaitMiddleOfSecond avoids the ends of windows, where two limiters would count a call in different ones.
func awaitMiddleOfSecond() {
	const margin = 50 * time.Millisecond
	time.Sleep(2*margin - time.Duration(time.Now().Add(margin).Nanosecond()))
}

func askLimiter(ctx context.Context, client *http.Client, base string, call []byte) (*limiterAnswer, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(base, "/")+"/json", bytes.NewReader(call))
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var answer limiterAnswer
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil || json.Unmarshal(text, &answer) != nil || answer.OverallCode == "" {
		return nil, fmt.Errorf("%s answers %s: %.200q", req.URL, resp.Status, text)
	}
	return &answer, nil
}
