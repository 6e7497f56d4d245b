package main

import (
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/test/frontends"
)

// application answers behind the Envoys.
type application struct {
	address  string
	close    func()
	inFlight atomic.Int32
	highest  atomic.Int32 // requests in flight
}

// costOfChat is the cost in the field X-Cost of a response.
const costOfChat = "300"

func startApplication() (a *application, err error) {
	a = &application{}
	a.address, a.close, err = frontends.Serve(http.HandlerFunc(a.serve))
	return a, err
}

func (a *application) serve(w http.ResponseWriter, r *http.Request) {
	// the client chooses fields of the response
	maps.Copy(w.Header(), r.URL.Query())
	if strings.HasPrefix(r.URL.Path, "/own/") {
		serveModel(w, r)
		return
	}
	switch r.URL.Path {
	case "/slow", "/queued":
		now := a.inFlight.Add(1)
		for highest := a.highest.Load(); now > highest && !a.highest.CompareAndSwap(highest, now); highest = a.highest.Load() {
		}
		time.Sleep(100 * time.Millisecond)
		a.inFlight.Add(-1)
	case "/endless":
		_ = http.NewResponseController(w).Flush() // the client notices a broken connection
		<-r.Context().Done()
		return
	case "/chat":
		w.Header().Set("X-Cost", costOfChat)
	case "/ends/trailer":
		w.Header().Set("Trailer", "X-Cost")
		defer w.Header().Set("X-Cost", costOfChat)
	case "/ends/long":
		time.Sleep(2 * time.Second) // twice the timeout of its cost
	case "/ends/abort":
		panic(http.ErrAbortHandler)
	case "/ends/redirect":
		http.Redirect(w, r, "http://"+r.Host+"/ends/header?X-Cost="+costOfChat, http.StatusFound)
		return
	}
	w.WriteHeader(http.StatusOK)
}
