package minicluster

import (
	"context"
	"fmt"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// node is the driver of one subtask: what is on its way to the machine and what
// it does in the background.
type node struct {
	s  *sim
	at *attempt
	id dataflow.SubtaskID
	as dataflow.Attempt // the number that it runs under
	m  *subtask.Machine // nil until opened

	store *store
	topic *topicWriter

	in    []*pipe
	out   []*pipe
	speed []int // weight of input channels

	legacy  *subtask.HandedOver // that it has left
	leftAt  dataflow.Epoch
	awaited *subtask.Awaited // until its store has come
	awaits  bool             // nobody opens that yet
	later   []func()         // orders that wait for it

	orders  []func() // of the attempt, in order
	answers []func() // of background work, in order
	work    []work   // background work, in any order

	ahead, starting, started, running, ready, dead, halted bool
	wakeAt                                                 int64
}

// pipe is a channel between two subtasks, wherever they run.
type pipe struct {
	items  []channel.Item
	credit []channel.Credit
}

type pipeID struct {
	job     dataflow.JobID
	attempt dataflow.Attempt
	ch      dataflow.ChannelID
}

type work struct {
	name string
	f    func()
}

func (n *node) background(name string, f func()) { n.work = append(n.work, work{name, f}) }

func (n *node) wakeLater() { n.WakeAt(n.s.now + 500) }

// Send is of subtask.Effects, like the methods below.
func (n *node) Send(out int, it channel.Item) {
	n.out[out].items = append(n.out[out].items, it)
}

// Grant sends credit.
func (n *node) Grant(in int, c channel.Credit) {
	n.in[in].credit = append(n.in[in].credit, c)
}

// Write writes an epoch file in the background.
func (n *node) Write(e dataflow.Epoch, seq int, frozen []spi.Frozen) {
	n.background("write", func() {
		err := n.store.writeEpoch(e, seq, frozen)
		n.answers = append(n.answers, func() { n.m.Written(err) })
	})
}

// Acked tells the attempt.
func (n *node) Acked(e dataflow.Epoch, p dataflow.Part, _ []dataflow.FileRef) {
	n.s.tracef("%s acks epoch %d: %d files, %d handles", n.id, e, len(p.Files), len(p.Commits))
	ack := decide.Acked{Epoch: e, Part: p}
	if !n.at.w.older {
		ack.Allows = n.m.Allows()
	}
	n.at.inbox = append(n.at.inbox, ack)
}

// probed tells the attempt.
func (n *node) probed(id control.ProbeID, changed bool) {
	changed = changed && n.s.without != ChangesTold
	n.at.inbox = append(n.at.inbox, decide.Probed{Subtask: n.id, ID: id, Changed: changed})
}

// Cut tells the attempt.
func (n *node) Cut(e dataflow.Epoch, p dataflow.Part) {
	n.at.inbox = append(n.at.inbox, decide.Cut{Epoch: e, Part: p})
}

// Declined tells the job manager.
func (n *node) Declined(e dataflow.Epoch, err error) { n.at.declined(e, n.id, err) }

// Ended tells the job manager.
func (n *node) Ended(waits bool) {
	n.at.inbox = append(n.at.inbox, decide.Ended{Subtask: n.id, Waits: waits})
}

// WakeAt asks for a turn.
func (n *node) WakeAt(us int64) {
	if n.wakeAt <= n.s.now || us < n.wakeAt {
		n.wakeAt = us
	}
}

// Prepared brings a sink's answer.
func (n *node) Prepared(op int, e dataflow.Epoch, p spi.Prepared, err error) {
	n.answers = append(n.answers, func() { n.m.Prepared(op, e, p, err) })
}

// Call runs a call in the background.
func (n *node) Call(op int, call func(context.Context), back func()) {
	n.background("call", func() {
		call(context.Background())
		n.answers = append(n.answers, func() { n.m.Returned(op, back) })
	})
}

// Count is for people.
func (n *node) Count(int, string, int64) {}

// order files an order of the attempt.
func (n *node) order(f func()) {
	if !n.halted {
		n.orders = append(n.orders, f)
	}
}

// start starts the writers, then the machine.
func (n *node) start() {
	if n.started || n.starting && n.s.without != StartOnce {
		return
	}
	n.starting = true
	n.background("start", func() {
		if n.topic != nil {
			n.topic.start(n.at.deploy.Plan.Chain(n.id.Chain).Parallelism)
		}
		n.answers = append(n.answers, func() {
			n.started, n.running = true, true
			n.m.Start()
		})
	})
}

// turn lets the machine work.
func (n *node) turn() {
	s := n.s
	s.now += int64(s.r.IntN(40))
	n.ready = false
	if n.wakeAt <= s.now {
		n.wakeAt = 0
	}
	if !n.running {
		return
	}
	left := 1 + s.r.IntN(8)
	st := n.m.Turn(s.now, func() bool { left--; return left > 0 })
	n.m.Measure(int64(s.r.IntN(4_000_000)))
	n.ready = n.ready || st == subtask.More
}

// check reports a dead machine once.
func (n *node) check() {
	if n.m == nil || n.dead {
		return
	}
	if op, err := n.m.Err(); err != nil {
		n.dead, n.running = true, false
		n.at.fail(n.id, fmt.Errorf("operator %q: %w", op, err))
	}
}

// A corruptError names a checkpoint whose state cannot be read.
type corruptError string

func (e corruptError) Error() string { return string(e) + " is damaged" }

// open restores and builds the machine, without sinks if it is to run ahead.
func (n *node) open(from dataflow.Epoch, parts []dataflow.Part) error {
	d := &n.at.deploy
	cfg, err := subtask.Restore(&d.Plan, n.id, parts)
	if err != nil {
		return err
	}
	cfg.Attempt, cfg.Effects, cfg.LastEpoch = n.as, n, max(d.LastEpoch, from)
	cfg.Probed = n.probed
	cfg.BatchRows, cfg.MemoryBudget, cfg.Window = n.at.batch, n.at.budget, n.at.window
	if cfg.Awaited = n.awaited; d.Plan.Chain(n.id.Chain).Keyed && n.awaited == nil {
		if err := n.openStore(from, parts); err != nil {
			return err
		}
		cfg.Store = n.store
	}
	for i := range cfg.Ops {
		if n.ahead && n.isSink(&cfg.Ops[i]) {
			continue
		}
		if err := n.openOp(&cfg.Ops[i], cfg.Finished); err != nil {
			return fmt.Errorf("operator %q: %w", cfg.Ops[i].Name, err)
		}
	}
	for i := range cfg.Outs {
		out := &cfg.Outs[i]
		if job := n.s.shape.job; out.Exchange != dataflow.Hash {
			continue
		} else if job == nil {
			out.Router = router{d.Plan.KeyGroups}
		} else if out.Router, err = job.NewRouter(d.Plan.Edges[out.Edge].Edge); err != nil {
			return err
		}
	}
	n.m, err = subtask.New(cfg)
	n.s.tracef("%s opened", n.id)
	return err
}

func (n *node) openStore(from dataflow.Epoch, parts []dataflow.Part) error {
	d := &n.at.deploy
	if name := fmt.Sprintf("%s/%d", d.Pipeline, from); n.s.damaged[name] {
		return corruptError(name)
	}
	n.store = &store{n: n, dir: fmt.Sprintf("%d/%s", n.as, n.id), groups: d.Plan.Groups(n.id)}
	return n.store.restore(checkpoint.Files(parts, &d.Plan, n.id))
}

func (n *node) openOp(c *subtask.Op, finished bool) (err error) {
	op, job := n.at.deploy.Plan.Graph.Operator(c.Name), n.s.shape.job
	env := spi.Env{Index: n.id.Index, Parallelism: c.Parallelism}
	switch {
	case op.Kind == dataflow.KindSource:
		c.Source = &stamper{}
		if job != nil {
			if c.Source, err = job.NewSource(c.Name); err != nil {
				return err
			}
		}
		if !finished {
			c.Reader, err = n.s.input.open(n, c.Name, env, c.Splits)
		}
		return err
	case op.Kind == dataflow.KindSink:
		return n.openSink(c, op, env)
	case job != nil:
		c.State = n.at.state
		c.Runner, err = job.NewRunner(c.Name)
		return err
	}
	c.Runner = &counter{}
	return nil
}

func (n *node) openSink(c *subtask.Op, op *dataflow.Operator, env spi.Env) error {
	var com committer
	if op.Connector.Kind == "topic" {
		w, err := newTopicWriter(n, env, c.Writers)
		if err != nil {
			return err
		}
		c.Writer, n.topic = &startable{w, n.s.without != FencersHeld}, w
		com = &topicCommitter{s: n.s}
	} else {
		c.Writer = &startable{&tableWriter{n: n}, false}
		com = &tableCommitter{s: n.s, t: n.s.tableOf(string(n.at.deploy.Pipeline)), snap: -1}
	}
	c.Sink = subtask.TraitsOf(c.Writer)
	if env.Index != 0 {
		return nil
	}
	n.at.commits = append(n.at.commits, &commits{at: n.at, with: n, sink: op.Name, c: com})
	return com.check(n.at.deploy.Restored)
}

// sinkWriter is a writer without what the simulation does elsewhere.
type sinkWriter interface {
	Write(b spi.Batch, from int) (int, error)
	Prepare(epoch dataflow.Epoch, last bool, done func(spi.Prepared, error))
	Finished(epoch dataflow.Epoch)
}

// startable implements spi.Writer: node.start and attempt.close do the rest.
type startable struct {
	sinkWriter
	fences bool
}

func (w *startable) Fences() bool { return w.fences }

func (*startable) NeedsCheckpoint() bool { return false }

func (*startable) Start(context.Context) error { return nil }

func (*startable) Close() error { return nil }

// connect takes the ends of its channels.
func (n *node) connect() {
	d := &n.at.deploy
	end := func(ch dataflow.ChannelID) *pipe {
		id := pipeID{d.Job, n.as, ch}
		p := n.s.pipes[id]
		if p == nil {
			p = new(pipe)
			n.s.pipes[id] = p
		}
		return p
	}
	for _, ch := range d.Plan.Inputs(n.id) {
		n.speed = append(n.speed, []int{1, 2, 4, 16}[n.s.r.IntN(4)])
		n.in = append(n.in, end(ch))
	}
	for _, ch := range d.Plan.Outputs(n.id) {
		n.out = append(n.out, end(ch))
	}
}

// hungUp tells the other workers of an attempt, now and then, that their connection to it is
// lost.
func (s *sim) hungUp(a *attempt) {
	hears := func(n *node) bool {
		return !n.halted && slices.ContainsFunc(a.nodes, func(o *node) bool { return o.as == n.as && slices.Contains(a.regionOf(o.id), n.id) })
	}
	for _, w := range s.workers {
		for _, o := range w.attempts {
			if o == a || o.deploy.Job != a.deploy.Job || o.deploy.Attempt != a.deploy.Attempt {
				continue
			}
			if i := slices.IndexFunc(o.nodes, hears); i >= 0 && s.r.IntN(2) == 0 {
				o.fail(o.nodes[i].id, hungUpError(a.w.ledger.Node))
			}
		}
	}
}

// A hungUpError names the node at the other end.
type hungUpError string

func (hungUpError) Error() string { return "the connection to another worker is lost" }
