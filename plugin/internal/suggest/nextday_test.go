package suggest_test

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/plugin/internal/suggest"
)

var logPath = flag.String("log", "", "absolute `path` of an uncompressed access log of several days, for TestNextDaysOfALog")

// The goal for a policy on the day after its log, in percent of the requests.
const maxDeniedOfBrowsers, minDeniedOfScraper = 0.5, 50

var robot = regexp.MustCompile(`(?i)bot|crawl|spider|slurp|http`)

// sentByBrowser judges only by the agent, so that the classifier does not grade itself.
func sentByBrowser(e *accesslog.Entry) bool {
	agent := e.HTTP.Headers.Get("user-agent")
	return strings.HasPrefix(agent, "Mozilla/") && !robot.MatchString(agent)
}

// share counts denied requests.
type share struct{ denied, all int }

func (s *share) add(denied bool) {
	s.all++
	if denied {
		s.denied++
	}
}

func (s *share) percent() float64 { return 100 * float64(s.denied) / float64(max(1, s.all)) }

// outcome is what the engine denies with a suggested policy on the next day.
type outcome struct {
	limits                 []int64
	all, browsers, scraper share
}

func (o *outcome) meetsGoal() bool {
	return o.browsers.percent() < maxDeniedOfBrowsers && o.scraper.percent() >= minDeniedOfScraper
}

func (o *outcome) String() string {
	return fmt.Sprintf("limits %v deny %.2f %% of all requests, %.2f %% of the browsers' (%d of %d), and %.0f %% of the scraper's",
		o.limits, o.all.percent(), o.browsers.percent(), o.browsers.denied, o.browsers.all, o.scraper.percent())
}

// tryNextDay suggests a policy for one day, and replays the next. The scraper sends ten times the busiest hour of any
// browser of that next day. It spreads its requests evenly over an hour, which makes it hardest to stop.
func tryNextDay(t *testing.T, day, next string, headroom float64) *outcome {
	t.Helper()
	o := byAddress()
	o.Headroom = headroom
	r := run(t, day, o)
	out := &outcome{limits: r.Chosen().Limits}
	perHour := map[string]int{}
	busiest := 0
	enforce(t, r.YAML, next, func(e *accesslog.Entry, denied bool) {
		out.all.add(denied)
		if sentByBrowser(e) {
			out.browsers.add(denied)
			key := fmt.Sprint(e.HTTP.Source, " ", e.Time.Time().Unix()/3600)
			perHour[key]++
			busiest = max(busiest, perHour[key])
		}
	})
	if busiest > 0 {
		scraper := visit(0, chrome, 0, time.Hour, 10*busiest, "/products")
		enforce(t, r.YAML, scraper, func(_ *accesslog.Entry, denied bool) { out.scraper.add(denied) })
	}
	return out
}

// days splits a log at each midnight of UTC.
func days(t *testing.T, log string) (dates, logs []string) {
	t.Helper()
	lines := strings.Split(log, "\n")
	reader := open(t, log)
	var byDay [][]string
	for {
		e, err := reader.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if date := e.Time.Time().UTC().Format(time.DateOnly); dates == nil || date != dates[len(dates)-1] {
			dates = append(dates, date)
			byDay = append(byDay, nil)
		}
		byDay[len(byDay)-1] = append(byDay[len(byDay)-1], lines[e.Line-1])
	}
	for _, day := range byDay {
		logs = append(logs, strings.Join(day, "\n")+"\n")
	}
	return dates, logs
}

// logOfSeveralDays returns the file of -log, or else invents two days.
func logOfSeveralDays(t *testing.T) string {
	t.Helper()
	if *logPath == "" {
		r := rand.New(rand.NewPCG(55, 0))
		return dayOfASite(r, 12*time.Hour) + dayOfASite(r, 36*time.Hour) // each from midnight
	}
	log, err := os.ReadFile(*logPath)
	if err != nil {
		t.Fatal(err)
	}
	return string(log)
}

// TestNextDaysOfALog measures a real log with -log.
func TestNextDaysOfALog(t *testing.T) {
	dates, logs := days(t, logOfSeveralDays(t))
	if len(dates) < 2 {
		t.Fatalf("-log %s has the days %v: use a log of at least two", *logPath, dates)
	}
	for i := 1; i < len(dates); i++ {
		for _, headroom := range []float64{0, suggest.DefaultHeadroom, 2 * suggest.DefaultHeadroom} {
			got := tryNextDay(t, logs[i-1], logs[i], headroom)
			t.Logf("%s, headroom %v: %v", dates[i], headroom, got)
			if headroom == suggest.DefaultHeadroom && !got.meetsGoal() {
				t.Errorf("%s misses the goal", dates[i])
			}
		}
		t.Logf("%s, from all earlier days: %v", dates[i], tryNextDay(t, strings.Join(logs[:i], ""), logs[i], suggest.DefaultHeadroom))
	}
}

// dayOfASite returns a log of a crawler and 400 visitors. A few visitors read many pages.
func dayOfASite(r *rand.Rand, from time.Duration) string {
	var log strings.Builder
	for client := range 400 {
		at := from + within(r, 23*time.Hour)
		for range 1 + int(1.5*r.ExpFloat64()) {
			log.WriteString(visit(client, chrome, at, 0, 1, "/products"))
			log.WriteString(visit(client, chrome, at, 2*time.Second, int(4*r.ExpFloat64()), "/img/product.png"))
			at += within(r, time.Minute)
		}
	}
	return log.String() + visit(1000, googlebot, from, 24*time.Hour, 500, "/products")
}

func TestTheNextDaySparesBrowsersAndStopsAScraper(t *testing.T) {
	r := rand.New(rand.NewPCG(54, 0))
	disguised := visit(1001, chrome, 3*time.Hour, time.Hour, 2000, "/products") // must not raise the limits
	day := dayOfASite(r, 0)
	for i := range 3 {
		next := dayOfASite(r, 0)
		if got := tryNextDay(t, day+disguised, next, suggest.DefaultHeadroom); !got.meetsGoal() {
			t.Errorf("day %d: %v", i, got)
		}
		if i == 0 && tryNextDay(t, day+disguised, next, 0).meetsGoal() {
			t.Error("the log is too easy, because it needs no headroom")
		}
		day = next
	}
}

func TestAQuietDayLeavesRoomForTheNextVisitor(t *testing.T) {
	quiet := visit(0, chrome, 0, 24*time.Hour, 3, "/") + visit(1, chrome, time.Hour, time.Second, 2, "/favicon.ico")
	var next string
	for page := range 5 {
		next += visit(2, chrome, time.Duration(page)*20*time.Second, time.Second, 30, "/img/product.png")
	}
	if got := tryNextDay(t, quiet, next, suggest.DefaultHeadroom); !got.meetsGoal() {
		t.Error(got)
	}
}
