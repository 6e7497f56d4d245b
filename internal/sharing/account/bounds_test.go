package account_test

import (
	"runtime"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// TestRandomKeysDoNotResetLimitedClients sends requests with millions of random keys. The memory
// stays within its bound, also when Changed is never called. Clients at their limit stay limited.
func TestRandomKeysDoNotResetLimitedClients(t *testing.T) {
	randomKeys := suite.Size[uint64](500_000, 10_000_000)
	const maxKeys, limited = 50_000, 500
	before := memory.Live()
	s := newStore(t, account.Options{MaxKeys: maxKeys})
	ref := meters(s, bucket(10, limit.Minute, 10))[0]
	now := start
	for v := range uint64(limited) {
		for range 10 {
			take(s, now, key(v), ref)
		}
	}
	charges := make([]account.Charge, 1)
	for i := range randomKeys {
		now = now.Add(2 * limit.Span(time.Microsecond)) // 500,000 requests a second
		charges[0] = account.Charge{Key: key(limited + i), Meter: ref, Cost: 1}
		s.Charge(now, charges)
		if i%50_000 == 0 { // the limited clients continue at ten times their limit
			for v := range uint64(limited) {
				take(s, now, key(v), ref)
			}
		}
	}
	stats := s.Stats()
	grown := memory.Live() - before
	t.Logf("%d random keys: %d counters, %d evicted, %.1f MB of heap", randomKeys, stats.Keys, stats.Evicted, float64(grown)/1e6)
	if stats.Keys > stats.MaxKeys || stats.Bytes > stats.MaxBytes {
		t.Errorf("%d keys in %d bytes, want at most %d in %d", stats.Keys, stats.Bytes, stats.MaxKeys, stats.MaxBytes)
	}
	if most := stats.MaxBytes * 5 / 4; grown > most {
		t.Errorf("the heap grew by %d bytes, want at most %d: Stats.MaxBytes and a quarter", grown, most)
	}
	if want := randomKeys + limited - uint64(stats.Keys) - stats.Expired; stats.Evicted != want {
		t.Errorf("%d evictions counted, want %d: all counters that neither exist nor expired", stats.Evicted, want)
	}
	for v := range uint64(limited) {
		if got := left(s, now, key(v), ref); got > 4 { // refill adds 3.3 tokens in 20 seconds
			t.Fatalf("client %d was at its limit and has %d left now", v, got)
		}
	}
}

// TestLimitedClientsOutliveUsedUpKeys uses a limit of one request, so that each random key is at
// its limit too. Clients that continue and are denied stay limited: counters without a denied
// request are evicted first.
func TestLimitedClientsOutliveUsedUpKeys(t *testing.T) {
	const maxKeys, limited = 20_000, 500
	randomKeys := uint64(500_000)
	if suite.Race {
		randomKeys = 100_000
	}
	s := newStore(t, account.Options{MaxKeys: maxKeys})
	ref := meters(s, bucket(1, limit.Minute, 1))[0]
	now := start
	admitted := 0
	for i := range randomKeys { // 50,000 a second, for 10 s
		now = now.Add(20 * limit.Span(time.Microsecond))
		if i%5000 == 0 { // ten times a second
			for v := range uint64(limited) {
				for range 2 {
					if take(s, now, key(v), ref) {
						admitted++
					}
				}
			}
		}
		take(s, now, key(limited+i), ref)
	}
	if got := s.Stats().Evicted; got < randomKeys/2 {
		t.Fatalf("only %d evictions: the test is useless", got)
	}
	if admitted != limited {
		t.Errorf("%d requests of %d clients were admitted, want one for each client", admitted, limited)
	}
}

// MaxKeys also bounds the memory, as its comment says.
func TestMaxKeysBoundsBytes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := account.Options{MaxKeys: rapid.OneOf(rapid.IntRange(account.MinKeys, 10_000), rapid.IntRange(account.MinKeys, 100_000_000)).Draw(t, "MaxKeys")}
		s, err := account.New(o)
		if err != nil {
			t.Fatal(err)
		}
		stats := s.Stats()
		if stats.MaxKeys < o.MaxKeys || stats.MaxKeys > o.MaxKeys+s.Shards() {
			t.Errorf("MaxKeys is %d, want %d, rounded up to a multiple of %d shards", stats.MaxKeys, o.MaxKeys, s.Shards())
		}
		if most := int64(stats.MaxKeys)*int64(account.BytesPerKey) + int64(s.Shards())*account.BytesPerShard; stats.MaxBytes > most {
			t.Errorf("MaxBytes is %d, want at most %d", stats.MaxBytes, most)
		}
		if stats.Bytes > stats.MaxBytes {
			t.Errorf("an empty store has %d bytes, more than MaxBytes of %d", stats.Bytes, stats.MaxBytes)
		}
	})
}

// Eviction takes the counters with the most tokens left first.
func TestEvictionTakesTheFullestCountersFirst(t *testing.T) {
	const maxKeys = 10_000
	s := newStore(t, account.Options{MaxKeys: maxKeys})
	ref := meters(s, bucket(100, limit.Hour, 100))[0]
	kept := func(i uint64) limit.Key { return key(i) }
	for i := range uint64(maxKeys) { // a tenth of them each has used 10, 20, ... 100 %
		s.Charge(start, []account.Charge{{Key: kept(i), Meter: ref, Cost: limit.Amount(10 + i%10*10)}})
	}
	for i := range uint64(2000) {
		s.Charge(start, []account.Charge{{Key: key(maxKeys + i), Meter: ref, Cost: 50}})
	}
	var evicted [10]int
	for i := range uint64(maxKeys) {
		if !s.Has(kept(i)) {
			evicted[i%10]++
		}
	}
	t.Logf("evicted by tenths of use: %v", evicted)
	if evicted[9] != 0 || evicted[8] != 0 {
		t.Errorf("%d counters at 90 %% and %d at their limit were evicted, want none", evicted[8], evicted[9])
	}
	all := 0
	for _, n := range evicted {
		all += n
	}
	if near := evicted[0] + evicted[1]; near < all/2 {
		t.Errorf("%d of %d evicted counters had used at most 20 %%, want most", near, all)
	}
}

func TestIdleCountersExpire(t *testing.T) {
	s := newStore(t, account.Options{})
	refs := meters(s, bucket(1, limit.Second, 10), bucket(1, 24*limit.Hour, 40))
	now := start
	for i := range uint64(100) {
		s.Charge(now, []account.Charge{{Key: key(i), Meter: refs[0], Cost: limit.Amount(1 + i%10)}})
	}
	s.Charge(now, []account.Charge{{Key: key(1000), Meter: refs[1], Cost: 20}}) // idle after 20 days: longer than the wheel spans
	for second := limit.Span(1); second <= 10; second++ {
		s.Expire(start.Add(second*limit.Second-1), 1000)
		if got, want := s.Stats().Keys, 101-10*int(second-1); got != want {
			t.Fatalf("%d counters just before second %d, want %d", got, second, want)
		}
		for range 3 { // it is removed within 100 ms
			now = start.Add(second*limit.Second + 100*limit.Millisecond)
			s.Expire(now, 1000)
		}
		if got, want := s.Stats().Keys, 101-10*int(second); got != want {
			t.Fatalf("%d counters after second %d, want %d", got, second, want)
		}
	}
	for day := limit.Span(1); day <= 20; day++ {
		if !s.Has(key(1000)) {
			t.Fatalf("the counter of 20 days was removed on day %d", day)
		}
		for range 4 {
			s.Expire(start.Add(day*limit.Day+limit.Second), 1000)
		}
	}
	if s.Has(key(1000)) {
		t.Error("the counter of 20 days still exists after them")
	}
	if got := s.Stats().Expired; got != 101 {
		t.Errorf("%d counters expired, want 101", got)
	}
}

func TestACounterInUseDoesNotExpire(t *testing.T) {
	s := newStore(t, account.Options{})
	ref := meters(s, bucket(10, limit.Second, 10))[0]
	now := start
	for range 1000 {
		now = now.Add(50 * limit.Millisecond)
		take(s, now, key(1), ref)
		s.Expire(now, 10)
		if !s.Has(key(1)) {
			t.Fatal("a counter in use was removed")
		}
	}
}

// TestAMillionKeys measures the memory of a million active clients.
func TestAMillionKeys(t *testing.T) {
	suite.Only(t, suite.Long)
	const n = 1_000_000
	before := memory.Live()
	s := newStore(t, account.Options{MaxKeys: 1_200_000})
	ref := meters(s, bucket(10, limit.Minute, 10))[0]
	for i := range uint64(n) {
		take(s, start, key(i), ref)
	}
	grown := memory.Live() - before
	stats := s.Stats()
	if stats.Keys != n {
		t.Fatalf("%d counters, want %d", stats.Keys, n)
	}
	t.Logf("1M active keys: %.1f MB of heap", float64(grown)/1e6)
	if grown > 100e6 {
		t.Errorf("1M active keys cost %.1f MB, want at most 100", float64(grown)/1e6)
	}
	if off := grown - stats.Bytes; off > grown/20 || -off > grown/20 {
		t.Errorf("Stats.Bytes is %d, but the heap grew by %d", stats.Bytes, grown)
	}
	runtime.KeepAlive(s)
}

func TestTheUsageOfManyMetersTakesBoundedMemory(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	const meters = 20_000
	rounds := suite.Size[int64](2, 40)
	s := newStore(t, account.Options{MaxKeys: 1024, Shards: 4})
	all := make([]account.Meter, meters)
	for i := range all {
		all[i] = account.Meter{Limit: uint64(i + 1), Params: bucket(1000, limit.Hour, 1000)}
	}
	refs := s.SetMeters(start, all)
	for i := range uint64(meters * rounds / 8) {
		take(s, start, key(i), refs[i*8%meters])
	}
	var sum account.Usage
	s.Usage(func(_ uint64, u account.Usage) {
		sum.Active += u.Active
		sum.Admitted += u.Admitted
	})
	if stats := s.Stats(); stats.Bytes > 1<<20 || sum.Admitted != meters*rounds/8 || sum.Active != int64(stats.Keys) {
		t.Errorf("%d bytes, want at most 1 MiB; the usage is %+v, with %d counters", stats.Bytes, sum, stats.Keys)
	}
}
