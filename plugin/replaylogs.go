package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
)

// Logs are the access logs that a command reads.
type Logs struct {
	// Paths are files, or "-" for Options.In. The default is Options.In, unless it is a terminal.
	Paths []string

	// Format is the name of the logs' format. By default it is detected.
	Format string

	// Fields say which fields of JSON or CSV hold the values of a request. Each is VALUE=FIELD, such as client=ClientIP.
	Fields []string

	// TrustedHops is the number of proxies in front of the one that wrote the logs. Above 0, the address of a client comes
	// from X-Forwarded-For.
	TrustedHops int
}

// LogFormats returns the values of Logs.Format.
func LogFormats() []string { return accesslog.Formats() }

// LogFieldValues lists the values that Logs.Fields can name.
const LogFieldValues = accesslog.FieldValues

// open returns a reader of the logs, which shows its progress on a terminal. Call done before any other output.
func (l Logs) open(ctx context.Context, o *Options) (log *accesslog.Reader, done func(), err error) {
	if len(l.Paths) == 0 {
		if o.In == nil || o.InTerminal {
			return nil, nil, errors.New("name an access log, or write - for standard input")
		}
		l.Paths = []string{"-"}
	}
	options := accesslog.Options{Context: ctx, Stdin: o.In, Format: accesslog.Format(l.Format), Fields: l.Fields, TrustedHops: l.TrustedHops}
	line := &progressLine{out: o.Err, now: time.Now}
	if o.ErrTerminal {
		options.Progress = line.report
	}
	if log, err = accesslog.Open(l.Paths, options); err != nil {
		return nil, nil, err
	}
	return log, func() { line.erase(); _ = log.Close() }, nil // the files were only read
}

// redrawInterval is the time between two versions of a progressLine. A shorter run shows none.
const redrawInterval = 200 * time.Millisecond

// progressLine shows how much of the input has been read, in one line of a terminal.
type progressLine struct {
	what    string // is read; the default is "the log"
	out     io.Writer
	now     func() time.Time
	drawnAt time.Time
	width   int // of the text on the screen
}

// report takes numbers of bytes. The total of a pipe is unknown, and not positive.
func (p *progressLine) report(read, total int64) {
	now := p.now()
	if p.drawnAt.IsZero() {
		p.drawnAt = now
	}
	if now.Sub(p.drawnAt) < redrawInterval {
		return
	}
	what := cmp.Or(p.what, "the log")
	text := fmt.Sprintf("Reading %s: %.1f MB", what, float64(read)/1e6)
	if total > 0 {
		text = fmt.Sprintf("Reading %s: %d%%", what, min(100, 100*read/total))
	}
	p.drawnAt = now
	p.width = max(p.width, len(text))
	fmt.Fprintf(p.out, "\r%-*s", p.width, text)
}

func (p *progressLine) erase() {
	if p.width > 0 {
		fmt.Fprintf(p.out, "\r%*s\r", p.width, "")
		p.width = 0
	}
}

// logText describes a log and its warnings, for the beginning of the output. It ends with an empty line.
func logText(log *replay.Log, requests int64, warnings []replay.Warning) string {
	var out strings.Builder
	fmt.Fprintf(&out, "Read %s (%s) from %s to %s UTC.\n\n", counted(int(requests), "request"), strings.Join(log.Formats, ", "),
		log.First.Format(time.DateTime), log.Last.Format(time.DateTime))
	for _, w := range warnings {
		fmt.Fprintln(&out, "Warning:", w.Message)
		if w.Kind == replay.Unreadable {
			for _, s := range log.Samples {
				fmt.Fprintln(&out, " ", s)
			}
		}
	}
	if len(warnings) > 0 {
		fmt.Fprintln(&out)
	}
	return out.String()
}
