package names

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/memquota"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
)

// The limits of two namespaces.
const shop, blog = 1, 2

func newTable(maxNames int) *Table {
	plan := &memquota.Plan{}
	plan.SetLimits(map[uint64]memquota.Claim{shop: {Namespace: "shop"}, blog: {Namespace: "blog"}})
	t := New(maxNames, plan)
	t.SetLimits(map[uint64]bool{shop: true, blog: true})
	t.TakeAll(nil) // searches once after SetLimits; later calls rely on the queues
	return t
}

func keyOf(id uint64, client int) limit.Key {
	random := rand.NewPCG(id, uint64(client))
	return limit.Key{Hi: random.Uint64(), Lo: random.Uint64()}
}

// noteAll notes some clients of a limit. Each name has the client's number, with at least width bytes.
func noteAll(t *Table, id uint64, clients, width int) {
	for i := range clients {
		t.Note(id, keyOf(id, i), []string{fmt.Sprintf("%*d", width, i)})
	}
}

func all(t *Table) []Name {
	t.Repeat()
	return t.TakeAll(nil)
}

func TestNamesComeOnceInBoundedBatches(t *testing.T) {
	const clients, batch = 10_000, 100
	table := newTable(4 * clients)
	noteAll(table, shop, clients, 7)
	noteAll(table, shop, clients, 7)
	seen := map[limit.Key]string{}
	for range clients / batch {
		taken := table.Take(nil, batch*(nameBytes+8))
		if len(taken) != batch {
			t.Fatalf("a batch has %d names, want %d", len(taken), batch)
		}
		for _, n := range taken {
			seen[n.Key] = n.Parts[0]
		}
	}
	for i := range clients {
		if got := seen[keyOf(shop, i)]; got != fmt.Sprintf("%7d", i) {
			t.Fatalf("client %d has the name %q", i, got)
		}
	}
	if left := table.TakeAll(nil); len(left) > 0 {
		t.Errorf("%d names came twice", len(left))
	}
}

func TestPartsAreCopiedAndCut(t *testing.T) {
	table := newTable(10)
	reused := []byte("a\x00\xff")
	longest := strings.Repeat("x", MaxPart)
	table.Note(shop, keyOf(shop, 0), []string{unsafe.String(&reused[0], len(reused)), "", longest, "x" + strings.Repeat("é", 200)}) //nolint:gosec // as front ends do
	clear(reused)
	want := []string{"a\x00\xff", "", longest, "x" + strings.Repeat("é", 125) + "…"}
	if got := table.TakeAll(nil)[0].Parts; !slices.Equal(got, want) {
		t.Errorf("the parts are %q, want %q", got, want)
	}
}

func TestAFloodDisplacesOnlyItsOwnNames(t *testing.T) {
	const maxNames, modest = 1000, 100
	for name, width := range map[string]int{"many names": 1, "long names": MaxPart} {
		table := newTable(maxNames)
		noteAll(table, blog, modest/2, 1)
		noteAll(table, shop, 10*maxNames, width)
		noteAll(table, blog, modest, 1) // some are new to a full table
		noteAll(table, shop, 10*maxNames, width)
		if n := len(table.shards[0].queue); n > maxQueue {
			t.Errorf("%s: %d keys wait for a reader", name, n)
		}
		names := map[uint64]int{}
		text := 0
		for _, n := range table.TakeAll(nil) {
			names[n.Limit]++
			text += len(n.Parts[0])
		}
		if names[blog] != modest || names[shop] < modest || names[shop]+modest > maxNames || text > minText {
			t.Errorf("%s: the limits have %v names with %d bytes", name, names, text)
		}
	}
}

func TestADroppedNameComesAgain(t *testing.T) {
	const maxNames, clients = 100, 1000
	table := newTable(maxNames)
	noteAll(table, shop, clients, 1)
	for i := range clients {
		key := keyOf(shop, i)
		known := slices.ContainsFunc(all(table), func(n Name) bool { return n.Key == key })
		table.Note(shop, key, nil)
		if got := table.TakeAll(nil); (len(got) == 0) != known {
			t.Fatalf("client %d: known is %v, and its request adds %v", i, known, got)
		}
	}
}

func TestALimitThatLeavesTakesOnlyItsNames(t *testing.T) {
	const clients = 500
	table := newTable(2 * clients)
	noteAll(table, shop, clients, 1)
	noteAll(table, blog, clients, 1)
	table.TakeAll(nil)
	table.SetLimits(map[uint64]bool{blog: true})
	noteAll(table, shop, clients, 1)
	noteAll(table, blog, clients, 1)
	table.SetLimits(map[uint64]bool{shop: true, blog: true})
	got := len(table.TakeAll(nil))
	left := len(all(table))
	if got != 0 || left != clients {
		t.Errorf("%d names are new and %d are left, want 0 and %d", got, left, clients)
	}
}

func TestAKnownClientTakesNoLock(*testing.T) {
	table := newTable(100)
	noteAll(table, shop, 100, 1)
	table.eachShard(func(*shard) { noteAll(table, shop, 100, 1) }) // would deadlock
}

func TestConcurrentRequestsLoseNoName(t *testing.T) {
	const clients = 3000
	table := newTable(4 * clients)
	var requests sync.WaitGroup
	for range 4 {
		requests.Go(func() { noteAll(table, shop, clients, 1) })
	}
	var taken []Name
	for range 100 {
		taken = table.TakeAll(taken)
	}
	requests.Wait()
	taken = table.TakeAll(taken)
	if len(taken) != clients {
		t.Errorf("%d names, want %d", len(taken), clients)
	}
}

// BenchmarkNote measures a table for a million names that is full.
func BenchmarkNote(b *testing.B) {
	const maxNames = 1_000_000
	for name, clients := range map[string]int{"known": maxNames * 9 / 10, "flood": 1 << 40} {
		b.Run(name, func(b *testing.B) {
			before := memory.Live()
			table := newTable(maxNames)
			parts := []string{"customer-1234567890"}
			i := 0
			for ; i < maxNames*11/10; i++ {
				table.Note(shop, keyOf(shop, i%clients), parts)
			}
			size := float64(memory.Live()-before) / float64(min(clients, maxNames))
			for ; b.Loop(); i++ {
				table.Note(shop, keyOf(shop, i%clients), parts)
			}
			b.ReportMetric(size, "B/name")
		})
	}
}
