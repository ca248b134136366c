package actors

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// An opening says what a subtask is opened without.
type opening struct {
	ahead   bool             // sinks
	awaited *subtask.Awaited // its store, unless this is nil
}

// open makes everything a machine needs, off the turn, and sends it to the actor.
func (d *driver) open(ctx context.Context, was Restored, how opening) {
	o := opened{opening: how}
	var with resources
	err := guard(func() error { return d.prepareConfig(ctx, was, &o, &with) })
	d.mu.Lock() // the attempt closes it, also if it was stopped meanwhile
	d.with = with
	d.mu.Unlock()
	if err != nil {
		d.a.send(d, died{err: fmt.Errorf("open: %w", err)})
		return
	}
	d.a.send(d, o)
}

// prepareConfig fills o; what it opened, also before an error, is in with.
func (d *driver) prepareConfig(ctx context.Context, was Restored, o *opened, with *resources) error {
	a := d.a
	cfg := &o.cfg
	var err error
	if *cfg, err = a.opts.Topology.Restore(d.id, was.Parts); err != nil {
		return err
	}
	cfg.Attempt, cfg.Effects, cfg.LastEpoch = a.opts.Attempt, effects{d}, a.opts.LastEpoch
	if a.opts.Ahead {
		cfg.LastEpoch = max(cfg.LastEpoch, was.Epoch)
	}
	if cfg.JobClock.Micros == 0 {
		cfg.JobClock.Micros = a.opts.StartClock
	}
	cfg.Monotonic = func() int64 { return int64(a.rt.clock.Monotonic()) }
	cfg.Crowded = a.opts.Crowded
	cfg.Probed = func(id control.ProbeID, changed bool) { a.opts.Events.Probed(d.id, id, changed) }
	cfg.BatchRows, cfg.MemoryBudget, cfg.Trace = a.opts.BatchRows, a.opts.MemoryBudget(), a.opts.Trace
	if cfg.Drift, err = a.drift(); err != nil {
		return err
	}
	cfg.Awaited = o.awaited
	if d.hasState() && o.awaited == nil {
		if cfg.Store, err = d.openStore(ctx, was); err != nil {
			return err
		}
	}
	d.counts = make([]*counts, len(cfg.Ops))
	for i := range cfg.Ops {
		d.counts[i] = &counts{requests: requests{clock: a.rt.clock}, memory: d.memory(cfg.Ops[i].Name)}
		n := cfg.Ops[i].Unmatched
		if n > 0 {
			d.counts[i].add(spi.UnmatchedRetractions, n)
		}
		if d.isSink(cfg.Ops[i].Name) {
			continue
		}
		if err := d.openOp(ctx, cfg, i, was.Epoch, with); err != nil {
			return fmt.Errorf("operator %q: %w", cfg.Ops[i].Name, err)
		}
	}
	if !o.ahead {
		if err := d.openSinkOps(ctx, cfg, was.Epoch, with); err != nil {
			return err
		}
	}
	cfg.Replays = d.replays(cfg.Ops)
	if err := d.openKeyers(cfg.Ins); err != nil {
		return err
	}
	for i := range cfg.Outs {
		out := &cfg.Outs[i]
		if out.Exchange != dataflow.Hash && out.Exchange != dataflow.Rebalance {
			continue
		}
		router, err := a.opts.Job.NewRouter(a.opts.Plan.Edges[out.Edge].Edge)
		if err != nil {
			return err
		}
		// The graph has an edge of stream.Partition as Rebalance, but each of its rows has one receiver, as with Hash.
		_, chooses := router.(interface{ ChoosesReceivers() })
		if chooses || out.Exchange == dataflow.Hash {
			out.Exchange, out.Router = dataflow.Hash, router
		}
	}
	return nil
}

// openStore opens the store, which the attempt closes.
func (d *driver) openStore(ctx context.Context, was Restored) (Store, error) {
	a := d.a
	if a.opts.OpenStore == nil {
		return nil, fmt.Errorf("the chain %s has state, but Options.OpenStore is nil", d.id.Chain)
	}
	s, err := a.opts.OpenStore(ctx, d.id, was.Parts)
	if err != nil {
		return nil, fmt.Errorf("state: %w", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	d.shared = &sharedStore{Store: s}
	return s, nil
}

// store returns what openStore has; nil before.
func (d *driver) store() *sharedStore {
	d.a.mu.Lock()
	defer d.a.mu.Unlock()
	return d.shared
}

// openKeyers lets inputs of rows with keys tell these.
func (d *driver) openKeyers(ins []subtask.In) error {
	plan, of := d.a.opts.Plan, map[int]spi.Keyer{}
	for i := range ins {
		edge := plan.Edges[ins[i].Channel.Edge].Edge
		if plan.Graph.Edges[edge].Exchange != dataflow.Hash {
			continue
		}
		if of[edge] == nil {
			r, err := d.a.opts.Job.NewRouter(edge)
			if err != nil {
				return err
			}
			of[edge], _ = r.(spi.Keyer)
		}
		ins[i].Keyer = of[edge]
	}
	return nil
}

// leastDrift returns the least that a source of the job may be ahead of the slowest; 0: none
// waits for others.
func (a *Attempt) leastDrift() (least int64, err error) {
	for _, op := range a.opts.Plan.Graph.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		s, err := a.opts.Job.NewSource(op.Name)
		if err != nil {
			return 0, err
		}
		if l, ok := s.(spi.Limited); ok && l.Drift() > 0 && (least == 0 || l.Drift() < least) {
			least = l.Drift()
		}
	}
	return least, nil
}

func (d *driver) hasState() bool {
	ops := d.a.opts.Topology.Chain(d.id.Chain).Operators
	// Without keys there are no rows in a store: the state says how others are encoded.
	return d.a.opts.Topology.Operator(ops[0]).Keyed && slices.ContainsFunc(ops, func(op dataflow.OperatorID) bool { return len(d.a.opts.Job.States(op)) > 0 })
}

// sinksAtOnce is how many sinks of a chain are opened concurrently. Each may take many round trips.
const sinksAtOnce = 32

// openSinkOps opens the sinks of the chain. Those of one path are opened in order, because the first creates the table.
// So are a job's own connectors, which need not expect anything else.
func (d *driver) openSinkOps(ctx context.Context, cfg *subtask.Config, restored dataflow.Epoch, with *resources) error {
	var own map[string]spi.SinkDriver
	if job, ok := d.a.opts.Job.(spi.OwnConnectors); ok {
		_, own = job.OwnConnectors()
	}
	sequences := map[string][]int{}
	for i := range cfg.Ops {
		op := d.a.opts.Topology.Operator(cfg.Ops[i].Name)
		if op.Kind == dataflow.KindSink {
			key := cmp.Or(op.Connector.Options["path"], string(op.Name))
			if own[op.Connector.Kind] != nil {
				key = ""
			}
			sequences[key] = append(sequences[key], i)
		}
	}
	opened, errs := make([]resources, len(cfg.Ops)), make([]error, len(cfg.Ops))
	var g errgroup.Group
	g.SetLimit(sinksAtOnce)
	for _, sequence := range sequences {
		g.Go(func() error {
			for _, i := range sequence {
				if err := guard(func() error { return d.openOp(ctx, cfg, i, restored, &opened[i]) }); err != nil {
					errs[i] = fmt.Errorf("operator %q: %w", cfg.Ops[i].Name, err)
					break
				}
			}
			return nil
		})
	}
	_ = g.Wait() // the first error in the order of the chain counts
	for _, o := range opened {
		with.writers = append(with.writers, o.writers...)
	}
	for _, sequence := range sequences {
		var writers []spi.Writer
		for _, i := range sequence {
			writers = append(writers, opened[i].writers...)
		}
		with.sequences = append(with.sequences, writers)
	}
	return cmp.Or(errs...)
}

// startSequences starts writers as concurrently as openSinkOps has opened them.
func startSequences(ctx context.Context, sequences [][]spi.Writer) error {
	var g errgroup.Group
	g.SetLimit(sinksAtOnce)
	for _, writers := range sequences {
		g.Go(func() (err error) {
			for i := 0; err == nil && i < len(writers); i++ {
				err = guard(func() error { return writers[i].Start(ctx) })
			}
			return err
		})
	}
	return g.Wait()
}

// openOp opens what operator i of the chain runs.
func (d *driver) openOp(ctx context.Context, cfg *subtask.Config, i int, restored dataflow.Epoch, with *resources) (err error) {
	a, c := d.a, &cfg.Ops[i]
	if a.opts.State != nil {
		c.State = func(state string) (dataflow.StateID, spi.Codec, spi.Codec, error) { return a.opts.State(c.Name, state) }
	}
	switch op := a.opts.Topology.Operator(c.Name); op.Kind {
	case dataflow.KindSource:
		return d.openSource(ctx, op, c, cfg.Finished, with)
	case dataflow.KindSink:
		return d.openSink(ctx, op, i, c, restored, with)
	default:
		c.Memory = d.memory(c.Name)
		c.Runner, err = a.opts.Job.NewRunner(c.Name)
		return err
	}
}

func (d *driver) memory(op dataflow.OperatorID) *jobmem.Operator {
	return d.a.opts.Memory.Operator(string(op), d.id.Index)
}

func (d *driver) env(op *dataflow.Operator, i int) (spi.Env, error) {
	a := d.a
	env := spi.Env{
		Pipeline: a.opts.Pipeline, Operator: op.Name, Attempt: a.opts.Attempt,
		Index: d.id.Index, Parallelism: a.opts.Topology.Chain(d.id.Chain).Parallelism,
		Connector: *op.Connector, Settings: a.opts.Settings, Abandoned: a.opts.Abandoned,
		PeriodicCheckpoints: a.opts.Periodic,
		Elem:                a.opts.Job.Elem(op.Name, 0), Schema: op.Schema, Hooks: a.opts.Job.Hooks(op.Name),
		Log:   d.log.With("operator", string(op.Name)),
		Now:   func() int64 { return a.rt.clock.Now().UnixMicro() },
		Wake:  d.wakeSoon,
		Count: d.counts[i].add, Requests: d.counts[i].requests.report,
	}
	env.Overrides = a.opts.overrides(op)
	if a.opts.Note != nil {
		env.Note = func(text string) { a.opts.Note(op.Name, text) }
	}
	if op.Connector.Format != "" && a.opts.Value != nil {
		v, err := a.opts.Value(*op, env.Elem)
		if err != nil {
			return env, fmt.Errorf("format %q: %w", op.Connector.Format, err)
		}
		env.Value = v
	}
	return env, nil
}

func (d *driver) openSource(ctx context.Context, op *dataflow.Operator, c *subtask.Op, finished bool, with *resources) error {
	a := d.a
	gen, err := a.opts.Job.NewSource(op.Name)
	if err != nil {
		return err
	}
	c.Source = gen
	if err := d.openRejects(op, c); err != nil {
		return err
	}
	if finished {
		return nil
	}
	env, err := d.env(op, 0)
	if err != nil {
		return err
	}
	env.Skips, env.Watched = a.opts.skips(&env, c.Splits), c.Watchers != nil
	env.Until = c.Until
	c.CatchUp = env.Watched && slices.ContainsFunc(env.Hooks, func(h spi.Hook) bool { return h.Name == spi.CatchUpHook })
	if slices.ContainsFunc(env.Hooks, func(h spi.Hook) bool { return h.Name == spi.MicroBatchHook }) {
		env.Watched = true
	}
	ctx = jobmem.NewContext(ctx, d.memory(op.Name))
	if a.opts.SourceContext != nil {
		ctx = a.opts.SourceContext(ctx)
	}
	c.Reader, err = a.opts.Sources[op.Connector.Kind].Open(ctx, env, c.Splits, gen)
	with.reader = c.Reader
	return err
}

// openRejects finds out what takes the dead letters of a source or sink.
func (d *driver) openRejects(op *dataflow.Operator, c *subtask.Op) error {
	a := d.a
	for _, k := range a.opts.Topology.Out(op.Name) {
		if a.opts.Plan.Graph.Edges[k].Port == 1 {
			r, err := a.opts.Job.NewRouter(k)
			if err != nil {
				return err
			}
			c.Bad = r.NewBatch
		}
	}
	return nil
}

func (d *driver) openSink(ctx context.Context, op *dataflow.Operator, i int, c *subtask.Op, restored dataflow.Epoch, with *resources) error {
	a := d.a
	env, err := d.env(op, i)
	if err == nil {
		err = d.openRejects(op, c)
	}
	if err != nil {
		return err
	}
	if c.Bad != nil {
		c.Letters = new(subtask.Letters)
		env.DeadLetter = c.Letters.Add
	}
	driver := a.opts.Sinks[op.Connector.Kind]
	ctx = jobmem.NewContext(ctx, d.memory(op.Name))
	w, err := driver.OpenWriter(ctx, env, c.Writers)
	if err != nil {
		return err
	}
	c.Flusher, _ = w.(spi.Flusher)
	c.Sink = subtask.TraitsOf(w)
	for _, h := range env.Hooks {
		if h.Wrap != nil {
			w = h.Wrap(w)
			c.Sink.Add(w)
		}
	}
	c.Writer = fencedWriter{w, a.ctx}
	with.writers = append(with.writers, w)
	if d.id.Index != 0 {
		return nil
	}
	com, err := driver.OpenCommitter(ctx, env)
	if err != nil {
		return err
	}
	if idler, ok := com.(spi.Idler); ok {
		c.Sink.Idlers = append(c.Sink.Idlers, idler)
	}
	with.committers = append(with.committers, com)
	a.committers[op.Name].send(committerOpened{com, restored})
	return com.Check(ctx, restored)
}

// A fencedWriter takes no row once its attempt is stopped. User code that did not let
// go of its turn then may still return, beside an attempt that reads the same rows.
type fencedWriter struct {
	spi.Writer
	attempt context.Context
}

// Write implements spi.Writer.
func (w fencedWriter) Write(b spi.Batch, from int) (consumed int, err error) {
	if w.attempt.Err() != nil {
		return 0, nil
	}
	return w.Writer.Write(b, from)
}

// Completed implements spi.Bounded.
func (w fencedWriter) Completed(epoch dataflow.Epoch) {
	if bounded, ok := w.Writer.(spi.Bounded); ok {
		bounded.Completed(epoch)
	}
}
