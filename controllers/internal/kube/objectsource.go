package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metainternalversion "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
)

// objectSource lists and watches a resource that every team can write, in all namespaces. It passes the objects to a
// decoder one by one. The source of client-go decodes a list as a whole, so one bad object fails it, and large ones
// exhaust the memory.
type objectSource struct {
	client   rest.Interface
	resource string
	decoder  objectDecoder
}

// objectDecoder turns the JSON of an object into the form that the cache keeps.
type objectDecoder interface {
	// decode gets the type Added for the objects of a list. A Bookmark must keep its annotations.
	decode(change watch.EventType, text []byte) (runtime.Object, error)

	// restart says that all objects follow again. Objects that were deleted meanwhile get no event.
	restart()
}

func (s objectSource) listWatch() *toolscache.ListWatch {
	return &toolscache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}
}

func (s objectSource) open(ctx context.Context, o metav1.ListOptions) (io.ReadCloser, error) {
	return s.client.Get().Resource(s.resource).SetHeader("Accept", runtime.ContentTypeJSON).
		SpecificallyVersionedParams(&o, metav1.ParameterCodec, metav1.SchemeGroupVersion).Stream(ctx)
}

func (s objectSource) list(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	body, err := s.open(ctx, o)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	if o.Continue == "" {
		s.decoder.restart()
	}
	return readList(body, s.decoder)
}

// readList decodes a list. It holds the JSON of only one object at a time.
func readList(body io.Reader, decoder objectDecoder) (*metainternalversion.List, error) {
	in := json.NewDecoder(body)
	list := &metainternalversion.List{}
	if _, err := in.Token(); err != nil {
		return nil, err
	}
	for in.More() {
		field, err := in.Token()
		switch {
		case err != nil:
		case field == "items":
			list.Items, err = readItems(in, decoder)
		case field == "metadata":
			err = in.Decode(&list.ListMeta)
		default:
			err = in.Decode(new(json.RawMessage))
		}
		if err != nil {
			return nil, err
		}
	}
	_, err := in.Token() // fails if the list is cut off
	return list, err
}

func readItems(in *json.Decoder, decoder objectDecoder) (items []runtime.Object, err error) {
	if start, err := in.Token(); err != nil || start == nil {
		return nil, err
	}
	for in.More() {
		var text json.RawMessage
		if err := in.Decode(&text); err != nil {
			return nil, err
		}
		item, err := decoder.decode(watch.Added, text)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	_, err = in.Token()
	return items, err
}

func (s objectSource) watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	o.Watch = true
	o.AllowWatchBookmarks = true
	body, err := s.open(ctx, o)
	if err != nil {
		return nil, err
	}
	if ptr.Deref(o.SendInitialEvents, false) {
		s.decoder.restart()
	}
	reporter := apierrors.NewClientErrorReporter(http.StatusInternalServerError, http.MethodGet, "ClientWatchDecoding")
	return watch.NewStreamWatcher(&eventStream{body, json.NewDecoder(body), s.decoder}, reporter), nil
}

// eventStream implements watch.Decoder for the body of a watch.
type eventStream struct {
	body    io.Closer
	in      *json.Decoder
	decoder objectDecoder
}

// Decode implements watch.Decoder.
func (e *eventStream) Decode() (watch.EventType, runtime.Object, error) {
	var event struct {
		Type   watch.EventType `json:"type"`
		Object json.RawMessage `json:"object"`
	}
	if err := e.in.Decode(&event); err != nil {
		return "", nil, err
	}
	if event.Type == watch.Error {
		status := &metav1.Status{}
		return event.Type, status, utiljson.Unmarshal(event.Object, status)
	}
	o, err := e.decoder.decode(event.Type, event.Object)
	if err != nil {
		return "", nil, fmt.Errorf("event %s: %w", event.Type, err)
	}
	return event.Type, o, nil
}

// Close implements watch.Decoder.
func (e *eventStream) Close() { _ = e.body.Close() }
