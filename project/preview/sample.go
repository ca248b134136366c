package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/replay"
	"github.com/weirstream/weir/stream/spi"
)

const pollEvery = 10 * time.Millisecond // a reader does not wake its caller when it finds nothing

const defaultReadTimeout = 4 * time.Second

func (o *Options) readTimeout() time.Duration { return cmp.Or(o.ReadTimeout, defaultReadTimeout) }

// A sample is the input of one source.
type sample struct {
	records  spi.Batch            // of its driver; nil if given takes their place
	rejected []api.RejectedRecord // by its driver
	given    [][]byte

	note   string
	fields []api.Column
}

// sampleAll returns a sample for each source. These are the first stages.
func (r *run) sampleAll(ctx context.Context, job spi.Job) []sample {
	ctx, cancel := context.WithTimeout(ctx, r.readTimeout())
	defer cancel()
	sources := slices.DeleteFunc(slices.Clone(r.draft.Stages), func(s flowjob.Stage) bool { return s.Role != flowjob.SourceRole })
	samples := make([]sample, len(sources))
	var wg sync.WaitGroup
	for i, s := range sources {
		wg.Go(func() { samples[i] = r.sample(ctx, job, s) })
	}
	wg.Wait()
	return samples
}

// sample reads a source. If that gives nothing, it takes the records of the flow's tests.
func (r *run) sample(ctx context.Context, job spi.Job, stage flowjob.Stage) sample {
	s, err := r.read(ctx, job, stage)
	if s.records != nil && s.records.Len()+len(s.rejected) > 0 {
		s.note, s.fields = "These are "+stage.Input.Source.Preview.Doc+".", fieldsOfBatch(stage.Input, s.records)
		if err != nil {
			s.note += fmt.Sprintf(" Reading ended early: %v.", err)
		}
		return s
	}
	s = sample{given: stage.Given[:min(len(stage.Given), r.limit)], note: "The source has no records now."}
	if err != nil {
		s.note = fmt.Sprintf("The source is not read: %v.", err)
	}
	if len(s.given) == 0 {
		s.note += " Records that the flow's tests give it would be shown instead."
		return s
	}
	s.note, s.fields = s.note+" These are the records that the flow's tests give it.", fieldsOfRecords(stage.Input, s.given)
	return s
}

// read returns some records of a source. With an error, it may return those before it.
func (r *run) read(ctx context.Context, job spi.Job, stage flowjob.Stage) (sample, error) {
	graph, source := job.Graph(), stage.Input.Source
	op := *graph.Operator(dataflow.OperatorID(stage.Name))
	connector, err := r.connectorOf(ctx, stage.Input, *op.Connector)
	if err != nil {
		return sample{}, err
	}
	op.Connector = &connector
	env, err := replay.Env(job, op, r.Connectors)
	if err != nil {
		return sample{}, err
	}
	runner, err := job.NewSource(op.Name)
	if err != nil {
		return sample{}, err
	}
	env.Pipeline, env.Settings, env.Wake = "weir-preview", r.Settings, func() {}
	reader, err := source.Driver.Open(erasure.NewContext(ctx, erasure.Reading{Load: r.loadErasures}), env, nil, runner)
	if err != nil {
		return sample{}, err
	}
	defer reader.Close()
	s := sample{records: runner.NewBatch(r.limit)}
	err = s.poll(ctx, reader, source.Preview, r.limit, r.readTimeout())
	s.records, s.rejected = newest(s.records, r.limit), s.rejected[max(0, len(s.rejected)-r.limit):]
	return s, err
}

func (r *run) loadErasures(ctx context.Context) (*erasure.Ledger, error) {
	root := r.Settings["lake.root"]
	if root == "" {
		return new(erasure.Ledger), nil
	}
	lake, err := urlstore.Open(ctx, root)
	if err != nil {
		return nil, err
	}
	return erasure.Load(ctx, lake)
}

// connectorOf returns the declaration by which a preview reads a source, or why it must not.
func (r *run) connectorOf(ctx context.Context, in *spec.Input, c dataflow.Connector) (dataflow.Connector, error) {
	switch {
	case r.Sealed:
		return c, errSealed
	case in.Source.Preview == nil:
		return c, fmt.Errorf("%s cannot be read without taking its records, opening a port or running a program", in.Source.Name)
	}
	if err := r.MayReveal(c.Kind, c.Options); err != nil {
		return c, err
	}
	options, err := r.Secrets.RevealAll(c.Options)
	if err != nil {
		return c, err
	}
	for _, d := range in.Source.Datasets(options) {
		ctx := ctx
		if !slices.Contains(in.Source.Datasets(c.Options), d) { // an event would have the value of a secret
			ctx = catalog.Unobserved(ctx)
		}
		if err := r.MayRead(ctx, d); err != nil {
			return c, err
		}
	}
	c.Options = map[string]string{}
	maps.Copy(c.Options, options)
	return c, in.Source.Preview.Adapt(c.Options, r.limit)
}

// poll reads until there are enough records, or no more.
func (s *sample) poll(
	ctx context.Context, reader spi.Reader, how *spec.Preview, limit int, timeout time.Duration,
) error {
	for ctx.Err() == nil {
		room := limit - s.records.Len() - len(s.rejected)
		if how.Newest {
			s.records, room = newest(s.records, limit), max(limit, 256)
		}
		if room <= 0 {
			return nil
		}
		var bad []spi.Rejected
		_, n, err := reader.Poll(s.records, room, &bad)
		for _, b := range bad {
			s.rejected = append(s.rejected, api.RejectedRecord{Record: string(b.Value), Reason: b.Error})
		}
		if err != nil {
			return err
		}
		if n+len(bad) > 0 {
			continue
		}
		if reader.Ended() || how.Endless && isDry(reader) {
			return nil
		}
		if a, ok := reader.(spi.Awaiting); ok && a.Awaits() != "" {
			return errors.New(a.Awaits())
		}
		_ = clock.Sleep(ctx, clock.Wall(), pollEvery) // the loop notices the end of ctx
	}
	return fmt.Errorf("it took longer than %v", timeout)
}

func isDry(reader spi.Reader) bool {
	s, ok := reader.(spi.Supplier)
	return ok && !slices.Contains(s.Supply(nil), spi.Waiting)
}

// newest returns the records with the latest times, if there are too many.
func newest(b spi.Batch, limit int) spi.Batch {
	if b.Len() <= limit {
		return b
	}
	order, times := make([]int, b.Len()), b.Head().Times
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int { return cmp.Compare(times[i], times[j]) })
	order = order[len(order)-limit:]
	slices.Sort(order) // a partition keeps its order
	kept := b.New(limit)
	for _, i := range order {
		kept.Append(b, i, i+1)
	}
	return kept
}
