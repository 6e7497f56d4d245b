// Package logging sets up the log of a program, with the flags --log-level and --log-format.
package logging

import (
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/spf13/pflag"
	"k8s.io/klog/v2"
)

// Options are the values of the flags. The zero value logs text from level info on.
type Options struct {
	Level slog.Level
	JSON  bool
}

// AddFlags adds the flags to a command line.
func (o *Options) AddFlags(set *pflag.FlagSet) {
	set.Func("log-level", "lowest `level` of messages in the log: debug, info, warn or error (default: info)", func(text string) error {
		switch text {
		case "debug", "info", "warn", "error":
			return o.Level.UnmarshalText([]byte(text))
		}
		return errors.New("write debug, info, warn or error")
	})
	set.Func("log-format", "`format` of the log: text or json, with one object on each line (default: text)", func(text string) error {
		o.JSON = text == "json"
		if text != "json" && text != "text" {
			return errors.New("write text or json")
		}
		return nil
	})
}

// Start returns the log of the program. The libraries of Kubernetes use it too.
func (o *Options) Start(out io.Writer) *slog.Logger {
	log := slog.New(o.handler(out))
	klog.SetSlogLogger(log)
	return log
}

func (o *Options) handler(out io.Writer) slog.Handler {
	options := &slog.HandlerOptions{Level: o.Level}
	if o.JSON {
		return slog.NewJSONHandler(out, options)
	}
	return slog.NewTextHandler(out, options)
}

// Fail writes the error that ends the program. In the format text it is easy to read in a
// terminal, over several lines if necessary.
func (o *Options) Fail(out io.Writer, program string, err error) {
	if o.JSON {
		slog.New(o.handler(out)).Error("the "+program+" ends", "error", err)
		return
	}
	fmt.Fprintf(out, "%s: %v\n", program, err)
}
