package main

/*
#include <stdlib.h>
#include "abi.h"

// Go cannot call weak symbols directly.
static void log_text(int level, text message) { if (envoy_dynamic_module_callback_log) envoy_dynamic_module_callback_log(level, message); }
static bool log_enabled(int level) { return !envoy_dynamic_module_callback_log_enabled || envoy_dynamic_module_callback_log_enabled(level); }
static bool validating(void) { return envoy_dynamic_module_callback_is_validation_mode && envoy_dynamic_module_callback_is_validation_mode(); }
static int workers(void) { return envoy_dynamic_module_callback_get_concurrency ? envoy_dynamic_module_callback_get_concurrency() : 0; }
static void *scheduler(void *filter) { return envoy_dynamic_module_callback_http_filter_scheduler_new(filter); }
static void commit(void *scheduler, uint64_t event) { envoy_dynamic_module_callback_http_filter_scheduler_commit(scheduler, event); }
static void drop(void *scheduler) { envoy_dynamic_module_callback_http_filter_scheduler_delete(scheduler); }
// A value without memory removes the header.
static void set_request_header(void *filter, text name, text value) {
	envoy_dynamic_module_callback_http_set_header(filter, request_headers, name, value);
}
static text attribute(void *filter, int id) {
	text value = {NULL, 0};
	envoy_dynamic_module_callback_http_filter_get_attribute_string(filter, id, &value);
	return value;
}
static bool filter_state(void *filter, text key, text *value) { return envoy_dynamic_module_callback_http_get_filter_state_bytes(filter, key, value); }
*/
import "C"

import (
	"log/slog"
	"net/http"
	"os"
	"runtime"
	"runtime/cgo"
	"strings"
	"sync"
	"unsafe"

	"github.com/sluice-dev/sluice/enforcer/internal/node"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
)

var (
	host  = newProcess()
	calls = sync.Pool{New: func() any { return new(call) }}
)

// newProcess returns the process of this Envoy, whose log is Envoy's.
func newProcess() *process {
	p := &process{log: logTo(&sink{
		enabled: func(l slog.Level) bool { return bool(C.log_enabled(levelOf(l))) },
		write:   func(l slog.Level, text string) { C.log_text(levelOf(l), viewOf(text)) },
	})}
	panics.OnPanic(p.fail)
	return p
}

// levelOf returns the level of Envoy: 1 is debug, and 4 is error.
func levelOf(l slog.Level) C.int { return C.int(min(max(l/4+2, 1), 4)) }

// viewOf returns a text for a call of Envoy, which copies it.
func viewOf(s string) C.text {
	return C.text{at: (*C.char)(unsafe.Pointer(unsafe.StringData(s))), length: C.size_t(len(s))}
}

// stringOf returns a text of Envoy without a copy. It is valid only during the call from Envoy.
func stringOf(t C.text) string {
	return unsafe.String((*byte)(unsafe.Pointer(t.at)), int(t.length))
}

//export sluiceConfigure
func sluiceConfigure(json C.text) C.uintptr_t {
	s, err := parseSettings([]byte(stringOf(json)))
	if err == nil && !C.validating() { // envoy --mode validate must not join the pool
		leaveProcessors(int(C.workers()))
		err = host.add(s)
	}
	return handleOf(s, err)
}

//export sluiceConfigureRoute
func sluiceConfigureRoute(json C.text) C.uintptr_t {
	return handleOf(parseRoute([]byte(stringOf(json))))
}

// handleOf returns 0 after an error, so that Envoy rejects the configuration.
func handleOf[T any](settings *T, err error) C.uintptr_t {
	if err != nil {
		host.log.Error("this configuration is not valid: " + err.Error())
		return 0
	}
	return C.uintptr_t(cgo.NewHandle(settings))
}

// leaveProcessors lets the enforcer run while all threads of Envoy are busy in Go.
func leaveProcessors(workers int) {
	if _, set := os.LookupEnv("GOMAXPROCS"); !set {
		runtime.GOMAXPROCS(max(runtime.GOMAXPROCS(0), workers+1))
	}
}

//export sluiceRemove
func sluiceRemove(settings C.uintptr_t) {
	cgo.Handle(settings).Delete()
	host.remove()
}

//export sluiceRemoveRoute
func sluiceRemoveRoute(settings C.uintptr_t) { cgo.Handle(settings).Delete() }

//export sluiceDecide
func sluiceDecide(r *C.received, s *C.stream) (result C.int) {
	c := calls.Get().(*call)
	config := c.settings.of(cgo.Handle(r.settings))
	defer recoverTo(&result, config, s)
	p := host.current.Load()
	if p == nil || !p.Ready() {
		return finish(c, p, config, failed, s)
	}
	c.reset()
	for _, f := range unsafe.Slice(r.fields, int(r.n)) {
		c.addHeader(stringOf(f.name), stringOf(f.value))
	}
	c.describe(config, c.route.of(cgo.Handle(r.route)), stringOf(r.client))
	c.Request.Body = request.BodyFollows
	if r.end {
		c.Request.Body = request.BodyAbsent
	}
	c.addAttributes(p, envoyAttributes{r.filter})
	if redirects.any() {
		resumeRedirect(c, r)
	}
	return decideOrPause(c, p, config, r.filter, s)
}

// decideOrPause makes the decision at the headers, or the one at the body.
func decideOrPause(c *call, p *node.Inline, config *settings, filter unsafe.Pointer, s *C.stream) C.int {
	c.waiter.prepare()
	d := c.decide(p, &c.waiter)
	if d == waits {
		s.waiting = C.uintptr_t(cgo.NewHandle(&paused{call: c, by: p, config: config, scheduler: pause(c, p, filter)}))
		return C.waits
	}
	return finish(c, p, config, d, s)
}

// paused is a request that waits for another enforcer.
type paused struct {
	*call
	by        *node.Inline
	config    *settings
	scheduler unsafe.Pointer
}

// pause lets the waiter of a call resume it. Envoy then calls sluiceResume in the thread of the request.
func pause(c *call, p *node.Inline, filter unsafe.Pointer) unsafe.Pointer {
	scheduler := C.scheduler(filter)
	c.waiter.pause(p.Timeout(&c.InlineCall), func(late bool) {
		event := C.uint64_t(C.answered)
		if late {
			event = C.too_late
		}
		C.commit(scheduler, event)
	})
	return scheduler
}

// unpause ends the wait of a request.
func unpause(s *C.stream) *paused {
	h := cgo.Handle(s.waiting)
	w := h.Value().(*paused)
	h.Delete()
	s.waiting = 0
	w.waiter.end(func() { C.drop(w.scheduler) })
	return w
}

//export sluiceResume
func sluiceResume(s *C.stream, event C.uint64_t) (result C.int) {
	w := cgo.Handle(s.waiting).Value().(*paused)
	defer recoverTo(&result, w.config, s)
	d := waits
	if event != C.too_late || w.by.Timeout(&w.InlineCall) == 0 {
		d = w.decide(w.by, &w.waiter)
	}
	if d == waits {
		w.waiter.extend(w.by.Timeout(&w.InlineCall))
		return C.waits
	}
	unpause(s)
	return finish(w.call, w.by, w.config, d, s)
}

// sluiceAbandon ends a request whose client has left while it waited.
//
//export sluiceAbandon
func sluiceAbandon(s *C.stream) {
	defer panics.Recover()
	w := unpause(s)
	w.by.Cancel(&w.InlineCall)
	w.dropRedirect()
	w.release()
}

// finish writes the answer to a decided request, and releases the call.
func finish(c *call, p *node.Inline, config *settings, d decision, s *C.stream) C.int {
	defer c.release()
	if d == failed {
		c.dropRedirect()
		return undecided(config, s)
	}
	if s.held != 0 && heldOf(s).upload.Discards() {
		s.holds_request = false
		return C.discards
	}
	fields, body := c.answer(d)
	write(s, c.Status(), fields, body, p.DeniedBy(&c.InlineCall))
	s.replaces_quota = C.bool(c.replacesQuota())
	if s.held == 0 { // otherwise this is the decision at the body
		keep(s, c.hold(p))
	} else {
		s.holds_request = false
	}
	s.n_counted = C.uint32_t(c.listCounted(unsafe.Slice((*uint32)(&s.counted[0]), len(s.counted))))
	if s.held == 0 || !heldOf(s).upload.Awaited() {
		c.before = nil
	}
	return C.int(d)
}

// keep gives a stream what its request holds, which may be nil.
func keep(s *C.stream, h *held) {
	if h == nil {
		return
	}
	s.held = C.uintptr_t(cgo.NewHandle(h))
	s.reads_request = h.upload != nil
	s.reads_response = h.download != nil
	s.reads_usage = C.bool(h.readsUsage())
	s.holds_request = C.bool(h.upload != nil && h.upload.HoldsRequest())
}

// release lets another request use the call, unless a cost still has to read this one.
func (c *call) release() {
	if !c.kept {
		calls.Put(c)
	}
}

// undecided writes the answer to a request that the enforcer cannot decide. Status 0 admits it.
func undecided(config *settings, s *C.stream) C.int {
	s.status = 0
	s.n = 0
	s.holds_request = false
	if config.OnFailure == "Deny" {
		write(s, http.StatusServiceUnavailable, failureFields(), []byte(failureBody), "")
	}
	return C.failed
}

// recoverTo replaces the enforcer after a panic, and decides the request by settings.OnFailure. Defer it.
func recoverTo(result *C.int, config *settings, s *C.stream) {
	reason := recover()
	if reason == nil {
		return
	}
	if s.waiting != 0 {
		unpause(s)
	}
	host.fail(panics.ErrorOf(reason))
	*result = undecided(config, s)
}

// write copies an answer into memory of C. Envoy converts the names of fields to lower case.
func write(s *C.stream, status int, fields []quotafields.Field, body []byte, deniedBy string) {
	table := len(fields) * C.sizeof_field // it comes before the texts
	size := table + len(body) + len(deniedBy)
	for _, f := range fields {
		size += len(f.Name) + len(f.Value)
	}
	room := unsafe.Slice((*byte)(unsafe.Pointer(&s.room[0])), len(s.room))
	if size > len(room) {
		C.free(unsafe.Pointer(s.more))
		s.more = (*C.char)(C.malloc(C.size_t(size)))
		room = unsafe.Slice((*byte)(unsafe.Pointer(s.more)), size)
	}
	s.fields = (*C.field)(unsafe.Pointer(unsafe.SliceData(room)))
	room = room[table:]
	put := func(text string) C.text {
		n := copy(room, text)
		t := C.text{at: (*C.char)(unsafe.Pointer(unsafe.SliceData(room))), length: C.size_t(n)}
		room = room[n:]
		return t
	}
	s.status = C.uint32_t(status)
	s.n = C.size_t(len(fields))
	out := unsafe.Slice(s.fields, len(fields))
	for i, f := range fields {
		out[i] = C.field{name: put(f.Name), value: put(f.Value)}
	}
	s.body, s.denied_by = put(unsafe.String(unsafe.SliceData(body), len(body))), put(deniedBy)
}

// takeHeld removes what a request holds from its stream. It returns nil if there is nothing.
func takeHeld(s *C.stream) *held {
	if s.held == 0 {
		return nil
	}
	handle := cgo.Handle(s.held)
	defer handle.Delete()
	s.held = 0
	return handle.Value().(*held)
}

// sluiceEnd ends a request that holds something. It reports whether the response lacked its cost.
//
//export sluiceEnd
func sluiceEnd(filter unsafe.Pointer, s *C.stream) C.bool {
	defer panics.Recover()
	if filter == nil {
		return C.bool(takeHeld(s).end(nil))
	}
	return C.bool(takeHeld(s).end(envoyResponse{filter, s}))
}

// sluiceRedirect ends a stream that Envoy replaces by another one, for an internal redirect.
//
//export sluiceRedirect
func sluiceRedirect(filter unsafe.Pointer, s *C.stream) {
	defer panics.Recover()
	r := &redirected{held: takeHeld(s), replacesQuota: bool(s.replaces_quota)}
	for _, id := range s.counted[:s.n_counted] {
		r.counted = append(r.counted, uint32(id))
	}
	for _, f := range unsafe.Slice(s.fields, s.n) {
		r.fields = append(r.fields, quotafields.Field{Name: strings.Clone(stringOf(f.name)), Value: strings.Clone(stringOf(f.value))})
	}
	C.set_request_header(filter, viewOf(redirectHeader(cgo.Handle(s.config.settings))), viewOf(redirects.park(r)))
}

// resumeRedirect connects a call with the stream that Envoy has redirected to it, if there is one.
func resumeRedirect(c *call, r *C.received) {
	name := redirectHeader(cgo.Handle(r.settings))
	if token := c.headers.Get(name); token != "" {
		C.set_request_header(r.filter, viewOf(name), C.text{})
		c.follow(redirects.claim(token))
	}
}

// envoyAttributes are those of a request that Envoy has received.
type envoyAttributes struct{ filter unsafe.Pointer }

func (a envoyAttributes) routeName() string { return stringOf(C.attribute(a.filter, C.route_name)) }

func (a envoyAttributes) filterState(key string) (string, bool) {
	var value C.text
	found := C.filter_state(a.filter, viewOf(key), &value)
	return stringOf(value), bool(found)
}

// sluiceYield begins a new time slice, see renew_time_slice in hooks.c.
//
//export sluiceYield
func sluiceYield() { runtime.Gosched() }
