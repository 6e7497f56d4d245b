package packages

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// scene is one scenario with one form. The name of its test is the key of its client.
type scene struct {
	t       *testing.T
	project project
	form    form
	pool    *pool
}

var scenarios = []struct {
	name string
	play func(*scene)
}{
	{"denial", (*scene).denial},
	{"waiting", (*scene).waiting},
	{"a cancelled wait", (*scene).cancelledWait},
	{"cancelled work", (*scene).cancelledWork},
	{"a cancellation at the turn", (*scene).cancelledTurn},
	{"a frozen worker", (*scene).frozenWorker},
	{"unread usage", (*scene).unreadUsage},
	{"certificates", (*scene).certificates},
	{"settlement", (*scene).settlement},
	{"renewal", (*scene).renewal},
	{"a crashed worker", (*scene).crashedWorker},
	{"lost answers", (*scene).lostAnswers},
	{"a rollout", (*scene).rollout},
	{"no enforcer", (*scene).noEnforcer},
	{"no open files", (*scene).noFiles},
	{"a quota that open holds fill", (*scene).heldQuota},
	{"mistakes", (*scene).mistakes},
	{"credentials", (*scene).credentials},
}

func TestPackages(t *testing.T) {
	suite.Only(t, suite.Integration)
	project := newProject(t)
	t.Run("usage", project.tryUsage)
	// The examples install the packages again, so all forms must have ended by then.
	t.Run("scenarios", func(t *testing.T) {
		for _, f := range forms {
			pool := startPool(t)
			t.Run(f.name, func(t *testing.T) {
				t.Parallel()
				for _, scenario := range scenarios {
					t.Run(scenario.name, func(t *testing.T) { scenario.play(&scene{t, project, f, pool}) })
				}
			})
		}
	})
	// A lone enforcer waits for no peer, so a busy machine cannot make it refuse the examples, which do not wait.
	t.Run("examples", func(t *testing.T) {
		alone := enforcertest.Start(t, enforcer.Options{Node: "alone", Policies: policyFolder(t, cookbookVendor)})
		project.tryExamples(t, "http://"+alone.Addresses().HTTP)
		project.tryHabits(t, "http://"+alone.Addresses().HTTP)
	})
}

func (s *scene) start(j job) *worker {
	s.t.Helper()
	j.url = cmp.Or(j.url, s.pool.url)
	return s.project.startJob(s.t, s.form, j)
}

// occupy starts a worker that keeps the client's only slot until its work ends.
func (s *scene) occupy(j job) (*worker, *slowWork) {
	s.t.Helper()
	work := newSlowWork(s.t)
	j.Domain = cmp.Or(j.Domain, "slot")
	j.Work = work.url
	j.Wait = long
	w := s.start(j)
	wait.Until(s.t, "the work", work.hasBegun)
	return w, work
}

// through returns the URL of a proxy before the pool. It loses the answers for which lose is true.
func (s *scene) through(lose func(path string, status int) bool) string {
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(s.pool.url)))
	return serve(s.t, func(w http.ResponseWriter, r *http.Request) {
		answer := httptest.NewRecorder()
		proxy.ServeHTTP(answer, r)
		if lose(r.URL.Path, answer.Code) {
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(answer.Code)
		_, _ = answer.Body.WriteTo(w)
	})
}

// A wait that cannot help ends at once.
func (s *scene) denial() {
	s.start(job{Domain: "quota", Cost: 5, Repeat: 3, Wait: long}).prints("admitted", "admitted", "DeniedError quota/yearly later")
	s.start(job{Domain: "slot", Cost: 11}).prints("DeniedError slot/yearly never")
}

func (s *scene) waiting() {
	first, work := s.occupy(job{})
	second := s.start(job{Domain: "slot", Wait: long, Timeout: 1, Work: reports(s.t, "{}")})
	s.pool.awaitWaiting(s.t, 1)
	// A limit without a queue makes these wait too, for longer than the timeout above.
	s.start(job{Domain: "paced", Wait: long, Repeat: 5}).prints(slices.Repeat([]string{"admitted"}, 5)...)
	s.pool.awaitWaiting(s.t, 1)
	work.end()
	first.prints("admitted")
	second.prints("admitted")
	s.pool.awaitUsage(s.t, "slot", 2)
}

func (s *scene) cancelledWait() {
	first, _ := s.occupy(job{})
	next := job{Domain: "slot", Wait: long, Work: reports(s.t, "{}")}
	second := s.start(next)
	s.pool.awaitWaiting(s.t, 1)
	second.signal(os.Interrupt)
	second.prints("cancelled")
	s.pool.awaitWaiting(s.t, 0)

	first.signal(os.Interrupt) // cancelled work returns its slot
	first.prints("cancelled")
	s.start(next).prints("admitted")
	s.pool.awaitUsage(s.t, "slot", 2)
}

// The queue must learn of it. A blocking call cannot be cancelled, but only interrupted.
func (s *scene) cancelledWork() {
	var settlement atomic.Value
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(s.pool.url)))
	worker, _ := s.occupy(job{url: serve(s.t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/settle/") {
			settlement.Store(string(must(httputil.DumpRequest(r, true))))
		}
		proxy.ServeHTTP(w, r)
	})})
	worker.signal(os.Interrupt)
	worker.prints("cancelled")
	s.start(job{Domain: "slot", Wait: long, Work: reports(s.t, "{}")}).prints("admitted")
	if last := fmt.Sprint(settlement.Load()); strings.Contains(last, `"aborted"`) == slices.Contains(s.form.driver, "blocking") {
		s.t.Errorf("the settlement is %s", last)
	}
}

// The turn is confirmed, so only its caller can return it in time.
func (s *scene) cancelledTurn() {
	var confirmed atomic.Bool
	next := job{Domain: "slot", Wait: long, Work: reports(s.t, "{}")}
	first := next
	first.url = s.through(func(path string, _ int) bool {
		if strings.HasPrefix(path, "/v1/renew/") {
			confirmed.Store(true)
			<-s.t.Context().Done()
		}
		return false
	})
	w := s.start(first)
	wait.Until(s.t, "the turn", confirmed.Load)
	w.signal(os.Interrupt)
	w.prints("cancelled")
	s.start(next).prints("admitted")
	s.pool.awaitUsage(s.t, "slot", 1)
}

// Its turn goes to the next worker. When it wakes, it must wait again.
func (s *scene) frozenWorker() {
	_, work := s.occupy(job{})
	frozen := s.start(job{Domain: "slot", Wait: 2 * long, Work: reports(s.t, "{}")})
	s.pool.awaitWaiting(s.t, 1)
	frozen.signal(syscall.SIGSTOP)
	work.end()
	s.pool.awaitWaiting(s.t, 0)
	_, work = s.occupy(job{})
	frozen.signal(syscall.SIGCONT)
	s.pool.awaitWaiting(s.t, 1)
	work.end()
	frozen.prints("admitted")
	s.pool.awaitUsage(s.t, "slot", 3)
}

func (s *scene) unreadUsage() {
	j := job{Domain: "quota", Wait: long, Work: reports(s.t, `{"usage":{"input":1,"output":2}}`)}
	s.start(j).prints("admitted").logsOnce("reads usage")
	j.Domain = "model"
	if log := s.start(j).prints("admitted").succeeds().log.String(); strings.Contains(log, "reads usage") {
		s.t.Error("usage that counts gets a warning")
	}
}

func (s *scene) certificates() {
	ca := certtest.New(s.t)
	file := func(p certtest.Pair) string { return s.file(string(p.Certificate) + string(p.Key)) }
	server := file(ca.Issue("127.0.0.1"))
	expired := file(ca.IssueUntil(time.Now().Add(-time.Minute), "app"))
	j := job{Domain: "quota", CA: s.file(string(ca.PEM)), Repeat: 20}
	e := enforcertest.Start(s.t, enforcer.Options{
		Node: "mutual", Policies: s.pool.policies, TLSCertFile: server, TLSPrivateKeyFile: server, TLSClientCAFiles: []string{j.CA},
	})
	j.url = "https://" + e.Addresses().HTTP
	for _, files := range [][2]string{{j.CA, ""}, {j.CA, expired}, {"", server}} {
		refused := j
		refused.CA = files[0]
		refused.Certificate = files[1]
		s.start(refused).prints(slices.Repeat([]string{"RejectedError"}, j.Repeat)...)
	}
	s.start(job{Domain: "quota", url: "https://" + enforcertest.FreeAddress(s.t)}).prints("failed_open")

	// The enforcer sees another certificate once the work has replaced the file.
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(s.pool.url)))
	var lastName atomic.Value
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/reserve/") {
			lastName.Store(r.TLS.PeerCertificates[0].DNSNames[0])
		}
		proxy.ServeHTTP(w, r)
	}))
	front.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue("127.0.0.1").TLS(s.t)}, ClientAuth: tls.RequireAnyClientCert}
	front.StartTLS()
	s.t.Cleanup(front.Close)
	j.Certificate = file(ca.Issue("old"))
	j.Wait = long
	j.Repeat = 2
	s.start(j).prints("admitted", "admitted")
	renewed := file(ca.Issue("new"))
	j.url = front.URL
	j.Work = serve(s.t, func(w http.ResponseWriter, _ *http.Request) {
		_ = os.Rename(renewed, j.Certificate) // only the first call can
		fmt.Fprint(w, "{}")
	})
	s.start(j).prints("admitted", "admitted")
	if name := lastName.Load(); name != "new" {
		s.t.Errorf("the last call has the certificate %v", name)
	}
}

func (s *scene) file(text string) string {
	path := filepath.Join(s.t.TempDir(), "file")
	check(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (s *scene) settlement() {
	estimate := func(work string) *worker { return s.start(job{Domain: "slot", Cost: 3, Wait: long, Work: work}) }
	estimate(reports(s.t, `{"cost":1}`)).prints("admitted")
	estimate(reports(s.t, `{"cost":0}`)).prints("admitted")
	s.pool.awaitUsage(s.t, "slot", 1)
	estimate(serve(s.t, http.NotFound)).prints("work failed")
	estimate(reports(s.t, `{"costs":{"slot/misspelled":1}}`)).prints("admitted").logsOnce("slot/misspelled")
	s.pool.awaitUsage(s.t, "slot", 1+3+3)
}

// The limit's timeout is far shorter than that of the hold.
func (s *scene) renewal() {
	var renewals atomic.Int32
	s.occupy(job{Domain: "brief", url: s.through(func(path string, _ int) bool {
		return strings.HasPrefix(path, "/v1/renew/") && renewals.Add(1) == 1
	})})
	wait.Until(s.t, "the renewals", func() bool { return renewals.Load() >= 3 })
}

func (s *scene) crashedWorker() {
	first, _ := s.occupy(job{Cost: 3, Expires: 1})
	first.signal(os.Kill)
	s.start(job{Domain: "slot", Wait: long, Work: reports(s.t, "{}")}).prints("admitted")
	s.pool.awaitUsage(s.t, "slot", 3+1)
}

// A check without an answer is not repeated, and a settlement is.
func (s *scene) lostAnswers() {
	var settlements atomic.Int32
	lossy := s.through(func(path string, status int) bool {
		return strings.HasPrefix(path, "/v1/check/") && status == http.StatusOK || strings.HasPrefix(path, "/v1/settle/") && settlements.Add(1) == 1
	})
	s.start(job{Domain: "quota", Wait: long, url: lossy}).prints("UnavailableError")
	s.start(job{Domain: "quota", Wait: long, url: lossy, Work: reports(s.t, `{"cost":4}`)}).prints("admitted")
	s.pool.awaitUsage(s.t, "quota", 1+4)
	if settlements.Load() < 2 {
		s.t.Error("the settlement was not repeated")
	}
}

func (s *scene) rollout() {
	first, work := s.occupy(job{})
	second := s.start(job{Domain: "slot", Wait: long, Work: reports(s.t, "{}")})
	s.pool.awaitWaiting(s.t, 1)
	s.pool.rollOut(s.t)
	s.pool.awaitWaiting(s.t, 1)
	work.end()
	first.prints("admitted")
	second.prints("admitted")
	s.pool.awaitUsage(s.t, "slot", 2)
}

func (s *scene) noEnforcer() {
	closed := "http://" + enforcertest.FreeAddress(s.t)
	work := reports(s.t, `{"cost":1}`)
	s.start(job{Domain: "slot", url: closed, Work: work, Parallel: 2}).prints("failed_open", "failed_open").logsOnce("no enforcer answers")
	s.start(job{Domain: "quota", url: closed, Cost: -1}).prints("UnavailableError")
	s.start(job{Domain: "slot", url: closed, FailOpen: new(false)}).prints("UnavailableError")
	s.start(job{Domain: "slot", url: closed, Work: work, Wait: .2}).prints("UnavailableError")
	s.start(job{Domain: "slot", url: closed, Work: work, Wait: .2, FailOpen: new(true)}).prints("failed_open")

	silent := serve(s.t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // only then does the context end with the connection
		<-r.Context().Done()
	})
	s.start(job{Domain: "slot", url: silent, Timeout: .05}).prints("failed_open")

	overloaded := serve(s.t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Sluice-Last-Attempt") == "" {
			http.Error(w, `{"status":503}`, http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, `{"outcome":"admitted"}`)
	})
	s.start(job{Domain: "slot", url: overloaded}).prints("admitted")

	inMinority := serve(s.t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"status":503,"outcome":"denied","unavailable":true,"detail":"the limit cannot be checked"}`)
	})
	s.start(job{Domain: "slot", url: inMinority}).prints("UnavailableError")
}

// The clients of a server can cause that with idle connections.
func (s *scene) noFiles() {
	s.start(job{Domain: "quota", NoFiles: true}).prints("UnavailableError")
}

// The first hold may cost less than its estimate, so the second keeps asking.
func (s *scene) heldQuota() {
	s.occupy(job{Domain: "quota", Cost: 10})
	var denials atomic.Int32
	s.start(job{Domain: "quota", Wait: long, Work: reports(s.t, "{}"), url: s.through(func(_ string, status int) bool {
		if status == http.StatusTooManyRequests {
			denials.Add(1)
		}
		return false
	})})
	wait.Until(s.t, "the attempts", func() bool { return denials.Load() >= 3 })
}

func (s *scene) mistakes() {
	s.start(job{Domain: "misspelled"}).prints("unknown_domain").logsOnce("misspelled")
	s.start(job{Domain: "misspelled", Wait: long, Work: reports(s.t, "{}")}).prints("UnknownDomainError")
	s.start(job{Domain: "slot", Key: strings.Repeat("a", 100_000)}).prints("RejectedError")
	s.start(job{Domain: "slot", url: reports(s.t, "<p>another server")}).prints("RejectedError")
}

func (s *scene) credentials() {
	issuer := tokentest.New()
	e := enforcertest.Start(s.t, enforcer.Options{
		Node: "restricted", Policies: s.pool.policies, Protection: v1alpha1.ProtectionRestricted,
		Kubeconfig: s.file(tokentest.Kubeconfig(serve(s.t, issuer.ServeHTTP))),
	})
	j := job{Domain: "quota", Wait: long, url: "http://" + e.Addresses().HTTP}
	s.start(j).prints("RejectedError")
	j.tokenFile = s.file(issuer.Token("shop", "web") + "\n")
	s.start(j).prints("admitted")

	j.Work = serve(s.t, func(w http.ResponseWriter, _ *http.Request) {
		_ = os.Remove(j.tokenFile) // the log shows whether that worked
		fmt.Fprintf(w, `{"response":{"status":200,"headers":{"large":"%070000d"}}}`, 0)
	})
	s.start(j).prints("admitted").logsOnce("the last token is used")
}
