package sink

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"

	"github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/endpoint"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the package's Builder, and adds the sinks of a job: those of its results, the dead-letter queue, and
// the sink that mirrors a database. Rows reach the sink of a result on this path, where each stage is optional:
//
//	rows -> encoder (format.go) -> change adapter (changes.go) -> failover, retries and disk buffer -> connector
//
// A row that a connector rejects follows the job's error policy: it is dropped, becomes a dead letter, or fails the
// job. The operators for a given plan must stay those that released versions created, because running jobs have stored
// their graphs.

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A Builder adds the sinks and views of one plan. exec.Options describes Buffer and JoinOrders.
type Builder struct {
	*operator.Builder
	Endpoints  *endpoint.Opener
	Buffer     int64
	JoinOrders map[string]json.RawMessage

	upserters map[string]stream.Stream[upsert] // the changes of each plan.Upserts so far, by its name
}

// CanFailOver reports whether a sink can be part of a failover chain, in which exactly one sink gets each row. It must
// be able to reject single rows, and must neither copy whole files nor keep rows across checkpoints.
func CanFailOver(out *spec.Output) bool {
	return out.Sink.BadRecords && !out.WholeFiles && out.HeldBy == ""
}

// addSink adds the sink of a plan.Write, and the operators that prepare its rows and collect those that it rejects.
func (b *Builder) addSink(n *plan.Node, op plan.Write, rows Rows) error {
	chain, err := b.Endpoints.OpenChain(n, op)
	if err != nil {
		return err
	}
	sink, to := chain[0].Sink, b.declareSink(n.Name, chain)
	drops := b.Action == plan.Drop && len(chain) == 1
	keepsRejects := b.keepsRejectsOperator(chain)
	if sink.BadRecords && drops && (sink.Rejects != spec.RejectsNothing || to.Driver != nil) {
		hook := stream.Hook{Name: "dropped", Elem: reflect.TypeFor[Row](), Dropped: b.CountDropped(n.Name)}
		to.Hooks = append(slices.Clone(to.Hooks), hook)
		if keepsRejects {
			to.Options[spec.DropRejectedOption] = "true"
		} else {
			// The writer drops bad rows itself, so no operator needs to collect them.
			to.Options[spi.BadRecordsOption], drops = string(stream.DropBad), false
		}
	}
	if op.Format != nil && !b.Test { // a test gets the rows themselves
		rows, err = b.addEncoder(n, op, rows)
	}
	if err == nil && !chain[0].Ordered {
		rows, err = b.adaptChanges(n, op, sink, rows, &to)
	}
	if err != nil {
		return err
	}
	b.recordProgress(n, chain[0], &to)
	written := stream.Write(rows, n.Name, to)
	// A sink with a Driver has been wrapped by declareSink, and handles its rejected rows itself.
	if sink.BadRecords && (b.Action == plan.DeadLetter || drops) && (to.Driver == nil || keepsRejects) {
		b.CollectRejects(written.Rejects(), n.Name, "", "")
	}
	return nil
}

// keepsRejectsOperator reports whether a sink has an operator for the rows that its writer rejects, although it needs
// none. Released versions planned an http sink without retries, failover or buffer that way.
func (b *Builder) keepsRejectsOperator(chain []*spec.Output) bool {
	return chain[0].Sink.Stores(spec.DropRejectedOption) && len(chain) == 1 && b.Buffer == 0 &&
		(b.Retry.Times == 0 || b.Action != plan.DeadLetter)
}

// declareSink returns the first sink of a chain, wrapped with its failover sinks, retries, dead-letter output and disk
// buffer where those apply.
func (b *Builder) declareSink(name string, chain []*spec.Output) stream.Sink {
	if b.Test || !CanFailOver(chain[0]) {
		return chain[0].Stream()
	}
	c := failover.Config{Retry: failover.Retry(b.Retry), Buffer: b.Buffer, Connectors: b.Endpoints.Connectors}
	c.Targets = failoverTargets(chain)
	switch {
	case b.Action == plan.Drop:
		c.Dropped = b.CountDropped(name)
	case b.Action == plan.DeadLetter && CanFailOver(b.Endpoints.Queue):
		c.DeadLetters = &failover.DeadLetters{Sink: b.Endpoints.Queue.Stream(), Convert: deadLetterMaker(name)}
		c.DeadLetters.Failover = failoverTargets(b.Endpoints.QueueFailover)
	}
	return failover.Declare(name, c)
}

func failoverTargets(chain []*spec.Output) (all []failover.Target) {
	for _, out := range chain {
		all = append(all, failover.Target{Name: out.Sink.Name, Sink: out.Stream()})
	}
	return all
}

// deadLetterMaker returns the function that converts the rows that a sink rejected to dead letters. If there are fewer
// errors than rows, the last error applies to the remaining rows.
func deadLetterMaker(sink string) func(rows []Row, whys []error) []Row {
	return func(rows []Row, whys []error) []Row {
		all := column.NewBatch(operator.DeadLetterSchema)
		for i, r := range rows {
			why := operator.ErrorReason(whys[min(i, len(whys)-1)])
			letter := operator.DeadLetterRow(sink, "", why, operator.RowText(r), operator.NoTime, r.From)
			all.Gather(letter.Batch, []int32{0})
		}
		return record.All(all)
	}
}

// AddDeadLetterQueue adds the sink of all rejected rows.
func (b *Builder) AddDeadLetterQueue() {
	switch {
	case len(b.Rejected) == 0:
	case b.Test:
		letters := stream.Map(operator.Union(b.Rejected), operator.Rejected, func(r Row) Row { return r })
		stream.Discard(letters, "no more")
	case b.Endpoints.Queue == nil:
		stream.Discard(operator.Union(b.Rejected), operator.Rejected)
	default:
		chain := failoverTargets(append([]*spec.Output{b.Endpoints.Queue}, b.Endpoints.QueueFailover...))
		config := failover.Config{Targets: chain, Connectors: b.Endpoints.Connectors, Continues: true}
		to := failover.Declare(operator.QueueSink, config)
		stream.Write(operator.Union(b.Rejected), operator.QueueSink, to)
	}
}

// AddMirror adds a source and a sink that replicate the tables of a database (CDC). They exchange changes in their own
// format, without operators in between. One subtask runs both, which preserves the order of the change log.
func (b *Builder) AddMirror(n *plan.Node, op plan.Mirror) error {
	if b.Buffer > 0 { // the disk buffer of an agent cannot hold these changes
		return errors.New("an agent does not keep tables of a database: run the flow on a cluster, or give it steps")
	}
	in, out, err := b.Endpoints.OpenMirror(n, op)
	if err != nil {
		return err
	}
	rows := stream.Read(b.Graph, n.Name, stream.Source[Row]{Kind: in.Source.Kind, Options: in.Options})
	stream.Write(rows.Parallelism(1), op.SinkName, out.Stream()).Parallelism(1)
	return nil
}
