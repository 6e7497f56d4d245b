package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/client/outbox"
)

// smallBurst stands for a pool whose limit admits one token at a time.
type smallBurst struct{ client.Enforcer }

func (smallBurst) Check(_ context.Context, r *limitsv1.Request) (*limitsv1.Decision, error) {
	return &limitsv1.Decision{Admitted: r.GetCost() <= 1}, nil
}

// Orders wait in an outbox until the limit of the service admits them.
func Example() {
	dir, err := os.MkdirTemp("", "outbox")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	limits, err := client.New(client.Options{Enforcer: smallBurst{}})
	if err != nil {
		log.Fatal(err)
	}
	defer limits.Close()
	request := client.Request{Domain: "orders"}
	posted := make(chan []byte)
	post := func(_ context.Context, orders []outbox.Item) error {
		for _, order := range orders {
			posted <- order.Data
		}
		return nil
	}
	ctx, stop := context.WithCancel(context.Background())

	box, err := outbox.Open(outbox.Options{
		Dir:  dir,
		Wait: func(ctx context.Context, n int) error { return limits.WaitN(ctx, request, int64(n)) },
		Send: post,
	})
	if err != nil {
		log.Fatal(err)
	}
	stopped := make(chan error)
	go func() { stopped <- box.Run(ctx) }()

	if _, err := box.Put([]byte("two books")); err != nil {
		log.Fatal(err) // the order was not accepted
	}

	fmt.Printf("%s\n", <-posted)
	stop()
	if err := errors.Join(<-stopped, box.Close()); err != nil {
		log.Fatal(err)
	}
	// Output: two books
}

// The service refuses one order of a batch. The order becomes a dead letter, and is sent again later.
func ExampleItemErrors() {
	ctx, stop := context.WithCancel(context.Background())
	errUnknownProduct := errors.New("unknown product")
	place := func(_ context.Context, order []byte) error {
		switch string(order) {
		case "a unicorn":
			return errUnknownProduct
		case "a lamp":
			stop()
		}
		return nil
	}

	send := func(ctx context.Context, orders []outbox.Item) error {
		failed := outbox.ItemErrors{}
		for _, order := range orders {
			err := place(ctx, order.Data)
			if errors.Is(err, errUnknownProduct) {
				err = outbox.Permanent(err)
			}
			failed[order.ID] = err // nil means that the order has arrived
		}
		return failed
	}

	box, err := outbox.Open(outbox.Options{Send: send, Batch: 2, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		log.Fatal(err)
	}
	for _, order := range []string{"two books", "a unicorn", "a lamp"} {
		if _, err := box.Put([]byte(order)); err != nil {
			log.Fatal(err)
		}
	}
	if err := box.Run(ctx); err != nil {
		log.Fatal(err)
	}

	for letter, err := range box.DeadLetters() {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s: %s\n", letter.Data, letter.Reason)
		if err := box.Requeue(letter.ID); err != nil { // or box.Discard(letter.ID)
			log.Fatal(err)
		}
	}

	fmt.Println(box.Len(), "waiting,", box.DeadLen(), "dead")
	// Output:
	// a unicorn: unknown product
	// 1 waiting, 0 dead
}
