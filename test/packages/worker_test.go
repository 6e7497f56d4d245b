package packages

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// form is one way to use a package.
type form struct {
	name   string
	driver []string
}

var forms = []form{
	{"python", []string{python, "-u", "driver.py", "blocking"}},
	{"asyncio", []string{python, "-u", "driver.py", "asyncio"}},
	{"typescript", []string{"node", "driver.js"}},
}

// job is what a driver does. Times are in seconds.
type job struct {
	Domain, Key      string
	Cost             int
	Repeat, Parallel int
	FailOpen         *bool

	Wait, Timeout, Expires float64

	// Work is a URL to get inside a hold. Its answer is the report. Without it, the driver only checks.
	Work string

	// Start is a URL to get before the first call.
	Start string

	// NoFiles uses up all open files before the calls. Block stalls the event loop for that long, in each of its first turns.
	NoFiles bool
	Block   float64

	CA, Certificate string // paths; the certificate's file has its key too

	url, tokenFile string
}

// long is a time that only a broken test reaches, so that a busy machine changes no result.
var long = wait.Patience.Seconds()

// worker is a running program.
type worker struct {
	t     *testing.T
	cmd   *exec.Cmd
	lines *bufio.Scanner
	log   strings.Builder
}

func (p project) start(t *testing.T, env []string, words ...string) *worker {
	t.Helper()
	w := &worker{t: t, cmd: p.command(t, words...)}
	w.cmd.Env = append(os.Environ(), env...)
	w.cmd.Stderr = io.MultiWriter(&w.log, t.Output())
	w.lines = bufio.NewScanner(must(w.cmd.StdoutPipe()))
	check(t, w.cmd.Start())
	t.Cleanup(func() { _ = w.cmd.Wait() }) // the end of the test has killed it
	return w
}

func (p project) startJob(t *testing.T, f form, j job) *worker {
	t.Helper()
	j.Key = cmp.Or(j.Key, t.Name())
	j.Cost = cmp.Or(j.Cost, 1)
	j.Repeat = cmp.Or(j.Repeat, 1)
	j.Parallel = cmp.Or(j.Parallel, 1)
	j.Timeout = cmp.Or(j.Timeout, long)
	j.Expires = cmp.Or(j.Expires, 10*long)
	env := []string{"SLUICE_URL=" + j.url, "SLUICE_TOKEN_FILE=" + j.tokenFile}
	return p.start(t, env, append(slices.Clone(f.driver), string(must(json.Marshal(j))))...)
}

// prints checks the beginnings of the next lines.
func (w *worker) prints(lines ...string) *worker {
	w.t.Helper()
	defer time.AfterFunc(wait.Patience, func() { w.signal(os.Kill) }).Stop()
	for i, want := range lines {
		if !w.lines.Scan() || !strings.HasPrefix(w.lines.Text(), want) {
			w.t.Fatalf("%.300s prints %q in line %d, want %q", w.cmd, w.lines.Text(), i+1, want)
		}
	}
	return w
}

// succeeds waits for the end of the worker, and checks its exit status.
func (w *worker) succeeds() *worker {
	w.t.Helper()
	defer time.AfterFunc(2*wait.Patience, func() { w.signal(os.Kill) }).Stop()
	for w.lines.Scan() {
		w.t.Log(w.lines.Text())
	}
	check(w.t, w.cmd.Wait())
	return w
}

// logsOnce waits for the end of the worker, and checks its log.
func (w *worker) logsOnce(text string) {
	w.t.Helper()
	w.succeeds()
	if count := strings.Count(w.log.String(), text); count != 1 {
		w.t.Errorf("the log has %q %d times, want once", text, count)
	}
}

func (w *worker) signal(s os.Signal) { _ = w.cmd.Process.Signal(s) }

func serve(t *testing.T, handler http.HandlerFunc) (url string) {
	return enforcertest.Serve(t, handler).URL
}

// reports returns work that ends at once with a report.
func reports(t *testing.T, report string) (url string) {
	return serve(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, report) })
}

// startTogether returns a URL that answers once some number of workers wait for it.
func startTogether(t *testing.T, count int32) (url string) {
	var waiting atomic.Int32
	complete := make(chan struct{})
	return serve(t, func(_ http.ResponseWriter, r *http.Request) {
		if waiting.Add(1) == count {
			close(complete)
		}
		select {
		case <-complete:
		case <-r.Context().Done():
		}
	})
}

// slowWork lasts until the test ends it.
type slowWork struct {
	url   string
	begun chan struct{} // has a value once a worker is there
	end   func()
}

func newSlowWork(t *testing.T) *slowWork {
	ended := make(chan struct{})
	work := &slowWork{begun: make(chan struct{}, 1), end: sync.OnceFunc(func() { close(ended) })}
	work.url = serve(t, func(w http.ResponseWriter, _ *http.Request) {
		work.begun <- struct{}{}
		<-ended
		fmt.Fprint(w, "{}")
	})
	t.Cleanup(work.end)
	return work
}

func (w *slowWork) hasBegun() bool { return len(w.begun) > 0 }
