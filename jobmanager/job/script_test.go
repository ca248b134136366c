package job_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// A world is a Driver's surroundings: a Raft log that applies entries at once, a checkpoint store in a map, and nodes
// that answer every message. It prints what happens to out. Messages of the kinds in lost are dropped.
type world struct {
	t       *testing.T
	now     time.Time
	machine *fsm.Machine
	term    dataflow.Term
	nodes   []job.Node
	d       *job.Driver
	objects map[dataflow.Epoch]*checkpoint.Manifest
	damaged map[dataflow.Epoch]bool
	lost    map[string]bool // kinds of messages
	refuses string          // why nodes refuse a Prepare; if some are foreign, only those do
	unfit   []string        // if set, only these nodes refuse, and blame themselves
	output  bool            // the sink prepares some with each epoch
	ahead   bool            // nodes support standby attempts
	grows   bool            // each epoch adds a file to the state
	spreads bool            // the job manager has no --stay-put
	onNode  bool            // the input of the source is on its node
	moves   bool            // nodes support successors
	regions control.Regions // as the nodes report them
	placed  map[string][]dataflow.SubtaskID
	beside  control.To // the newest standby attempt
	plan    dataflow.Plan
	out     strings.Builder

	tamper func(fsm.Command) // changes an entry before it is applied; may be nil

	journal  bool             // the Driver waits for the journal
	pauses   job.Purpose      // writes to the journal for this purpose are not answered
	paused   []job.Record     // those writes
	finished []dataflow.Epoch // one for each Finished that a node was sent
}

func graph() dataflow.Graph {
	return dataflow.Graph{Operators: []dataflow.Operator{
		{Name: "in", Kind: dataflow.KindSource, Connector: &dataflow.Connector{Kind: "x"}},
		{Name: "count", Kind: dataflow.KindOp, Keyed: true},
		{Name: "out", Kind: dataflow.KindSink, Connector: &dataflow.Connector{Kind: "y"}},
	}, Edges: []dataflow.Edge{{From: "in", To: "count", Exchange: dataflow.Hash}, {From: "count", To: "out"}}}
}

func (w *world) planOf(parallelism int) dataflow.Plan {
	g := graph()
	if w.moves {
		g.Operators[1].States = []dataflow.StateInfo{{Operator: "count", Name: "n"}}
	}
	p, err := dataflow.MakePlan(g, parallelism, 16)
	if err != nil {
		w.t.Fatal(err)
	}
	return p
}

// apply appends an entry to the log.
func (w *world) apply(c fsm.Command) fsm.Result {
	c.At, c.Term = w.now.UnixMicro(), w.term
	if w.tamper != nil {
		w.tamper(c)
	}
	return w.machine.Apply(c)
}

// job is the newest one.
func (w *world) job() *fsm.Job {
	jobs := w.machine.Jobs()
	return jobs[len(jobs)-1]
}

// lead makes a driver from the log, as a new job manager does.
func (w *world) lead(claim time.Duration) {
	w.term++
	j := w.job()
	opts := job.Options{
		Nodes: w.nodes, Term: w.term, DropAtOnce: 1, Claim: claim, StayPut: !w.spreads, Journal: w.journal,
		OnNode: func(dataflow.Connector) bool { return w.onNode },
	}
	w.d = job.New(opts, w.now, j, w.machine.Pipeline(j.Pipeline))
}

// step passes an event to the Driver, and then all events that its effects cause.
func (w *world) step(ev job.Event) {
	for events := []job.Event{ev}; len(events) > 0; {
		effects := w.d.Step(w.now, events[0])
		events = events[1:]
		for _, e := range effects {
			events = append(events, w.carry(e)...)
		}
	}
}

func (w *world) carry(e job.Effect) []job.Event {
	switch e := e.(type) {
	case job.Append:
		if w.lost["log"] { // the job manager dies before
			return nil
		}
		r := w.apply(e.Command)
		w.logged(e.Command, r)
		j := w.job()
		return []job.Event{job.Done{ID: e.ID, Err: r.Err, Result: r, Job: j, Pipeline: w.machine.Pipeline(j.Pipeline)}}
	case job.Send:
		return w.told(e.Message)
	case job.Record:
		w.printf("journal: %s", e.Why)
		if e.Why == w.pauses {
			w.paused = append(w.paused, e)
			return nil
		}
		return []job.Event{job.Done{ID: e.ID}}
	case job.Load:
		if w.damaged[e.Ref.Epoch] {
			return []job.Event{job.Done{ID: e.ID, Err: &checkpoint.CorruptError{Object: "manifest", Epoch: e.Ref.Epoch, Err: errors.New("another hash")}}}
		}
		return []job.Event{job.Done{ID: e.ID, Manifest: w.objects[e.Ref.Epoch]}}
	case job.Publish:
		m := e.Manifest
		w.objects[m.Epoch] = m
		return []job.Event{job.Done{ID: e.ID, Ref: checkpoint.Ref{Epoch: m.Epoch, Kind: m.Kind, Key: checkpoint.ManifestKey(m.Pipeline, m.Epoch), Hash: "h"}}}
	case job.Mark:
		if w.lost["mark"] { // it takes long
			return nil
		}
		return []job.Event{job.Done{ID: e.ID}}
	case job.Note:
		if e.Text == job.FromCheckpoint && w.ahead {
			w.printf("no head start: %s", e.Args[1])
		}
	case job.Reply:
		if e.Err != nil {
			w.printf("reply %d: %v", e.ID, e.Err)
		} else {
			w.printf("reply %d: %s %d", e.ID, e.Ref.Kind, e.Ref.Epoch)
		}
	}
	return nil
}

func (w *world) printf(format string, args ...any) { fmt.Fprintf(&w.out, format+"\n", args...) }

// logged prints what the log decides of jobs and epochs.
func (w *world) logged(c fsm.Command, r fsm.Result) {
	switch {
	case r.Err != nil:
		w.printf("log refuses: %v", r.Err)
	case c.Phase != nil:
		w.printf("log: %s %s", c.Phase.Phase, c.Phase.Reason)
	case c.Reserve != nil && c.Reserve.Failed != "":
		w.printf("log: restart %d as %d: %s", w.job().Restarts, r.Attempt, c.Reserve.Failed)
	case c.Reserve != nil:
		w.printf("log: attempt %d is reserved", r.Attempt)
	case c.Attempt != nil:
		w.printf("log: attempt %d, restart %v", r.Attempt, c.Attempt.Restart)
	case c.Complete != nil:
		w.printf("log: %s %d is complete", c.Complete.Ref.Kind, r.Epoch)
	case c.Finish != nil:
		w.printf("log: %d is finished", r.Epoch)
	case c.Drop != nil:
		w.printf("log: %d are dropped", c.Drop.Epochs)
	}
}

// told prints a message to a node, and returns the node's answers.
func (w *world) told(m control.Message) (says []job.Event) {
	kind := strings.ToLower(reflect.TypeOf(m).Name())
	to := m.Target()
	say := func(m control.Message) {
		if !w.lost[strings.ToLower(reflect.TypeOf(m).Name())] {
			says = append(says, job.Message{Message: m})
		}
	}
	switch m := m.(type) {
	case control.Prepare:
		w.printf("%s: prepare attempt %d%s from epoch %d%s", to.Node, to.Attempt, map[bool]string{true: " of " + m.Pack}[m.Pack != ""], m.Restored, map[bool]string{true: ", in the job's process"}[m.Stays])
	case control.Deploy:
		if w.grows && len(m.Kept) > 0 {
			w.printf("%s: is not told again %d files of one part", to.Node, slices.MaxFunc(m.Kept, func(a, b control.Kept) int { return a.Files - b.Files }).Files)
		}
		if m.Beside != nil {
			w.printf("%s: attempt %d of %v beside %d with epoch %d", to.Node, to.Attempt, m.Subtasks, m.Beside.Attempt, m.Beside.Epoch)
			for _, h := range m.Beside.Heirs {
				if slices.Contains(m.Subtasks, h.Subtask) {
					w.printf("   %s is the heir of %s", h.Subtask, h.Of)
				}
			}
			w.beside = to
			break
		}
		if m.Takes != nil {
			w.printf("%s: has %v, halt %v as %d", to.Node, m.Subtasks, m.Takes.Subtasks, m.Takes.As)
			w.placed[to.Node] = m.Subtasks
			break
		}
		w.printf("%s: %s %v from epoch %d%s", to.Node, map[bool]string{false: "deploy", true: "confirm"}[m.Confirms], m.Subtasks, m.Restored, map[bool]string{true: ", tracing"}[m.Trace])
		w.placed[to.Node], w.plan = m.Subtasks, m.Plan
	case control.Commit:
		w.printf("%s: commit %d", to.Node, m.Epoch)
	case control.Halt:
		w.printf("%s: halt %v as %d", to.Node, m.Subtasks, m.As)
	case control.Resume:
		w.printf("%s: resume as %d from epoch %d", to.Node, m.As, m.Restored)
		for _, p := range m.Peers {
			if !slices.Equal(p.Subtasks, w.placed[p.Node]) {
				w.printf("but %s does not have %v", p.Node, p.Subtasks)
			}
		}
	case control.Start:
		w.printf("%s: start%s", to.Node, map[bool]string{true: fmt.Sprint(" as ", m.As)}[m.As != 0])
	case control.Complete:
	case control.Finished:
		w.finished = append(w.finished, m.Epoch)
	case control.Cut:
		if m.Part.Subtask == (dataflow.SubtaskID{Chain: "count"}) { // it stands for all
			w.printf("%s: parts of %d for attempt %d", to.Node, m.Epoch, to.Attempt)
		}
	case control.Trigger:
		w.printf("%s: trigger%s%s%s", to.Node, map[bool]string{true: ", the last"}[m.Last], map[bool]string{true: " that moves"}[m.Moves], map[bool]string{true: fmt.Sprint(" since ", m.Since)}[m.Since != 0])
	case control.Cancel:
		w.printf("%s: cancel%s", to.Node, map[bool]string{true: fmt.Sprint(" attempt ", to.Attempt)}[w.ahead])
	default:
		w.printf("%s: %s", to.Node, kind)
	}
	if w.lost[kind] {
		return nil
	}
	switch m := m.(type) {
	case control.Prepare:
		refused := w.refuses
		if slices.ContainsFunc(w.nodes, func(n job.Node) bool { return n.Foreign != (n.Name == to.Node) && n.Foreign }) {
			refused = ""
		}
		if len(w.unfit) > 0 && !slices.Contains(w.unfit, to.Node) {
			refused = ""
		}
		say(control.Prepared{To: to, Refused: refused, Unfit: refused != "" && len(w.unfit) > 0, Ahead: w.ahead, Moves: w.moves && !w.lost["moves"]})
	case control.Deploy:
		switch {
		case m.Beside != nil:
			say(control.Running{To: to, Poised: true, Holds: m.Beside.Epoch})
		case m.Takes != nil:
			say(control.Halted{To: to, As: m.Takes.As})
		default:
			say(control.Ready{To: to, Regions: w.regions, Behind: m.Confirms && w.lost["time"]})
		}
	case control.Trigger:
		if m.Last && w.lost["last"] {
			break
		}
		for _, s := range w.placed[to.Node] {
			p := dataflow.Part{Subtask: s, Operators: map[dataflow.OperatorID]dataflow.OpState{}}
			if w.output && s.Chain == "count" {
				p.Commits = []dataflow.CommitHandle{{Sink: "out", Subtask: s.Index, Epoch: m.Epoch}}
			}
			for e := dataflow.Epoch(1); e <= m.Epoch && w.grows && s.Chain == "count"; e++ {
				p.Files = append(p.Files, dataflow.FileRef{Epoch: e, Object: fmt.Sprint(s, e), Length: 1})
			}
			say(control.Acked{To: to, Epoch: m.Epoch, Part: p})
		}
	case control.Commit:
		say(control.Committed{To: to, Epoch: m.Epoch, Sink: m.Sink})
	case control.Halt:
		say(control.Halted{To: to, As: m.As})
	case control.Resume:
		say(control.Resumed{To: to, As: m.As})
	case control.Drain:
		for _, s := range w.placed[to.Node] {
			say(control.Ended{To: to, Subtask: s})
		}
	case control.Cancel:
		say(control.Stopped{To: to})
	}
	return says
}

// The scripts in testdata specify how a job reacts to each history of events. They include the histories of past bugs.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var w *world
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "begin" {
				w = &world{t: t, now: time.Unix(1000, 0), machine: fsm.New(), objects: map[dataflow.Epoch]*checkpoint.Manifest{}, damaged: map[dataflow.Epoch]bool{}, placed: map[string][]dataflow.SubtaskID{}}
			}
			w.out.Reset()
			w.command(d)
			if d.HasArg("trouble") {
				w.printf("trouble: %s", cmp.Or(w.d.Mending(), w.d.Claiming(), w.d.Resting(), w.d.Coordinator().Trouble(w.now), "none"))
			}
			if d.HasArg("why") {
				w.printf("why: %s", cmp.Or(w.job().Reason, "no reason"))
			}
			if d.HasArg("shares") {
				for _, s := range w.d.Shares() {
					w.printf("%s", strings.TrimSpace(fmt.Sprintf("%s has %d slots, %d subtasks. %s", s.Node, s.Slots, s.Subtasks, s.Why)))
				}
			}
			if why := w.d.Stays(); why != "" {
				w.printf("stays: %s", why)
			}
			return w.out.String()
		})
	})
}

func (w *world) command(d *datadriven.TestData) {
	id, n, text := 0, 0, ""
	var names []string
	d.MaybeScanArgs(w.t, "id", &id)
	d.MaybeScanArgs(w.t, "n", &n)
	d.MaybeScanArgs(w.t, "reason", &text)
	d.MaybeScanArgs(w.t, "nodes", &names)
	switch d.Cmd {
	case "begin": // nodes, n: slots of each; restarts: max_restarts
		restarts := 0
		d.MaybeScanArgs(w.t, "restarts", &restarts)
		strategy := ""
		d.MaybeScanArgs(w.t, "strategy", &strategy)
		w.nodesAre(names, n)
		w.output, w.ahead = !d.HasArg("no-output"), d.HasArg("ahead")
		w.moves, w.spreads, w.onNode = d.HasArg("moves"), d.HasArg("spreads"), d.HasArg("on-node")
		w.grows = d.HasArg("grows")
		interval := time.Second
		if d.HasArg("seldom") { // checkpoints do not fill the script
			interval = time.Hour
		} else if d.HasArg("on-demand") {
			interval = -1
		}
		if plan := w.planOf(2); d.HasArg("regions") { // the subtasks of each index are one
			w.regions = make(control.Regions, 2)
			for _, s := range plan.Subtasks() {
				w.regions[s.Index] = append(w.regions[s.Index], s)
			}
		}
		if d.HasArg("wide") { // those of the first chain are one, and the rest another
			all := w.regions
			w.regions = control.Regions{{all[0][0], all[1][0]}, slices.Concat(all[0][1:], all[1][1:])}
		}
		if d.HasArg("tail") { // the last subtask is one, and the rest another
			all := slices.Concat(w.regions...)
			w.regions = control.Regions{all[:len(all)-1], all[len(all)-1:]}
		}
		w.apply(fsm.Command{Submit: &fsm.Submit{Job: fsm.Job{Pipeline: "p", Graph: graph(), Plan: w.planOf(2),
			Options: fsm.Options{MaxRestarts: restarts, Restart: fsm.Restart{Strategy: fsm.Strategy(strategy), Delay: time.Second, Failures: 2}, Checkpoint: checkpoint.Options{Interval: interval}}}}})
		w.lead(0)
		w.step(job.Tick{})
	case "again": // another job, from the savepoint n
		ref := w.machine.Pipeline("p").Record(dataflow.Epoch(n)).Ref
		w.apply(fsm.Command{Submit: &fsm.Submit{Job: fsm.Job{Pipeline: "p", Graph: graph(), Plan: w.planOf(2), Restore: &ref,
			Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: time.Second}}}}})
		w.lead(0)
		w.step(job.Tick{})
	case "next": // another job, which is not told where to start
		w.apply(fsm.Command{Submit: &fsm.Submit{Job: fsm.Job{Pipeline: "p", Graph: graph(), Plan: w.planOf(2), Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: time.Second}}}}})
		w.lead(0)
		w.step(job.Tick{})
	case "leader": // the next job manager; n: seconds that nodes outlive the last one
		w.lead(time.Duration(n) * time.Second)
		w.step(job.Tick{})
	case "runs": // what these nodes say to it; before: of the attempt before
		for _, node := range names {
			to := control.To{Job: w.job().ID, Attempt: w.d.Attempt(), Node: node}
			if d.HasArg("before") {
				to.Attempt--
			}
			w.step(job.Message{Message: control.Running{To: to, Subtasks: w.placed[node], Started: !d.HasArg("not-started"), Regions: w.regions}})
		}
	case "tick":
		w.step(job.Tick{})
	case "wait": // n: seconds
		w.wait(n)
	case "lose":
		// Messages of the named kinds are lost from now on. Also: "log" loses Raft entries and "last" the trigger of a
		// standby's last epoch, "moves" turns successors off, and "time" makes them report a backlog.
		w.lost = map[string]bool{}
		for _, a := range d.CmdArgs {
			w.lost[a.Key] = true
		}
	case "nodes": // the new members; foreign: those with another build
		w.nodesAre(names, n)
		var drained, foreign, sick []string
		d.MaybeScanArgs(w.t, "sick", &sick)
		d.MaybeScanArgs(w.t, "drained", &drained)
		d.MaybeScanArgs(w.t, "foreign", &foreign)
		for i, n := range w.nodes {
			w.nodes[i].Drained, w.nodes[i].Foreign = slices.Contains(drained, n.Name), slices.Contains(foreign, n.Name)
			if slices.Contains(sick, n.Name) {
				w.nodes[i].Sick, w.nodes[i].OnlySick, w.nodes[i].Drained = "its disk is full", !w.nodes[i].Drained, true
			}
		}
		w.step(job.Nodes{Nodes: w.nodes})
	case "fail-often": // once on each of these nodes, with the restart that follows; only the last one is printed
		for _, node := range names {
			w.out.Reset()
			to := control.To{Attempt: w.d.Attempt(), Node: node}
			w.step(job.Message{Message: control.Failed{To: to, Reason: text}})
			w.wait(1)
		}
	case "damage": // n: the epoch whose manifest is damaged
		w.damaged[dataflow.Epoch(n)] = true
	case "dispose": // n: a savepoint
		c := fsm.Command{Drop: &fsm.DropEpochs{Pipeline: "p", Epochs: []dataflow.Epoch{dataflow.Epoch(n)}}}
		w.logged(c, w.apply(c))
	case "fail": // node: the first; apart: from another one; region: the subtasks of that index, opened under the number as
		node := slices.Sorted(maps.Keys(w.placed))[0]
		d.MaybeScanArgs(w.t, "node", &node)
		m := control.Failed{To: control.To{Attempt: w.d.Attempt(), Node: node}, Reason: text, Stop: d.HasArg("stop"), Code: d.HasArg("code"), Unfit: d.HasArg("unfit"), Gone: d.HasArg("gone"), Moved: d.HasArg("moved")}
		d.MaybeScanArgs(w.t, "apart", &m.Apart)
		if d.MaybeScanArgs(w.t, "region", &n) {
			m.Region = slices.DeleteFunc(w.plan.Subtasks(), func(s dataflow.SubtaskID) bool { return s.Index != n })
			if w.regions != nil {
				m.Region = w.regions[n]
			}
			d.MaybeScanArgs(w.t, "as", &id)
			m.As = dataflow.Attempt(id)
		}
		if d.HasArg("corrupt") {
			m.Corrupt = "an object"
		}
		w.step(job.Message{Message: m})
	case "fail-ahead": // the standby attempt fails
		w.step(job.Message{Message: control.Failed{To: w.beside, Reason: text, Stop: true}})
	case "poised": // a node of the standby reports again that it is ready; n: with that epoch
		w.step(job.Message{Message: control.Running{To: w.beside, Poised: true, Holds: dataflow.Epoch(n)}})
	case "caught-up":
		for _, node := range names {
			w.step(job.Message{Message: control.CaughtUp{To: control.To{Job: w.job().ID, Attempt: w.d.Attempt(), Node: node}}})
		}
	case "cancel":
		w.step(job.Cancel{ID: id})
	case "stop":
		w.step(job.Stop{ID: id, Drain: d.HasArg("drain"), Suspend: d.HasArg("suspend")})
	case "savepoint":
		w.step(job.Take{ID: id, Kind: checkpoint.Savepoint})
	case "refuse": // reason: of every node that is to prepare, or of these nodes, from now on
		w.refuses, w.unfit = text, names
	case "prepared": // what these nodes say, late
		for _, node := range names {
			w.step(job.Message{Message: control.Prepared{To: control.To{Job: w.job().ID, Attempt: w.d.Attempt() + 1, Node: node}}})
		}
	case "decline": // n: the epoch
		w.step(job.Message{Message: control.Declined{To: control.To{Job: w.job().ID, Attempt: w.d.Attempt()}, Epoch: dataflow.Epoch(n), Subtask: dataflow.SubtaskID{Chain: "in"}, Reason: text}})
	case "upgrade": // n: parallelism
		j := *w.job()
		j.Pack, j.Plan = "newer", w.planOf(n)
		if d.HasArg("other-sink") {
			g := graph()
			g.Operators[2].Name, g.Edges[1].To = "other", "other"
			var err error
			if j.Plan, err = dataflow.MakePlan(g, n, 16); err != nil {
				w.t.Fatal(err)
			}
		}
		w.step(job.Upgrade{ID: id, Job: j, Trial: d.HasArg("trial"), RecomputesRemoved: d.HasArg("recomputes")})
	case "move": // nodes: one for each slot
		slots := map[string]int{}
		for _, node := range names {
			slots[node]++
		}
		w.step(job.Move{ID: id, Slots: slots})
	case "rescale":
		w.step(job.Rescale{ID: id, Plan: w.planOf(n)})
	default:
		d.Fatalf(w.t, "unknown command %q", d.Cmd)
	}
}

func (w *world) nodesAre(names []string, slots int) {
	w.nodes = nil
	for _, name := range names {
		w.nodes = append(w.nodes, job.Node{Name: name, Slots: slots})
	}
}

// wait lets seconds of simulated time pass, with ten ticks in each.
func (w *world) wait(seconds int) {
	for range seconds * 10 {
		w.now = w.now.Add(100 * time.Millisecond)
		if !w.d.Over() {
			w.step(job.Tick{})
		}
	}
}
