package console

import (
	"fmt"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const (
	attempts   = 20
	formLimit  = 5
	basicLimit = 10
)

// form is an application with a login form.
type form struct {
	address   string
	ledger    string   // a file with a line for each wrong password
	path      string   // replaces /login in the recipe
	cookie    string   // replaces csrftoken in the recipe
	spellings []string // each has a method and a target at which the application checks a password
}

func TestGuessesStopAtDjango(t *testing.T) {
	suite.Only(t, suite.Applications)
	f := form{
		address: freeAddress(t), ledger: save(t, "ledger", ""), path: "/admin/login", cookie: "csrftoken",
		spellings: []string{"POST /admin/login/", "POST /admin/%6Cogin/", "POST /admin%2Flogin/", "POST /admin/login/?next=/admin/auth/"},
	}
	startServer(t, f.address, []string{"LEDGER=" + f.ledger}, "../../bin/packages/venv/bin/python", "testdata/applications/django_admin.py", f.address)
	f.checkRecipes(t)
}

func TestGuessesStopAtPHP(t *testing.T) {
	suite.Only(t, suite.Applications)
	f := form{
		address: freeAddress(t), ledger: save(t, "ledger", ""), path: "/signin.php", cookie: "user",
		spellings: []string{
			"POST /signin.php?slow", "POST /signin.php/", "POST /signin.php/x", "POST /signin.php/x%0Ay", "POST /signin.php%2Fx",
			"POST //signin.php", "POST /x/../signin.php", "POST /%73ignin.php", "POST /signin.php/..;/x", "POST /signin.php/..%5Cx",
			"POST /signin.php/%252e%252e/x", "PUT /signin.php", "GET /signin.php?password=wrong",
		},
	}
	startServer(t, f.address, []string{"LEDGER=" + f.ledger}, "php", "-S", f.address, "-t", "testdata/applications")
	f.checkRecipes(t)
}

func (f form) checkRecipes(t *testing.T) {
	t.Run("every attempt", func(t *testing.T) {
		policy := strings.ReplaceAll(loginRecipe(t), "/login", f.path)
		f.checkGuesses(t, protect(t, "nginx", policy, f.address))
	})
	t.Run("only failures", func(t *testing.T) {
		policy := strings.NewReplacer("/login", f.path, "csrftoken", f.cookie).Replace(recipe(t, "failed-form-logins.yaml"))
		site := protect(t, "envoy", policy, f.address)
		f.checkGuesses(t, site)
		meter := stall.Start()
		for i := range attempts {
			status := statusOf(login(t, site, f.spellings[0], "198.51.100.1", "right"))
			if status == http.StatusServiceUnavailable {
				meter.Missed(t, "correct login %d got 503", i+1)
			} else if status != http.StatusFound {
				t.Fatalf("correct login %d got %d, want 302", i+1, status)
			}
		}
	})
}

// checkGuesses gives each way of guessing its own address, which also proves that each of them reaches the password check.
func (f form) checkGuesses(t *testing.T, site string) {
	checked := func() int { return strings.Count(readFile(t, f.ledger), "\n") }
	var parallel sync.WaitGroup
	clients := 0
	guess := func(how, spelling string, send func(*http.Request)) {
		clients++
		meter := stall.Start()
		before := checked()
		for range attempts {
			send(login(t, site, spelling, fmt.Sprint("192.0.2.", clients), "wrong"))
		}
		parallel.Wait()
		checkCount(t, meter, "guesses with "+spelling+", "+how, checked()-before, formLimit)
	}
	for _, spelling := range f.spellings {
		guess("one at a time", spelling, func(req *http.Request) { statusOf(req) })
	}
	guess("all at once", f.spellings[0], func(req *http.Request) { parallel.Go(func() { statusOf(req) }) })
	guess("hanging up", f.spellings[0], func(req *http.Request) { abandon(t, req, checked) })
}

func login(t *testing.T, site, spelling, client, password string) *http.Request {
	t.Helper()
	method, target, _ := strings.Cut(spelling, " ")
	token := strings.Repeat("a", 32) // Django accepts any CSRF token that equals its cookie
	body := "username=alice&password=" + password + "&csrfmiddlewaretoken=" + token
	req, err := http.NewRequestWithContext(t.Context(), method, site+target, strings.NewReader(body))
	must(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Cookie", "csrftoken="+token)
	req.Header.Set("X-Forwarded-For", client)
	return req
}

func TestGuessesStopAtGit(t *testing.T) {
	suite.Only(t, suite.Applications)
	root := t.TempDir()
	path, err := exec.LookPath("git")
	must(t, err)
	git := func(args ...string) error {
		cmd := exec.CommandContext(t.Context(), path, args...)
		cmd.Dir = root
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1", "GIT_TERMINAL_PROMPT=0"} // no proxy or credential helper
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("git %v: %w: %s", args, err, out)
		}
		return nil
	}
	must(t, git("init", "shop"))
	must(t, git("-C", "shop", "-c", "user.name=Alice", "-c", "user.email=alice@example.com", "commit", "--allow-empty", "-m", "Begin"))
	must(t, git("init", "copy"))

	var checked atomic.Int64
	backend := &cgi.Handler{Path: path, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + root, "GIT_HTTP_EXPORT_ALL=1"}}
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, password, sent := r.BasicAuth()
		if password == "right" {
			backend.ServeHTTP(w, r)
			return
		}
		if sent {
			checked.Add(1)
		}
		w.Header().Set("WWW-Authenticate", `Basic realm="git"`)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	t.Cleanup(app.Close)
	site := protect(t, "envoy", recipe(t, "failed-basic-logins.yaml"), app.Listener.Addr().String())
	fetch := func(password string) error {
		return git("-C", "copy", "fetch", strings.Replace(site, "//", "//alice:"+password+"@", 1)+"/shop")
	}

	for i := range attempts {
		if err := fetch("right"); err != nil {
			t.Fatalf("correct fetch %d: %v", i+1, err)
		}
	}
	for range attempts {
		if fetch("wrong") == nil {
			t.Fatal("a fetch with a wrong password succeeded")
		}
	}
	if got := checked.Load(); got != basicLimit {
		t.Errorf("the application checked %d guesses, want %d", got, basicLimit)
	}
}
