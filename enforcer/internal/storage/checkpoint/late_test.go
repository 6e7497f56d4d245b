package checkpoint

import (
	"maps"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
)

// rebuild stops a pool whose clients have used 500 tokens, and starts a new one with empty Secrets. It returns the function that
// restores the old Secrets, with a pause after each.
func (p *testPool) rebuild(clients int, next match.Seed) (restore func(pause limit.Span)) {
	p.boot(3)
	p.spend(clients, 500)
	p.stop()
	saved := map[string]map[string][]byte{}
	for name, secret := range p.secrets.ByName {
		saved[name] = maps.Clone(secret.Data)
		secret.Data = nil
	}
	p.now = p.now.Add(limit.Day)
	p.common = next
	p.boot(3)
	p.run(round)
	return func(pause limit.Span) {
		for _, name := range slices.Sorted(maps.Keys(saved)) {
			p.secrets.ByName[name].Data = saved[name]
			p.secrets.ByName[name].ResourceVersion = "restored"
			if pause > 0 {
				p.spend(50, 1)
				p.run(pause)
			}
		}
	}
}

func TestSecretsThatAreRestoredUnderARunningPoolCount(t *testing.T) {
	for name, c := range map[string]struct {
		next       match.Seed // the old pool has the seed 0xc0
		used, want limit.Amount
	}{
		"the same seed":            {next: match.Seed{0xc0}, want: 500},
		"the same seed, and usage": {next: match.Seed{0xc0}, used: 7, want: 507},
		"another seed":             {next: match.Seed{0xc1}, want: 500},
		"another seed, and usage":  {next: match.Seed{0xc1}, used: 7, want: 500},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPool(t)
			p.common = match.Seed{0xc0}
			restore := p.rebuild(100, c.next)
			p.spend(3, c.used)
			p.run(round)
			restore(0)
			p.spend(3, 0)
			wait := 5 * limit.Second
			if c.used > 0 {
				wait = checkTime
			}
			p.run(wait)
			p.wantUsed("after the restore", 3, c.want)
			if got := p.used("a", 99); got != 500 {
				t.Errorf("a client without new usage has used %d tokens", got)
			}
			p.run(2 * round)
			p.crash(p.nodes...)
			p.boot(3)
			p.wantUsed("after a crash", 3, c.want)
		})
	}
}

func TestSecretsThatAreRestoredSlowlyUnderTrafficCount(t *testing.T) {
	for _, pause := range []limit.Span{limit.Second, 5 * limit.Second, limit.Minute} {
		p := newPool(t)
		restore := p.rebuild(100, match.Seed{0xc1})
		p.spend(50, 7)
		p.run(round)
		restore(pause)
		p.run(checkTime + round)
		for client := range 100 {
			if got := p.used("a", client); got < 500 || got > 500+secretCount {
				t.Fatalf("with a pause of %v, client %d has used %d tokens", pause.Duration(), client, got)
			}
		}
	}
}

func TestAPoolThatStopsRightAfterARestoreLeavesTheSecretsAlone(t *testing.T) {
	p := newPool(t)
	restore := p.rebuild(100, match.Seed{0xc1})
	p.spend(3, 7)
	restore(0)
	for _, n := range p.nodes {
		if n.SaveAll(t.Context(), true) == nil {
			t.Error("it reports that its usage is saved")
		}
	}
	p.crash(p.nodes...)
	p.boot(3)
	p.wantUsed("after the restart", 100, 500)
}

// Release 0.10 leaves the Secrets without records empty, so a restore of few clients replaces only some.
func TestAFewRestoredSecretsWinOverNewerOnesWithLessUsage(t *testing.T) {
	p := newPool(t)
	restore := p.rebuild(6, match.Seed{0xc1})
	p.spend(1, 7)
	p.stop()
	newer := map[string]map[string][]byte{}
	for name, secret := range p.secrets.ByName {
		newer[name] = secret.Data
	}
	restore(0)
	for name, secret := range p.secrets.ByName {
		if c, _ := decode(secret.Data[fileKey]); len(c.rows) == 0 {
			secret.Data = newer[name]
		}
	}
	p.boot(3)
	p.run(2 * round)
	p.wantUsed("after the restart", 6, 500)
}

func TestAStartWithClocksThatAreAheadEndsNoSavedUsage(t *testing.T) {
	p := newPool(t)
	p.boot(3)
	p.spend(20, 500)
	p.stop()
	right := p.now
	p.now = p.now.Add(400 * limit.Day)
	p.boot(3)
	p.wantUsed("in the next year", 20, 0)
	p.spend(10, 1)
	p.run(2 * round)
	p.stop()
	p.now = right
	p.boot(3)
	p.wantUsed("after the correction", 20, 500)
}
