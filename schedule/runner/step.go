package runner

import (
	"cmp"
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
	nodes map[string]int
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
		if def := b.Definitions[d.Definition]; def.Schedule.After != nil && !d.Paused {
			s.news(b, name, d, def)
		}
		if d.Backfill != nil && !d.Backfill.Paused {
			s.backfill(b, name, d)
		}
	}
	live := b.Live()
	used, pools, held := processes(b, live), map[string]int{}, map[string]int{}
	for _, run := range live {
		each(b, run, func(def *schedule.Task, of book.Of, t *book.Task) {
			if t.Phase == book.Running {
				pools[def.Pool]++
				if holds(def) {
					held[run.DAG]++
				}
			}
		})
	}
	var ready []start
	for _, run := range live {
		def := b.Definitions[run.Definition]
		if a := def.Alerts; a.LateBy > 0 && !run.Late && run.Kind == book.Scheduled { // who begins others knows of them
			if late := time.UnixMicro(run.End).Add(a.LateBy); s.now.Before(late) {
				s.until(late)
			} else {
				s.do = append(s.do, book.Command{Late: &book.Late{Run: run.Key()}})
			}
		}
		each(b, run, func(def *schedule.Task, of book.Of, t *book.Task) {
			switch {
			case t.Phase == book.Running:
				s.running(b, run, def, of, t)
			case t.Phase == book.Ready || t.Phase == book.Retrying && t.Due <= at:
				if of.Try = t.Try + 1; s.waits(b, run, def) != "" {
					return
				}
				ready = append(ready, start{def: def, of: of, dag: run.DAG})
			case t.Phase == book.Retrying:
				s.until(time.UnixMicro(t.Due))
			}
		})
	}
	s.begin(b, ready, used, pools, held)
	for _, n := range b.News {
		s.tell(b, n)
	}
	for _, x := range b.Stopping {
		s.stop(x)
	}
	s.strays(b)
}

// Processes returns how many run on each node.
func Processes(b *book.State) map[string]int { return processes(b, b.Live()) }

func processes(b *book.State, live []*book.Run) map[string]int {
	out := map[string]int{}
	for _, run := range live {
		each(b, run, func(def *schedule.Task, _ book.Of, t *book.Task) {
			if t.Phase == book.Running && def.Process != nil {
				out[t.Node]++
			}
		})
	}
	return out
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

// A start is a task that may begin.
type start struct {
	def  *schedule.Task
	of   book.Of
	dag  string
	turn int // places that its DAG has before it gets one
}

// holds tells whether a task takes a place that others may want.
func holds(def *schedule.Task) bool { return def.Process != nil || def.Pool != "" }

// begin starts what there is room for, the most urgent first. Of those that are as urgent as each
// other, the DAG that holds the fewest places goes first: the years that one makes up for let no
// other wait.
func (s *step) begin(b *book.State, ready []start, used, pools, held map[string]int) {
	urgent := func(x, y start) int { return cmp.Compare(y.def.Priority, x.def.Priority) }
	slices.SortStableFunc(ready, urgent)
	for i := range ready {
		if x := &ready[i]; holds(x.def) {
			x.turn = held[x.dag]
			held[x.dag]++
		}
	}
	slices.SortStableFunc(ready, func(x, y start) int { return cmp.Or(urgent(x, y), cmp.Compare(x.turn, y.turn)) })
	for _, x := range ready {
		if why := s.r.may(b.DAGs[x.dag]); why != nil {
			reason := fmt.Sprintf("%s submitted %s, whose tasks run with those rights: %v. Submit it again with a token that may run jobs (weir dag submit)", b.DAGs[x.dag].By, x.dag, why)
			s.do = append(s.do, book.Command{Start: &book.Start{Of: x.of}}, book.Command{End: &book.End{Of: x.of, Phase: book.Failed, Reason: reason}})
			continue
		}
		if why := b.Definitions[b.Runs[x.of.Run].Definition].CheckSigner(s.r.opts.Signers); why != nil && x.def.Process != nil {
			s.do = append(s.do, book.Command{Start: &book.Start{Of: x.of}}, book.Command{End: &book.End{Of: x.of, Phase: book.Failed, Reason: why.Error()}})
			continue
		}
		if places, is := b.Pools[x.def.Pool]; is && pools[x.def.Pool] >= places {
			continue
		}
		node := ""
		if x.def.Process != nil {
			var ok bool
			if node, ok = s.emptiest(used); !ok {
				continue
			}
			used[node]++
		}
		pools[x.def.Pool]++
		s.do = append(s.do, book.Command{Start: &book.Start{Of: x.of, Node: node}})
	}
}

// emptiest returns the node with the most room.
func (s *step) emptiest(used map[string]int) (node string, ok bool) {
	most := 0
	for _, n := range slices.Sorted(maps.Keys(s.nodes)) {
		if room := s.nodes[n] - used[n]; room > most {
			node, ok, most = n, true, room
		}
	}
	return node, ok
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
		if r.lost(t.Node) {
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
	p := Process{Key: Key(of, t.Again), Command: def.Process.Command, Env: env, Files: b.Definitions[run.Definition].Files, Results: b.Results(run, def.Name), Log: LogFolder(of)}
	p.Bundle = b.Definitions[run.Definition].Bundle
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
