package faults

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// stepsOfAChange is how many steps site.change has: the view, its two readers and a DAG.
const stepsOfAChange = 4

// change starts the apply of a changed view and a new DAG, and returns once it has finished some steps.
func (s *site) change(steps int) *rig.Process {
	s.shift, s.dags = s.shift+1, s.dags+1
	s.save()
	before := s.record().Revision
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(s.w.bin, "weir"), "apply", "--yes", "--env", "test",
		"--job-manager", strings.Join(s.addresses(), ","))
	cmd.Dir = s.dir
	command := rig.Start(s.t, cmd)
	command.Within(s.w.patience(), fmt.Sprint(steps, " steps are done"), func() bool {
		return strings.Count(command.Output(), "done: ") >= steps && (steps > 0 || s.record().Revision > before)
	})
	return command
}

func (s *site) addresses() (all []string) {
	for _, m := range s.managers {
		all = append(all, m.rest())
	}
	return all
}

func (s *site) client() *api.Client {
	client, err := api.NewClient(api.Options{Addresses: s.addresses()})
	rig.Check(s.t, err)
	return client
}

// record returns that of the project, or none while there is no leader.
func (s *site) record() api.Project {
	p, _ := s.client().Project(s.t.Context(), "site")
	return p
}

// The command, the leader or both are killed after each step of an apply, while numbers keep arriving. Without a second
// command, every table then has each number once, computed by the newest code.
func TestClusterFinishesAnApply(t *testing.T) {
	testenv.Part(t, "projects")
	s := newSite(t, 3)
	s.firstApply(false)
	for steps := range stepsOfAChange {
		for _, victim := range []string{"command", "leader", "command and leader"} {
			t.Logf("kill of the %s after %d steps", victim, steps)
			leader := s.leader()
			command := s.change(steps)
			if victim != "leader" {
				command.Kill()
			}
			if victim != "command" {
				leader.Kill()
				s.startManager(leader)
				s.voting(len(s.managers))
			}
			s.until("the apply has ended", func() bool { p := s.record(); return p.State != "" && !p.IsBeingApplied() })
			if victim == "leader" && (command.Wait() != nil || strings.Count(command.Output(), "done: ") != stepsOfAChange) {
				s.w.fatalf(s.managers[0].run, "the command has not reported each step once: %s", command.Output())
			}
			if said, _, err := s.try(0, "apply", "--dry-run"); err != nil || !strings.Contains(said, "is up to date") {
				s.w.fatalf(s.managers[0].run, "work is left: %v: %s", err, said)
			}
			s.judge()
		}
	}
}

// The negative controls: an older cluster leaves the steps to the command, and a leader needs the stored plan. The
// judge must notice that the readers keep their old rows.
func TestWithoutTheLeaderAnApplyStaysHalfDone(t *testing.T) {
	testenv.Part(t, "projects")
	for _, older := range []bool{true, false} {
		t.Run(fmt.Sprint("older=", older), func(t *testing.T) {
			s := newSite(t, 1)
			if older {
				s.start("old", []string{"taskmanager", "--job-manager", s.managers[0].joins, "--name", "old", "--slots", "1",
					"--dir", t.TempDir()}, failpoint.EnvSpeaks+"=1-19")
				s.until("the older node has joined", func() bool {
					all, err := s.client().Projects(t.Context())
					return err == nil && all.Protocol == 19
				})
			}
			s.firstApply(false)
			s.change(1).Kill()
			if !older {
				s.managers[0].Kill()
				rig.Check(t, os.RemoveAll(filepath.Join(s.w.dir, "checkpoints", "project-applies")))
				s.startManager(s.managers[0])
			}
			s.until("nobody runs the apply", func() bool { p := s.record(); return p.State != "" && !p.IsBeingApplied() })
			if _, wrong := s.faults(s.judged); wrong == nil || s.record().State != api.Applying {
				t.Errorf("the apply is %s, and no row is wrong", s.record().State)
			}
			s.step("the same command", false, "apply", "--yes")
			s.judge()
		})
	}
}
