package deadletter

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// scripted is a Cluster whose job goes through some states.
type scripted struct {
	Cluster
	states []api.JobInfo
	said   strings.Builder
}

func (s *scripted) Job(context.Context, string) (j api.JobInfo, err error) {
	j, s.states = s.states[0], s.states[1:]
	return j, nil
}

func (s *scripted) Warn(format string, args ...any) { fmt.Fprintf(&s.said, format, args...) }

// A user who waits for a replay is told once that its job fails and restarts.
func TestFailuresOfAReplayAreReported(t *testing.T) {
	c := &scripted{states: []api.JobInfo{{Phase: fsm.Running}, {Phase: fsm.Restarting, Reason: "no program scrpt"}, {Phase: fsm.Running, Reason: "no program scrpt"}, {Phase: fsm.Finished}}}
	if err := awaitEnd(t.Context(), c, "j"); err != nil || strings.Count(c.said.String(), "(weir cancel j ends it): no program scrpt") != 1 {
		t.Errorf("%v, and it said %q", err, c.said.String())
	}
}

func TestCauseLeavesOutValues(t *testing.T) {
	for reason, want := range map[string]string{
		`price2: "a \" b" isn't a number, and it's row 17` + "\nstack": `price2: … isn't a number, and it's row …`,
		`cannot cast '2,5' to int64`:                                   `cannot cast … to int64`,
		``:                                                             `…`,
	} {
		if got := cause(reason); got != want {
			t.Errorf("%q has the cause %q, want %q", reason, got, want)
		}
	}
}

func TestAQueueBeyondItsLimitIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "part-1.jsonl"), []byte(strings.Repeat(`{"step":"s","id":"a"}`+"\n", 3)), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := flowjob.Parse(registry.WithoutMySQLDrivers(nil), "f.yaml", fmt.Appendf(nil, "flow: f\nsource: {files: {path: in, fields: {n: long}}}\nsink: {files: {path: out}}\nerrors: {files: {path: %s}}\n", dir))
	if err != nil {
		t.Fatal(err)
	}
	for letters, fits := range map[int]bool{2: false, 3: true} {
		q := OfFlow(nil, f, nil)
		q.MaxBytes = letters * letterBytes
		if err := q.Read(t.Context()); (err == nil) != fits {
			t.Errorf("with room for %d letters: %v", letters, err)
		}
	}
}

func TestLettersOfASplitAreInTheOrderOfTheirOffsets(t *testing.T) {
	letters := []flowjob.Refusal{
		{ID: "z4", Split: "z", Offset: 4}, {ID: "delete"}, {ID: "a1", Split: "a", Offset: 1},
		{ID: "z2", Split: "z", Offset: 2}, {ID: "insert"}, {ID: "other", Source: "other", Split: "z"},
	}
	sortWithinSplits(letters)
	var ids []string
	for _, x := range letters {
		ids = append(ids, x.ID)
	}
	if got, want := strings.Join(ids, " "), "z2 delete a1 z4 insert other"; got != want {
		t.Errorf("the order is %q, want %q", got, want)
	}
}

// A folder in another format has no JSON files, and would look like an empty queue.
func TestOnlyJSONFilesAreRead(t *testing.T) {
	for format, readable := range map[string]bool{"": true, "json": true, "csv": false, "raw": false, "avro": false, "parquet": false} {
		from := stream.Sink{Kind: "files", Format: format, Options: map[string]string{"path": t.TempDir()}}
		if err := new(Queue).read(t.Context(), from, nil); errors.As(err, new(unreadable)) == readable {
			t.Errorf("format %q: got %v", format, err)
		}
	}
}
