package rollouts

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

const root = "../.."

var (
	enforcer = flag.String("enforcer", "", "absolute path of the enforcer to check (default: build the working tree)")
	cores    = flag.Float64("cores", 0.1, "CPU of each enforcer during the rollout")
	share    = flag.Float64("share", 1, "part of the usual number of clients")
)

// scenario is a pool, and how its enforcers are replaced.
type scenario struct {
	name      string
	customers int // of each quota
	crawlers  int
	upgrade   bool // the pool begins with the last release
	volumes   bool
	database  bool
	replace   func(*pool)
}

// At its usual length, the soak runs only the first two scenarios.
var scenarios = []scenario{
	{name: "swarm", customers: samples, crawlers: 1_300_000, replace: (*pool).rollOutDeployment},
	{name: "customers", customers: 500_000, replace: (*pool).rollOutDeployment},
	{name: "upgrade", customers: 500_000, upgrade: true, replace: (*pool).rollOutDeployment},
	{name: "crash", customers: samples, crawlers: 1_300_000, replace: (*pool).crashOne},
	{name: "guest", customers: samples, crawlers: 1_000_000, replace: (*pool).rollOutBesideGuest},
	{name: "volumes", customers: 450_000, volumes: true, replace: (*pool).rollOutStatefulSet}, // two enforcers must have room for all
	{name: "database", customers: 500_000, database: true, replace: (*pool).rollOutDeployment},
}

func TestARolloutLosesNothing(t *testing.T) {
	suite.Only(t, suite.Rollouts)
	for _, s := range suite.Length(scenarios[:2], scenarios) {
		s.customers = max(samples, int(*share*float64(s.customers)))
		s.crawlers = int(*share * float64(s.crawlers))
		t.Run(s.name, s.run)
	}
}

// binaries returns the enforcer with which the pool begins, and the one that replaces it.
func (s scenario) binaries(ctx context.Context) (first, next string, err error) {
	next = *enforcer
	if next == "" {
		next, err = program.BuildEnforcer(ctx, root, root+"/bin/local/rollouts")
	}
	if err != nil || !s.upgrade {
		return next, next, err
	}
	release, err := program.LastRelease(root)
	if err == nil {
		first, err = program.BuildEnforcerAt(ctx, root, release, root+"/bin/releases")
	}
	return first, next, err
}

func (s scenario) run(t *testing.T) {
	first, next, err := s.binaries(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var flags []string
	if s.database {
		flags = []string{"--postgres-url", pgtest.Start(t).URL()}
	}
	p := newPool(t, first, s.volumes, flags...)
	c := &clients{pool: p}
	denied := s.fill(c)
	before := s.sample(c)
	if slices.Contains(before, 0) {
		t.Fatal("a customer has no usage before the rollout")
	}

	p.binary = next
	p.limitCPU(*cores)
	stalls := stall.Start()
	rolling, stop := context.WithCancel(t.Context())
	defer stop()
	result := make(chan *traffic, 1)
	go func() { result <- c.keepCalling(rolling, denied) }()
	began := time.Now()
	s.replace(p)
	t.Logf("the rollout took %.0f s", time.Since(began).Seconds())
	time.AfterFunc(20*time.Second, stop) // meanwhile the enforcers drop the records that they no longer keep
	calls := <-result
	p.limitCPU(0)

	calls.judge(t, c, stalls.Since(began))
	if lost := countLower(s.sample(c), before); lost > 0 {
		t.Errorf("%d of %d customers have lost usage", lost, len(before))
	}
	p.must(c.expectDenied(denied))
	for _, one := range p.serving() {
		p.must(p.checkMemory(one))
	}
	p.expectNoCutOff()
}

// fill gives the pool its clients. It returns calls that must be denied.
func (s scenario) fill(c *clients) (denied []call) {
	p := c.pool
	for _, domain := range quotas {
		p.must(c.useOnce(domain, "customer", s.customers))
	}
	p.must(c.useOnce("site", "crawler", s.crawlers))
	denied, err := c.block()
	p.must(err)
	p.must(p.stage.Eventually("the denials", func() error { return c.expectDenied(denied) }))
	for _, one := range p.serving() {
		if s.database {
			_, err := p.stage.Within("the database to have all usage", progressDeadline, one.checkDatabase)
			p.must(err)
		}
		metrics, err := one.Metrics()
		p.must(err)
		p.stage.Say("%s has %.0f records", one.Name, metrics.Sum("sluice_keys"))
	}
	return denied
}

func (one *pod) checkDatabase() error {
	state, err := one.State()
	if err == nil && state.Storage.Database.SyncAge > 2 {
		err = fmt.Errorf("%s has not written its changes", one.Name)
	}
	return err
}

// sample returns the usage of some customers of each quota.
func (s scenario) sample(c *clients) (all []int) {
	for _, domain := range quotas {
		used, err := c.usage(domain, "customer", samples, s.customers/samples)
		c.pool.must(err)
		all = append(all, used...)
	}
	return all
}

func countLower(after, before []int) (count int) {
	for i := range before {
		if after[i] < before[i] {
			count++
		}
	}
	return count
}

// expectDenied sends each call to each pod.
func (c *clients) expectDenied(calls []call) error {
	for _, r := range calls {
		for range c.pool.serving() {
			if a := c.send(r); a.status != http.StatusTooManyRequests {
				return fmt.Errorf("%s gets %d from the policy %s, want 429", r.clients[0], a.status, r.domain)
			}
		}
	}
	return nil
}

func (r *traffic) judge(t *testing.T, c *clients, stalls stall.Stalls) {
	unchecked := 100 * float64(r.paid-r.admitted) / float64(r.paid)
	slices.Sort(r.waits)
	t.Logf("%.2f %% of %d Exact calls were not checked; 90 %% took at most %v, and 99 %% at most %v",
		unchecked, r.paid, r.waits[r.paid*90/100].Round(time.Millisecond), r.waits[r.paid*99/100].Round(time.Millisecond))
	if unchecked >= 1 {
		stalls.Missed(t, "%.1f %% of the Exact calls were not checked, want under 1 %%", unchecked)
	}
	if len(r.passed) > 0 {
		t.Errorf("calls of banned and used-up clients have passed, by policy: %v", r.passed)
	}
	used, err := c.usage("exact", "payer", payers, 1)
	c.pool.must(err)
	counted := 0
	for _, tokens := range used {
		counted += tokens
	}
	if counted < r.admitted {
		t.Errorf("%d Exact calls were admitted, but only %d are counted", r.admitted, counted)
	}
}

// gaveUp is in the log of an enforcer that has stopped before the end of its hand-over.
const gaveUp = "the hand-over is cut off"

func (p *pool) expectNoCutOff() {
	for _, one := range p.all {
		if log := p.logOf(one); strings.Contains(log, report.CutOffWarning) || strings.Contains(log, gaveUp) {
			p.t.Errorf("%s reports that a hand-over was cut off", one.Name)
		}
	}
}

// A full table makes the hand-over outlast the drain time. Less CPU would too, but the enforcers then lose each other,
// and the hand-over to one of them may never begin.
func TestAHandOverThatIsCutOffIsReported(t *testing.T) {
	suite.Only(t, suite.Rollouts)
	binary, _, err := scenario{}.binaries(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	p := newPool(t, binary, false, "--drain-time", "1s")
	p.must((&clients{pool: p}).useOnce("site", "crawler", 1_300_000))
	p.limitCPU(*cores)
	stopping := p.all[0]
	p.must(p.beginDeletion(stopping)())
	p.limitCPU(0)
	p.awaitHandingOver(true)
	if log := p.logOf(stopping); !strings.Contains(log, gaveUp) || !strings.Contains(log, "the drain time is over") {
		t.Errorf("%s does not say why it has given up", stopping.Name)
	}
	for _, one := range p.serving() {
		p.must(p.stage.Eventually("the warning of "+one.Name, func() error {
			state, err := one.State()
			if err == nil && (!slices.Contains(state.Warnings, report.CutOffWarning) || !strings.Contains(p.logOf(one), report.CutOffWarning)) {
				err = fmt.Errorf("its log or its warnings %q lack it", state.Warnings)
			}
			return err
		}))
	}
	p.awaitHandingOver(false)
}

// awaitHandingOver waits until an enforcer says whether it copies records. The manager paces a scale-down by that.
func (p *pool) awaitHandingOver(want bool) {
	p.must(p.stage.Eventually(fmt.Sprint("handingOver to be ", want), func() error {
		state, err := p.serving()[0].State()
		if err == nil && state.HandingOver != want {
			err = errors.New("it is not")
		}
		return err
	}))
}
