package kube

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/go-logr/logr"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/tools/record/util"
	"k8s.io/client-go/tools/reference"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// recorderName is the reporting controller of events.
	recorderName = "sluice-manager"

	// eventTimeout is the longest time that writing one event may take.
	eventTimeout = 10 * time.Second
)

// eventWriter writes each event at once and keeps nothing of it. It is safe for concurrent use.
//
// The recorder of client-go would keep each event for six minutes to count repeated ones. That
// takes a kilobyte for each new policy, and finds none here: each event follows a write of the
// status, and the recorder treats another resource version as another object.
type eventWriter struct {
	client client.Client
	log    logr.Logger
}

// Eventf implements events.EventRecorder. It ignores the related object. It returns after the
// write, and logs a failure.
func (w *eventWriter) Eventf(regarding, _ runtime.Object, kind, reason, action, note string, args ...any) {
	if err := w.write(regarding, kind, reason, action, fmt.Sprintf(note, args...)); err != nil {
		w.log.Error(err, "Cannot write an event", "reason", reason)
	}
}

func (w *eventWriter) write(regarding runtime.Object, kind, reason, action, note string) error {
	about, err := reference.GetReference(w.client.Scheme(), regarding)
	if err != nil {
		return err
	}
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), eventTimeout)
	defer cancel()
	now := metav1.NowMicro()
	return w.client.Create(ctx, &eventsv1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: about.Namespace, Name: util.GenerateEventName(about.Name, now.UnixNano())},
		EventTime:  now, ReportingController: recorderName, ReportingInstance: recorderName + "-" + host,
		Type: kind, Reason: reason, Action: action, Regarding: *about, Note: note,
	})
}

// NewEventWriter returns a recorder that writes with the client of a manager.
func NewEventWriter(mgr ctrl.Manager) events.EventRecorder {
	return &eventWriter{client: mgr.GetClient(), log: mgr.GetLogger().WithName("events")}
}
