package subtask_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// sim runs all subtasks of a job, a coordinator and the outside on one goroutine.
// A seeded scheduler decides what arrives next: items and credit of any channel,
// orders (which may be lost or doubled), answers of background work, turns of any
// length. It aborts epochs, fails writes and prepares, kills everything and
// restores it at another parallelism.
type sim struct {
	r     *rand.Rand
	shape shape
	gens  map[dataflow.OperatorID]*fake.Gen
	table *fake.Table
	world *fake.World

	steps   int
	now     int64
	faults  bool
	attempt dataflow.Attempt
	nodes   []*node
	offered []choice // the memory that choices reuses
	byID    map[dataflow.SubtaskID]*node
	plan    dataflow.Plan
	job     *fake.Job

	epoch    dataflow.Epoch // newest ever opened
	open     bool
	parts    map[dataflow.SubtaskID]dataflow.Part
	manifest []dataflow.Part // of complete
	complete dataflow.Epoch
	patience int      // epochs are aborted the more rarely
	fresh    bool     // complete has just become so
	commits  []commit // complete and not committed, in order
	done     map[dataflow.SubtaskID]bool

	lull   int64 // event time between two lulls, in which all sources are dry; 0: there are none
	naps   int   // epochs that may still begin in this one
	stamps map[*node]*fake.Stamper

	cutAborts, kills, epochs, completed, midway, lulls int
}

type commit struct {
	epoch   dataflow.Epoch
	handles []dataflow.CommitHandle
}

// node is a machine and what is on its way to it.
type node struct {
	s      *sim
	id     dataflow.SubtaskID
	m      *subtask.Machine
	store  *fake.Store
	in     [][]channel.Item   // by input channel
	speed  []int              // of input channels, as weight
	credit [][]channel.Credit // by output channel
	outs   []end
	ins    []end
	mail   []func() // orders and answers, in any order but for writes
	ready  bool     // something arrived since the last turn
	wakeAt int64
}

type end struct {
	n *node
	i int
}

func (n *node) Send(out int, it channel.Item) {
	p := n.outs[out]
	p.n.in[p.i] = append(p.n.in[p.i], it)
}

func (n *node) Grant(in int, c channel.Credit) {
	p := n.ins[in]
	p.n.credit[p.i] = append(p.n.credit[p.i], c)
}

func (n *node) Write(e dataflow.Epoch, seq int, frozen []spi.Frozen) {
	n.mail = append(n.mail, func() {
		var err error
		if n.s.faults && n.s.r.IntN(20) == 0 {
			err = errDisk
		} else {
			_, err = n.store.WriteEpoch(context.Background(), e, seq, frozen)
		}
		n.m.Written(err)
	})
}

func (n *node) Acked(e dataflow.Epoch, p dataflow.Part, fresh []dataflow.FileRef) {
	s := n.s
	if !s.open || e != s.epoch {
		return
	}
	s.parts[n.id] = p
}

func (n *node) Declined(e dataflow.Epoch, err error) {
	if n.s.open && e == n.s.epoch {
		n.s.abort()
	}
}

func (n *node) Cut(dataflow.Epoch, dataflow.Part) {}

func (n *node) Passed(dataflow.Epoch, subtask.HandoverReport) {}

func (n *node) CaughtUp() {}

func (n *node) Ended(waits bool) {
	if !waits {
		n.s.done[n.id] = true
	}
}

func (n *node) WakeAt(us int64) {
	if n.wakeAt <= n.s.now || us < n.wakeAt {
		n.wakeAt = us
	}
}

func (n *node) Prepared(op int, e dataflow.Epoch, p spi.Prepared, err error) {
	n.mail = append(n.mail, func() { n.m.Prepared(op, e, p, err) })
}

func (n *node) Call(op int, call func(context.Context), back func()) {
	call(context.Background())
	n.mail = append(n.mail, func() { n.m.Returned(op, back) })
}

func (n *node) Count(int, string, int64) {}

// order sends a word to every machine; it may be lost or doubled where losing it
// must not matter.
func (s *sim) order(mayLose bool, f func(m *subtask.Machine)) {
	for _, n := range s.nodes {
		if mayLose && s.faults && s.r.IntN(10) == 0 {
			continue
		}
		n.mail = append(n.mail, func() { f(n.m) })
		if s.r.IntN(10) == 0 {
			n.mail = append(n.mail, func() { f(n.m) })
		}
	}
}

func (s *sim) abort() {
	if len(s.parts) > 0 {
		s.cutAborts++
	}
	s.open = false
	e := s.epoch
	s.order(true, func(m *subtask.Machine) { m.Abort(e) })
}

// deploy makes every machine anew from the last complete checkpoint.
func (s *sim) deploy() error {
	s.attempt++
	s.nodes, s.byID, s.done = nil, map[dataflow.SubtaskID]*node{}, map[dataflow.SubtaskID]bool{}
	s.open = false
	s.patience = []int{2, 10, 50}[s.r.IntN(3)]
	if slices.ContainsFunc(s.manifest, func(p dataflow.Part) bool { return p.Subtask.Chain == "src" && !p.Finished }) {
		s.midway++
	}
	s.job = s.shape.build(s.r)
	s.job.Lag = max(s.job.Lag, s.lull)
	s.stamps = map[*node]*fake.Stamper{}
	var err error
	if s.plan, err = dataflow.MakePlan(s.job.G, 1+s.r.IntN(3), s.job.Groups); err != nil {
		return err
	}
	for _, c := range s.commits { // before anything starts
		if err := s.table.Commit(c.epoch, c.handles); err != nil {
			return err
		}
	}
	s.commits = nil
	batch := 1 + s.r.IntN(12)
	window := channel.Window{Rows: int64(1 + s.r.IntN(24)), Bytes: int64(50 + s.r.IntN(2000))}
	budget := int64(1 << 20)
	if s.r.IntN(3) == 0 {
		budget = int64(64 * (1 + s.r.IntN(20)))
	}
	for _, id := range s.plan.Subtasks() {
		n := &node{s: s, id: id, in: make([][]channel.Item, len(s.plan.Inputs(id))), credit: make([][]channel.Credit, len(s.plan.Outputs(id)))}
		s.nodes = append(s.nodes, n)
		s.byID[id] = n
	}
	for _, n := range s.nodes {
		if err := s.build(n, batch, window, budget); err != nil {
			return err
		}
	}
	for _, n := range s.nodes {
		n.m.Start()
		n.ready = true
	}
	return nil
}

func (s *sim) build(n *node, batch int, window channel.Window, budget int64) error {
	p := &s.plan
	var own []dataflow.Part
	for _, part := range s.manifest {
		if part.Subtask.Chain == n.id.Chain {
			own = append(own, part)
		}
	}
	n.store = s.world.Open(p.Groups(n.id), own)
	cfg, err := subtask.Restore(p, n.id, s.manifest)
	if err != nil {
		return err
	}
	cfg.Attempt, cfg.Store, cfg.Effects, cfg.LastEpoch = s.attempt, n.store, n, s.epoch
	cfg.BatchRows, cfg.Window, cfg.MemoryBudget = batch, window, budget
	if s.attempt%2 == 0 { // the rows in flight are bounded by time, and operators seem slow now and then
		var nanos int64
		cfg.Monotonic = func() int64 {
			nanos += 1 << s.r.IntN(29)
			return nanos
		}
	}
	for i := range cfg.Ops {
		c := &cfg.Ops[i]
		env := spi.Env{Index: n.id.Index, Parallelism: c.Parallelism}
		switch p.Graph.Operator(c.Name).Kind {
		case dataflow.KindSource:
			s.stamps[n] = &fake.Stamper{Slack: s.job.Lag}
			c.Source = s.stamps[n]
			if !cfg.Finished {
				c.Reader, err = s.gens[c.Name].Open(context.Background(), env, c.Splits, c.Source)
			}
		case dataflow.KindSink:
			if c.Writer, err = s.table.OpenWriter(context.Background(), env, nil); err == nil {
				err = c.Writer.Start(context.Background())
			}
		default:
			c.Runner, err = s.job.NewRunner(c.Name)
		}
		if err != nil {
			return err
		}
	}
	s.connect(n)
	for i := range cfg.Outs {
		if cfg.Outs[i].Exchange == dataflow.Hash {
			cfg.Outs[i].Router = fake.Router{Groups: p.KeyGroups}
		}
	}
	n.m, err = subtask.New(cfg)
	return err
}

// connect finds the other ends of the channels.
func (s *sim) connect(n *node) {
	p := &s.plan
	for _, ch := range p.Inputs(n.id) {
		from := dataflow.SubtaskID{Chain: p.Edges[ch.Edge].From, Index: ch.From}
		n.speed = append(n.speed, []int{1, 1, 4, 16}[s.r.IntN(4)])
		n.ins = append(n.ins, end{s.byID[from], slices.Index(p.Outputs(from), ch)})
	}
	for _, ch := range p.Outputs(n.id) {
		to := dataflow.SubtaskID{Chain: p.Edges[ch.Edge].To, Index: ch.To}
		n.outs = append(n.outs, end{s.byID[to], slices.Index(p.Inputs(to), ch)})
	}
}

var errDisk = errors.New("disk full")

// choice is one thing that may happen next.
type choice struct {
	weight  int
	do      func(s *sim, n *node, channel int) error // captures nothing, so that a step allocates nothing
	node    *node
	channel int
}

// choices lists what may happen, in a fixed order.
func (s *sim) choices() (all []choice) {
	all = s.offered[:0]
	add := func(weight int, n *node, i int, do func(*sim, *node, int) error) {
		all = append(all, choice{weight, do, n, i})
	}
	for _, n := range s.nodes {
		for i := range n.in {
			if len(n.in[i]) > 0 {
				add(n.speed[i], n, i, func(_ *sim, n *node, i int) error {
					it := n.in[i][0]
					n.in[i] = n.in[i][1:]
					n.m.Receive(i, it)
					n.ready = true
					return nil
				})
			}
		}
		for i := range n.credit {
			if len(n.credit[i]) > 0 {
				add(4, n, i, func(_ *sim, n *node, i int) error {
					c := n.credit[i][0]
					n.credit[i] = n.credit[i][1:]
					n.m.Credit(i, c)
					n.ready = true
					return nil
				})
			}
		}
		if len(n.mail) > 0 {
			add(4, n, 0, func(s *sim, n *node, _ int) error {
				k := s.r.IntN(len(n.mail))
				f := n.mail[k]
				n.mail = slices.Delete(n.mail, k, k+1)
				f()
				n.ready = true
				return nil
			})
		}
		if n.ready || n.wakeAt > 0 && n.wakeAt <= s.now {
			add(6, n, 0, func(s *sim, n *node, _ int) error { return s.turn(n) })
		}
	}
	if !s.open && len(s.commits) < 3 && (s.naps > 0 || !s.dry()) {
		add(1, nil, 0, func(s *sim, _ *node, _ int) error { s.naps--; return s.openEpoch() })
	}
	if s.open && len(s.parts) == len(s.nodes) {
		add(4, nil, 0, func(s *sim, _ *node, _ int) error { return s.completeEpoch() })
	}
	if len(s.commits) > 0 {
		add(2, nil, 0, func(s *sim, _ *node, _ int) error { return s.commit() })
	}
	if s.faults {
		if s.open && s.r.IntN(s.patience) == 0 {
			add(1, nil, 0, func(s *sim, _ *node, _ int) error { s.abort(); return nil })
		}
		if s.r.IntN(20) == 0 || s.fresh && s.r.IntN(4) == 0 {
			s.fresh = false
			add(2, nil, 0, func(s *sim, _ *node, _ int) error { s.kills++; return s.deploy() })
		}
	}
	s.offered = all
	return all
}

func (s *sim) openEpoch() error {
	s.epoch++
	s.epochs++
	s.open, s.parts = true, map[dataflow.SubtaskID]dataflow.Part{}
	e := s.epoch
	// A lost trigger stands for one that comes after the abort.
	c := s.complete
	s.order(true, func(m *subtask.Machine) { m.Complete(c); m.Trigger(e) })
	return nil
}

func (s *sim) completeEpoch() error {
	s.open = false
	s.completed++
	s.complete, s.fresh = s.epoch, true
	s.manifest = nil
	var handles []dataflow.CommitHandle
	for _, n := range s.nodes {
		s.manifest = append(s.manifest, s.parts[n.id])
		handles = append(handles, s.parts[n.id].Commits...)
	}
	slices.SortStableFunc(handles, func(a, b dataflow.CommitHandle) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Subtask, b.Subtask), cmp.Compare(a.Seq, b.Seq))
	})
	s.commits = append(s.commits, commit{s.complete, handles})
	e := s.complete
	s.order(true, func(m *subtask.Machine) { m.Complete(e) })
	return nil
}

func (s *sim) commit() error {
	c := s.commits[0]
	s.commits = s.commits[1:]
	if err := s.table.Commit(c.epoch, c.handles); err != nil {
		return err
	}
	s.order(false, func(m *subtask.Machine) { m.Finished(c.epoch) })
	return nil
}

func (s *sim) turn(n *node) error {
	s.now += int64(s.r.IntN(3000))
	n.ready = false
	if n.wakeAt <= s.now {
		n.wakeAt = 0
	}
	left := 1 + s.r.IntN(6)
	st := n.m.Turn(s.now, func() bool { left--; return left > 0 })
	n.m.Measure(int64(s.r.IntN(4_000_000)))
	if op, err := n.m.Err(); errors.Is(err, errDisk) {
		s.kills++ // state that had to leave memory: the attempt fails
		return s.deploy()
	} else if err != nil {
		return fmt.Errorf("subtask %s: %s: %w", n.id, op, err)
	}
	if st == subtask.More {
		n.ready = true
	}
	return nil
}

// run lets the job run to its end.
func (s *sim) run() error {
	if err := s.deploy(); err != nil {
		return err
	}
	for s.steps = 0; len(s.done) < len(s.nodes); s.steps++ {
		s.faults = s.steps < 1500
		if s.steps > 200_000 {
			return fmt.Errorf("no end after %d steps: %s", s.steps, s.where())
		}
		if s.open && !s.faults && s.steps%4000 == 0 {
			s.abort() // the time-out of an epoch whose trigger was lost
		}
		all := s.choices()
		total := 0
		for _, c := range all {
			total += c.weight
		}
		if total == 0 {
			if s.sleep() {
				continue
			}
			if !s.dry() {
				return fmt.Errorf("nothing moves after %d steps: %s", s.steps, s.where())
			}
			if err := s.endLull(); err != nil {
				return err
			}
			continue
		}
		k := s.r.IntN(total)
		for _, c := range all {
			if k -= c.weight; k < 0 {
				if err := c.do(s, c.node, c.channel); err != nil {
					return err
				}
				break
			}
		}
	}
	return nil
}

// dry tells whether all sources gave what is there for now, and some have more to come.
func (s *sim) dry() bool {
	if s.lull <= 0 {
		return false
	}
	dry := false
	for n, st := range s.stamps {
		stats := n.m.Stats()
		if stats.Ended {
			continue
		}
		if !stats.IdleInput {
			return false
		}
		dry = dry || st != nil
	}
	return dry
}

// endLull lets more rows be there. Time must have gone on to the highest watermark of
// the sources that live, whichever way it had to go.
func (s *sim) endLull() error {
	for _, n := range s.nodes {
		if st := n.m.Stats(); !st.Ended && st.Epoch != s.epoch { // a barrier may block: another must come
			s.naps++
			return nil
		}
	}
	high := dataflow.MinTime
	for n, st := range s.stamps {
		if !n.m.Stats().Ended {
			high = max(high, st.High())
		}
	}
	for _, n := range s.nodes {
		for _, o := range n.m.Stats().Ops {
			if s.plan.Graph.Operator(o.Name).Keyed && o.Watermark < high {
				return fmt.Errorf("all is idle, and %s of %s stands at %d where a source has reached %d: %s", o.Name, n.id, o.Watermark, high, s.where())
			}
		}
	}
	s.lulls++
	s.naps = s.r.IntN(4)
	for _, g := range s.gens {
		g.Until += s.lull
	}
	for _, n := range s.nodes {
		n.mail = append(n.mail, n.m.Wake)
	}
	return nil
}

// sleep moves time to the next wish; false if there is none.
func (s *sim) sleep() bool {
	at := int64(0)
	for _, n := range s.nodes {
		if n.wakeAt > s.now && (at == 0 || n.wakeAt < at) {
			at = n.wakeAt
		}
	}
	if at == 0 {
		if s.open {
			s.abort()
			return true
		}
		return false
	}
	s.now = at
	return true
}

func (s *sim) where() string {
	out := fmt.Sprintf("epoch %d open %v parts %d commits %d;", s.epoch, s.open, len(s.parts), len(s.commits))
	for _, n := range s.nodes {
		out += fmt.Sprintf("\n  %s: %+v", n.id, n.m.Stats())
	}
	return out
}
