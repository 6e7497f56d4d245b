package logging_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"k8s.io/klog/v2"

	"github.com/sluice-dev/sluice/internal/process/logging"
)

func parse(t *testing.T, args ...string) (*logging.Options, error) {
	t.Helper()
	o := &logging.Options{}
	set := pflag.NewFlagSet("program", pflag.ContinueOnError)
	o.AddFlags(set)
	return o, set.Parse(args)
}

// Every line has the same format, whichever library writes it.
func TestLog(t *testing.T) {
	for _, tc := range []struct {
		args  string
		lines int
		begin string
	}{
		{"", 4, "time="},
		{"--log-level=debug --log-format=text", 5, "time="},
		{"--log-level=warn", 2, "time="},
		{"--log-level=error --log-format=json", 1, "{"},
		{"--log-format=json", 4, "{"},
	} {
		o, err := parse(t, strings.Fields(tc.args)...)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		log := o.Start(&out)
		t.Cleanup(klog.ClearLogger)
		log.Debug("a")
		log.Info("b")
		log.Warn("c")
		klog.InfoS("d")
		klog.ErrorS(errors.New("refused"), "e")
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if len(lines) != tc.lines {
			t.Errorf("%q: %d lines, want %d:\n%s", tc.args, len(lines), tc.lines, &out)
		}
		for _, line := range lines {
			if !strings.HasPrefix(line, tc.begin) || tc.begin == "{" && !json.Valid([]byte(line)) {
				t.Errorf("%q: a line in another format: %s", tc.args, line)
			}
		}
	}
}

func TestFail(t *testing.T) {
	for _, tc := range []struct{ format, want string }{
		{"text", "enforcer: no\nway\n"},
		{"json", `"level":"ERROR","msg":"the enforcer ends","error":"no\nway"}` + "\n"},
	} {
		o, err := parse(t, "--log-format", tc.format)
		if err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		o.Fail(&out, "enforcer", errors.New("no\nway"))
		if !strings.HasSuffix(out.String(), tc.want) {
			t.Errorf("%s: %q, want %q", tc.format, &out, tc.want)
		}
	}
}

func TestWrongValues(t *testing.T) {
	for arg, want := range map[string]string{
		"--log-level=loud":  `"loud" for "--log-level" flag: write debug, info, warn or error`,
		"--log-format=yaml": `"yaml" for "--log-format" flag: write text or json`,
	} {
		if _, err := parse(t, arg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", arg, err, want)
		}
	}
}
