package plugin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/plugin/internal/page"
)

// The errors of a Replay with MaxDenied. The result has been written when they are returned.
var (
	// ErrTooManyDenied means that the limits would deny more than Replay.MaxDenied.
	ErrTooManyDenied = errors.New("too many denials")

	// ErrInconclusive means that the log lacks what a limit needs, so the number of denials says nothing.
	ErrInconclusive = errors.New("--max-denied cannot be checked")
)

// The defaults of a Replay.
const (
	DefaultReplayTop     = replay.DefaultTop
	DefaultReplayClients = replay.DefaultMaxClients
)

// Replay prints what policies would deny of the requests in access logs. It needs no cluster.
type Replay struct {
	Files []string // or folders, with the policies; "-" is Options.In
	Logs  Logs

	// Tables has the rows that the policies read, as in Explain.
	Tables []string

	// Domain applies the policies of one domain to all requests. Gateway, as NAMESPACE/NAME, applies those with targets.
	// One of them is needed if the policies apply to different requests.
	Domain, Gateway string

	Skip       []string // names of limits to leave out
	Top        int      // number of clients to list for each limit
	MaxClients int      // number of clients to keep in memory
	HideKeys   bool     // replace the keys of clients by numbers

	HTML string // path of a page to write; "-" is Options.Out, and the text then goes to Options.Err

	// MaxDenied is the highest percentage of all requests that limits may deny, also in mode Shadow. Nil allows any.
	MaxDenied *float64

	// Recursive also reads the subfolders of Files.
	Recursive bool

	// FrontEnd names the front end that would send the requests, as in Explain. The default treats them like forward auth.
	FrontEnd string
}

func (c Replay) run(ctx context.Context, o *Options) error {
	front, err := frontEndOf(c.FrontEnd)
	if err != nil {
		return err
	}
	snapshot, err := c.loadPolicies(ctx, o)
	if err != nil {
		return err
	}
	for _, why := range unsupportedIn(snapshot, front) {
		o.note("Warning: " + why)
	}
	if err := c.checkHTML(o); err != nil {
		return fmt.Errorf("--html: %w", err)
	}
	if err := c.loadTables(ctx, o, snapshot); err != nil {
		return err
	}
	log, done, err := c.Logs.open(ctx, o)
	if err != nil {
		return err
	}
	result, err := replay.Run(ctx, snapshot, log, replay.Options{
		Domain: c.Domain, Gateway: c.Gateway, Skip: c.Skip, Top: c.Top, MaxClients: c.MaxClients, HideKeys: c.HideKeys, FrontEnd: front,
	})
	done()
	if err != nil {
		return err
	}
	switch {
	case o.Output == outputJSON:
		err = o.writeJSON(result)
	case c.HTML == standardOutput:
		o.note(strings.TrimSuffix(replayText(result), "\n"))
	default:
		_, err = fmt.Fprint(o.Out, replayText(result))
	}
	if err == nil && c.HTML != "" {
		hasKeys := slices.ContainsFunc(result.Limits, func(l replay.Limit) bool { return len(l.Key) > 0 && len(l.MostDenied) > 0 })
		err = o.writePage(c.HTML, page.Replay(result), !c.HideKeys && (hasKeys || len(result.Log.Samples) > 0))
	}
	if err != nil || c.MaxDenied == nil {
		return err
	}
	return checkDenied(o, result, *c.MaxDenied)
}

// loadTables fails if a policy that may apply lacks its table, because its limits would seem to deny nothing, or everything.
func (c Replay) loadTables(ctx context.Context, o *Options, snapshot *policy.Snapshot) error {
	missing, err := loadTables(ctx, o, snapshot, c.Tables)
	for _, p := range missing {
		if (c.Domain == "" || c.Domain == p.Domain) && (c.Gateway == "" || len(p.Targets) > 0) {
			return errors.New(missingTableText(p))
		}
	}
	return err
}

// loadPolicies compiles the policies of all Files together.
func (c Replay) loadPolicies(ctx context.Context, o *Options) (*policy.Snapshot, error) {
	read, err := readPolicies(ctx, o, c.Files, c.Recursive)
	if err != nil {
		return nil, err
	}
	read.noteSkipped(o)
	return read.compileNow()
}

// standardOutput is the path that stands for Options.Out.
const standardOutput = "-"

func (c Replay) checkHTML(o *Options) error {
	switch {
	case c.HTML == standardOutput && o.Output == outputJSON:
		return errors.New("- and -o json both write to standard output: name a file for the page")
	case c.HTML == standardOutput || c.HTML == "":
		return nil
	}
	return page.CheckPath(c.HTML, "replay.html")
}

// writePage writes the page of --html, and warns if it quotes the log.
func (o *Options) writePage(path string, p page.Page, quotesLog bool) (err error) {
	note := "Wrote " + path + "."
	if path == standardOutput {
		note = "Wrote the page to standard output."
		err = p.Write(o.Out)
	} else {
		err = p.WriteFile(path)
	}
	if err != nil {
		return fmt.Errorf("--html: %w", err)
	}
	if quotesLog {
		note += " It has text from the log, which may include addresses and API keys. To share it, add --hide-keys."
	}
	o.note(note)
	return nil
}

// checkDenied returns an error unless the result shows that limits deny at most a percentage of all requests.
func checkDenied(o *Options, r *replay.Result, maxPercent float64) error {
	if i := slices.IndexFunc(r.Warnings, func(w replay.Warning) bool { return w.Inconclusive }); i >= 0 {
		w := &r.Warnings[i]
		if w.Limit == "" {
			return fmt.Errorf("%w: %s", ErrInconclusive, w.Message)
		}
		return fmt.Errorf("%w: %s\nUse a log that has what the limit needs, or add --skip %s", ErrInconclusive, w.Message, w.Limit)
	}
	figures := fmt.Sprintf("%d of %d requests (%s) would be denied, and --max-denied allows %s%%",
		r.Denied, r.Requests, percentOf(r.Denied, r.Requests), strconv.FormatFloat(maxPercent, 'f', -1, 64))
	if 100*float64(r.Denied)/float64(r.Requests) > maxPercent {
		return fmt.Errorf("%w: %s", ErrTooManyDenied, figures)
	}
	o.note("Passed: " + figures + ".")
	return nil
}
