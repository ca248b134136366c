package runner

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
)

// A step finds what is to be done at one moment.
type step struct {
	r     *Runner
	now   time.Time
	next  time.Duration // until something may be due
	nodes map[string]Node
	do    []book.Command
	after []func() // that need nothing written down

	readOnly bool // it only answers a question, and starts nothing
}

// until makes the runner look again at a time.
func (s *step) until(t time.Time) {
	if !t.IsZero() {
		s.next = min(s.next, max(0, t.Sub(s.now)))
	}
}

func (s *step) effects() {
	for _, f := range s.after {
		f()
	}
}

func (s *step) plan(b *book.State) {
	at := s.now.UnixMicro()
	for name, d := range b.DAGs {
		if d.Next != 0 && !d.Paused {
			if d.Next <= at {
				s.due(b, name, d)
			} else {
				s.until(time.UnixMicro(d.Next))
			}
		}
		def := b.Definitions[d.Definition]
		if def.Schedule.Assets != nil {
			s.assets(b, name, d, def)
		}
		if def.Schedule.Continuous && !d.Paused {
			s.continuous(b, name, d, def)
		}
		if def.Schedule.After != nil && !d.Paused {
			s.news(b, name, d, def)
		}
		if d.Backfill != nil && !d.Backfill.Paused {
			s.backfill(b, name, d)
		}
	}
	live := b.Live()
	var ready []instance
	for _, run := range b.Calling() {
		if def, of, t := callbackOf(b, run); t.Phase == book.Running {
			s.process(b, run, def, of, t)
		} else {
			ready = append(ready, instance{run: run, def: def, of: of, task: t})
		}
	}
	for _, run := range live {
		s.deadlines(run, b.Definitions[run.Definition])
		each(b, run, func(def *schedule.Task, of book.Of, t *book.Task) {
			switch {
			case t.Phase == book.Running:
				s.running(b, run, def, of, t)
			case t.Phase == book.Ready || t.Phase == book.Retrying && t.Due <= at:
				if of.Try = t.Try + 1; s.waits(b, run, def) != "" {
					return
				}
				ready = append(ready, instance{run: run, def: def, of: of, task: t})
			case t.Phase == book.Retrying:
				s.until(time.UnixMicro(t.Due))
			}
		})
	}
	if len(ready) > 0 {
		s.begin(b, ready, usageOf(b, live))
	}
	for _, n := range b.News {
		s.tell(b, n)
	}
	for _, x := range b.Stopping {
		s.stop(x)
	}
	s.strays(b)
}

// each calls f for each task of a run that is under way, and for each item of those that are mapped.
func each(b *book.State, run *book.Run, f func(*schedule.Task, book.Of, *book.Task)) {
	def := b.Definitions[run.Definition]
	for i := range def.Tasks {
		d := &def.Tasks[i]
		t := run.Tasks[d.Name]
		if t.Phase.Over() || t.Phase == book.Waiting {
			continue
		}
		of := run.Of(d.Name)
		of.Try = t.Try
		if len(t.Items) == 0 {
			f(d, of, t)
		}
		for n, x := range t.Items {
			of.Item, of.Try = n+1, x.Try
			f(d, of, x)
		}
	}
}

// running looks after a try that the book has as running.
func (s *step) running(b *book.State, run *book.Run, def *schedule.Task, of book.Of, t *book.Task) {
	r := s.r
	switch {
	case def.Process != nil:
		s.process(b, run, def, of, t)
	case def.Job != nil:
		s.job(b, run, def, of, t)
	case def.Wait != nil:
		s.wait(b, run, def, of, t)
	default:
		s.after = append(s.after, func() { r.end(book.End{Of: of, Phase: book.Succeeded}) })
	}
}

// sendEvery is how often a node is told again of a process whose end it has not said.
const sendEvery = 5 * time.Second

func (s *step) process(b *book.State, run *book.Run, def *schedule.Task, of book.Of, t *book.Task) {
	r := s.r
	if _, there := s.nodes[t.Node]; !there {
		if lost := r.lost(t.Node); lost && t.Deferred() {
			s.do = append(s.do, book.Command{End: deferAgain(of, t)})
		} else if lost {
			s.after = append(s.after, func() {
				r.end(book.End{Of: of, Phase: book.Failed, Due: r.retryAt(of), Reason: "its task manager is gone: nobody knows how far it came"})
			})
		}
		s.next = min(s.next, time.Second)
		return
	}
	key, now := Key(of, t.Again), r.opts.Clock.Monotonic()
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.tries[key]
	if x == nil {
		x = &try{of: of, node: t.Node, process: s.processOf(b, run, def, of, t), sent: now - sendEvery}
		r.tries[key] = x
	}
	if now-x.sent >= sendEvery {
		x.sent = now
		s.after = append(s.after, func() { r.opts.Tasks.Run(x.node, x.process) })
	}
}

// Values returns what a run's tasks may name.
func Values(b *book.State, run *book.Run) schedule.Values {
	def := b.Definitions[run.Definition]
	times, err := def.Schedule.Times()
	if err != nil {
		times.Zone = time.UTC // it was right when it was submitted
	}
	v := schedule.Values{Run: run.ID, Start: time.UnixMicro(run.Start).In(times.Zone), End: time.UnixMicro(run.End).In(times.Zone), Parameters: map[string]string{}, Timetable: def.Schedule.Timetable}
	maps.Copy(v.Parameters, def.Parameters)
	maps.Copy(v.Parameters, run.Parameters)
	v.Given = run.Parameters
	if run.Identity != nil {
		v.Logical = run.Identity.LogicalDate
	}
	return v
}

func (s *step) processOf(b *book.State, run *book.Run, def *schedule.Task, of book.Of, t *book.Task) Process {
	v := Values(b, run)
	parameters, err := json.Marshal(v.ParametersForNode())
	if err != nil {
		panic(err) // texts
	}
	env := map[string]string{
		"WEIR_DAG": run.DAG, "WEIR_RUN": run.ID, "WEIR_TASK": def.Name, "WEIR_TRY": fmt.Sprint(of.Try),
		"WEIR_RUN_DAY": v.Day(), "WEIR_RUN_START": v.Start.Format(time.RFC3339), "WEIR_RUN_END": v.End.Format(time.RFC3339), "WEIR_RUN_ZONE": v.Start.Location().String(),
		"WEIR_PARAMETERS": string(parameters), "WEIR_ONCE": once(of, t),
		"WEIR_RETRIES_LEFT": fmt.Sprint(t.Spare), "WEIR_TRY_BEGAN": time.UnixMicro(t.First).In(v.Start.Location()).Format("2006-01-02T15:04:05.000Z07:00"),
	}
	if len(v.Given) > 0 {
		names, err := json.Marshal(slices.Sorted(maps.Keys(v.Given)))
		if err != nil {
			panic(err) // strings
		}
		env["WEIR_RUN_PARAMETERS"] = secret.Literal(string(names))
	}
	if t.Item != nil {
		env["WEIR_ITEM_INDEX"] = fmt.Sprint(of.Item - 1)
		env["WEIR_ITEM_JSON"], env["WEIR_ITEM"] = string(t.Item), string(t.Item)
		var text string
		if json.Unmarshal(t.Item, &text) == nil {
			env["WEIR_ITEM"] = text
		}
		env["WEIR_ITEM_JSON"], env["WEIR_ITEM"] = secret.Literal(env["WEIR_ITEM_JSON"]), secret.Literal(env["WEIR_ITEM"])
	}
	if r := s.r; r.opts.Pass != nil {
		if pass := r.opts.Pass(b.DAGs[run.DAG].By, of); pass != "" {
			env["WEIR_TOKEN"] = pass
		}
	}
	for k, text := range def.Process.Env {
		env[k] = v.ExpandForNode(text)
	}
	p := Process{Key: Key(of, t.Again), Command: def.Process.Command, Env: env, Files: b.Definitions[run.Definition].Files, Log: LogFolder(of)}
	p.Bundle = b.Definitions[run.Definition].Bundle
	if def.UsesSDK() && b.Definitions[run.Definition].SDK != nil {
		p.Try = tryOf(b, run, of, t)
	} else {
		p.Results = b.Results(run, def.Name)
	}
	if t.Again > 0 { // its pieces sort behind those of the try's earlier processes, and do not replace them
		p.Log += fmt.Sprintf("/again%07d", t.Again)
	}
	if def.Timeout > 0 {
		p.Timeout = max(time.Millisecond, time.UnixMicro(t.First).Add(def.Timeout).Sub(s.now))
	}
	return p
}

// once names a task among all, however often it is tried: what it wrote into a table under that
// name is not written again. Clearing gives it another one if it had succeeded, or if its writes are
// out of date.
func once(of book.Of, t *book.Task) string {
	of.Try = 0
	return fmt.Sprintf("%s.%d", Key(of, 0), t.Redone)
}

// LogFolder is where the store has what a try printed.
func LogFolder(of book.Of) string { return archive.LogFolders + Key(of, 0) }

// strays ends what runs though its run does not want it any more.
func (s *step) strays(b *book.State) {
	r := s.r
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, x := range r.tries {
		if !b.Running(x.of) {
			delete(r.tries, key)
			s.after = append(s.after, func() { r.opts.Tasks.Forget(x.node, x.process) })
		}
	}
}
