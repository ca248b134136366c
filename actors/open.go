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

// This file opens a subtask. It restores the subtask's share of a checkpoint, opens its state store, creates its
// operators and routers, and opens its connectors. The result is the subtask.Config from which the actor creates its
// state machine. All of this may block, so it runs in the background and not in the actor.
//
// A standby subtask, which runs ahead during a handover, is opened without its sinks and perhaps without its store.
// standby.go and move.go add those later.
//
// Invariants:
//   - Whatever was opened is recorded in the actor, also after an error or a panic, so that stopping the attempt closes
//     it.
//   - Only subtask 0 of a sink opens the sink's committer.
//   - A sink's writer takes no row after its attempt was stopped (see fencedWriter).

// An openMode says what is left out when a subtask is opened.
type openMode struct {
	standby bool             // the sinks are left out
	awaited *subtask.Awaited // unless this is nil, the store is left out
}

// open opens the subtask, and sends the result or the error to its actor. It runs in the background.
func (sub *subtaskActor) open(ctx context.Context, restored Restored, mode openMode) {
	o := opened{openMode: mode}
	var conns connectors
	err := guard(func() error { return sub.prepareConfig(ctx, restored, &o, &conns) })
	// Attempt.shutdown waits for this goroutine and then closes the connectors. The actor may never get the message.
	sub.mu.Lock()
	sub.connectors = conns
	sub.mu.Unlock()
	if err != nil {
		sub.a.send(sub, backgroundFailed{err: fmt.Errorf("open: %w", err)})
		return
	}
	sub.a.send(sub, o)
}

// prepareConfig fills o.cfg. It records the connectors in conns as it opens them, even if it fails later.
func (sub *subtaskActor) prepareConfig(ctx context.Context, restored Restored, o *opened, conns *connectors) error {
	a := sub.a
	cfg := &o.cfg
	var err error
	if *cfg, err = a.opts.Topology.Restore(sub.id, restored.Parts); err != nil {
		return err
	}
	cfg.Attempt, cfg.Effects, cfg.LastEpoch = a.opts.Attempt, effects{sub}, a.opts.LastEpoch
	// A standby attempt is created before the checkpoint that it restores is taken.
	if a.opts.Ahead {
		cfg.LastEpoch = max(cfg.LastEpoch, restored.Epoch)
	}
	if cfg.JobClock.Micros == 0 {
		cfg.JobClock.Micros = a.opts.StartClock
	}
	cfg.Monotonic = func() int64 { return int64(a.rt.clock.Monotonic()) }
	cfg.CPUContended = a.opts.CPUContended
	cfg.Probed = func(id control.ProbeID, changed bool) { a.opts.Events.Probed(sub.id, id, changed) }
	cfg.BatchRows, cfg.MemoryBudget, cfg.Trace = a.opts.BatchRows, a.opts.MemoryBudget(), a.opts.Trace
	if cfg.Drift, err = a.drift(); err != nil {
		return err
	}
	cfg.Awaited = o.awaited
	if sub.hasState() && o.awaited == nil {
		if cfg.Store, err = sub.openStore(ctx, restored); err != nil {
			return err
		}
	}
	sub.counters = make([]*opCounters, len(cfg.Ops))
	for i := range cfg.Ops {
		sub.counters[i] = &opCounters{outages: outageTracker{clock: a.rt.clock}, memory: sub.memory(cfg.Ops[i].Name)}
		n := cfg.Ops[i].Unmatched
		if n > 0 {
			sub.counters[i].add(spi.UnmatchedRetractions, n)
		}
		// Sinks are opened together, below.
		if sub.isSink(cfg.Ops[i].Name) {
			continue
		}
		if err := sub.openOp(ctx, cfg, i, restored.Epoch, conns); err != nil {
			return fmt.Errorf("operator %q: %w", cfg.Ops[i].Name, err)
		}
	}
	if !o.standby {
		if err := sub.openSinkOps(ctx, cfg, restored.Epoch, conns); err != nil {
			return err
		}
	}
	cfg.Replays = sub.deadLetterReplays(cfg.Ops)
	if err := sub.openKeyers(cfg.Ins); err != nil {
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
		// The graph lists an edge of stream.Partition as Rebalance, but its router chooses each row's receiver, as with
		// Hash.
		_, choosesReceivers := router.(interface{ ChoosesReceivers() })
		if choosesReceivers || out.Exchange == dataflow.Hash {
			out.Exchange, out.Router = dataflow.Hash, router
		}
	}
	return nil
}

// openStore opens the subtask's state store, and records it so that the attempt closes it.
func (sub *subtaskActor) openStore(ctx context.Context, restored Restored) (Store, error) {
	a := sub.a
	if a.opts.OpenStore == nil {
		return nil, fmt.Errorf("the chain %s has state, but Options.OpenStore is nil", sub.id.Chain)
	}
	s, err := a.opts.OpenStore(ctx, sub.id, restored.Parts)
	if err != nil {
		return nil, fmt.Errorf("state: %w", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	sub.shared = &sharedStore{Store: s}
	return s, nil
}

// store returns the subtask's state store, or nil if none is open.
func (sub *subtaskActor) store() *sharedStore {
	sub.a.mu.Lock()
	defer sub.a.mu.Unlock()
	return sub.shared
}

// openKeyers gives each hash-partitioned input a spi.Keyer, with which the subtask can name a row's key for people.
func (sub *subtaskActor) openKeyers(ins []subtask.In) error {
	plan, keyers := sub.a.opts.Plan, map[int]spi.Keyer{}
	for i := range ins {
		edge := plan.Edges[ins[i].Channel.Edge].Edge
		if plan.Graph.Edges[edge].Exchange != dataflow.Hash {
			continue
		}
		if keyers[edge] == nil {
			r, err := sub.a.opts.Job.NewRouter(edge)
			if err != nil {
				return err
			}
			keyers[edge], _ = r.(spi.Keyer)
		}
		ins[i].Keyer = keyers[edge]
	}
	return nil
}

// minDrift returns the tightest limit of watermark alignment: the least that any source of the job may be ahead of the
// slowest one. It is 0 if no source has a limit.
func (a *Attempt) minDrift() (least int64, err error) {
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

// hasState reports whether the subtask needs a state store.
func (sub *subtaskActor) hasState() bool {
	ops := sub.a.opts.Topology.Chain(sub.id.Chain).Operators
	// A chain without keys stores no rows. Its declared states only describe how other data is encoded.
	return sub.a.opts.Topology.Operator(ops[0]).Keyed &&
		slices.ContainsFunc(ops, func(op dataflow.OperatorID) bool { return len(sub.a.opts.Job.States(op)) > 0 })
}

// maxConcurrentSinks is how many sinks of a chain are opened or started concurrently. Each may take many round trips.
const maxConcurrentSinks = 32

// openSinkOps opens the sinks of the chain concurrently, in sequences. Sinks with the same path form one sequence,
// because the first of them creates the table. So do all connectors that the job itself defines, which need not be safe
// for concurrent use.
func (sub *subtaskActor) openSinkOps(
	ctx context.Context, cfg *subtask.Config, restored dataflow.Epoch, conns *connectors,
) error {
	var own map[string]spi.SinkDriver
	if job, ok := sub.a.opts.Job.(spi.OwnConnectors); ok {
		_, own = job.OwnConnectors()
	}
	sequences := map[string][]int{}
	for i := range cfg.Ops {
		op := sub.a.opts.Topology.Operator(cfg.Ops[i].Name)
		if op.Kind == dataflow.KindSink {
			key := cmp.Or(op.Connector.Options["path"], string(op.Name))
			if own[op.Connector.Kind] != nil {
				key = ""
			}
			sequences[key] = append(sequences[key], i)
		}
	}
	// Each sink has its own element, so the goroutines need no lock.
	opened, errs := make([]connectors, len(cfg.Ops)), make([]error, len(cfg.Ops))
	var g errgroup.Group
	g.SetLimit(maxConcurrentSinks)
	for _, sequence := range sequences {
		g.Go(func() error {
			for _, i := range sequence {
				if err := guard(func() error { return sub.openOp(ctx, cfg, i, restored, &opened[i]) }); err != nil {
					errs[i] = fmt.Errorf("operator %q: %w", cfg.Ops[i].Name, err)
					break
				}
			}
			return nil
		})
	}
	_ = g.Wait() // errs has the errors, and the first in the order of the chain is returned
	for _, o := range opened {
		conns.writers = append(conns.writers, o.writers...)
		conns.committers = append(conns.committers, o.committers...)
	}
	for _, sequence := range sequences {
		var writers []spi.Writer
		for _, i := range sequence {
			writers = append(writers, opened[i].writers...)
		}
		conns.sequences = append(conns.sequences, writers)
	}
	return cmp.Or(errs...)
}

// startSequences starts the writers, in the same sequences in which openSinkOps has opened them.
func startSequences(ctx context.Context, sequences [][]spi.Writer) error {
	var g errgroup.Group
	g.SetLimit(maxConcurrentSinks)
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

// openOp opens operator i of the chain, which is a source, a sink or a runner of the job's code.
func (sub *subtaskActor) openOp(
	ctx context.Context, cfg *subtask.Config, i int, restored dataflow.Epoch, conns *connectors,
) (err error) {
	a, c := sub.a, &cfg.Ops[i]
	if a.opts.State != nil {
		c.State = func(state string) (dataflow.StateID, spi.Codec, spi.Codec, error) { return a.opts.State(c.Name, state) }
	}
	switch op := a.opts.Topology.Operator(c.Name); op.Kind {
	case dataflow.KindSource:
		return sub.openSource(ctx, op, c, cfg.Finished, conns)
	case dataflow.KindSink:
		return sub.openSink(ctx, op, i, c, restored, conns)
	default:
		c.Memory = sub.memory(c.Name)
		c.Runner, err = a.opts.Job.NewRunner(c.Name)
		return err
	}
}

// memory returns the account for an operator's memory in this subtask.
func (sub *subtaskActor) memory(op dataflow.OperatorID) *jobmem.Operator {
	return sub.a.opts.Memory.Operator(string(op), sub.id.Index)
}

// connectorEnv returns what the connector of op, which is operator i of the chain, gets from the engine.
func (sub *subtaskActor) connectorEnv(op *dataflow.Operator, i int) (spi.Env, error) {
	a := sub.a
	env := spi.Env{
		Pipeline: a.opts.Pipeline, Operator: op.Name, Attempt: a.opts.Attempt,
		Index: sub.id.Index, Parallelism: a.opts.Topology.Chain(sub.id.Chain).Parallelism,
		Connector: *op.Connector, Settings: a.opts.Settings, Abandoned: a.opts.Abandoned,
		PeriodicCheckpoints: a.opts.Periodic,
		Elem:                a.opts.Job.Elem(op.Name, 0), Schema: op.Schema, Hooks: a.opts.Job.Hooks(op.Name),
		Log:   sub.log.With("operator", string(op.Name)),
		Now:   func() int64 { return a.rt.clock.Now().UnixMicro() },
		Wake:  sub.wakeFromConnector,
		Count: sub.counters[i].add, Requests: sub.counters[i].outages.report,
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

func (sub *subtaskActor) openSource(
	ctx context.Context, op *dataflow.Operator, c *subtask.Op, finished bool, conns *connectors,
) error {
	a := sub.a
	runner, err := a.opts.Job.NewSource(op.Name)
	if err != nil {
		return err
	}
	c.Source = runner
	if err := sub.openDeadLetters(op, c); err != nil {
		return err
	}
	// The source had reached its end in the restored checkpoint, so it needs no reader.
	if finished {
		return nil
	}
	env, err := sub.connectorEnv(op, 0)
	if err != nil {
		return err
	}
	env.Skips, env.Watched = a.opts.skips(&env, c.Splits), c.Watchers != nil
	env.Until = c.Until
	c.CatchUp = env.Watched && slices.ContainsFunc(env.Hooks, func(h spi.Hook) bool { return h.Name == spi.CatchUpHook })
	if slices.ContainsFunc(env.Hooks, func(h spi.Hook) bool { return h.Name == spi.MicroBatchHook }) {
		env.Watched = true
	}
	ctx = jobmem.NewContext(ctx, sub.memory(op.Name))
	if a.opts.SourceContext != nil {
		ctx = a.opts.SourceContext(ctx)
	}
	c.Reader, err = a.opts.Sources[op.Connector.Kind].Open(ctx, env, c.Splits, runner)
	conns.reader = c.Reader
	return err
}

// openDeadLetters sets c.Bad if an operator reads the dead letters of a source or sink, which leave on its port 1.
func (sub *subtaskActor) openDeadLetters(op *dataflow.Operator, c *subtask.Op) error {
	a := sub.a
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

func (sub *subtaskActor) openSink(
	ctx context.Context, op *dataflow.Operator, i int, c *subtask.Op, restored dataflow.Epoch, conns *connectors,
) error {
	a := sub.a
	env, err := sub.connectorEnv(op, i)
	if err == nil {
		err = sub.openDeadLetters(op, c)
	}
	if err != nil {
		return err
	}
	if c.Bad != nil {
		c.Letters = new(subtask.Letters)
		env.DeadLetter = c.Letters.Add
	}
	driver := a.opts.Sinks[op.Connector.Kind]
	ctx = jobmem.NewContext(ctx, sub.memory(op.Name))
	w, err := driver.OpenWriter(ctx, env, c.Writers)
	if err != nil {
		return err
	}
	// The writer's optional interfaces are looked up before wrappers hide them.
	c.Flusher, _ = w.(spi.Flusher)
	c.Sink = subtask.TraitsOf(w)
	for _, h := range env.Hooks {
		if h.Wrap != nil {
			w = h.Wrap(w)
			c.Sink.Add(w)
		}
	}
	c.Writer = fencedWriter{w, a.ctx}
	conns.writers = append(conns.writers, w)
	if sub.id.Index != 0 {
		return nil
	}
	connector, err := driver.OpenCommitter(ctx, env)
	if err != nil {
		return err
	}
	if idler, ok := connector.(spi.Idler); ok {
		c.Sink.Idlers = append(c.Sink.Idlers, idler)
	}
	conns.committers = append(conns.committers, connector)
	// The committer may refuse to continue from the restored epoch. Its actor gets it only if it does not.
	if err := connector.Check(ctx, restored); err != nil {
		return err
	}
	a.committers[op.Name].send(committerOpened{connector, restored})
	return nil
}

// A fencedWriter takes no rows once its attempt is stopped. User code that was stuck at that time may return later and
// emit rows, while a new attempt is already processing the same input.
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
