package plugin

import (
	"context"
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/plugin/internal/page"
	"github.com/sluice-dev/sluice/plugin/internal/suggest"
)

// DefaultHeadroom is the value of Suggest.Headroom that kubectl sluice suggest uses.
const DefaultHeadroom = suggest.DefaultHeadroom

// Suggest prints a policy whose limits leave most clients of some access logs untouched. It needs no cluster. The policy
// goes to Options.Out, and the figures behind it to Options.Err.
type Suggest struct {
	Logs Logs

	// Key and When are the expressions of each limit.
	Key, When []string

	// Untouched is the percentage of the clients that must have no denied request.
	Untouched float64

	// Headroom is the factor between the peaks of ordinary clients and the limits. With 0, the limits are the tightest
	// that Untouched allows.
	Headroom float64

	// Name is that of the policy. It may have a Domain, or a Target as in Question.Target.
	Name, Domain, Target string

	Top        int  // number of clients in each list
	MaxClients int  // number of clients to keep in memory; a log with more is an error
	HideKeys   bool // replace the keys of clients by numbers, and show no agents or paths

	HTML string // path of a page to write

	// SpareScripts counts all clients for Untouched. By default, those far above every browser count only if it is 100.
	SpareScripts bool
}

func (c Suggest) run(ctx context.Context, o *Options) error {
	options := suggest.Options{
		Key: c.Key, When: c.When, Untouched: c.Untouched, Headroom: c.Headroom, Name: c.Name, Namespace: o.Namespace, Domain: c.Domain,
		Top: c.Top, MaxClients: c.MaxClients, HideKeys: c.HideKeys, SpareScripts: c.SpareScripts,
	}
	if c.Target != "" {
		a, err := parseTarget(c.Target, o.Namespace, "", ofFlags)
		if err != nil {
			return fmt.Errorf("--target %w", err)
		}
		options.Target = &policy.Target{Kind: a.kind, Name: a.name, Rule: a.rule}
	}
	if err := c.checkHTML(); err != nil {
		return fmt.Errorf("--html: %w", err)
	}
	log, done, err := c.Logs.open(ctx, o)
	if err != nil {
		return err
	}
	result, err := suggest.Run(ctx, log, options)
	done()
	if err != nil {
		return err
	}
	if o.Output == outputJSON {
		err = o.writeJSON(result)
	} else {
		o.note(logText(&result.Log, log.Summary().Requests, result.Warnings) + suggestionText(result))
		_, err = fmt.Fprint(o.Out, result.YAML)
	}
	if err != nil || c.HTML == "" {
		return err
	}
	return o.writePage(c.HTML, page.Suggestion(result), !c.HideKeys)
}

func (c Suggest) checkHTML() error {
	switch c.HTML {
	case "":
		return nil
	case standardOutput:
		return errors.New("standard output is for the policy: write a name such as suggest.html")
	}
	return page.CheckPath(c.HTML, "suggest.html")
}
