package call

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

// The numbers of the recipe in docs/shares.md.
const recipeWorkers, recipeSlots, recipeWait = 20, 8, 3

// stubbornServer finishes each request, even if its caller has left. Requests beyond its workers wait in a backlog.
type stubbornServer struct {
	*population
	busy      int
	backlog   []func()
	present   map[string]int // requests, by client
	mostOfOne int
}

// stubborn plays some groups before such a server, with the recipe's limits.
func (tr trial) stubborn(keepAbandoned string, groups ...*group) *stubbornServer {
	each := slotsOfEach(recipeSlots)
	each.InFlight.KeepAbandoned = keepAbandoned
	s := &stubbornServer{population: tr.pool(capacity(recipeWorkers), each), present: map[string]int{}}
	s.serve = s.accept
	for _, g := range groups {
		g.upTo = recipeWait
	}
	s.play(20, 110, groups...)
	return s
}

func (s *stubbornServer) accept(c *caller) {
	v := c.visit
	hasEnded := false
	end := func(response *request.Response) {
		if !hasEnded {
			hasEnded = true
			NewEnd(v.Engine, v.Holds(), -1, v.Request, response, s.Rand().Uint64()).Send(s.Now())
			v.flush()
			c.tell(!response.Aborted)
		}
	}
	if c.group.patience > 0 {
		s.At(v.began.Add(seconds(c.group.patience)), func() { end(&request.Response{Aborted: true}) })
	}
	s.present[v.client]++
	s.mostOfOne = max(s.mostOfOne, s.present[v.client])
	s.backlog = append(s.backlog, func() {
		s.At(s.Now().Add(v.length), func() {
			s.present[v.client]--
			s.busy--
			end(&request.Response{Status: 200})
			s.beginWork()
		})
	})
	s.beginWork()
}

func (s *stubbornServer) beginWork() {
	for ; s.busy < recipeWorkers && len(s.backlog) > 0; s.backlog = s.backlog[1:] {
		s.busy++
		s.backlog[0]()
	}
}

func abandoning(keys int) *group {
	return &group{name: "reports", keys: keys, workers: 12 * keys, length: 10, patience: 2}
}

func modestClient() *group { return &group{name: "modest", rate: 2, length: .2, patience: 5} }

func busyNeighbours() *group { return &group{name: "busy", keys: 3, workers: 24, patience: 5} }

func TestAServerThatDoesNotCancelIsProtected(t *testing.T) {
	modestBeside := func(keys int) func(trial) float64 {
		return func(tr trial) float64 {
			modest := modestClient()
			if most := tr.stubborn("30s", modest, abandoning(keys)).mostOfOne; most > recipeSlots {
				tr.t.Errorf("seed %d: the server had %d requests of one client", tr.seed, most)
			}
			return modest.served()
		}
	}
	// It yields 1 if the field costs the neighbours of a group no part of the server.
	costBeside := func(g group) func(trial) float64 {
		return func(tr trial) float64 {
			with, without := busyNeighbours(), busyNeighbours()
			tr.stubborn("30s", with, new(g))
			tr.stubborn("", without, new(g))
			return 1 + (with.answers-without.answers)/recipeWorkers
		}
	}
	checkLaws(t, []law{
		{"modest requests beside one abandoning key", 98, modestBeside(1)},
		{"modest requests beside two abandoning keys", 98, modestBeside(2)},
		{"modest requests that fail without the field", 90, func(tr trial) float64 {
			modest := modestClient()
			tr.stubborn("", modest, abandoning(1))
			return 1 - modest.served()
		}},
		{"part of busy neighbours beside one abandoning key", 60, func(tr trial) float64 {
			busy := busyNeighbours()
			tr.stubborn("30s", busy, abandoning(1))
			return busy.answers / recipeWorkers
		}},
		{"part that stays beside leaving keys", 98, costBeside(group{name: "leaving", keys: 3, workers: 12, length: .5, patience: .3})},
		{"part that stays beside slow keys", 98, costBeside(group{name: "slow", keys: 3, workers: 12, length: 10})},
		{"part that stays beside keys that fail at once", 98, costBeside(group{name: "failing", keys: 3, rate: 20, length: .01})},
	})
}
