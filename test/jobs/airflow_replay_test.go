package jobs

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
	"github.com/weirstream/weir/test/rig"
)

const (
	recordingFile = "testdata/recording.json.gz"
	dagCount      = 300
)

// An airflowRecording is what Airflow did with one DAG.
type airflowRecording struct {
	Name   string            `json:"name"`
	DAG    schedule.DAG      `json:"dag"`
	Steps  []recordedStep    `json:"steps"`
	States map[string]string `json:"states"` // at the end, of each instance and of "run"
}

// A recordedStep is the execution of one task instance.
type recordedStep struct {
	Ready    []string   `json:"ready"` // all that could have started
	Instance string     `json:"instance"`
	State    book.Phase `json:"state"`
	book.Report
}

func readRecordings(t *testing.T) (all []airflowRecording) {
	f, err := os.Open(recordingFile)
	rig.Check(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	rig.Check(t, err)
	rig.Check(t, json.NewDecoder(z).Decode(&all))
	if len(all) != dagCount {
		t.Fatalf("the recording has %d DAGs", len(all))
	}
	return all
}

// A player is one run in a state machine of its own.
type player struct {
	t    *testing.T
	book *book.Book
}

func newPlayer(t *testing.T, d schedule.DAG) player {
	rig.Check(t, d.Check())
	p := player{t, book.New()}
	p.apply(book.Command{Upgrade: &book.Upgrade{}}, book.Command{Submit: &book.Submit{DAG: d}}, book.Command{Begin: &book.Begin{DAG: d.Name, Kind: book.Manual}})
	return p
}

func (p player) apply(commands ...book.Command) {
	entry, err := json.Marshal(book.Entry{At: 1, Do: commands})
	rig.Check(p.t, err)
	for _, answer := range p.book.Apply(entry).(book.Answer) {
		refusal, _ := answer.(error)
		rig.Check(p.t, refusal)
	}
}

func (p player) execute(of book.Of, s recordedStep) {
	p.apply(book.Command{Start: &book.Start{Of: of}}, book.Command{End: &book.End{Of: of, Phase: s.State, Report: s.Report}})
}

func instanceName(task string, index int) string { return fmt.Sprintf("%s[%d]", task, index) }

func (p player) look() (states map[string]string, ready map[string]book.Of) {
	states, ready = map[string]string{}, map[string]book.Of{}
	p.book.Look(func(s *book.State) {
		for key, run := range s.Runs {
			states["run"] = string(run.Phase)
			for task, t := range run.Tasks {
				for i, x := range t.Instances() {
					of := book.Of{Run: key, Task: task, Item: min(i+1, len(t.Items)), Try: 1}
					name := instanceName(task, of.Item-1)
					states[name] = runner.InstanceState(x)
					if x.Phase == book.Ready {
						ready[name] = of
					}
				}
			}
		}
	})
	return states, ready
}

// replayRecording returns the first difference between the state machine and a recording.
func replayRecording(t *testing.T, r airflowRecording) error {
	p := newPlayer(t, r.DAG)
	for i, s := range r.Steps {
		_, ready := p.look()
		if got := slices.Sorted(maps.Keys(ready)); !slices.Equal(got, s.Ready) {
			return fmt.Errorf("%s: before step %d, ready are %v, and in Airflow %v", r.Name, i, got, s.Ready)
		}
		p.execute(ready[s.Instance], s)
	}
	states, _ := p.look()
	return r.compare(states)
}

func (r *airflowRecording) compare(states map[string]string) error {
	if !maps.Equal(states, r.States) {
		return fmt.Errorf("%s:\nWeir    %v\nAirflow %v", r.Name, states, r.States)
	}
	return nil
}

// After each task, the same instances are ready as in Airflow, and all end in the same states.
func TestReplay(t *testing.T) {
	t.Parallel()
	counts := map[string]int{}
	for _, r := range readRecordings(t) {
		if err := replayRecording(t, r); err != nil {
			t.Error(err)
		}
		for name, state := range r.States {
			if name == "run" {
				state = "run " + state
			}
			counts[state]++
		}
	}
	t.Log(counts)
}

// The recording depends on each feature: the replay fails if the scheduler does not know of it.
func TestReplayNoticesMissingFeatures(t *testing.T) {
	t.Parallel()
	features := map[string]func(*schedule.Task){
		"setup":        func(t *schedule.Task) { t.Setup = false },
		"teardown":     func(t *schedule.Task) { t.Teardown, t.FailsRun = false, false },
		"fails run":    func(t *schedule.Task) { t.FailsRun = false },
		"mapping":      func(t *schedule.Task) { t.Expand = nil },
		"mapped group": func(t *schedule.Task) { t.Group = "" },
	}
	for _, rule := range []schedule.Trigger{
		schedule.AllFailed, schedule.AllDone, schedule.AllSkipped, schedule.OneSucceeded, schedule.OneFailed, schedule.OneDone,
		schedule.NoneFailed, schedule.NoneSkipped, schedule.OneOfAll, schedule.AllDoneOne, schedule.Always, schedule.AfterSetup,
	} {
		features[string(rule)] = func(t *schedule.Task) {
			if t.When == rule {
				t.When = schedule.AllSucceeded
			}
		}
	}
	all := readRecordings(t)
	for name, remove := range features {
		noticed := slices.ContainsFunc(all, func(r airflowRecording) bool {
			r.DAG.Tasks = slices.Clone(r.DAG.Tasks)
			for i := range r.DAG.Tasks {
				remove(&r.DAG.Tasks[i])
			}
			return replayRecording(t, r) != nil
		})
		if !noticed {
			t.Errorf("no recorded DAG depends on %s", name)
		}
	}
}

// Every run ends, in whichever order its tasks do. The test logs how many DAGs then have other states.
func TestOtherOrders(t *testing.T) {
	t.Parallel()
	random, dependent := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	for _, r := range readRecordings(t) {
		for range testenv.Size(2, 10) {
			p := newPlayer(t, r.DAG)
			states, ready := p.look()
			for ; len(ready) > 0; states, ready = p.look() {
				name, s := slices.Sorted(maps.Keys(ready))[random.IntN(len(ready))], recordedStep{State: book.Succeeded}
				if i := slices.IndexFunc(r.Steps, func(s recordedStep) bool { return s.Instance == name }); i >= 0 {
					s = r.Steps[i]
				}
				p.execute(ready[name], s)
			}
			if states["run"] == string(book.Running) {
				t.Fatalf("%s is stuck: %v", r.Name, states)
			}
			if r.compare(states) != nil {
				dependent[r.Name] = true
			}
		}
	}
	t.Logf("the states of %d DAGs depend on the order", len(dependent))
}
