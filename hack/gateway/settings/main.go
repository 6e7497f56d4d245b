// Command settings draws Gateways, routes and policies from seeds, and judges them from outside: by the answers of
// Envoy, and by the status of the policies. hack/gateway/settings.sh starts the programs that it needs.
//
// A case passes if its traffic is limited as the author of the policy expects, or if the policy's status names the
// cause. It fails if the traffic is wrong and the status is silent, or if the policy has a warning without a cause.
//
// The files draw_*.go turn a seed into a plan, and the files judge_*.go run that plan.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

// defaultNames is the scheme in which Envoy Gateway names a listener of Envoy after the first listener of its port.
const defaultNames = "default"

// bed is what settings.sh has started.
type bed struct {
	folder      string // has the kubeconfig, the certificate, the programs and the tally
	names       string
	manager     int
	backend     string
	plainEnvoy  string
	mergedEnvoy string
}

func main() {
	var b bed
	flag.StringVar(&b.folder, "folder", "bin/gateway", "`path` of the files of hack/gateway/run.sh")
	flag.StringVar(&b.names, "names", defaultNames, "`scheme` by which Envoy Gateway names listeners")
	flag.IntVar(&b.manager, "manager", 0, "process `ID` of the manager")
	flag.StringVar(&b.backend, "backend", "", "`address` at which the application listens")
	flag.StringVar(&b.plainEnvoy, "plain", "", "`address` of the Envoy of the Gateway edge")
	flag.StringVar(&b.mergedEnvoy, "merged", "", "`address` of the Envoy of the merged class")
	report := flag.Bool("report", false, "print the tally, and fail if a case has failed")
	flag.Usage = usage
	flag.Parse()

	var err error
	switch {
	case *report:
		err = printTally(b.tallyPath())
	case flag.NArg() > 0 && b.manager > 0:
		err = runSeeds(context.Background(), b, flag.Args())
	default:
		usage()
		os.Exit(2)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func usage() {
	fmt.Println("Judges the seeds in its arguments. Run it with:\n  make gateway SCENARIO=settings SEEDS=50 FIRST_SEED=1")
	flag.PrintDefaults()
}

func (b bed) tallyPath() string { return filepath.Join(b.folder, "tally.json") }

// runSeeds adds the verdicts to the tally. A failed case is not an error, so that the later seeds still run.
func runSeeds(ctx context.Context, b bed, seeds []string) error {
	api, err := connect(filepath.Join(b.folder, "kubeconfig"))
	if err != nil {
		return err
	}
	if err := startBackend(b.backend); err != nil {
		return err
	}
	counts, err := loadTally(b.tallyPath())
	if err != nil {
		return err
	}
	for _, text := range seeds {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return err
		}
		began := time.Now()
		j := &judge{bed: b, api: api, tally: counts, plan: drawPlan(seed)}
		if err := j.run(ctx); err != nil {
			return fmt.Errorf("seed %d: %w", seed, err)
		}
		fmt.Printf("seed %d: %d passed, %d failed in %.1f s (%s names; %s)\n",
			seed, j.passed, j.failed, time.Since(began).Seconds(), b.names, j.plan.summary())
	}
	return counts.save(b.tallyPath())
}
