package client_test

import (
	"context"
	"errors"
	"expvar"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
)

// exampleTarget starts a pool for all examples, and returns its address.
var exampleTarget = sync.OnceValue(func() string {
	const anyPort = "127.0.0.1:0"
	node, err := enforcer.New(context.Background(), enforcer.Options{
		Policies: "testdata/policies.yaml", RLSListen: anyPort, GossipListen: anyPort, HTTPListen: enforcer.Off, AdminListen: enforcer.Off,
	})
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(node.Run(context.Background())) }()
	return node.Addresses().RLS
})

// exampleClient returns a client of that pool. Its timeout suits a busy machine.
func exampleClient() *client.Client {
	limits, err := client.New(client.Options{Target: exampleTarget(), Timeout: time.Minute})
	if err == nil {
		err = limits.Ready(context.Background())
	}
	if err != nil {
		log.Fatal(err)
	}
	return limits
}

// A program connects at its start, and finds a wrong configuration early.
func ExampleNew() {
	target := exampleTarget()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	limits, err := client.New(client.Options{Target: target})
	if err != nil {
		log.Fatal(err)
	}
	defer limits.Close()
	if err := limits.Ready(ctx); err != nil { // give ctx a timeout
		log.Print("starting without rate limits: ", err)
	}

	fmt.Println(ctx.Err())
	// Output: <nil>
}

// A program asks the pool before it does some work.
func ExampleClient_Allow() {
	limits := exampleClient()
	defer limits.Close()

	request := client.Request{Domain: "reports", Descriptor: client.Descriptor{"customer": "alice"}}
	for range 3 {
		decision, err := limits.Allow(context.Background(), request)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(decision.Admitted, decision.Remaining)
	}
	// Output:
	// true 1
	// true 0
	// false 0
}

// A server limits all requests in one line.
func ExampleClient_Handler() {
	limits := exampleClient()
	defer limits.Close()
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "welcome") })

	server := &http.Server{Addr: ":8080", Handler: limits.Handler("storefront", mux)}

	for range 3 {
		w := httptest.NewRecorder()
		server.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
		fmt.Println(w.Code)
	}
	// Output:
	// 200
	// 200
	// 429
}

// A server whose requests may wait their turn needs other windows for HTTP/2.
func ExampleHTTP2Config() {
	limits := exampleClient()
	defer limits.Close()
	mux := http.NewServeMux()

	server := &http.Server{Addr: ":8443", Handler: limits.Handler("storefront", mux), HTTP2: client.HTTP2Config()}

	fmt.Println(server.HTTP2.MaxConcurrentStreams, "streams")
	// Output: 100 streams
}

// A request to a language model reserves an estimate, and settles the real cost.
func ExampleClient_Reserve() {
	limits := exampleClient()
	defer limits.Close()
	request := client.Request{Domain: "models", Descriptor: client.Descriptor{"customer": "alice"}}
	askModel := func(context.Context) (used int64, err error) { return 9000, nil }

	complete := func(ctx context.Context) error {
		hold, err := limits.Reserve(ctx, request, 2000)
		if err != nil {
			return err // a *client.DeniedError if the estimate does not fit
		}
		defer hold.Release() // charges the estimate, unless Settle comes first
		used, err := askModel(ctx)
		if err != nil {
			return err
		}
		return hold.Settle(ctx, used)
	}

	fmt.Println(complete(context.Background()))
	if denied, ok := errors.AsType[*client.DeniedError](complete(context.Background())); ok {
		fmt.Println(denied.Limit, "has", denied.Remaining, "tokens left")
	}
	// Output:
	// <nil>
	// models/tokens has 1000 tokens left
}

// away stands for a pool that does not answer.
type away struct{ client.Enforcer }

func (away) Check(context.Context, *limitsv1.Request) (*limitsv1.Decision, error) {
	return nil, errors.New("connection refused")
}

// A program counts the requests that no enforcer has decided.
func ExampleClient_OnFallback() {
	limits, err := client.New(client.Options{Enforcer: away{}, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	defer limits.Close()

	fallbacks := expvar.NewMap("rate_limit_fallbacks")
	limits.OnFallback(func(domain string, _ client.Decision) { fallbacks.Add(domain, 1) })

	decision, err := limits.Allow(context.Background(), client.Request{Domain: "reports"})
	fmt.Println(decision.Admitted, decision.Cause, err, fallbacks)
	// Output: true connection refused <nil> {"reports": 1}
}

// A caller of a throttled service repeats its request, and gets its answer.
func ExampleRetrier_Transport() {
	denials := 2
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if denials > 0 {
			denials--
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer service.Close()

	retrier := client.NewRetrier(client.RetryOptions{Backoff: time.Millisecond})
	web := &http.Client{Transport: retrier.Transport(nil), Timeout: time.Minute}
	resp, err := web.Get(service.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status)
	// Output: 200 OK
}

// An enforcer runs inside a program, and decides without the network. With Options.Peers it shares
// its counts with others.
func ExampleClient_embedded() {
	ctx, stop := context.WithCancel(context.Background())
	options := enforcer.Options{Policies: "testdata/policies.yaml", GossipListen: "127.0.0.1:0"}

	options.RLSListen = enforcer.Off
	options.HTTPListen = enforcer.Off
	options.AdminListen = enforcer.Off
	node, err := enforcer.New(ctx, options)
	if err != nil {
		log.Fatal(err)
	}
	stopped := make(chan error)
	go func() { stopped <- node.Run(ctx) }()
	limits, err := client.New(client.Options{Enforcer: node})

	if err == nil {
		err = limits.Ready(ctx)
	}
	if err != nil {
		log.Fatal(err)
	}
	alice := client.Request{Domain: "reports", Descriptor: client.Descriptor{"customer": "alice"}}
	for range 3 {
		decision, err := limits.Allow(ctx, alice)
		fmt.Println(decision.Admitted, err)
	}
	stop()
	if err := <-stopped; err != nil {
		log.Fatal(err)
	}
	// Output:
	// true <nil>
	// true <nil>
	// false <nil>
}
