package simulated_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/robustness"
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestAPacedClientIsNeverRefused(t *testing.T) {
	suite.Only(t, suite.Checker)
	for _, perMinute := range []int{0, 600} {
		t.Run(fmt.Sprint(perMinute, " a minute"), func(t *testing.T) {
			t.Parallel()
			s := robustness.Script{
				Seed: 1, Enforcers: 3, OnlyPaced: true, Limits: []robustness.Limit{{Kind: robustness.FairRate, PerMinute: perMinute, Pace: 80}},
				Faults: []robustness.Fault{{Kind: robustness.Rollout}, {Kind: robustness.Scale, Count: 5}, {Kind: robustness.Scale, Count: 3}},
			}
			for _, sharing := range []string{"", "Exact"} {
				for _, algorithm := range []string{policy.TokenBucket, policy.FixedWindow, policy.SlidingWindow} {
					s.Limits = append(s.Limits, robustness.Limit{Kind: robustness.Rate, Sharing: sharing, Algorithm: algorithm, PerMinute: perMinute, Pace: 80})
				}
				s.Limits = append(s.Limits, robustness.Limit{Kind: robustness.Rate, Sharing: sharing, Algorithm: policy.SlidingWindow, Strict: true, PerMinute: perMinute, Pace: 80})
			}
			h, _ := run(t, s)
			if refused, calls := h.FalseDenials(); refused > 0 || calls == 0 {
				t.Errorf("%d of %d calls were refused", refused, calls)
			}
		})
	}
}

// Each script has failed once, and is rare among the seeds.
func TestFormerFailures(t *testing.T) {
	suite.Only(t, suite.Checker)
	for name, script := range map[string]string{
		"a receipt is made just before holds are counted": `{"seed":902,"enforcers":6,"limits":[{"kind":"budget","sharing":"Exact","algorithm":"FixedWindow","huge":true},{"kind":"rate","algorithm":"TokenBucket","pace":80,"wait":true},{"kind":"fairSlots","wait":true},{"kind":"priced","sharing":"Exact","algorithm":"FixedWindow","zoned":true,"plans":"from"},{"kind":"rate","sharing":"Exact","algorithm":"TokenBucket","wait":true,"paired":true}],"faults":[{"kind":"kill","node":4,"count":2,"millis":5000},{"kind":"rollout"}]}`,
		"a halved capacity is empty":                      `{"seed":8,"enforcers":4,"guests":4,"limits":[{"kind":"fairRate"}],"faults":[{"kind":"halve"}]}`,
		"a window begins with parts of tokens":            `{"seed":1155,"enforcers":7,"static":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"Deny","large":true,"zoned":true,"plans":"from"},{"kind":"rate","algorithm":"FixedWindow","pace":80},{"kind":"rate","algorithm":"SlidingWindow","perMinute":60,"pace":80,"strict":true}],"faults":[{"kind":"scale","count":5},{"kind":"rollout"},{"kind":"overrides"}]}`,
		"a pause overdraws a capacity slightly":           `{"seed":5,"enforcers":3,"limits":[{"kind":"fairRate"}],"faults":[{"kind":"pause","node":2,"count":1,"millis":3000},{"kind":"pause","count":1,"millis":3000}]}`,
		"greedy clients take the bypass after a pause":    `{"seed":110,"enforcers":3,"limits":[{"kind":"fairRate"}],"faults":[{"kind":"pause","node":2,"count":1,"millis":3000},{"kind":"pause","count":1,"millis":3000}]}`,
		"a bypass holds less than a request":              `{"seed":39,"enforcers":7,"limits":[{"kind":"fairRate"}],"faults":[{"kind":"pause","node":2,"count":1,"millis":3000},{"kind":"pause","count":1,"millis":3000}]}`,
		"a lone enforcer gets a peer":                     `{"seed":29,"enforcers":1,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":90}],"faults":[{"kind":"restart","count":1,"millis":5000},{"kind":"scale","count":2},{"kind":"rollout"}]}`,
		"only one direction of a link is relayed":         `{"seed":142,"enforcers":3,"limits":[{"kind":"rate","algorithm":"FixedWindow","pace":90}],"faults":[{"kind":"link","count":1,"millis":6000},{"kind":"kill","node":2,"count":1,"millis":5000},{"kind":"split","node":2,"count":1,"millis":3000}]}`,
		"a paused owner reads old reports":                `{"seed":1881,"enforcers":7,"static":true,"limits":[{"kind":"rate","algorithm":"FixedWindow","pace":80}],"faults":[{"kind":"scale","node":6,"count":7},{"kind":"pause","node":1,"count":1,"millis":3000},{"kind":"split","node":6,"count":2,"millis":13000}]}`,
		"refunds go to other nodes":                       `{"seed":191,"enforcers":7,"limits":[{"kind":"rate","algorithm":"SlidingWindow","perMinute":600,"pace":80}],"faults":[{"kind":"rollout"}]}`,
		"a sliding window loses its records":              `{"seed":309,"enforcers":6,"static":true,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":70,"override":true}],"faults":[{"kind":"overrides"},{"kind":"rollout"},{"kind":"policy"}]}`,
		"an Exact window gains records":                   `{"seed":2,"enforcers":5,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","pace":90}],"faults":[{"kind":"overrides"},{"kind":"rollout"},{"kind":"scale","node":3,"count":6}]}`,
		"a lease of a past window is handed over":         `{"seed":267,"enforcers":3,"guests":4,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","pace":70}],"faults":[{"kind":"split","count":1,"millis":6000},{"kind":"overrides"}]}`,
		"standalone tokens arrive late":                   `{"seed":1000,"enforcers":3,"guests":2,"static":true,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"SlidingWindow","onUnreachable":"Admit","pace":80}],"faults":[{"kind":"split","node":2,"count":1,"millis":6000},{"kind":"overrides"},{"kind":"scale","count":1},{"kind":"killGuests","node":1,"count":1,"millis":5000}]}`,
		"TCP delivers Takes after their requests":         `{"seed":3,"enforcers":3,"udp":"closed","limits":[{"kind":"slots","onUnreachable":"Admit"},{"kind":"slots","onUnreachable":"LocalShare"}],"faults":[{"kind":"link","count":1,"millis":400},{"kind":"link","node":1,"count":1,"millis":400}]}`,
		"a paused owner reads old Asks":                   `{"seed":986,"enforcers":3,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"SlidingWindow","pace":90}],"faults":[{"kind":"rollout"},{"kind":"pause","node":2,"count":1,"millis":3000},{"kind":"link","node":1,"count":1,"millis":6000}]}`,
		"a sliding window with storage gains records":     `{"seed":1657,"enforcers":3,"guests":4,"storage":true,"static":true,"limits":[{"kind":"budget","sharing":"Exact","algorithm":"FixedWindow","zoned":true},{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","perMinute":600,"pace":70},{"kind":"fairRate"},{"kind":"rate","sharing":"Exact","algorithm":"SlidingWindow","onUnreachable":"Deny","perMinute":60,"pace":70},{"kind":"banning","algorithm":"TokenBucket"}],"faults":[{"kind":"overrides"},{"kind":"link","node":1,"count":1,"millis":3000},{"kind":"killGuests","count":1,"millis":100},{"kind":"rollout"}]}`,
		"guests return after a split":                     `{"seed":1654,"enforcers":6,"guests":2,"storage":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"Admit"},{"kind":"slots","onUnreachable":"LocalShare"},{"kind":"fairSlots"},{"kind":"priced","sharing":"Exact"}],"faults":[{"kind":"split","node":5,"count":1,"millis":6000},{"kind":"pause","node":5,"count":1,"millis":700}]}`,
		"a Grant is lost":                                 `{"seed":1576,"enforcers":6,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"Deny","large":true,"pace":90},{"kind":"slots","onUnreachable":"Deny"},{"kind":"quota","algorithm":"TokenBucket"}],"faults":[{"kind":"split","count":1,"millis":13000},{"kind":"restart","node":5,"count":1,"millis":2000},{"kind":"restart","node":1,"count":1,"millis":5000}]}`,
		"a report overtakes a lost one":                   `{"seed":1441,"enforcers":6,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":90},{"kind":"banning","algorithm":"TokenBucket"}],"faults":[{"kind":"link","node":2,"count":1,"millis":6000},{"kind":"rollout"}]}`,
		"an old volume lacks a ban":                       `{"seed":8,"enforcers":5,"storage":true,"limits":[{"kind":"banning","sharing":"Exact","algorithm":"FixedWindow"}],"faults":[{"kind":"rollout"},{"kind":"restart","node":4,"count":1,"millis":100,"volume":"old"}]}`,
		"a backup gets the ledger before the policy":      `{"seed":1004,"enforcers":3,"static":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"Deny","zoned":true},{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"Deny","perMinute":600,"pace":90,"override":true}],"faults":[{"kind":"rollout"},{"kind":"overrides"},{"kind":"pause","node":2,"count":1,"millis":700}]}`,
		"a node's level drifts":                           `{"seed":230,"enforcers":3,"static":true,"limits":[{"kind":"rate","algorithm":"SlidingWindow","perMinute":600,"pace":80,"strict":true},{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"Deny"},{"kind":"rate","algorithm":"TokenBucket","pace":90},{"kind":"slots"},{"kind":"priced","sharing":"Exact"}],"faults":[{"kind":"link","count":1,"millis":400},{"kind":"overrides"}]}`,
		"standalone tokens change their sub-window":       `{"seed":732,"enforcers":3,"static":true,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"SlidingWindow","pace":90},{"kind":"quota","sharing":"Exact","algorithm":"TokenBucket"}],"faults":[{"kind":"kill","count":1,"millis":2000},{"kind":"split","count":1,"millis":13000},{"kind":"overrides"},{"kind":"policy"}]}`,
		"a slot is granted just before another seed":      `{"seed":674,"enforcers":4,"guests":1,"storage":true,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":90,"strict":true},{"kind":"fairSlots","wait":true},{"kind":"slots","wait":true},{"kind":"slots","onUnreachable":"Admit"},{"kind":"priced"}],"faults":[{"kind":"restart","node":3,"millis":100,"gap":700}]}`,
		"half of the pool is missing for 12 s":            `{"seed":3,"enforcers":6,"storage":true,"static":true,"limits":[{"kind":"rate","pace":90}],"faults":[{"kind":"restart","millis":100,"gap":4000}]}`,
		"an empty volume returns first":                   `{"seed":11,"enforcers":3,"storage":true,"static":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","huge":true}],"faults":[{"kind":"restart","node":2,"count":1,"millis":5000,"volume":"empty","gap":4000}]}`,
		"a crash follows a scale-down":                    `{"seed":655,"enforcers":3,"guests":1,"storage":true,"limits":[{"kind":"slots","onUnreachable":"Deny"}],"faults":[{"kind":"scale","node":1,"count":1},{"kind":"restart","node":2,"millis":100,"gap":2000}]}`,
		"a copy arrives in the next window":               `{"seed":38,"enforcers":5,"static":true,"onlyPaced":true,"slowdown":60,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","pace":90},{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","pace":90},{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","pace":90},{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","pace":90}],"faults":[{"kind":"overrides"}]}`,
		"an outage fills a line for tokens":               `{"seed":151,"enforcers":4,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"Deny","large":true,"pace":80,"wait":true},{"kind":"fairRate"},{"kind":"slots","onUnreachable":"Admit","wait":true}],"faults":[{"kind":"pause","node":3,"count":1,"millis":700},{"kind":"scale","count":6}]}`,
		"a forecast outlasts a pause":                     `{"seed":1,"enforcers":3,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":90}],"faults":[{"kind":"scale","node":2,"count":7},{"kind":"pause","node":2,"count":1,"millis":700},{"kind":"overrides"}]}`,
		"a paused owner reads old forecasts":              `{"seed":16,"enforcers":3,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":90}],"faults":[{"kind":"scale","node":2,"count":7},{"kind":"pause","node":2,"count":1,"millis":700},{"kind":"overrides"}]}`,
		"a paused owner gets tokens twice":                `{"seed":32,"enforcers":3,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":90}],"faults":[{"kind":"scale","node":2,"count":7},{"kind":"pause","node":2,"count":1,"millis":700},{"kind":"overrides"}]}`,
		"uneven costs start forecasts":                    `{"seed":39,"enforcers":3,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":90}],"faults":[{"kind":"scale","node":2,"count":7},{"kind":"pause","node":2,"count":1,"millis":700},{"kind":"overrides"}]}`,
		"a stale copy outlives both keepers":              `{"seed":944,"enforcers":3,"static":true,"limits":[{"kind":"rate","sharing":"Local","algorithm":"FixedWindow","perMinute":600,"pace":80,"override":true},{"kind":"budget","algorithm":"FixedWindow","zoned":true,"plans":"from"},{"kind":"slots"}],"faults":[{"kind":"kill","node":1,"count":2,"millis":100}]}`,
		"a smaller plan returns to a bucket":              `{"seed":302,"enforcers":3,"static":true,"crowd":4000,"crowdSlots":2000,"slowdown":10,"limits":[{"kind":"fairRate"},{"kind":"quota","sharing":"Exact","algorithm":"TokenBucket","plans":"when"}],"faults":[{"kind":"link","node":1,"count":1,"millis":400}]}`,
		"a ledger arrives in the next sub-window":         `{"seed":920,"enforcers":3,"static":true,"crowd":4000,"crowdSlots":2000,"slowdown":10,"limits":[{"kind":"slots","onUnreachable":"Deny"},{"kind":"rate","sharing":"Exact","algorithm":"SlidingWindow","onUnreachable":"LocalShare","pace":70},{"kind":"quota","sharing":"Exact","algorithm":"TokenBucket"}],"faults":[{"kind":"split","node":1,"count":1,"millis":6000},{"kind":"rollout"}]}`,
		"leases are handed over while peers are down":     `{"seed":1155,"enforcers":7,"static":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"Deny","large":true,"zoned":true}],"faults":[{"kind":"scale","count":5},{"kind":"rollout"}]}`,
		"guests return one by one":                        `{"seed":1365,"enforcers":1,"guests":4,"storage":true,"limits":[{"kind":"slots","onUnreachable":"LocalShare","wait":true}],"faults":[{"kind":"rollout"}]}`,
		"a guest returns last after a split":              `{"seed":1507,"enforcers":2,"guests":1,"limits":[{"kind":"slots","onUnreachable":"LocalShare"},{"kind":"always","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","zoned":true,"huge":true,"plans":"from"}],"faults":[{"kind":"split","count":1,"millis":3000}]}`,
		"a cost follows the work without an owner":        `{"seed":1550,"enforcers":4,"storage":true,"limits":[{"kind":"always","sharing":"Exact","onUnreachable":"Admit"}],"faults":[{"kind":"restart","node":1,"millis":100,"gap":2000}]}`,
		"the share of a window is a bucket":               `{"seed":1714,"enforcers":2,"limits":[{"kind":"slots","wait":true},{"kind":"always","sharing":"Exact","algorithm":"FixedWindow","zoned":true,"huge":true,"plans":"from"},{"kind":"priced","algorithm":"FixedWindow","zoned":true,"plans":"from"}],"faults":[{"kind":"split","count":1,"millis":3000},{"kind":"rollout"}]}`,
		"a paused owner has kept a slot":                  `{"seed":303,"enforcers":7,"limits":[{"kind":"fairRate","onUnreachable":"Deny","wait":true},{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"Admit","large":true,"zoned":true,"plans":"from"},{"kind":"fairRate","onUnreachable":"Admit","wait":true},{"kind":"slots","wait":true,"paired":true}],"faults":[{"kind":"pause","node":1,"count":1,"millis":700}]}`,
		"queued calls make a node look busy":              `{"seed":1299,"enforcers":3,"storage":true,"static":true,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","pace":80},{"kind":"budget","sharing":"Exact","algorithm":"FixedWindow"},{"kind":"fairSlots","onUnreachable":"LocalShare","wait":true},{"kind":"slots"}],"faults":[{"kind":"policy"},{"kind":"pause","node":2,"count":1,"millis":3000},{"kind":"kill","count":1,"millis":2000},{"kind":"restart","node":1,"millis":100,"gap":2000}]}`,
		"a window begins with a low prediction":           `{"seed":3,"enforcers":3,"limits":[{"kind":"rate","algorithm":"FixedWindow"}]}`,
		"a raise is reverted":                             `{"seed":1,"enforcers":3,"limits":[{"kind":"quota","algorithm":"TokenBucket"}],"faults":[{"kind":"policy","millis":4000}]}`,
		"a sliding window changes its size":               `{"seed":17,"enforcers":2,"limits":[{"kind":"rate","algorithm":"SlidingWindow","pace":90},{"kind":"rate","algorithm":"SlidingWindow","pace":90}],"faults":[{"kind":"policy","millis":4000},{"kind":"halve","millis":4000},{"kind":"halve"}]}`,
		"a halved bucket gains records":                   `{"seed":1,"enforcers":3,"limits":[{"kind":"rate","algorithm":"TokenBucket","perMinute":600}],"faults":[{"kind":"halve"},{"kind":"overrides"},{"kind":"policy"}]}`,
		"a minority admits only its share":                `{"seed":1,"enforcers":3,"limits":[{"kind":"rate","algorithm":"TokenBucket","pace":90}],"faults":[{"kind":"split","count":1,"millis":20000}]}`,
		"the owner lowers a window first":                 `{"seed":474,"enforcers":5,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"Deny","large":true,"pace":90},{"kind":"rate","algorithm":"FixedWindow","pace":70},{"kind":"slots","wait":true},{"kind":"slots","onUnreachable":"LocalShare"},{"kind":"priced"}],"faults":[{"kind":"restart","node":2,"count":1,"millis":2000},{"kind":"policy","millis":4000}]}`,
		"a client is just above a small window":           `{"seed":701,"enforcers":3,"limits":[{"kind":"fairRate","onUnreachable":"Admit","wait":true},{"kind":"rate","algorithm":"FixedWindow","pace":70},{"kind":"quota","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"Admit","large":true,"plans":"when"},{"kind":"slots","onUnreachable":"Deny"},{"kind":"banning","sharing":"Exact","algorithm":"TokenBucket"}],"faults":[{"kind":"overrides","millis":1500},{"kind":"halve"},{"kind":"split","node":2,"count":1,"millis":6000},{"kind":"kill","count":2,"millis":100}]}`,
		"a paused limit gets a slot too late":             `{"seed":60,"enforcers":4,"storage":true,"limits":[{"kind":"slots","wait":true}],"faults":[{"kind":"split","count":1,"at":4000,"millis":400}],"milestones":[{"kind":"pauseLimits","at":4050,"millis":3000}]}`,
		"a shared rate is paused at its owner first":      `{"seed":83,"enforcers":3,"limits":[{"kind":"fairRate","wait":true}],"faults":[],"milestones":[{"kind":"pauseLimits","at":14000,"millis":3000}]}`,
		"a debt outlasts the month":                       `{"seed":469,"enforcers":2,"static":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","large":true,"zoned":true},{"kind":"priced","sharing":"Exact","algorithm":"FixedWindow","zoned":true}],"faults":[{"kind":"kill","node":1,"count":1,"at":16500,"millis":2000}],"milestones":[{"kind":"monthEnd","at":16200},{"kind":"pauseLimits","at":16450,"millis":6000}]}`,
		"a recall loses one frame":                        `{"seed":101,"enforcers":7,"static":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","large":true},{"kind":"budget","sharing":"Exact","algorithm":"FixedWindow"},{"kind":"budget","plans":"when"}],"faults":[{"kind":"pause","node":4,"count":1,"at":7000,"millis":250}],"milestones":[{"kind":"monthEnd","at":7010},{"kind":"pauseLimits","at":8000,"millis":3000},{"kind":"raise","at":9750,"millis":6000}]}`,
		"a month ends while periods differ":               `{"seed":730,"enforcers":4,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"Deny","large":true,"zoned":true,"plans":"from"},{"kind":"quota","algorithm":"FixedWindow"},{"kind":"quota","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"Deny","large":true}],"faults":[],"milestones":[{"kind":"monthEnd","at":7000},{"kind":"typo","at":6950,"millis":1500,"per":"1m"},{"kind":"rename","at":6990},{"kind":"raise","at":7010,"millis":6000}]}`,
		"a LocalShare outlasts its period":                `{"seed":822,"enforcers":7,"storage":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"LocalShare","large":true,"plans":"when"},{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow"},{"kind":"quota","sharing":"Exact","algorithm":"SlidingWindow","plans":"when"}],"faults":[{"kind":"restart","node":5,"at":4000,"millis":100,"gap":2000},{"kind":"rollout","at":23600}],"milestones":[{"kind":"typo","at":3000,"millis":4000,"per":"15m"},{"kind":"pauseLimits","at":3000,"millis":6000}]}`,
		"a lowered window has leases":                     `{"seed":588,"enforcers":5,"storage":true,"limits":[{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","large":true},{"kind":"always","sharing":"Exact","algorithm":"FixedWindow"},{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","perMinute":60,"pace":80}],"faults":[{"kind":"policy","at":7000,"millis":1500},{"kind":"overrides","at":16000}],"milestones":[{"kind":"monthEnd","at":9500}]}`,
		"a quota becomes a smaller rate":                  `{"seed":344,"enforcers":2,"limits":[{"kind":"quota","algorithm":"TokenBucket"}],"faults":[{"kind":"halve","at":11600}],"milestones":[{"kind":"typo","at":11610,"millis":4000,"per":"1m"}]}`,
		"a crash leaves a shared slot in use":             `{"seed":305,"enforcers":2,"static":true,"limits":[{"kind":"quota","algorithm":"FixedWindow","zoned":true,"plans":"from"},{"kind":"rate","sharing":"Local","algorithm":"FixedWindow","pace":70},{"kind":"fairSlots","wait":true},{"kind":"budget","asks":true,"plans":"when"},{"kind":"banning","algorithm":"FixedWindow","asks":true},{"kind":"rate","sharing":"Exact","algorithm":"TokenBucket","wait":true,"paired":true},{"kind":"small","algorithm":"SlidingWindow","asks":true,"seconds":60},{"kind":"fairRate","wait":true}],"faults":[{"kind":"policy"},{"kind":"kill","count":2,"millis":2000},{"kind":"kill","node":1,"count":1,"millis":5000}]}`,
		"a forgiven estimate is not refunded":             `{"seed":1109,"enforcers":3,"guests":2,"limits":[{"kind":"quota","algorithm":"FixedWindow","asks":true},{"kind":"fairSlots","onUnreachable":"LocalShare"},{"kind":"fairRate","onUnreachable":"Admit","wait":true,"usage":true},{"kind":"quota","algorithm":"SlidingWindow","plans":"when"},{"kind":"banning","sharing":"Exact","algorithm":"TokenBucket"},{"kind":"rate","sharing":"Exact","algorithm":"TokenBucket","wait":true,"paired":true},{"kind":"small","algorithm":"TokenBucket","asks":true,"seconds":60},{"kind":"fairSlots","wait":true}],"faults":[{"kind":"scale","node":2,"count":6},{"kind":"killGuests","node":1,"count":1,"millis":2000},{"kind":"scale","count":2}]}`,
		"a rollout goes on while a bucket saves up":       `{"seed":247661453,"enforcers":5,"static":true,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","pace":90},{"kind":"slots"},{"kind":"quota","algorithm":"SlidingWindow","plans":"when"},{"kind":"fairRate","onUnreachable":"Admit","wait":true,"usage":true},{"kind":"banning","sharing":"Exact","algorithm":"TokenBucket"},{"kind":"slots","wait":true,"paired":true}],"faults":[{"kind":"rollout"},{"kind":"scale","node":2,"count":1},{"kind":"scale","count":3},{"kind":"overrides"},{"kind":"halve"}]}`,
		"a stand-in owner refuses a kept slot":            `{"seed":132143710,"enforcers":5,"static":true,"limits":[{"kind":"fairSlots","onUnreachable":"LocalShare","wait":true},{"kind":"slots","onUnreachable":"LocalShare","wait":true},{"kind":"rate","sharing":"Local","algorithm":"TokenBucket","pace":70},{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","zoned":true,"huge":true,"plans":"from"},{"kind":"priced","sharing":"Exact","algorithm":"FixedWindow","zoned":true,"plans":"from"},{"kind":"slots","wait":true,"paired":true}],"faults":[{"kind":"rollout"},{"kind":"split","count":1,"millis":400}]}`,
		"a capacity keeps the burst of an outage":         `{"seed":92000028,"enforcers":2,"guests":2,"static":true,"limits":[{"kind":"slots","wait":true},{"kind":"fairRate"},{"kind":"small","algorithm":"TokenBucket","asks":true,"seconds":3600}],"faults":[{"kind":"halve"},{"kind":"rollout"},{"kind":"kill","count":2,"millis":5000},{"kind":"kill","node":1,"count":2,"millis":2000}]}`,
		"three guests with waiting requests crash":        `{"seed":92003030,"enforcers":5,"guests":4,"static":true,"limits":[{"kind":"slots","wait":true},{"kind":"fairRate","onUnreachable":"Admit","wait":true},{"kind":"always","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","zoned":true,"plans":"from"},{"kind":"rate","sharing":"Exact","algorithm":"SlidingWindow","onUnreachable":"Deny","pace":80},{"kind":"priced","sharing":"Exact","plans":"when"},{"kind":"slots","wait":true,"paired":true},{"kind":"small","algorithm":"TokenBucket","asks":true,"seconds":3600}],"faults":[{"kind":"killGuests","node":3,"count":1,"millis":2000},{"kind":"scale","node":3,"count":3}]}`,
		"a guest that relays frames crashes":              `{"seed":92006022,"enforcers":3,"guests":2,"static":true,"crowd":4000,"crowdSlots":2000,"slowdown":10,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"TokenBucket","large":true,"pace":70,"wait":true},{"kind":"slots","onUnreachable":"LocalShare","wait":true},{"kind":"quota","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"Deny","large":true,"plans":"when"},{"kind":"quota","algorithm":"FixedWindow"},{"kind":"priced","sharing":"Exact","plans":"when"},{"kind":"small","algorithm":"TokenBucket","asks":true,"seconds":60}],"faults":[{"kind":"halve"},{"kind":"split","node":2,"count":1,"millis":3000},{"kind":"killGuests","node":2,"count":1,"millis":5000}]}`,
		"a node registers late after a split":             `{"seed":92005027,"enforcers":5,"crowd":4000,"crowdSlots":2000,"slowdown":10,"limits":[{"kind":"slots","wait":true,"keepsAbandoned":true},{"kind":"budget","algorithm":"FixedWindow","zoned":true,"plans":"from"},{"kind":"rate","algorithm":"FixedWindow","asks":true,"pace":80},{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"Deny","large":true,"zoned":true,"plans":"from"}],"faults":[{"kind":"pause","count":1,"millis":250},{"kind":"split","node":4,"count":2,"millis":3000},{"kind":"halve","millis":4000},{"kind":"pause","node":4,"count":1,"millis":3000}]}`,
		"a pause prolongs slots, and hides a ban":         `{"seed":93000017,"enforcers":6,"storage":true,"limits":[{"kind":"rate","sharing":"Local","algorithm":"TokenBucket","perMinute":60,"pace":80},{"kind":"rate","algorithm":"SlidingWindow","asks":true,"perMinute":60,"pace":70},{"kind":"rate","sharing":"Local","algorithm":"TokenBucket","pace":90,"override":true,"wait":true},{"kind":"fairSlots","onUnreachable":"LocalShare","wait":true},{"kind":"banning","algorithm":"FixedWindow"},{"kind":"slots","wait":true,"paired":true},{"kind":"fairSlots","wait":true,"reserved":true}],"faults":[{"kind":"pause","node":1,"count":1,"millis":3000},{"kind":"restart","node":1,"millis":100,"gap":700},{"kind":"link","count":1,"millis":6000},{"kind":"overrides"}]}`,
		"an Exact rate gets the burst after a pause":      `{"seed":2147,"enforcers":3,"limits":[{"kind":"rate","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","pace":90,"override":true},{"kind":"always","algorithm":"FixedWindow","asks":true,"zoned":true,"plans":"from"},{"kind":"fairRate","onUnreachable":"Admit","wait":true},{"kind":"fairSlots","wait":true,"reserved":true}],"faults":[{"kind":"scale","count":4},{"kind":"pause","node":2,"count":1,"millis":3000},{"kind":"pause","count":1,"millis":3000}]}`,
		"another Exact rate gets such a burst":            `{"seed":8200024,"enforcers":6,"limits":[{"kind":"fairRate"},{"kind":"quota","sharing":"Exact","algorithm":"FixedWindow","onUnreachable":"LocalShare","large":true},{"kind":"quota","sharing":"Exact","algorithm":"SlidingWindow","strict":true},{"kind":"rate","sharing":"Exact","algorithm":"TokenBucket","onUnreachable":"Admit","large":true,"pace":90}],"faults":[{"kind":"pause","node":3,"count":1,"millis":3000}]}`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var s robustness.Script
			if err := json.Unmarshal([]byte(script), &s); err != nil {
				t.Fatal(err)
			}
			check(t, s)
		})
	}
}

func TestEnforcersReturnOneByOne(t *testing.T) {
	suite.Only(t, suite.Checker)
	limits := []robustness.Limit{
		{Kind: robustness.Slots, OnUnreachable: "Deny"},
		{Kind: robustness.FairSlots},
		{Kind: robustness.Quota, Sharing: "Exact", Algorithm: policy.FixedWindow, OnUnreachable: "Deny"},
		{Kind: robustness.Quota, Algorithm: policy.TokenBucket},
		{Kind: robustness.Rate, Sharing: "Exact", Algorithm: policy.SlidingWindow, OnUnreachable: "Deny", PerMinute: 60, Pace: 80},
	}
	for _, static := range []bool{false, true} {
		for _, volume := range []robustness.Volume{"", robustness.EmptyVolume, robustness.OldVolume} {
			t.Run(fmt.Sprint("static ", static, ", volume ", volume), func(t *testing.T) {
				t.Parallel()
				restart := robustness.Fault{Kind: robustness.Restart, Millis: 100, Gap: 2000, Volume: volume}
				check(t, robustness.Script{Seed: 1, Enforcers: 3, Storage: true, Static: static, Limits: limits, Faults: []robustness.Fault{restart}})
			})
		}
	}
}

func TestVisitorsOverrunACapacity(t *testing.T) {
	suite.Only(t, suite.Checker)
	t.Parallel()
	for _, kind := range []robustness.Kind{robustness.FairRate, robustness.FairSlots} {
		limits := []robustness.Limit{{Kind: kind, Wait: true, Overrun: true}}
		check(t, robustness.Script{Seed: 1, Enforcers: 3, Limits: limits, Faults: []robustness.Fault{{Kind: robustness.Rollout}}})
	}
}
