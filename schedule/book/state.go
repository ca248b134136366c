package book

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/schedule"
)

// A State is all that is known.
type State struct {
	Version     int                      `json:"version"`
	DAGs        map[string]*DAG          `json:"dags"`
	Definitions map[string]*schedule.DAG `json:"definitions"` // by hash, as long as a DAG or a run names it
	Runs        map[string]*Run          `json:"runs"`        // by Key
	Pools       map[string]int           `json:"pools,omitempty"`
	Ends        int                      `json:"ends,omitempty"`     // runs that ended, ever
	News        []News                   `json:"news,omitempty"`     // that people are to hear
	Told        int                      `json:"told,omitempty"`     // News that there were, ever
	Instance    int64                    `json:"instance,omitempty"` // the newest that a DAG or a run was given
	Stopping    []Stopping               `json:"stopping,omitempty"`

	Events        []schedule.AssetEvent `json:"asset_events,omitempty"` // the oldest first
	LastEvent     int64                 `json:"last_asset_event,omitempty"`
	TableVersions map[string]int64      `json:"table_versions,omitempty"` // that had the last event, by the asset's URI

	live    map[string]*Run            // of Runs; what follows is found by them
	of      map[string]map[string]*Run // by DAG
	calling map[string]*Run            // with a pending callback
	graphs  map[string]*graph          // of Definitions, built on first use
}

// A DAG is one that was submitted, as it is now.
type DAG struct {
	Definition string `json:"definition"`
	Submitted  int64  `json:"submitted_us"`
	By         string `json:"by,omitempty"` // NAME or NAME|ID, as token.Caller.Reference
	Paused     bool   `json:"paused,omitempty"`
	Next       int64  `json:"next_us,omitempty"` // when a run is due; 0: never
	Made       int    `json:"made,omitempty"`    // runs that people began
	// Busy is when the last run ended: what was due before waits for no catchup.
	Busy     int64            `json:"busy_us,omitempty"`
	Seen     map[string]int64 `json:"seen,omitempty"` // versions of tables that runs began for
	Backfill *Backfill        `json:"backfill,omitempty"`
	// Incident is the run that failed first since one succeeded: people hear of it once.
	Incident string `json:"incident,omitempty"`

	Instance  int64     `json:"instance,omitempty"` // tells it from removed DAGs of the same name
	Ran       Intervals `json:"ran_us,omitempty"`
	Succeeded int64     `json:"succeeded_us,omitempty"` // when a run last succeeded
	Archived  bool      `json:"archived,omitempty"`     // some of its runs have moved to the run history

	Events   []schedule.AssetEvent `json:"asset_events,omitempty"` // that have not started a run yet
	Failures []string              `json:"failures,omitempty"`     // the runs that failed in a row, if the DAG limits them
}

// Submitter returns the name that the DAG's submitter had.
func (d *DAG) Submitter() string {
	name, _, _ := strings.Cut(d.By, "|")
	return name
}

// News are what people are to hear of a DAG.
type News struct {
	ID       int    `json:"id"`
	What     What   `json:"what"`
	DAG      string `json:"dag"`
	Run      string `json:"run"`
	Incident string `json:"incident"` // the run with which it began
	At       int64  `json:"at_us"`
	Reason   string `json:"reason,omitempty"`
}

// What is the kind of News.
type What string

// The kinds of News.
const (
	RunFailed    What = "failed"
	RunLate      What = "late"
	RunRecovered What = "recovered"
)

// A Run is one pass over the tasks of a DAG.
type Run struct {
	DAG        string            `json:"dag"`
	ID         string            `json:"run"`
	Kind       Kind              `json:"kind"`
	Definition string            `json:"definition"`
	Start      int64             `json:"start_us"` // of its interval
	End        int64             `json:"end_us"`
	Parameters map[string]string `json:"parameters,omitempty"`
	Phase      Phase             `json:"phase"` // Running, Succeeded, Failed or Cancelled
	Began      int64             `json:"began_us"`
	Ended      int64             `json:"ended_us,omitempty"`
	Order      int               `json:"order,omitempty"` // the how manieth it was to end
	Tasks      map[string]*Task  `json:"tasks"`
	Late       bool              `json:"late,omitempty"`     // people were told
	Instance   int64             `json:"instance,omitempty"` // tells it from earlier runs of the same name
	Queued     bool              `json:"queued,omitempty"`   // no task starts until max_active_runs allows it

	Identity  *Identity             `json:"identity,omitempty"` // see State.Identity
	Conf      json.RawMessage       `json:"conf,omitempty"`
	Events    []schedule.AssetEvent `json:"asset_events,omitempty"`  // that started it
	NotBefore int64                 `json:"not_before_us,omitempty"` // it stays queued until a Release
	Admitted  int64                 `json:"admitted_us,omitempty"`   // when it left the queue, if it has an SDK or a time-out
	Marked    Phase                 `json:"marked,omitempty"`        // how it ends once its teardowns have run
	Reason    string                `json:"reason,omitempty"`        // why it failed, if no task did
	Callbacks []*Callback           `json:"callbacks,omitempty"`     // the pending ones and the last
}

// isFailure reports whether p is one of the failures.
func isFailure(p Phase) bool { return p == Failed || p == UpstreamFailed || p == Cancelled }

// A Task is how one stands in a run.
type Task struct {
	Phase  Phase           `json:"phase"`
	Try    int             `json:"try,omitempty"`    // from 1, over all retries and clearings
	Spare  int             `json:"spare,omitempty"`  // retries that are left
	Again  int             `json:"again,omitempty"`  // processes that asked for another one, in this try
	Redone int             `json:"redone,omitempty"` // how often clearing gave it a new idempotency key
	Node   string          `json:"node,omitempty"`   // where its process is
	Since  int64           `json:"since_us,omitempty"`
	First  int64           `json:"first_us,omitempty"` // when this try began
	Due    int64           `json:"due_us,omitempty"`   // Retrying: until then
	Reason string          `json:"reason,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
	Follow []string        `json:"follow,omitempty"`
	Chose  bool            `json:"chose,omitempty"` // Follow counts
	Tries  []Try           `json:"tries,omitempty"` // that ended, the last keptTries
	// Items are those of a task that is mapped, one for each element.
	Items []*Task         `json:"items,omitempty"`
	Item  json.RawMessage `json:"item,omitempty"` // the element

	Report
	Reschedules int  `json:"reschedules,omitempty"` // of Again, those without Next, in a DAG with an SDK
	Absent      bool `json:"absent,omitempty"`      // its dates exclude it from the run; for trigger rules it never ends
}

// A Report is what the state keeps of a schedule.Answer in a DAG with an SDK, besides the result.
type Report struct {
	Returned bool           `json:"returned,omitempty"`
	Length   *int           `json:"length,omitempty"`
	Skips    []string       `json:"skips,omitempty"` // sorted
	Next     *schedule.Next `json:"next,omitempty"`
}

// What is remembered.
const (
	keptTries  = 10
	keptRuns   = 100    // of one DAG that are over, in version 1
	keptAll    = 20_000 // of all DAGs, likewise
	keptReason = 2 << 10
	keptNews   = 1000
	mostItems  = 1000
)

// Key names a run among all.
func Key(dag, run string) string { return dag + "/" + run }

// Key names r among all.
func (r *Run) Key() string { return Key(r.DAG, r.ID) }

// Of names a task of r. The caller adds the item and the try.
func (r *Run) Of(task string) Of { return Of{Run: r.Key(), Instance: r.Instance, Task: task} }

// RunOf names the run of the interval that ends at a time in microseconds.
func RunOf(end int64) string {
	t := time.UnixMicro(end).UTC()
	if t.Second() != 0 {
		return t.Format("2006-01-02T15:04:05Z")
	}
	return t.Format("2006-01-02T15:04Z")
}

// Of returns the runs of a DAG, the one of the newest interval first.
func (s *State) Of(dag string) []*Run {
	return slices.SortedFunc(maps.Values(s.of[dag]), newestFirst)
}

func newestFirst(a, b *Run) int {
	return cmp.Or(cmp.Compare(b.End, a.End), cmp.Compare(b.Began, a.Began), cmp.Compare(b.ID, a.ID))
}

// Live returns the runs that are under way, the one that began first first.
func (s *State) Live() []*Run {
	return slices.SortedFunc(maps.Values(s.live), beganFirst)
}

func beganFirst(a, b *Run) int {
	return cmp.Or(cmp.Compare(a.Began, b.Began), cmp.Compare(a.Instance, b.Instance), cmp.Compare(a.Key(), b.Key()))
}

// index finds the runs again.
func (s *State) index() {
	s.live, s.of = map[string]*Run{}, map[string]map[string]*Run{}
	s.calling, s.graphs = map[string]*Run{}, map[string]*graph{}
	for _, r := range s.Runs {
		s.add(r)
	}
}

func (s *State) add(r *Run) {
	if s.of[r.DAG] == nil {
		s.of[r.DAG] = map[string]*Run{}
	}
	s.Runs[r.Key()], s.of[r.DAG][r.ID] = r, r
	if !r.Phase.Over() {
		s.live[r.Key()] = r
	}
	s.indexCallbacks(r)
}

func (s *State) forget(r *Run) {
	delete(s.Runs, r.Key())
	delete(s.live, r.Key())
	delete(s.calling, r.Key())
	if delete(s.of[r.DAG], r.ID); len(s.of[r.DAG]) == 0 {
		delete(s.of, r.DAG)
	}
}

// Names returns the DAGs' names in order.
func (s *State) Names() []string { return slices.Sorted(maps.Keys(s.DAGs)) }

// Task returns the definition of a run's task.
func (s *State) Task(r *Run, name string) *schedule.Task {
	return find(s.Definitions[r.Definition], name)
}

// Running reports whether a try is under way.
func (s *State) Running(of Of) bool {
	_, t, err := s.try(of)
	return err == nil && t.Phase == Running && t.Try == of.Try
}

// Results returns those of all tasks that ended before one, by name. A mapped task that failed
// has the results of its items that succeeded, and null for the others. In a DAG from an Airflow file,
// a task that failed or skipped itself has the XComs that it pushed before.
func (s *State) Results(r *Run, task string) json.RawMessage {
	def, out := s.Definitions[r.Definition], map[string]json.RawMessage{}
	for _, d := range def.Tasks {
		t := r.Tasks[d.Name]
		pushed := def.Airflow && t.Phase.Over() && (t.Result != nil || len(t.Items) > 0)
		if d.Name != task && (pushed || t.Phase == Succeeded || t.Phase == Failed && len(t.Items) > 0) {
			out[d.Name] = t.output()
		}
	}
	b, err := json.Marshal(out)
	if err != nil {
		return json.RawMessage("{}") // each was JSON when it came
	}
	return b
}
