package stream

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/stream/spi"
)

// Count adds n to a counter of the operator, as Context.Count does.
func (e Emitter[Out]) Count(metric string, n int64) {
	checkCounter(metric)
	e.e.Host.Count(metric, n)
}

// Reserve announces that the call is about to emit rows of so many bytes in all, which count against the memory limit
// of a job that shares its process. If it returns false, the attempt has failed, and the call should return at once.
func (e Emitter[Out]) Reserve(bytes int64) bool {
	r, limited := e.e.Host.(spi.Reserver)
	return !limited || r.Reserve(bytes)
}

// Watermark returns the event time that the operator's input has reached, in UTC.
func (e Emitter[Out]) Watermark() time.Time { return utc(e.e.Host.Watermark()) }

func checkCounter(metric string) {
	if strings.HasPrefix(metric, spi.TallyPrefix) {
		return
	}
	if !strings.HasSuffix(metric, "_total") || strings.Trim(metric, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		panic(fmt.Sprintf("stream: Count(%q): name the counter by small letters, digits and underscores, with _total at its end", metric))
	}
}
