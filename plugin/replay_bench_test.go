//go:build unix

package plugin_test

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/plugin"
)

const benchmarkPolicy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  limits:
  - name: per-address
    key: ["source.address"]
    rate: {requests: 100, per: 1m}
  - name: orders
    when: ["request.method == 'POST'", "request.path.startsWith('/api/orders')"]
    key: ["source.address"]
    rate: {requests: 5, per: 1m}
`

// BenchmarkReplay measures the whole command on one core, from the files to the text. B/op is all memory that it allocates,
// so it bounds the heap.
func BenchmarkReplay(b *testing.B) {
	for _, lines := range []int{500_000, 5_000_000} {
		b.Run(fmt.Sprint("lines=", lines), func(b *testing.B) { benchmarkReplay(b, benchmarkPolicy, lines) })
	}
}

// BenchmarkReplayKinds replaces the first limit, which applies to all requests.
func BenchmarkReplayKinds(b *testing.B) {
	const bucket = "rate: {requests: 100, per: 1m}"
	for _, kind := range []struct{ name, fields string }{
		{"TokenBucket", bucket},
		{"Exact", bucket + "\n    sharing: Exact"},
		{"Day", "rate: {requests: 1000, per: Day}\n    algorithm: FixedWindow"},
		{"FairShare", "rate: {requests: 90, per: 1s}\n    algorithm: FairShare"},
		{"inFlight", "inFlight: {requests: 2, timeout: 30s}"},
		{"ResponseCost", bucket + "\n    cost: 'response.status == 200 ? 1 : 0'"},
	} {
		b.Run(kind.name, func(b *testing.B) {
			benchmarkReplay(b, strings.Replace(benchmarkPolicy, bucket, kind.fields, 1), 500_000)
		})
	}
}

// benchmarkReplay divides by CPU time, so other processes hardly change the result.
func benchmarkReplay(b *testing.B, policyText string, lines int) {
	b.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	dir := b.TempDir()
	policy, log := filepath.Join(dir, "policy.yaml"), filepath.Join(dir, "access.log")
	if err := os.WriteFile(policy, []byte(policyText), 0o600); err != nil {
		b.Fatal(err)
	}
	writeTraffic(b, log, lines)
	b.ReportAllocs()
	before := cpuTime(b)
	for b.Loop() {
		c := plugin.Replay{Files: []string{policy}, Logs: plugin.Logs{Paths: []string{log}}}
		if err := plugin.Run(b.Context(), plugin.Options{Out: io.Discard}, c); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N*lines)/(cpuTime(b)-before).Seconds(), "lines/s")
}

func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// writeTraffic writes a log of nginx with 100 requests per second from 10,000 clients. A tenth comes from three of them.
// Lines are out of order by up to half a second.
func writeTraffic(b *testing.B, path string, lines int) {
	b.Helper()
	file, err := os.Create(path)
	if err != nil {
		b.Fatal(err)
	}
	defer file.Close()
	out := bufio.NewWriter(file)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range lines {
		end := time.Unix(1_773_482_400, int64(i)*1e7).UTC()
		client := random.IntN(10_000)
		request := "GET /products/"
		if random.IntN(10) == 0 {
			client %= 3
		}
		if random.IntN(10) == 0 {
			request = "POST /api/orders/"
		}
		fmt.Fprintf(out, `10.0.%d.%d - - [%s] "%s%d?page=2 HTTP/1.1" 200 5120 "https://shop.example/" `+
			`"Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0" msec=%d.%03d request_time=0.%03d`+"\n",
			client/256, client%256, end.Format("02/Jan/2006:15:04:05 -0700"), request, random.IntN(1000), end.Unix(), end.Nanosecond()/1e6, random.IntN(500))
	}
	if err := out.Flush(); err != nil {
		b.Fatal(err)
	}
}
