package main

import (
	"bytes"
	"fmt"
	"net/http"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// The waiting uploads together exceed Envoy's default window for a connection, which is 24 MiB.
const uploadCount, uploadBytes = 40, 3 << 20

// checkUploads checks that uploads that wait for a slot do not block the admitted ones on their HTTP/2 connection.
func (s *stage) checkUploads(waiters []waiter) error {
	for _, w := range waiters {
		if !w.kind.slots {
			continue
		}
		meter := stall.Start()
		if miss := s.upload(w); miss != nil {
			return meter.Judge(os.Stdout, fmt.Errorf("%s: %w", w.Name, miss))
		}
		s.Say("waits: ✓ %s: %d uploads on one HTTP/2 connection take turns", w.Name, uploadCount)
	}
	return nil
}

func (s *stage) upload(w waiter) error {
	transport := &http.Transport{Protocols: new(http.Protocols), MaxConnsPerHost: 1}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	client := http.Client{Transport: transport, Timeout: clientTimeout}
	body := make([]byte, uploadBytes)
	var sending errgroup.Group
	for range uploadCount {
		sending.Go(func() error {
			req, err := http.NewRequestWithContext(s.Context, http.MethodPost, "http://"+w.H2+"/upload", bytes.NewReader(body))
			if err != nil {
				return err
			}
			req.Header.Set("X-Api-Key", w.Name)
			resp, err := client.Do(req)
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				return fmt.Errorf("an upload gets %s", resp.Status)
			}
			return nil
		})
	}
	return sending.Wait()
}
