package pool

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/observe"
	"github.com/sluice-dev/sluice/internal/format/gossipkey"
)

// gossipKey returns a key with all bytes equal to b.
func gossipKey(t testing.TB, b byte) gossipkey.Key {
	t.Helper()
	k, err := gossipkey.New(bytes.NewReader(bytes.Repeat([]byte{b}, gossipkey.Size)))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

var stepTime = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// asks returns a spec with a value of gossipKeyRotation, and guests.
func asks(rotation string, guests ...string) *v1alpha1.EnforcerPoolSpec {
	spec := &v1alpha1.EnforcerPoolSpec{GossipKeyRotation: rotation}
	for _, namespace := range guests {
		spec.Guests = append(spec.Guests, v1alpha1.GuestNamespace{Namespace: namespace, KeySecret: "keys"})
	}
	return spec
}

func TestARotationHasThreeSteps(t *testing.T) {
	a, b := gossipKey(t, 1), gossipKey(t, 2)
	ring := keyring{keys: []gossipkey.Key{a}}
	for _, want := range []keyring{
		{keys: []gossipkey.Key{a, b}, rotation: "2026", step: stepAdded, since: stepTime},
		{keys: []gossipkey.Key{b, a}, rotation: "2026", step: stepSeals, since: stepTime},
		{keys: []gossipkey.Key{b}, rotation: "2026"},
	} {
		var err error
		// A new value during a rotation must wait until the end of the rotation.
		asked := "2026"
		if ring.step != stepNone {
			asked = "2027"
		}
		if ring, err = ring.next(asks(asked), stepTime, func() (gossipkey.Key, error) { return b, nil }); err != nil {
			t.Fatal(err)
		}
		if fmt.Sprint(ring) != fmt.Sprint(want) {
			t.Errorf("keys %v, want %v", ring, want)
		}
		var secret corev1.Secret
		ring.write(&secret)
		read, err := readKeyring(&secret)
		if err != nil || fmt.Sprint(read) != fmt.Sprint(ring) {
			t.Errorf("read back %v (%v), want %v", read, err, ring)
		}
	}
	if !ring.idle(asks("2026")) || !ring.idle(asks("")) || ring.idle(asks("2027")) {
		t.Error("a new value, and only that, must start a rotation")
	}
}

func TestAFullKeyringIsNotRotated(t *testing.T) {
	ring := keyring{keys: make([]gossipkey.Key, gossipkey.Max)}
	if _, err := ring.next(asks("2026"), stepTime, nil); err == nil || !strings.Contains(err.Error(), "remove all but the first key") {
		t.Errorf("error %v, want one that says how to fix it", err)
	}
}

// Each enforcer loads a changed Secret at another time. Every enforcer must always be able to
// open the messages of all others.
func TestEnforcersUnderstandEachOtherDuringARotation(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		random := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		created := byte(0)
		fresh := func() (gossipkey.Key, error) {
			created++
			return gossipkey.New(bytes.NewReader(bytes.Repeat([]byte{created}, gossipkey.Size)))
		}
		first, _ := fresh()
		ring := keyring{keys: []gossipkey.Key{first}}
		enforcers := make([][]gossipkey.Key, rapid.IntRange(1, 6).Draw(t, "enforcers"))
		for i := range enforcers {
			enforcers[i] = ring.keys
		}
		asked := ""
		rotations := 0
		for range 200 {
			switch i := random.IntN(len(enforcers) + 2); {
			case i < len(enforcers):
				enforcers[i] = ring.keys
			case i == len(enforcers):
				asked = fmt.Sprint(random.IntN(3) + 1)
			case !ring.idle(asks(asked)) && !slices.ContainsFunc(enforcers, func(e []gossipkey.Key) bool { return !slices.Equal(e, ring.keys) }):
				var err error
				if ring, err = ring.next(asks(asked), stepTime, fresh); err != nil {
					t.Fatal(err)
				}
				if ring.step == stepNone {
					rotations++
				}
			}
			for i, from := range enforcers {
				for j, to := range enforcers {
					if !slices.Contains(to, from[0]) {
						t.Fatalf("%d seals with %v, and %d has %v", i, from[0], j, to)
					}
				}
			}
		}
		if len(enforcers) == 1 && rotations == 0 {
			t.Error("no rotation was complete after 200 steps with one enforcer")
		}
	})
}

func TestAllHaveKeys(t *testing.T) {
	key := gossipKey(t, 1)
	good := observe.Enforcer{Name: "a", Keys: key.String()}
	old := deployment(3, 2, 2)
	starting := deployment(3, 3, 2)
	for name, tc := range map[string]struct {
		workload  *workloadState
		enforcers []observe.Enforcer
		guests    []observe.Enforcer
		want      bool
	}{
		"all have the keys":     {deployment(3, 3, 3), []observe.Enforcer{good, good, good}, nil, true},
		"a guest has them too":  {deployment(3, 3, 3), []observe.Enforcer{good, good, good}, []observe.Enforcer{good}, true},
		"a guest has old keys":  {deployment(3, 3, 3), []observe.Enforcer{good, good, good}, []observe.Enforcer{{Keys: "others"}}, false},
		"one has other keys":    {deployment(3, 3, 3), []observe.Enforcer{good, good, {Keys: "others"}}, nil, false},
		"one has more keys":     {deployment(3, 3, 3), []observe.Enforcer{good, good, {Keys: key.String() + " others"}}, nil, false},
		"one has no keys":       {deployment(3, 3, 3), []observe.Enforcer{good, good, {}}, nil, false},
		"one does not answer":   {deployment(3, 3, 3), []observe.Enforcer{good, good, {Problem: "does not answer", Keys: key.String()}}, nil, false},
		"one is not ready":      {starting, []observe.Enforcer{good, good}, nil, false},
		"one is being replaced": {old, []observe.Enforcer{good, good, good}, nil, false},
		"no Deployment":         {nil, nil, nil, false},
		"no pods yet":           {deployment(0, 0, 0), nil, nil, false},
	} {
		ring := keyring{keys: []gossipkey.Key{key}, step: stepAdded, since: stepTime}
		if got := (keyUsers{tc.workload, tc.enforcers, tc.guests, stepTime}).waitsFor(ring, asks("")) == ""; got != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}

func TestWhichGuestsARotationWaitsFor(t *testing.T) {
	key := gossipKey(t, 1)
	const waits = "step 2 of 3 waits until 2026-01-01T12:03:00Z for these guests to load the keys: "
	const removed, next = "the removed guests in old still know a valid key; ", "step 2 of 3 is next"
	for name, tc := range map[string]struct {
		namespace string // of a guest without the keys
		spec      *v1alpha1.EnforcerPoolSpec
		after     time.Duration
		want      string
	}{
		"a late guest":                   {"edge", asks("", "edge"), guestDeadline - time.Second, removed + waits + "edge/envoy"},
		"after the deadline":             {"edge", asks("", "edge"), guestDeadline, removed + next},
		"a removed guest":                {"old", asks("", "edge"), 0, removed + next},
		"it was added again":             {"old", asks("", "old"), 0, waits + "old/envoy"},
		"no namespace, and other guests": {"", asks("", "edge"), 0, removed + waits + "envoy"},
		"no namespace, and no guests":    {"", asks(""), 0, removed + next},
	} {
		ring := keyring{keys: []gossipkey.Key{key}, step: stepAdded, since: stepTime, removed: asks("", "old").Guests}
		users := keyUsers{deployment(3, 3, 3), slices.Repeat([]observe.Enforcer{{Keys: key.String()}}, 3), []observe.Enforcer{{Name: "envoy", Namespace: tc.namespace}}, stepTime.Add(tc.after)}
		if got := users.condition(ring, tc.spec).Message; got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

// Guests come and go at any step, and each step is read back from the Secret, as by a new manager.
func TestRemovedGuestsKnowNoKeyAfterTheRotations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		created := byte(0)
		fresh := func() (gossipkey.Key, error) {
			created++
			return gossipkey.New(bytes.NewReader(bytes.Repeat([]byte{created}, gossipkey.Size)))
		}
		first, _ := fresh()
		ring := keyring{keys: []gossipkey.Key{first}}
		spec := asks("")
		known := map[string][]gossipkey.Key{}
		for changes := rapid.IntRange(1, 20).Draw(t, "changes"); changes > 0 || !ring.idle(spec); changes-- {
			if changes > 0 {
				spec = asks("", rapid.SliceOfDistinct(rapid.SampledFrom([]string{"a", "b", "c"}), rapid.ID).Draw(t, "guests")...)
			}
			if !ring.idle(spec) {
				ring, _ = ring.next(spec, stepTime, fresh)
			}
			ring.holders = ring.holdersWith(spec.Guests)
			for _, g := range spec.Guests {
				known[g.Namespace] = append(known[g.Namespace], ring.keys...)
			}
			var secret corev1.Secret
			ring.write(&secret)
			ring, _ = readKeyring(&secret)
			if changes < -6 {
				t.Fatal("two rotations were not enough")
			}
		}
		for namespace, keys := range known {
			if got, want := slices.Contains(keys, ring.keys[0]), hasNamespace(spec.Guests, namespace); got != want || len(ring.keys) != 1 {
				t.Fatalf("%s knows the first of %d keys: %v, want %v", namespace, len(ring.keys), got, want)
			}
		}
	})
}

func FuzzParseGuests(f *testing.F) {
	f.Add("edge/keys,a/b/c,,x")
	f.Fuzz(func(t *testing.T, text string) {
		if once := formatGuests(parseGuests(text)); formatGuests(parseGuests(once)) != once {
			t.Errorf("%q changes when it is read and written again", once)
		}
	})
}
