package membership

import (
	"bytes"
	"context"
	"log"
	"log/slog"

	"golang.org/x/time/rate"
)

// memberlist logs a few lines for each unusual event, and many while the network is bad. They
// go to slog's debug level, at a limited rate.
const (
	linesPerSecond = 10
	lineBurst      = 100
)

func debugLogger(to *slog.Logger) *log.Logger {
	return log.New(&debugWriter{to: to, limit: rate.NewLimiter(linesPerSecond, lineBurst)}, "", 0)
}

// debugWriter is an io.Writer of lines. log.Logger calls it from one goroutine at a time.
type debugWriter struct {
	to      *slog.Logger
	limit   *rate.Limiter
	dropped int // lines dropped since the last one that was written
}

// Write implements io.Writer.
func (w *debugWriter) Write(line []byte) (int, error) {
	if !w.to.Enabled(context.Background(), slog.LevelDebug) {
		return len(line), nil
	}
	if !w.limit.Allow() {
		w.dropped++
		return len(line), nil
	}
	text, _ := bytes.CutPrefix(bytes.TrimSpace(line), []byte("[DEBUG] "))
	args := []any{"message", string(text)}
	if w.dropped > 0 {
		args = append(args, "dropped", w.dropped)
		w.dropped = 0
	}
	w.to.Debug("memberlist", args...)
	return len(line), nil
}
