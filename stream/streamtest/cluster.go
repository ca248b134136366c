package streamtest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A cluster is the engine's own subtasks, channels and barriers on one goroutine. A seed decides
// whose turn is next, how long items, credit, files and calls are under way, when a checkpoint
// begins, when the job is rescaled and when everything is killed. Sinks commit when a checkpoint is complete.
//
// A checkpoint begins and ends within one beat of the tape, anywhere in it.
type cluster struct {
	h    *Harness
	tape *tape
	rng  *rand.Rand
	at   place

	attempt dataflow.Attempt
	workers []*worker
	pipes   []*pipe
	chores  []func() // what is under way in the background, done in any order

	epoch    dataflow.Epoch
	open     *checkpoint // nil: none is being made
	complete *checkpoint
	moving   *rescale                            // nil: none is under way
	prepared []spi.Batch                         // what commit handles stand for
	sunk     map[dataflow.OperatorID][]spi.Batch // committed
}

// A place is a beat, and how many of its rows were read.
type place struct{ beat, row int }

// A checkpoint is the parts of an epoch with the state that they stand for.
type checkpoint struct {
	epoch dataflow.Epoch
	at    place
	parts []dataflow.Part
	of    int // subtasks
	rows  map[string][]byte
}

// A pipe is a channel between two subtasks.
type pipe struct {
	from, to *worker
	out, in  int // its numbers there
	slow     int // it moves at one of so many chances
	items    []channel.Item
	credit   []channel.Credit
}

// mostMoves is how much may happen within a beat, for each row of the tape and at least, before the
// job is taken to be in a loop.
const mostMoves = 10_000_000

// simulate plays a tape with so many kills and as many rescales, and returns what the sinks have committed in the end.
func (h *Harness) simulate(tp *tape, seed uint64, kills int) map[dataflow.OperatorID][]spi.Batch {
	h.t.Helper()
	c := &cluster{h: h, tape: tp, rng: rand.New(rand.NewPCG(seed, 3)), complete: &checkpoint{}, sunk: map[dataflow.OperatorID][]spi.Batch{}}
	var deaths []int // beats
	rescales := map[int]bool{}
	for range kills {
		deaths = append(deaths, c.rng.IntN(len(tp.beats)))
		rescales[c.rng.IntN(len(tp.beats))] = true
	}
	slices.Sort(deaths)
	c.deploy()
	for {
		dies := len(deaths) > 0 && deaths[0] == c.at.beat
		if rescales[c.at.beat] {
			delete(rescales, c.at.beat)
			c.run(c.while())
			c.rescale()
		}
		if dies && c.rng.IntN(3) > 0 || c.rng.IntN(4) == 0 {
			c.run(c.while())
			c.trigger()
		}
		if dies {
			if c.open != nil && c.rng.IntN(3) > 0 {
				c.until(func() bool { return c.open == nil })
			}
			c.run(c.while())
			deaths = deaths[1:]
			c.deploy()
			continue
		}
		c.settle()
		if c.at.beat == len(tp.beats)-1 {
			break
		}
		c.at = place{beat: c.at.beat + 1}
		for _, w := range c.workers {
			w.m.Wake()
			w.ready = true
		}
	}
	c.trigger()
	c.settle()
	return c.sunk
}

func (c *cluster) beat() *beat { return &c.tape.beats[c.at.beat] }

// while draws a number of moves: as often few as many.
func (c *cluster) while() int { return c.rng.IntN(2 << c.rng.IntN(8)) }

// deploy throws all subtasks away, and starts others from the last complete checkpoint.
func (c *cluster) deploy() {
	c.h.t.Helper()
	for _, w := range c.workers {
		w.m.GiveUp()
	}
	c.at, c.open, c.chores = c.complete.at, nil, nil
	c.begin(c.complete.parts)
}

// begin replaces the subtasks by those of another attempt, which go on from parts.
func (c *cluster) begin(parts []dataflow.Part) {
	c.h.t.Helper()
	plan, err := dataflow.MakePlan(c.h.job.Graph(), 1+c.rng.IntN(4), c.h.o.keyGroups)
	if err != nil {
		c.h.t.Fatalf("streamtest: %v", err)
	}
	c.attempt++
	c.workers, c.pipes = nil, nil
	least := 1 + c.tape.rows/500 // so that a long tape does not take long
	how := limits{
		batch:  []int{least, 3 * least, 1024}[c.rng.IntN(3)],
		window: channel.Window{Rows: int64([]int{least, 5 * least, 4096}[c.rng.IntN(3)]), Bytes: 1 << 20},
		memory: []int64{1, 64 << 20}[c.rng.IntN(2)],
	}
	pipes := map[dataflow.ChannelID]*pipe{}
	end := func(id dataflow.ChannelID) *pipe {
		if pipes[id] == nil {
			pipes[id] = &pipe{slow: []int{1, 1, 4, 16}[c.rng.IntN(4)]}
			c.pipes = append(c.pipes, pipes[id])
		}
		return pipes[id]
	}
	for _, chain := range plan.Chains {
		for i := range chain.Parallelism {
			w := &worker{c: c, id: dataflow.SubtaskID{Chain: chain.ID, Index: i}, table: newTable(), ready: true}
			for k, id := range plan.Inputs(w.id) {
				w.in = append(w.in, end(id))
				end(id).to, end(id).in = w, k
			}
			for k, id := range plan.Outputs(w.id) {
				w.out = append(w.out, end(id))
				end(id).from, end(id).out = w, k
			}
			if err := w.open(&plan, parts, how); err != nil {
				c.h.t.Fatalf("streamtest: subtask %s cannot be opened: %v", w.id, err)
			}
			c.workers = append(c.workers, w)
		}
	}
}

// trigger begins a checkpoint. The word comes to each subtask when it comes.
func (c *cluster) trigger() {
	c.epoch++
	c.open = &checkpoint{epoch: c.epoch, at: place{beat: c.at.beat}, rows: map[string][]byte{}, of: len(c.workers)}
	e, moves := c.epoch, c.moving != nil
	for _, w := range c.workers {
		w.later(func() {
			if moves {
				w.m.Move(e)
			}
			w.m.Trigger(e)
		})
	}
}

// acked takes the part of a subtask. With the last one the checkpoint is complete, and sinks commit.
func (c *cluster) acked(w *worker, part dataflow.Part) {
	cp := c.open
	cp.parts = append(cp.parts, part)
	if maps.Copy(cp.rows, w.table.rows); len(cp.parts) < cp.of {
		return
	}
	if c.open, c.complete = nil, cp; c.moving != nil {
		c.moving.arrive(cp)
	}
	for _, p := range cp.parts {
		for _, handle := range p.Commits {
			c.sunk[handle.Sink] = append(c.sunk[handle.Sink], c.prepared[handleNumber(handle.Data)])
		}
	}
	for _, w := range c.workers {
		w.later(func() {
			w.m.Complete(cp.epoch)
			w.m.Finished(cp.epoch)
		})
	}
}

// run makes up to n moves.
func (c *cluster) run(n int) { c.until(func() bool { n--; return n < 0 }) }

// settle moves until nothing is under way.
func (c *cluster) settle() {
	c.h.t.Helper()
	if c.until(func() bool { return false }); c.open != nil {
		c.h.t.Fatalf("streamtest: checkpoint %d does not end: %d of %d subtasks have answered", c.epoch, len(c.open.parts), c.open.of)
	}
}

// until moves until done says so, or nothing is under way.
func (c *cluster) until(done func() bool) {
	c.h.t.Helper()
	for n := 0; !done() && (c.move() || c.wake()); n++ {
		if n > mostMoves*(1+c.tape.rows/1000) {
			c.h.t.Fatalf("streamtest: the job is still at work after %d turns without new input: look for a timer that sets itself again", n)
		}
	}
}

// move lets one thing happen, and reports whether there was any.
func (c *cluster) move() bool {
	var next func()
	odds := 0
	offer := func(slow int, f func()) {
		if odds += 16 / slow; c.rng.IntN(odds) < 16/slow {
			next = f
		}
	}
	for _, w := range c.workers {
		if w.ready {
			offer(1, func() { w.turn(c.beat().now) })
		}
	}
	for _, p := range c.pipes {
		if len(p.items) > 0 {
			offer(p.slow, p.deliver)
		}
		if len(p.credit) > 0 {
			offer(p.slow, p.grant)
		}
	}
	if len(c.chores) > 0 {
		offer(2, c.chore)
	}
	if next != nil {
		next()
	}
	return next != nil
}

func (c *cluster) chore() {
	i := c.rng.IntN(len(c.chores))
	f := c.chores[i]
	c.chores = slices.Delete(c.chores, i, i+1)
	f()
}

// wake gives subtasks the turns that they have asked for, in which they send the watermarks that they
// held back, and reports whether something came of that. The clock is that of the beat again afterwards.
func (c *cluster) wake() bool {
	for _, w := range c.workers {
		if w.wakeAt != 0 {
			w.turn(w.wakeAt)
		}
	}
	return c.move()
}

func (p *pipe) deliver() {
	p.to.m.Receive(p.in, p.items[0])
	p.items, p.to.ready = p.items[1:], true
}

func (p *pipe) grant() {
	p.from.m.Credit(p.out, p.credit[0])
	p.credit, p.from.ready = p.credit[1:], true
}

// Stress runs all that the test has done so far again in a simulated cluster, and fails the test when a
// sink commits other rows there than it gets without faults. What counts is as for the function Stress.
//
// The cluster is the engine's own subtasks, with channels that delay, checkpoints between any two rows or
// timers, and state that has to leave memory. It is killed faults times, and restored at a parallelism from
// 1 to 4; about as often it gets another while it runs. The seed decides all of that: a run that fails does so again.
func (h *Harness) Stress(seed uint64, faults int) {
	h.t.Helper()
	tp := h.record()
	needSink(h.t, tp.want)
	compare(h.t, fmt.Sprintf("h.Stress(%d, %d)", seed, faults), tp.want, func() map[string]*tally {
		sunk := h.simulate(tp, seed, faults)
		return h.written(func(op dataflow.OperatorID) []spi.Batch { return sunk[op] })
	})
}
