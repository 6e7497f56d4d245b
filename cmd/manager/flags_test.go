package main

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/internal/process/logging"
)

func TestParse(t *testing.T) {
	tests := map[string]struct {
		args    []string
		want    flags
		wantErr string
	}{
		"defaults": {
			want: flags{namespace: "sluice-system", enforcerImage: "ghcr.io/sluice-dev/enforcer:latest", metricsListen: ":9090", healthListen: ":8081"},
		},
		"a patch has removed the variable with the namespace": {
			args: []string{"--namespace=$(MANAGER_NAMESPACE)"},
			want: flags{namespace: "sluice-system", enforcerImage: "ghcr.io/sluice-dev/enforcer:latest", metricsListen: ":9090", healthListen: ":8081"},
		},
		"every flag": {
			args: []string{
				"--namespace", "limits", "--enforcer-image", "mine:1", "--default-pool", "--enforcers", "a:1,b:2", "--enforcers", "c:3", "--kubeconfig", "/k", "--leader-elect",
				"--metrics-listen", "0", "--health-listen", "127.0.0.1:1", "--log-level", "debug", "--log-format", "json", "--version", "--profiling",
				"--enforcer-pull-policy", "Never", "--default-pool-spec", `{"maxKeys":20000000}`,
			},
			want: flags{
				namespace: "limits", enforcerImage: "mine:1", defaultPool: true, enforcers: []string{"a:1", "b:2", "c:3"}, kubeconfig: "/k", leaderElect: true,
				metricsListen: "0", healthListen: "127.0.0.1:1", log: logging.Options{Level: slog.LevelDebug, JSON: true}, version: true, profiling: true,
				pullPolicy: "Never", defaultSpec: map[string]any{"maxKeys": int64(20_000_000)},
			},
		},
		"an argument without --":  {args: []string{"start"}, wantErr: `unexpected argument "start"`},
		"an empty namespace":      {args: []string{"--namespace="}, wantErr: "write the namespace"},
		"an empty image":          {args: []string{"--enforcer-image="}, wantErr: "write an image"},
		"an unknown pull policy":  {args: []string{"--enforcer-pull-policy=always"}, wantErr: "write Always, IfNotPresent or Never"},
		"a spec that is a number": {args: []string{"--default-pool", "--default-pool-spec=5"}, wantErr: "write an object"},
		"a spec without a pool":   {args: []string{"--default-pool-spec={replicas: 5}"}, wantErr: "needs --default-pool"},
		"an unknown flag":         {args: []string{"--pools"}, wantErr: "unknown flag: --pools"},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			got, err := parse(tc.args, io.Discard)
			if tc.wantErr != "" {
				if err == nil || !strings.Contains(err.Error(), tc.wantErr) {
					t.Fatalf("error %v, want one with %q", err, tc.wantErr)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tc.want, *got, cmp.AllowUnexported(flags{})); diff != "" {
				t.Errorf("flags (-want +got):\n%s", diff)
			}
		})
	}
}

func TestHelpHasAnExample(t *testing.T) {
	var out strings.Builder
	if _, err := parse([]string{"--help"}, &out); !errors.Is(err, pflag.ErrHelp) {
		t.Fatalf("error %v, want ErrHelp", err)
	}
	for _, want := range []string{"manager --namespace sluice-system --default-pool --leader-elect", "--enforcers", "--health-listen"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("help does not mention %q", want)
		}
	}
	for line := range strings.Lines(out.String()) {
		if len(line) > 121 {
			t.Errorf("a line of %d characters: %s", len(line), line)
		}
	}
}
