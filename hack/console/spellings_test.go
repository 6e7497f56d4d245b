package console

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// Both applications answer a login with 401, and all other paths with another status.

func TestNoSpellingOfAPathEscapesAtTomcat(t *testing.T) {
	suite.Only(t, suite.Applications)
	address := freeAddress(t)
	startServer(t, address, nil, "java", "-cp", os.Getenv("TOMCAT"), "testdata/applications/TomcatLogin.java", address, t.TempDir())
	checkSpellings(t, address, "/;/login", "/x/..;/login", "/login;%2F..%2Fx")
}

func TestNoSpellingOfAPathEscapesAtFastAPI(t *testing.T) {
	suite.Only(t, suite.Applications)
	address := freeAddress(t)
	startServer(t, address, []string{"PYTHONPATH=../../bin/packages/old-starlette"},
		"../../bin/packages/venv/bin/python", "testdata/applications/fastapi_login.py", address)
	checkSpellings(t, address, "/login%0A")
}

// sequences returns all texts of up to n pieces.
func sequences(pieces []string, n int) []string {
	all := []string{""}
	if n == 0 {
		return all
	}
	for _, rest := range sequences(pieces, n-1) {
		for _, piece := range pieces {
			all = append(all, piece+rest)
		}
	}
	return all
}

// spellingsOfLogin puts up to four pieces before and after "login". A newline can only be sent as its escape.
func spellingsOfLogin() (all []string) {
	const most = 4
	pieces := []string{";", `\`, ".", "..", "/", "x", "%3B", "%5C", "%2E", "%2F", "%0A"}
	for n := range most + 1 {
		for _, before := range sequences(pieces, n) {
			for _, after := range sequences(pieces, most-n) {
				all = append(all, "/"+before+"login"+after)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// checkSpellings finds the spellings that reach the login of an application, which must include the known ones. A client that has
// used up its attempts must get none of them through a proxy.
func checkSpellings(t *testing.T, app string, known ...string) {
	direct := &rawClient{t: t, address: app}
	tried := append(spellingsOfLogin(), known...)
	reaching := slices.DeleteFunc(slices.Clone(tried), func(path string) bool { return direct.post(path) != http.StatusUnauthorized })
	t.Logf("%d of %d spellings reach the login", len(reaching), len(tried))
	for _, path := range known {
		if !slices.Contains(reaching, path) {
			t.Fatalf("%s does not reach the login, so this version of the server cannot show the escape", path)
		}
	}
	for name, policy := range map[string]string{"the guide": loginRecipe(t), "release 0.8": readFile(t, "testdata/applications/logins-0.8.yaml")} {
		for _, proxy := range []string{"nginx", "envoy"} {
			t.Run(name+" with "+proxy, func(t *testing.T) {
				site := &rawClient{t: t, address: strings.TrimPrefix(protect(t, proxy, policy, app), "http://")}
				site.expectNoLogin(reaching)
			})
		}
	}
}

func (c *rawClient) expectNoLogin(paths []string) {
	for range attempts {
		c.post("/login")
	}
	statuses := map[int][]string{}
	for _, path := range paths {
		status := c.post(path)
		statuses[status] = append(statuses[status], path)
	}
	for status, got := range statuses {
		c.t.Logf("%d spellings get %d, such as %s", len(got), status, got[0])
	}
	if escaped := statuses[http.StatusUnauthorized]; len(escaped) > 0 {
		c.t.Errorf("%d spellings reach the login, such as %q", len(escaped), escaped[:min(len(escaped), 10)])
	}
	if len(statuses[http.StatusTooManyRequests]) == 0 {
		c.t.Error("no spelling gets 429")
	}
	for _, honest := range []string{"/cart;jsessionid=1", "/users/alice;v=login", "/files/a%0Ab"} {
		if status := c.post(honest); status != http.StatusNotFound {
			c.t.Errorf("%s gets %d, want the application's 404", honest, status)
		}
	}
}

// rawClient sends each path as it is. Package http would escape some characters.
type rawClient struct {
	t       *testing.T
	address string
	conn    net.Conn // nil after the server has closed it
	in      *bufio.Reader
}

// post returns the status of a request without a body.
func (c *rawClient) post(path string) int {
	status, err := c.try(path)
	if err != nil { // the server may have closed the connection without saying so
		status, err = c.try(path)
	}
	must(c.t, err)
	return status
}

func (c *rawClient) try(path string) (status int, err error) {
	if c.conn == nil {
		if c.conn, err = new(net.Dialer).DialContext(c.t.Context(), "tcp", c.address); err != nil {
			return 0, err
		}
		c.in = bufio.NewReader(c.conn)
	}
	must(c.t, c.conn.SetDeadline(time.Now().Add(time.Minute)))
	fmt.Fprintf(c.conn, "POST %s HTTP/1.1\r\nHost: shop.example\r\nX-Forwarded-For: 192.0.2.1\r\nContent-Length: 0\r\n\r\n", path) // reading reports an error
	resp, err := http.ReadResponse(c.in, nil)
	if err == nil {
		status = resp.StatusCode
		err = resp.Body.Close() // reads the rest
	}
	if err != nil || resp.Close {
		_ = c.conn.Close()
		c.conn = nil
	}
	return status, err
}
