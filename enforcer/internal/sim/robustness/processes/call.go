package processes

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
)

// answer is the result of a call.
type answer struct {
	outcome    robustness.Outcome
	hold       string
	retryAfter time.Duration
}

// Send implements robustness.Cluster. A call with a deadline uses gRPC, because HTTP cannot pass one. An
// answer that the API does not allow fails the test.
func (c *Cluster) Send(call *robustness.Call, done func()) {
	p := c.node(call.Node).process
	send := p.sendHTTP
	timeout := robustness.CallTimeout
	if call.Op == robustness.Reset {
		send = p.reset
	}
	if call.Deadline > 0 {
		send = p.sendGRPC
		// A reservation keeps the long timeout. On a busy machine, answers miss a short deadline, and each
		// of them would leave a slot in use that no client can return.
		if call.Op == robustness.Check {
			timeout = call.Deadline
		}
	}
	call.From = c.Now()
	go func() {
		ctx, cancel := context.WithTimeout(c.stage.Context, timeout)
		defer cancel()
		a, err := send(ctx, call)
		ended := c.Now()
		c.finished <- func() {
			if err != nil {
				c.t.Errorf("%s at %v: %v", p.Name, ended, err)
			}
			call.Outcome = a.outcome
			call.Hold = cmp.Or(a.hold, call.Hold)
			call.RetryAfter = a.retryAfter
			call.To = ended
			done()
		}
	}()
}

func (p *process) sendHTTP(ctx context.Context, call *robustness.Call) (answer, error) {
	var body struct {
		requestjson.Request
		Timeout string `json:"timeout,omitempty"`
		Wait    string `json:"wait,omitempty"`

		Response *httpcheck.Response `json:"response,omitempty"`
		Usage    *httpcheck.Usage    `json:"usage,omitempty"`
	}
	switch {
	case call.Aborted:
		body.Response = &httpcheck.Response{Aborted: true}
	case call.Priced && call.Op == robustness.Settle:
		body.Usage = &httpcheck.Usage{Output: call.Tokens()}
	default:
		body.Cost = new(call.Tokens())
	}
	path := "/v1/settle/" + call.Hold
	if call.Op != robustness.Settle {
		path = "/v1/check/" + robustness.Domain
		body.Descriptors = make([]requestjson.Descriptor, 1)
		for _, entry := range call.Entries() {
			body.Descriptors[0].Entries = append(body.Descriptors[0].Entries, requestjson.Entry{Key: entry.Key, Value: entry.Value})
		}
		if call.Priced {
			body.Descriptors[0].Cost = body.Cost
		}
	}
	if call.Wait > 0 {
		body.Wait = call.Wait.String()
	}
	if call.Op == robustness.Reserve {
		path = "/v1/reserve/" + robustness.Domain
		body.Timeout = call.Timeout.String()
	}
	switch code, text, err := p.send(ctx, http.MethodPost, p.HTTP+path, body); {
	case err != nil:
		return answer{outcome: robustness.NoAnswer}, nil
	case code == http.StatusOK:
		var admitted struct{ Hold string }
		err := json.Unmarshal(text, &admitted)
		return answer{outcome: robustness.Admitted, hold: admitted.Hold}, err
	case code == http.StatusTooManyRequests:
		return parseDenial(text)
	case code == http.StatusServiceUnavailable:
		return answer{outcome: robustness.Unavailable}, nil
	case call.Op == robustness.Settle && (code == http.StatusNotFound || code == http.StatusGone):
		return answer{outcome: robustness.Unknown}, nil
	default:
		return answer{}, fmt.Errorf("%s answers %d: %s", path, code, text)
	}
}

func parseDenial(body []byte) (answer, error) {
	denial := struct{ RetryAfter string }{"0s"} // a call that can never be admitted gets none
	if err := json.Unmarshal(body, &denial); err != nil {
		return answer{}, err
	}
	retryAfter, err := time.ParseDuration(denial.RetryAfter)
	return answer{outcome: robustness.Denied, retryAfter: retryAfter}, err
}

// send sends a value as JSON, and returns the status and the body of the answer.
func (p *process) send(ctx context.Context, method, target string, value any) (code int, body []byte, err error) {
	text, err := json.Marshal(value)
	if err != nil {
		return 0, nil, err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+target, bytes.NewReader(text))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := p.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}

func (p *process) sendGRPC(ctx context.Context, call *robustness.Call) (answer, error) {
	switch decision, hold, err := p.decide(ctx, call); {
	case status.Code(err) == codes.InvalidArgument, status.Code(err) == codes.Unimplemented:
		return answer{}, err
	case status.Code(err) == codes.ResourceExhausted: // 503 over HTTP
		return answer{outcome: robustness.Unavailable}, nil
	case err != nil: // the status does not tell whether the enforcer or the connection has failed
		return answer{outcome: robustness.NoAnswer}, nil
	case decision.GetError() != "":
		return answer{}, fmt.Errorf("the request is invalid: %s", decision.GetError())
	case decision.GetAdmitted():
		return answer{outcome: robustness.Admitted, hold: hold}, nil
	case decision.GetUnavailable():
		return answer{outcome: robustness.Unavailable}, nil
	}
	return answer{outcome: robustness.Denied}, nil
}

// decide makes a Check or a Reserve over gRPC. Settlements have no deadline.
func (p *process) decide(ctx context.Context, call *robustness.Call) (d *limitsv1.Decision, hold string, err error) {
	client := limitsv1.NewLimitsClient(p.grpc)
	descriptor := &limitsv1.Descriptor{}
	for _, entry := range call.Entries() {
		descriptor.Entries = append(descriptor.Entries, &limitsv1.Entry{Key: entry.Key, Value: entry.Value})
	}
	req := &limitsv1.Request{Domain: robustness.Domain, Cost: new(call.Tokens()), Descriptors: []*limitsv1.Descriptor{descriptor}}
	if call.Op == robustness.Reserve {
		resp, err := client.Reserve(ctx, &limitsv1.ReserveRequest{Request: req, Timeout: durationpb.New(call.Timeout)})
		return resp.GetDecision(), resp.GetHold(), err
	}
	stream, err := client.Check(ctx, &limitsv1.CheckRequest{Requests: []*limitsv1.Request{req}})
	for err == nil {
		var resp *limitsv1.CheckResponse
		if resp, err = stream.Recv(); len(resp.GetDecisions()) > 0 {
			return resp.GetDecisions()[0], "", nil
		}
	}
	return nil, "", err
}

// Used implements robustness.Cluster. It is the owner's count, or the highest estimate.
func (c *Cluster) Used(position int, client string) (used int) {
	question := clientOf(position, client)
	owner := ""
	for _, p := range c.ready() {
		if owner != "" && owner != p.Name {
			continue
		}
		counter, err := p.look(c.stage.Context, question)
		c.must(err)
		owner = counter.KeptBy
		if owner == "" || owner == p.Name {
			used = max(used, int(counter.Rate.Burst-counter.Remaining-counter.Lent))
		}
	}
	return used
}

func clientOf(position int, name string) inspect.Client {
	return inspect.Client{Name: inspect.Name{Namespace: namespace, Policy: robustness.Domain, Limit: robustness.LimitName(position)}, Key: []string{name}}
}

// reset resets the client of a call at the admin port.
func (p *process) reset(ctx context.Context, call *robustness.Call) (answer, error) {
	switch code, text, err := p.send(ctx, http.MethodPut, p.Admin+"/v1/keys", clientOf(call.Limits[0], call.Client)); {
	case err != nil:
		return answer{outcome: robustness.NoAnswer}, nil
	case code == http.StatusOK:
		return answer{outcome: robustness.Admitted}, nil
	case code == http.StatusServiceUnavailable:
		return answer{outcome: robustness.Unavailable}, nil
	default:
		return answer{}, fmt.Errorf("a reset gets %d: %s", code, text)
	}
}

// look reads the counter of a client at the admin port.
func (p *process) look(ctx context.Context, client inspect.Client) (counter inspect.Counter, err error) {
	code, text, err := p.send(ctx, http.MethodPost, p.Admin+"/v1/keys", client)
	if err != nil {
		return counter, err
	}
	if code != http.StatusOK {
		return counter, fmt.Errorf("/v1/keys of %s answers %d: %s", p.Name, code, text)
	}
	err = json.Unmarshal(text, &counter)
	return counter, err
}
