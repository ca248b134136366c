package driver

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/testenv"
)

// OpenSSH's server keeps each line once while it is killed between and within the steps of a job
// (deploy/real/sftp.sh).
func TestSSHD(t *testing.T) {
	testenv.QuickPart(t, "connectors")
	place, script := testenv.Server(t, "sftp", "WEIR_SFTP"), os.Getenv("WEIR_SFTP_SCRIPT")
	port := place[strings.LastIndexByte(place, ':')+1:]
	port = port[:strings.IndexByte(port, '/')]
	restart := func() {
		for _, cmd := range []string{"kill9", "start"} {
			if out, err := exec.Command(script, cmd, port).CombinedOutput(); err != nil {
				t.Fatalf("%s: %v: %s", cmd, err, out)
			}
		}
	}
	s, ctx := newStage(t), context.Background()
	folder := place + "/" + uuid.NewString()
	options := []string{"path", folder, "key", os.Getenv("WEIR_SFTP_KEY"), "host_key", os.Getenv("WEIR_SFTP_HOST_KEY")}

	env, pad := s.env(0, 1, options...), strings.Repeat("x", 100)
	c, err := Sink{}.OpenCommitter(ctx, env)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var want []string
	for epoch := dataflow.Epoch(1); epoch <= 3; epoch++ {
		var lines []string
		for i := range 5000 {
			lines = append(lines, fmt.Sprintf("%d %04d %s", epoch, i, pad))
		}
		var handles []dataflow.CommitHandle
		for dies := true; handles == nil; dies = false {
			w := s.writer(env)
			s.write(w, lines...)
			if dies {
				restart()
			}
			// It may fail when the server died under its file: the job then begins again from its checkpoint.
			if handles, err = prepare(w, 0, epoch); err != nil && !dies {
				t.Fatal(err)
			}
			if err := w.Close(); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			if _, err := c.Commit(ctx, epoch, handles); err != nil {
				t.Fatal(err)
			}
			restart()
		}
		want = append(want, lines...)
	}

	var got []string
	var at []dataflow.SplitState
	for i := 1; i <= 10; i++ {
		r := s.open(s.env(0, 1, append(options, "after", "move", "move_to", strings.TrimPrefix(folder[strings.LastIndexByte(place, ':'):], ":"+port)+"/done")...), at)
		most := 1500
		if i == 10 {
			most = -1
		}
		got = append(got, s.drain(r, most, nil)...)
		if i%3 == 0 {
			restart()
			got = append(got, s.drain(r, 10, nil)...)
		}
		at = r.Snapshot()
		r.(interface {
			Completed(dataflow.Epoch, []dataflow.SplitState)
		}).Completed(dataflow.Epoch(i), at)
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got %d lines of %d, or others", len(got), len(want))
	}
	if left := s.drain(s.open(s.env(0, 1, append(options, "path", folder+"/done")...), nil), -1, nil); len(left) != len(want) {
		t.Errorf("%d lines lie in the folder of what was read, of %d", len(left), len(want))
	}
}
