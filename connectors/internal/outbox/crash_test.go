package outbox_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
)

// jobVariable makes the test binary run the job that it describes.
const jobVariable = "WEIR_TEST_OUTBOX_JOB"

func TestMain(m *testing.M) {
	text := os.Getenv(jobVariable)
	if text == "" {
		os.Exit(m.Run())
	}
	ctx, cancel := context.WithTimeout(context.Background(), testenv.Patience)
	j := new(job)
	err := json.Unmarshal([]byte(text), j)
	if err == nil {
		err = j.run(ctx)
	}
	cancel()
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// spawn runs the job in a process that kills itself at a fault point, unless it ends before.
func (j *job) spawn(ctx context.Context, point string) (killed bool, err error) {
	text, err := json.Marshal(j)
	if err != nil {
		return false, err
	}
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), jobVariable+"="+string(text), failpoint.EnvPoints+"="+point)
	out, err := cmd.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && !exit.Exited() {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("%w: %s", err, out)
	}
	return false, nil
}

var users = []string{"http", "failover", "buffer", "mirror"}

// Each user of the outbox is killed while it stages objects, before a commit, and while it deletes objects. Every row
// arrives once, and nothing is left.
func TestCrashes(t *testing.T) {
	testenv.QuickPart(t, "faults")
	points := append(failpoint.OutboxPoints(), failpoint.RaftAfter)
	for _, user := range users {
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			kills := map[failpoint.Point]int{}
			for seed := range testenv.Seeds(12) {
				r := rand.New(rand.NewPCG(seed, 1))
				j, s := newJob(t, user)
				if r.IntN(2) == 0 {
					j.Key = "a secret of some length"
				}
				var history []string
				for killed := true; killed; {
					point := points[r.IntN(len(points))]
					history = append(history, fmt.Sprintf("%s:%d", point, 1+r.IntN(3)))
					var err error
					if killed, err = j.spawn(t.Context(), history[len(history)-1]); err != nil {
						t.Fatalf("seed %d, %v: %v", seed, history, err)
					}
					if killed {
						kills[point]++
					}
				}
				if err := j.verify(t.Context(), s); err != nil {
					t.Fatalf("seed %d, %v: %v", seed, history, err)
				}
			}
			if t.Log(kills); len(kills) != len(points) {
				t.Errorf("some fault point was never reached: %v", kills)
			}
		})
	}
}

// Negative control: if abandoned objects are deleted before the restored checkpoint is committed, its rows are missed.
func TestCrashesWithEarlyCleanup(t *testing.T) {
	testenv.QuickPart(t, "faults")
	for _, user := range users {
		t.Run(user, func(t *testing.T) {
			j, s := newJob(t, user)
			if killed, err := j.spawn(t.Context(), fmt.Sprintf("%s:%d", failpoint.RaftAfter, copyEnds)); !killed {
				t.Fatalf("the job was not killed: %v", err)
			}
			j.CleanFirst = true
			err := j.run(t.Context())
			if err == nil {
				err = j.verify(t.Context(), s)
			}
			if !errors.Is(err, errRows) && !errors.Is(err, deltalake.ErrNotFound) {
				t.Errorf("the loss was not noticed: %v", err)
			}
		})
	}
}
