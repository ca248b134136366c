package external

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Concurrent callers each get their own reply, also from a command that exits after some requests.
func TestTalk(t *testing.T) {
	all := &scriptClient{script: &command{args: []string{"cat"}, dir: "/"}}
	var wg sync.WaitGroup
	for i := range 50 {
		wg.Go(func() {
			line := `"` + strings.Repeat("x", 10_000*i) + `"` // more than pipes hold
			if got, err := all.call(t.Context(), []byte(line)); string(got) != line || err != nil {
				t.Errorf("%d: got %d bytes, %v", i, len(got), err)
			}
		})
	}
	wg.Wait()
	once := &scriptClient{script: &command{args: []string{"sh", "-c", `read line; echo "$line"`}, dir: "/"}}
	for range 3 {
		for tries := 0; ; tries++ { // it may be dying, and is asked again as a call is
			if got, err := once.call(t.Context(), []byte("null")); string(got) == "null" && err == nil {
				break
			} else if tries > 100 {
				t.Fatal(string(got), err)
			}
		}
	}
}

// A row that has no JSON is refused without asking the program.
func TestRowWithoutJSON(t *testing.T) {
	x := &scriptClient{script: &command{args: []string{"false"}, dir: "/"}}
	if got, err := x.call(t.Context(), []byte(`{"line": "f\xfcr"}`)); err != nil || !strings.HasPrefix(string(got), `"the row has text that is not UTF-8`) {
		t.Errorf("got %s, %v", got, err)
	}
}

// A command that does not answer says why, or is killed when its time is over; one that is not there is named.
func TestSilence(t *testing.T) {
	short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	for _, tt := range []struct {
		ctx     context.Context
		want    string
		command []string
	}{
		{t.Context(), "exit status 3: no model", []string{"sh", "-c", "read line; echo no model >&2; exit 3"}},
		{short, "deadline exceeded", []string{"sleep", "1000"}},
		{t.Context(), "no-such-program", []string{"no-such-program"}},
	} {
		s := &scriptClient{script: &command{args: tt.command, dir: "/"}}
		if _, err := s.call(tt.ctx, []byte("a")); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: got %v, want %s", tt.command, err, tt.want)
		}
	}
}

// A line that nobody asked for is no answer, whatever it looks like and whenever it comes: no row gets the answer of another
// one, and the message names the program and the line.
func TestStrayLines(t *testing.T) {
	for _, tt := range []struct {
		name, script, want string
		right              int // questions that are answered before
	}{
		{"none", `while read x; do echo "$x"; done`, "", 20},
		{"messages at the end", `while read x; do echo "$x"; done; echo bye`, "", 20},
		{"an object at the start", `echo '{"model":3}'; while read x; do echo "$x"; done`, `{"model":3}`, 0},
		{"a late object at the start", `sleep 0.2; echo '{"model":3}'; while read x; do echo "$x"; done`, `more than it is asked`, 0},
		{"a message in the middle", `while read x; do [ "$x" = '{"n":5}' ] && echo "[INFO] five"; echo "$x"; done`, `[INFO] five`, 5},
	} {
		t.Run(tt.name, func(t *testing.T) {
			all := &scriptClient{script: &command{args: []string{"sh", "-c", tt.script}, dir: "/"}}
			if tt.right == 0 { // the line that shows the mistake must be in time, however busy the machine is
				all.firstGrace = time.Minute
			}
			var wg sync.WaitGroup
			var right atomic.Int32
			for i := range 20 {
				ask := func() {
					line := fmt.Sprintf(`{"n":%d}`, i)
					switch got, err := all.call(t.Context(), []byte(line)); {
					case err == nil && string(got) != line:
						t.Errorf("%s got the answer %s", line, got)
					case err == nil:
						right.Add(1)
					case tt.want == "" || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), "sh -c"):
						t.Errorf("%s: %v, want %q", line, err, tt.want)
					}
				}
				if tt.right == 5 && i <= 5 {
					ask()
				} else {
					wg.Go(ask)
				}
			}
			wg.Wait()
			if n := int(right.Load()); n < tt.right || (n == 20) != (tt.want == "") {
				t.Errorf("%d questions were answered, want %d at least", n, tt.right)
			}
		})
	}
}
