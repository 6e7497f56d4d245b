package frontends_test

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
	"github.com/sluice-dev/sluice/test/frontends"
)

// Each harness fails if it has no candidate for one of its front ends.
func TestEachFrontEndHasAHarness(t *testing.T) {
	for _, e := range capability.FrontEnds() {
		if frontends.Harnesses[e] == "" {
			t.Errorf("nothing checks the features of %s: add it to frontends.Harnesses, and a Candidate to that harness", e.Name)
		}
	}
}

func TestPairs(t *testing.T) {
	candidates := []frontends.Candidate{
		{Name: "reserve and settle", FrontEnd: capability.HTTPAPI, Start: inProcess(t, askOverHTTP)},
		{Name: "Reserve", FrontEnd: capability.GoClient, Start: inProcess(t, askWithClient)},
	}
	if err := frontends.InProcess.Covers(candidates); err != nil {
		t.Error(err)
	}
	for _, c := range candidates {
		summary, err := c.CheckPairs(t.Context())
		t.Log(summary)
		if err != nil {
			t.Error(err)
		}
	}
}

// inProcess returns a Candidate.Start for an application that asks the enforcer itself.
func inProcess(t *testing.T, ask func(*testing.T, *enforcertest.Enforcer, http.Handler) frontends.Sender) func(string, http.Handler) (*frontends.Subject, error) {
	return func(policies string, app http.Handler) (*frontends.Subject, error) {
		e := enforcertest.Start(t, enforcer.Options{Node: "pairs", Policies: enforcertest.PolicyFile(t, policies)})
		return &frontends.Subject{
			Send:     ask(t, e, app),
			Warnings: frontends.WarningsAt(e.Addresses().Admin),
			Stop:     e.BeginStop, // the test's cleanup waits for the end
		}, nil
	}
}

// askOverHTTP sends all that it knows to /v1/reserve, and settles with the response.
func askOverHTTP(_ *testing.T, e *enforcertest.Enforcer, app http.Handler) frontends.Sender {
	return func(r *http.Request) (int, error) {
		reservation, err := reservationOf(r)
		if err != nil {
			return 0, err
		}
		status, hold := post(e.Addresses().HTTP, "/v1/reserve/"+frontends.PairsDomain, reservation)
		if status != http.StatusOK {
			return status, nil
		}
		response := httptest.NewRecorder()
		app.ServeHTTP(response, r)
		settlement := object{"response": object{"status": response.Code, "headers": firstValues(response.Header())}}
		status, _ = post(e.Addresses().HTTP, "/v1/settle/"+hold, settlement)
		return status, nil
	}
}

// reservationOf returns the body of a call of /v1/reserve.
func reservationOf(r *http.Request) (object, error) {
	var body object
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		return nil, err
	}
	claims, err := base64.RawURLEncoding.DecodeString(strings.Split(r.Header.Get("Authorization"), ".")[1])
	if err != nil {
		return nil, err
	}
	var entries []object
	for key, value := range descriptorOf(r) {
		entries = append(entries, object{"key": key, "value": value})
	}
	at := slices.IndexFunc(frontends.Rules, func(rule frontends.Rule) bool { return rule.Path == r.URL.Path })
	return object{
		"path":        r.URL.Path,
		"headers":     firstValues(r.Header),
		"source":      object{"address": addressOf(r), "principal": frontends.ServiceOf(r).Principal},
		"route":       object{"namespace": "shop", "name": frontends.Rules[at].Route, "rule": frontends.Rules[at].Name},
		"jwt":         json.RawMessage(claims),
		"json":        body,
		"descriptors": []object{{"entries": entries}},
		"cost":        1,
		"wait":        "60s",
	}, nil
}

// askWithClient sends all that a client.Request can have to Reserve, and settles with the response.
func askWithClient(t *testing.T, e *enforcertest.Enforcer, app http.Handler) frontends.Sender {
	c, err := client.New(client.Options{Target: e.Addresses().RLS, Timeout: wait.Patience, MaxWait: time.Minute, Fallback: client.Deny})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if err := c.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return func(r *http.Request) (int, error) {
		request := client.Request{
			Domain: frontends.PairsDomain, Descriptor: descriptorOf(r), Path: r.URL.Path, Headers: firstValues(r.Header), Source: addressOf(r),
		}
		hold, err := c.Reserve(r.Context(), request, 1)
		if denied, ok := errors.AsType[*client.DeniedError](err); ok && !denied.Unavailable {
			return http.StatusTooManyRequests, nil
		}
		if err != nil {
			return 0, err
		}
		response := httptest.NewRecorder()
		app.ServeHTTP(response, r)
		settlement := client.Settlement{Response: &client.Response{Status: response.Code, Headers: response.Header()}}
		return response.Code, hold.SettleItemized(r.Context(), settlement)
	}
}

func descriptorOf(r *http.Request) client.Descriptor {
	return client.Descriptor{"api_key": r.Header.Get("X-Api-Key"), "path": r.URL.Path}
}

func addressOf(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr) // the probe has written it
	return host
}

func firstValues(h http.Header) map[string]string {
	values := map[string]string{}
	for name := range h {
		values[strings.ToLower(name)] = h.Get(name)
	}
	return values
}
