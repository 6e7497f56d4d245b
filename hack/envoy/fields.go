package main

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
)

// checkFields uses up a limit, while the application sends no RateLimit field, its own, or very many fields.
// It uses HTTP/2, whose clients reject names in upper case.
func (g *guests) checkFields() error {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	http2 := &http.Client{Timeout: client.Timeout, Transport: transport}

	const own = "application"
	many := url.Values{"RateLimit": {own}}
	for i := range 70 {
		many.Set("X-"+strconv.Itoa(i), own)
	}
	fromApplication := []url.Values{nil, {"X-RateLimit-Reset": {own}}, many}
	for i := range perHour + 1 {
		target := "http://" + g.envoys[0].traffic + "/few?" + fromApplication[i%len(fromApplication)].Encode()
		req, err := http.NewRequestWithContext(g.Context, http.MethodGet, target, http.NoBody)
		if err != nil {
			return err
		}
		req.Header.Set("X-User", "fields")
		resp, err := http2.Do(req)
		if err != nil {
			return err
		}
		_ = resp.Body.Close() // only the fields matter
		if i < len(fromApplication) && resp.StatusCode != http.StatusOK {
			return fmt.Errorf("response %d has the status %d", i+1, resp.StatusCode)
		}
		for _, name := range []string{"RateLimit", "RateLimit-Policy", "X-RateLimit-Limit", "X-RateLimit-Remaining", "X-RateLimit-Reset"} {
			if got := resp.Header.Values(name); len(got) != 1 || got[0] == own {
				return fmt.Errorf("response %d has %s: %q", i+1, name, got)
			}
		}
	}
	return nil
}
