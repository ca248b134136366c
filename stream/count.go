package stream

import (
	"fmt"
	"strings"
	"time"
)

// Count adds n to a counter of the operator, as Context.Count does.
func (e Emitter[Out]) Count(metric string, n int64) {
	checkCounter(metric)
	e.e.Host.Count(metric, n)
}

// Watermark returns the event time that the operator's input has reached, in UTC.
func (e Emitter[Out]) Watermark() time.Time { return utc(e.e.Host.Watermark()) }

func checkCounter(metric string) {
	if !strings.HasSuffix(metric, "_total") || strings.Trim(metric, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		panic(fmt.Sprintf("stream: Count(%q): name the counter by small letters, digits and underscores, with _total at its end", metric))
	}
}
