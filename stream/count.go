package stream

import (
	"fmt"
	"strings"
)

// Count adds n to a counter of the operator, as Context.Count does.
func (e Emitter[Out]) Count(metric string, n int64) {
	checkCounter(metric)
	e.e.Host.Count(metric, n)
}

func checkCounter(metric string) {
	if !strings.HasSuffix(metric, "_total") || strings.Trim(metric, "abcdefghijklmnopqrstuvwxyz0123456789_") != "" {
		panic(fmt.Sprintf("stream: Count(%q): name the counter by small letters, digits and underscores, with _total at its end", metric))
	}
}
