package book

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/schedule"
)

// Machine is the name of a Book among the machines of a log.
const Machine = "schedules"

// An Entry is what is appended to the log at once.
type Entry struct {
	At int64     `json:"at_us"`
	Do []Command `json:"do"`
}

// A Command has one field set.
type Command struct {
	Submit   *Submit   `json:"submit,omitempty"`
	Remove   *Remove   `json:"remove,omitempty"`
	Pause    *Pause    `json:"pause,omitempty"`
	Pool     *Pool     `json:"pool,omitempty"`
	Begin    *Begin    `json:"begin,omitempty"`
	Pass     *Pass     `json:"pass,omitempty"`
	Backfill *Fill     `json:"backfill,omitempty"`
	Start    *Start    `json:"start,omitempty"`
	End      *End      `json:"end,omitempty"`
	Clear    *Clear    `json:"clear,omitempty"`
	Cancel   *Cancel   `json:"cancel,omitempty"`
	Late     *Late     `json:"late,omitempty"`
	Told     *Told     `json:"told,omitempty"`
	Upgrade  *Upgrade  `json:"upgrade,omitempty"`
	Archived *Archived `json:"archived,omitempty"`
	Mark     *Mark     `json:"mark,omitempty"`
	Stopped  *Stopping `json:"stopped,omitempty"`
	Emit     *Emit     `json:"emit,omitempty"`
	Release  *Release  `json:"release,omitempty"`
	TimeOut  *TimeOut  `json:"time_out,omitempty"`
}

// The commands.
type (
	// Submit adds a DAG or replaces the one of its name; runs keep the definition they have.
	Submit struct {
		DAG  schedule.DAG `json:"dag"`
		By   string       `json:"by,omitempty"`
		Next int64        `json:"next_us,omitempty"`
	}
	// Remove takes a DAG with its runs away. One that is under way refuses it.
	Remove struct {
		DAG string `json:"dag"`
	}
	// Pause holds a DAG's schedule back, or lets it go on.
	Pause struct {
		DAG    string `json:"dag"`
		Paused bool   `json:"paused"`
		Next   int64  `json:"next_us,omitempty"`
	}
	// Pool gives a pool places; 0 removes it.
	Pool struct {
		Name   string `json:"name"`
		Places int    `json:"places"`
	}
	// Begin begins a run. One that is there already refuses it, and so does a scheduled one
	// that is not what is due next. A backfill that reruns replaces a run that has ended.
	Begin struct {
		DAG        string            `json:"dag"`
		ID         string            `json:"run,omitempty"` // "": the next of those that people begin
		Kind       Kind              `json:"kind"`
		Start      int64             `json:"start_us"`
		End        int64             `json:"end_us"`
		Next       int64             `json:"next_us,omitempty"` // of the schedule or the backfill
		Parameters map[string]string `json:"parameters,omitempty"`
		Seen       map[string]int64  `json:"seen,omitempty"`
		Trigger    *Trigger          `json:"trigger,omitempty"`
		Assets     bool              `json:"assets,omitempty"`     // it consumes the DAG's queued events
		Continuous bool              `json:"continuous,omitempty"` // it is scheduled, but has no due time
		// OfSchedule makes a manual run that of an interval of the schedule, which then does not run again.
		OfSchedule bool `json:"of_schedule,omitempty" since:"23"`
		// Rerun lets such a run begin although its interval has run.
		Rerun bool `json:"rerun,omitempty" since:"23"`
	}
	// Pass leaves out what was due.
	Pass struct {
		DAG  string `json:"dag"`
		Due  int64  `json:"due_us"`
		Next int64  `json:"next_us,omitempty"`
	}
	// Fill sets, changes or ends (nil) a backfill.
	Fill struct {
		DAG  string    `json:"dag"`
		Fill *Backfill `json:"fill,omitempty"`
	}
	// Of names a try of a task.
	Of struct {
		Run      string `json:"run"`                // Key
		Instance int64  `json:"instance,omitempty"` // of the run; 0: any
		Task     string `json:"task"`
		Item     int    `json:"item,omitempty"` // from 1; 0: it is not mapped
		Try      int    `json:"try"`
	}
	// Start says that a try begins, before it does.
	Start struct {
		Of
		Node string `json:"node,omitempty"`
	}
	// End says how a try ended.
	End struct {
		Of
		Phase  Phase           `json:"phase"` // Succeeded, Skipped, Failed; Ready: another process is to follow
		Reason string          `json:"reason,omitempty"`
		Result json.RawMessage `json:"result,omitempty"`
		Follow []string        `json:"follow,omitempty"`
		Chose  bool            `json:"chose,omitempty"`
		Due    int64           `json:"due_us,omitempty"` // when the next one may begin; 0 after a failure: never
		Report
		Events []schedule.AssetEvent `json:"asset_events,omitempty"`
	}
	// Clear lets tasks and all behind them run again. A run that was over takes the definition
	// that its DAG has by now.
	Clear struct {
		Run     string   `json:"run"`
		Tasks   []string `json:"tasks"`
		Restore *Restore `json:"restore,omitempty"` // for a run that is archived
		// Renew gives new idempotency keys also to tasks that had not succeeded, if their writes are
		// out of date. Entries of older versions lack it, and version 1 of the state ignores it.
		Renew bool `json:"renew,omitempty"`
		// Repeatable is only in stored entries: those of Tasks that get new keys if the definition has changed.
		Repeatable []string `json:"repeatable,omitempty"`
		// Rerun gives new idempotency keys to all cleared tasks, so that they repeat what they have written.
		Rerun bool `json:"rerun,omitempty" since:"23"`
		// Reset clears all tasks, and stops those that are running.
		Reset bool `json:"reset,omitempty"`
	}
	// Cancel ends a run.
	Cancel struct {
		Run string `json:"run"`
	}
	// Late says that a run takes longer than its DAG allows.
	Late struct {
		Run string `json:"run"`
	}
	// Told says that people have heard one of the News.
	Told struct {
		ID int `json:"id"`
	}
)

// A Refusal is why a command changed nothing.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// An Answer has what became of each command: a Refusal, the ID of a run that began, or the names of
// the tasks that a Clear or a Mark has changed.
type Answer []any

// A Book is the machine. It implements cluster.Applier.
type Book struct {
	mu sync.Mutex
	s  State
}

// New returns an empty Book.
func New() *Book {
	b := new(Book)
	b.s.reset()
	return b
}

func (s *State) reset() {
	*s = State{Version: 1, DAGs: map[string]*DAG{}, Definitions: map[string]*schedule.DAG{}, Runs: map[string]*Run{}, Pools: map[string]int{}}
	s.index()
}

// Look lets f read the state; it keeps nothing of it.
func (b *Book) Look(f func(*State)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f(&b.s)
}

// Apply applies an Entry. It answers with an Answer, or with an error for what it does not know.
func (b *Book) Apply(raw []byte) any {
	var e Entry
	if err := json.Unmarshal(raw, &e); err != nil {
		return fmt.Errorf("book: entry is damaged: %w", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	out := make(Answer, len(e.Do))
	for i, c := range e.Do {
		answer, err := b.s.do(c, e.At)
		var no Refusal
		switch {
		case errors.As(err, &no):
			out[i] = no
		case err != nil:
			return err
		default:
			out[i] = answer
		}
	}
	return out
}

// errUnknown stops the log: going on without the command would make this replica differ.
var errUnknown = errors.New("book: the log has a command for schedules that this weir does not know: use the newer weir that wrote it")

func (s *State) do(c Command, at int64) (any, error) {
	switch {
	case c.Submit != nil:
		return nil, s.submit(c.Submit, at)
	case c.Remove != nil:
		return nil, s.remove(c.Remove.DAG)
	case c.Pause != nil:
		d, err := s.dag(c.Pause.DAG)
		if err == nil {
			d.Paused, d.Next = c.Pause.Paused, c.Pause.Next
		}
		return nil, err
	case c.Pool != nil:
		if s.Pools[c.Pool.Name] = c.Pool.Places; c.Pool.Places == 0 {
			delete(s.Pools, c.Pool.Name)
		}
		return nil, nil
	case c.Begin != nil:
		return s.begin(c.Begin, at)
	case c.Pass != nil:
		d, err := s.dag(c.Pass.DAG)
		if err == nil && d.Next == c.Pass.Due {
			d.Next = c.Pass.Next
		}
		return nil, err
	case c.Backfill != nil:
		d, err := s.dag(c.Backfill.DAG)
		if err == nil {
			d.Backfill = c.Backfill.Fill
		}
		return nil, err
	case c.Start != nil:
		return nil, s.start(c.Start, at)
	case c.End != nil:
		return nil, s.ended(c.End, at)
	case c.Clear != nil:
		return s.clear(c.Clear, at)
	case c.Mark != nil:
		return s.mark(c.Mark, at)
	case c.Stopped != nil:
		s.Stopping = slices.DeleteFunc(s.Stopping, func(x Stopping) bool { return x == *c.Stopped })
		return nil, nil
	case c.Cancel != nil:
		return nil, s.cancel(c.Cancel.Run, at)
	case c.Late != nil:
		r, err := s.run(c.Late.Run)
		if err == nil && !r.Late {
			r.Late = true
			s.news(News{What: RunLate, DAG: r.DAG, Run: r.ID, Incident: r.ID, At: at})
		}
		return nil, err
	case c.Told != nil:
		s.News = slices.DeleteFunc(s.News, func(n News) bool { return n.ID == c.Told.ID })
		return nil, nil
	case c.Upgrade != nil:
		s.upgrade(c.Upgrade)
		return nil, nil
	case c.Archived != nil:
		return nil, s.archived(c.Archived)
	case c.Emit != nil:
		return s.emit(c.Emit, at)
	case c.Release != nil:
		return nil, s.release(c.Release, at)
	case c.TimeOut != nil:
		return nil, s.timeOut(c.TimeOut, at)
	}
	return nil, errUnknown
}

func refuse(format string, args ...any) error { return Refusal(fmt.Sprintf(format, args...)) }

func (s *State) dag(name string) (*DAG, error) {
	if d := s.DAGs[name]; d != nil {
		return d, nil
	}
	return nil, refuse("there is no DAG %q: weir dag list has them", name)
}

func (s *State) run(key string) (*Run, error) {
	if r := s.Runs[key]; r != nil {
		return r, nil
	}
	dag, _, _ := strings.Cut(key, "/")
	return nil, refuse("there is no run %s: weir dag runs %s has them", key, dag)
}

// Hash names a definition by what is in it.
func Hash(d *schedule.DAG) string {
	b, err := json.Marshal(d)
	if err != nil {
		panic(err) // it came as JSON
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:8])
}

func (s *State) submit(c *Submit, at int64) error {
	h := Hash(&c.DAG)
	s.Definitions[h] = &c.DAG
	d := s.DAGs[c.DAG.Name]
	if d == nil {
		d = &DAG{Instance: s.newInstance(at), Paused: c.DAG.StartPaused}
		s.DAGs[c.DAG.Name] = d
	}
	if d.Definition != h {
		d.Submitted = at
	}
	d.Definition, d.By, d.Next = h, c.By, c.Next
	d.Events = slices.DeleteFunc(d.Events, func(e schedule.AssetEvent) bool { return !c.DAG.Schedule.Assets.Wants(e) })
	s.admit(c.DAG.Name, at)
	s.sweep()
	return nil
}

func (s *State) remove(name string) error {
	if _, err := s.dag(name); err != nil {
		return err
	}
	runs := s.Of(name)
	for _, r := range runs {
		if !r.Phase.Over() {
			return refuse("run %s of %s is under way: cancel it first with weir dag cancel %s %s", r.ID, name, name, r.ID)
		}
	}
	for _, r := range runs {
		s.forget(r)
	}
	delete(s.DAGs, name)
	s.sweep()
	return nil
}

// sweep forgets definitions that nobody names.
func (s *State) sweep() {
	if len(s.Definitions) <= len(s.DAGs) {
		return
	}
	named := map[string]bool{}
	for _, d := range s.DAGs {
		named[d.Definition] = true
	}
	for _, r := range s.Runs {
		named[r.Definition] = true
	}
	maps.DeleteFunc(s.Definitions, func(h string, _ *schedule.DAG) bool { return !named[h] })
	maps.DeleteFunc(s.graphs, func(h string, _ *graph) bool { return !named[h] })
}

func (s *State) begin(c *Begin, at int64) (any, error) {
	d, err := s.dag(c.DAG)
	if err != nil {
		return nil, err
	}
	rerun := c.Kind == Backfills && d.Backfill != nil && d.Backfill.Rerun
	if err := s.checkUnique(c.DAG, c.Trigger); err != nil {
		return nil, err
	}
	switch {
	case c.OfSchedule && !c.Rerun && s.HasRun(c.DAG, c.Start, c.End):
		return nil, refuse("that day of %s has had its run: weir dag clear repeats its failed tasks, "+
			"and --rerun starts another run, which writes everything again", c.DAG)
	case c.Assets && !s.Definitions[d.Definition].Schedule.Assets.Met(d.Events):
		return nil, refuse("the asset events of %s do not meet its condition", c.DAG)
	case c.Assets:
		d.Made++
		c.ID = fmt.Sprintf("asset-%d", d.Made)
	case c.Continuous:
	case c.Kind == Scheduled && d.Next != c.End:
		return nil, refuse("%s is not due at %s", c.DAG, RunOf(c.End))
	case c.Kind == Backfills && (d.Backfill == nil || d.Backfill.Next != c.End):
		return nil, refuse("the backfill of %s is not at %s", c.DAG, RunOf(c.End))
	case c.Kind == Scheduled:
		d.Next = c.Next
	case c.Kind == Backfills:
		if d.Backfill.Next = c.Next; c.Next == 0 || c.Next >= d.Backfill.To {
			d.Backfill = nil
		}
	}
	if c.ID == "" {
		d.Made++
		c.ID = fmt.Sprintf("manual-%d", d.Made)
	}
	if old := s.Runs[Key(c.DAG, c.ID)]; old != nil && !(rerun && old.Phase.Over()) {
		return nil, refuse("there is a run %s of %s already: weir dag clear lets its tasks run again", c.ID, c.DAG)
	}
	if len(c.Seen) > 0 && d.Seen == nil {
		d.Seen = map[string]int64{}
	}
	maps.Copy(d.Seen, c.Seen)
	r := &Run{DAG: c.DAG, ID: c.ID, Kind: c.Kind, Definition: d.Definition, Start: c.Start, End: c.End, Parameters: c.Parameters, Phase: Running, Began: at, Tasks: map[string]*Task{}}
	for _, t := range s.Definitions[d.Definition].Tasks {
		r.Tasks[t.Name] = &Task{Phase: Waiting}
	}
	if s.Upgraded() {
		r.Instance, r.Queued = s.newInstance(at), true
		d.record(r)
	}
	if c.OfSchedule {
		d.Ran = d.Ran.with(r.Start, r.End)
	}
	if c.Assets {
		r.Events, d.Events = d.Events, nil
	}
	s.identify(r, c.Trigger)
	s.add(r)
	s.admit(r.DAG, at)
	s.settle(r, at)
	return c.ID, nil
}

// try returns what of a run a command speaks of.
func (s *State) try(of Of) (*Run, *Task, error) {
	r, err := s.run(of.Run)
	if err != nil {
		return nil, nil, err
	}
	if of.Instance != 0 && of.Instance != r.Instance {
		return nil, nil, refuse("run %s was replaced by another of that name", of.Run)
	}
	t := r.Tasks[of.Task]
	if c := r.PendingCallback(); c != nil && of.Task == CallbackTask {
		t = &c.Process
	}
	if t != nil && of.Item > 0 && of.Item <= len(t.Items) {
		t = t.Items[of.Item-1]
	} else if t == nil || of.Item != 0 || len(t.Items) > 0 {
		return nil, nil, refuse("run %s has no task %s with item %d", of.Run, of.Task, of.Item)
	}
	return r, t, nil
}

func (s *State) start(c *Start, at int64) error {
	r, t, err := s.try(c.Of)
	if err != nil {
		return err
	}
	if t.Phase != Ready && t.Phase != Retrying || c.Try != t.Try+1 {
		return refuse("%s of %s is %s in try %d", c.Task, c.Run, t.Phase, t.Try)
	}
	if t.Again == 0 {
		t.First, t.Reschedules = at, 0
	}
	if t.Next == nil && s.Definitions[r.Definition].SDK != nil {
		t.Result, t.Report = nil, Report{}
	}
	t.Phase, t.Try, t.Node, t.Since, t.Due, t.Reason = Running, c.Try, c.Node, at, 0, ""
	if c.Item > 0 {
		r.Tasks[c.Task].gather()
	}
	return nil
}

func (s *State) ended(c *End, at int64) error {
	r, t, err := s.try(c.Of)
	if err != nil {
		return err
	}
	if t.Phase != Running || c.Try != t.Try {
		return refuse("%s of %s is %s in try %d", c.Task, c.Run, t.Phase, t.Try)
	}
	def := s.Definitions[r.Definition]
	t.Report = c.Report
	if c.Phase == Ready { // it asks for another process, which is the same try
		t.Phase, t.Try, t.Due, t.Node, t.Since = Retrying, t.Try-1, c.Due, "", at
		t.Again++
		if def.SDK != nil {
			t.Result = c.Result
			if c.Next == nil {
				t.Reschedules++
			}
		}
		return nil
	}
	c.Reason = strings.ToValidUTF8(c.Reason[:min(len(c.Reason), keptReason)], "")
	t.endTry(at, c.Reason)
	t.Phase, t.Since, t.Reason, t.Result, t.Follow, t.Chose, t.Due, t.Again = c.Phase, at, c.Reason, c.Result, c.Follow, c.Chose, 0, 0
	if t.Phase == Failed && t.Spare > 0 && c.Due > 0 {
		t.Phase, t.Spare, t.Due = Retrying, t.Spare-1, c.Due
	}
	switch {
	case c.Task == CallbackTask:
		s.indexCallbacks(r)
		return nil
	case t.Phase == Succeeded:
		s.produce(r, c, at)
	case t.Phase == Failed && def.FailFast:
		s.abort(r, "stopped by fail_fast, because "+c.Task+" failed", Failed, at, func(d *schedule.Task) bool { return !d.Teardown && d.Name != c.Task })
	}
	if c.Item == 0 {
		r.skip(c.Skips, c.Task, at)
	}
	s.settle(r, at)
	return nil
}

func (t *Task) endTry(at int64, reason string) {
	t.Tries = append(t.Tries, Try{Try: t.Try, Began: t.First, Ended: at, Node: t.Node, Reason: reason})
	t.Tries = t.Tries[max(0, len(t.Tries)-keptTries):]
}

func (s *State) cancel(key string, at int64) error {
	r, err := s.run(key)
	if err == nil && r.Phase.Over() {
		err = refuse("run %s of %s is over: %s", r.ID, r.DAG, r.Phase)
	}
	if err != nil {
		return err
	}
	for _, t := range r.Tasks {
		for _, x := range append([]*Task{t}, t.Items...) {
			if !x.Phase.Over() {
				x.Phase, x.Since = Cancelled, at
			}
		}
	}
	s.end(r, Cancelled, at)
	return nil
}

// Snapshot implements cluster.Applier: nothing while there has never been a DAG.
func (b *Book) Snapshot() ([]byte, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.s.DAGs) == 0 && len(b.s.Pools) == 0 && !b.s.Upgraded() {
		return nil, nil
	}
	return json.Marshal(&b.s)
}

// Restore implements cluster.Applier.
func (b *Book) Restore(raw []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.s.reset()
	if len(raw) == 0 {
		return nil
	}
	if err := json.Unmarshal(raw, &b.s); err != nil {
		return fmt.Errorf("book: snapshot is damaged: %w", err)
	}
	if b.s.Version < 1 || b.s.Version > Version {
		return fmt.Errorf("book: snapshot has version %d, this weir reads up to %d: use a newer weir", b.s.Version, Version)
	}
	b.s.index()
	return nil
}
