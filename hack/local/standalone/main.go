// Command standalone runs three enforcers without Kubernetes. It is apart from command local, because compiling the clients of
// Kubernetes would delay a newcomer's first run.
package main

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/hack/local/launch"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const standaloneGuide = `
Console: http://%[1]s

Send the requests yourself, in another terminal:

  for i in $(seq 8); do for enforcer in %[2]s; do
    curl -s -o /dev/null -w "%%{http_code} from $enforcer\n" -H 'X-Api-Key: alice' http://$enforcer/v1/auth/%[3]s
  done; done

Edit %[4]s, and the enforcers load it. Kill one, and the others continue:

  kill -9 $(cat %[5]s/enforcer-2.pid)

Logs are in the same folder. Ctrl-C stops the enforcers. Next, make run adds the manager and kubectl.
`

func main() {
	var opts launch.Options
	opts.AddFlags(pflag.CommandLine)
	pflag.Parse()
	launch.Main("standalone", opts, standalone)
}

// standalone runs three enforcers with the policies of config/samples, without Kubernetes.
func standalone(s *launch.Stage) error {
	pool, err := s.LaunchEnforcers(func(string) []string { return []string{"--policies", "config/samples"} })
	if err != nil {
		return err
	}
	if err := s.AwaitPool(pool); err != nil {
		return err
	}
	if err := showDenial(s, pool); err != nil {
		return err
	}
	addresses := strings.Join(pool.Each(launch.HTTPAddress), " ")
	fmt.Printf(standaloneGuide, pool[0].Admin, addresses, launch.SampleDomain+launch.SamplePath, launch.SampleFile, s.Dir)
	s.KeepUp(launch.Programs(pool))
	return nil
}

// showDenial asks the enforcers in turn until one denies, and prints the answers.
func showDenial(s *launch.Stage, pool program.Pool) error {
	const maxRequests = 30 // the sample admits 10, but the user may have raised its limit
	client := &http.Client{Timeout: 5 * time.Second}
	defer client.CloseIdleConnections()

	fmt.Printf("\nOne client asks the enforcers in turn. Its limit is in %s.\n\n", launch.SampleFile)
	for i := range maxRequests {
		e := pool[i%len(pool)]
		code, err := launch.Ask(s.Context, e, client, launch.SampleDomain, "alice")
		if err != nil {
			return err
		}
		fmt.Printf("  %2d  %s  %d %s\n", i+1, e.Name, code, http.StatusText(code))
		if code != http.StatusOK {
			break
		}
	}
	return nil
}
