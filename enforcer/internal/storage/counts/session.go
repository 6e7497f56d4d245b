package counts

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/postgres"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// timeouts bound how long a Store waits for its database. Larger: a frozen database delays the start and the stop of an
// enforcer for longer. Smaller: a slow one counts as unreachable.
type timeouts struct {
	start     time.Duration // for the first connection
	reconnect time.Duration // for a later one; the attempt goes on in the background
	answer    time.Duration // for an answer, or for its next row
}

var defaultTimeouts = timeouts{start: 4 * time.Second, reconnect: time.Second, answer: 3 * time.Second}

// timePerByte is added to the timeout of a write, so that a link with 1 MB/s is enough.
const timePerByte = time.Microsecond

var errNoAnswer = errors.New("the database does not answer")

// session is the connection of a Store. It is not safe for concurrent use.
type session struct {
	source   postgres.Source
	timeouts timeouts

	conn    *pgx.Conn   // nil: not connected
	dialing *dial       // nil: no attempt is under way
	failure error       // of the last attempt
	timer   *time.Timer // of the running batch
}

// dial is an attempt to connect. Conn and err are set when done is closed.
type dial struct {
	waitUntil time.Time
	cancel    context.CancelFunc
	done      chan struct{}
	conn      *pgx.Conn
	err       error
}

// connect sets conn, or returns an error. All calls together wait at most for patience for one attempt.
func (s *session) connect(ctx context.Context, patience time.Duration) error {
	if s.conn != nil {
		return nil
	}
	if s.dialing == nil {
		s.dialing = s.startDial(ctx, patience)
	}
	d := s.dialing
	select {
	case <-d.done:
	case <-ctx.Done():
	case <-time.After(time.Until(d.waitUntil)):
	}
	select {
	case <-d.done:
		s.conn = d.conn
		s.dialing = nil
		s.failure = d.err
		return d.err
	default:
		return cmp.Or(s.failure, errNoAnswer)
	}
}

func (s *session) startDial(ctx context.Context, patience time.Duration) *dial {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // Connect has timeouts
	d := &dial{waitUntil: time.Now().Add(patience), cancel: cancel, done: make(chan struct{})}
	go panics.Func(func() {
		defer close(d.done)
		defer cancel()
		d.conn, d.err = s.source.Connect(ctx)
		if d.err != nil {
			d.err = describe(ctx, d.err)
		}
	})()
	return d
}

// send runs a batch of about size bytes, and closes the connection after an error.
func (s *session) send(size int, b *pgx.Batch) error {
	if s.conn == nil {
		return errNoAnswer
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	s.timer = time.AfterFunc(s.timeouts.answer+time.Duration(size)*timePerByte, panics.Func(cancel))
	defer s.timer.Stop()
	err := postgres.Send(ctx, s.conn, b)
	if err != nil {
		err = describe(ctx, err)
		s.disconnect()
	}
	return err
}

// exec is send for one statement without a result.
func (s *session) exec(sql string, args ...any) error { return s.query(sql, args, nil, nil) }

// query is send for one statement. It copies each row to the targets, and then calls f.
func (s *session) query(sql string, args, targets []any, f func()) error {
	b := &pgx.Batch{}
	b.Queue(sql, args...).Query(func(rows pgx.Rows) error {
		_, err := pgx.ForEachRow(rows, targets, func() error {
			f()
			s.timer.Reset(s.timeouts.answer)
			return nil
		})
		return err
	})
	return s.send(0, b)
}

// describe returns an error whose text is fit for a report.
func describe(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errNoAnswer
	}
	return errors.New(postgres.Describe(err))
}

// disconnect closes the connection, and ends an attempt to make one.
func (s *session) disconnect() {
	if d := s.dialing; d != nil {
		d.cancel()
		<-d.done
		s.conn = d.conn
		s.dialing = nil
	}
	if s.conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), s.timeouts.reconnect)
		defer cancel()
		_ = s.conn.Close(ctx) // it is closed in any case
		s.conn = nil
	}
}
