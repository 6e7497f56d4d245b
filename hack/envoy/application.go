package main

import (
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

// application answers behind the Envoys.
type application struct {
	address  string
	server   http.Server
	inFlight atomic.Int32
	highest  atomic.Int32 // requests in flight
}

// costOfChat is the cost in the field X-Cost of a response.
const costOfChat = "300"

func startApplication() (*application, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	a := &application{address: listener.Addr().String()}
	a.server = http.Server{Handler: http.HandlerFunc(a.serve), ReadHeaderTimeout: time.Minute, Protocols: new(http.Protocols)}
	a.server.Protocols.SetHTTP1(true)
	a.server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = a.server.Serve(listener) }() // until close
	return a, nil
}

func (a *application) close() { _ = a.server.Close() }

func (a *application) serve(w http.ResponseWriter, r *http.Request) {
	for name, values := range r.URL.Query() { // the client chooses fields of the response
		w.Header()[name] = values
	}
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
