package main

import (
	"fmt"
	"net/http"
	"strings"
	"time"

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

// standalone runs three enforcers with the policies of config/samples, without Kubernetes.
func standalone(s *stage) error {
	pool, err := s.launchPool(func(string) []string { return []string{"--policies", "config/samples"} })
	if err != nil {
		return err
	}
	if err := s.awaitPool(pool); err != nil {
		return err
	}
	if err := s.showDenial(pool); err != nil {
		return err
	}
	addresses := strings.Join(pool.Each(httpAddress), " ")
	fmt.Printf(standaloneGuide, pool[0].Admin, addresses, sampleDomain+samplePath, sampleFile, s.Dir)
	s.keepUp(programs(pool))
	return nil
}

// showDenial asks the enforcers in turn until one denies, and prints the answers.
func (s *stage) showDenial(pool program.Pool) error {
	const maxRequests = 30 // the sample admits 10, but the user may have raised its limit
	client := &http.Client{Timeout: 5 * time.Second}
	defer client.CloseIdleConnections()

	fmt.Printf("\nOne client asks the enforcers in turn. Its limit is in %s.\n\n", sampleFile)
	for i := range maxRequests {
		e := pool[i%len(pool)]
		code, err := ask(s.Context, e, client, sampleDomain, "alice")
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
