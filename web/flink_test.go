package web

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager"
)

// Failures are told the newest first, as many as are asked for.
func TestExceptions(t *testing.T) {
	i := jobmanager.Info{Failures: []jobmanager.Failure{{Reason: "no disk"}, {Last: time.UnixMilli(7), Reason: "panic\nstack"}}}
	v := exceptionsOf(i, api.ExceptionParams{Max: new(1)})
	const want = `{"exceptionHistory":{"entries":[{"exceptionName":"panic","stacktrace":"panic\nstack","timestamp":7}],"truncated":true},"root-exception":"panic\nstack","timestamp":7}`
	if got, err := json.Marshal(v); err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
