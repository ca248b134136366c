package process

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control"
)

// A worker that cannot take a profile, or ends during one, is refused with the reason.
func TestProfileRefusals(t *testing.T) {
	for _, tt := range []struct{ version, want string }{
		{`{"protocol":2,"profiles":true}`, "ended before the profile"},
	} {
		script := fmt.Sprintf(`echo '%s' >&4; echo '{"type":"caught_up","body":{}}' >&4; grep -q take_profiles <&3`, tt.version)
		up, to := heard{make(chan control.Message, 9)}, control.To{Job: "j", Attempt: 1}
		w := newWorkers(t, t.TempDir(), &agent{heard: up}, up, func(string) ([]string, error) { return []string{"sh", "-c", script}, nil })
		refusal := func() string {
			w.Send(control.TakeProfiles{To: to, ID: 7, Kinds: []string{"heap"}})
			for {
				if d, ok := (<-up.got).(control.Diagnosis); ok && d.ID == 7 {
					return d.Error
				}
			}
		}
		if got := refusal(); !strings.Contains(got, "not running") {
			t.Errorf("before the job is deployed: got %q", got)
		}
		w.Send(control.Deploy{To: to})
		<-up.got
		if got := refusal(); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %q, want %q", tt.version, got, tt.want)
		}
		w.Close()
	}
}

// Profiles carry the names of functions, and a second CPU profile is refused.
func TestTakeProfiles(t *testing.T) {
	got := takeProfiles(t.Context(), control.TakeProfiles{Kinds: []string{"heap", "goroutine"}})
	r, err := gzip.NewReader(bytes.NewReader(got.Profiles["goroutine"]))
	if err != nil {
		t.Fatal(err, got.Error)
	}
	if b, err := io.ReadAll(r); err != nil || !bytes.Contains(b, []byte("process.TestTakeProfiles")) || len(got.Profiles["heap"]) == 0 {
		t.Errorf("the profiles lack the name of this function, or the heap: %v", err)
	}
	if pprof.StartCPUProfile(io.Discard) == nil {
		defer pprof.StopCPUProfile()
	}
	if got := takeProfiles(t.Context(), control.TakeProfiles{Kinds: []string{"cpu"}, Duration: time.Hour}); !strings.Contains(got.Error, "another CPU profile") {
		t.Errorf("beside another CPU profile: got %q", got.Error)
	}
}
