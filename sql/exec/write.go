package exec

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// CanFailOver reports whether a sink can be one of several, of which exactly one gets each row.
func CanFailOver(out *spec.Output) bool {
	return out.Sink.BadRecords && !out.WholeFiles && out.HeldBy == ""
}

func (b *sinkBuilder) write(n *plan.Node, op plan.Write, rows Rows) error {
	chain, err := b.endpoints.openChain(n, op)
	if err != nil {
		return err
	}
	sink, to := chain[0].Sink, b.declare(n.Name, chain)
	drops := b.action == plan.Drop && len(chain) == 1
	legacy := b.keepsRejectsOperator(chain)
	if sink.BadRecords && drops && (sink.Rejects != spec.RejectsNothing || to.Driver != nil) {
		to.Hooks = append(slices.Clone(to.Hooks), stream.Hook{Name: "dropped", Elem: reflect.TypeFor[Row](), Dropped: b.countDropped(n.Name)})
		if legacy {
			to.Options[spec.DropRejectedOption] = "true"
		} else {
			to.Options[spi.BadRecordsOption], drops = string(stream.DropBad), false
		}
	}
	if op.Format != nil && !b.Test { // a test gets the rows themselves
		rows, err = b.encode(n, op, rows)
	}
	if err == nil && !chain[0].Ordered {
		rows, err = b.adaptChanges(n, op, sink, rows, &to)
	}
	if err != nil {
		return err
	}
	b.recordProgress(n, chain[0], &to)
	written := stream.Write(rows, n.Name, to)
	if sink.BadRecords && (b.action == plan.DeadLetter || drops) && (to.Driver == nil || legacy) {
		b.collectRejects(written.Rejects(), n.Name, "", "")
	}
	return nil
}

// keepsRejectsOperator reports whether a sink has an operator for the rows that its writer rejects, although it needs
// none. Released versions planned an http sink without retries, failover or buffer that way.
func (b *sinkBuilder) keepsRejectsOperator(chain []*spec.Output) bool {
	return chain[0].Sink.Stores(spec.DropRejectedOption) && len(chain) == 1 && b.Buffer == 0 && (b.retry.Times == 0 || b.action != plan.DeadLetter)
}

func (b *opBuilder) countDropped(step string) func(n int, why error) {
	return func(n int, why error) { b.dropped.add(n, step, reason(why)) }
}

// declare returns a sink together with its failover, retries, dead-letter output and disk buffer.
func (b *sinkBuilder) declare(name string, chain []*spec.Output) stream.Sink {
	if b.Test || !CanFailOver(chain[0]) {
		return chain[0].Stream()
	}
	c := failover.Config{Retry: failover.Retry(b.retry), Buffer: b.Buffer, Connectors: b.endpoints.Connectors}
	c.Targets = targets(chain)
	switch {
	case b.action == plan.Drop:
		c.Dropped = b.countDropped(name)
	case b.action == plan.DeadLetter && CanFailOver(b.endpoints.queue):
		c.DeadLetters = &failover.DeadLetters{Sink: b.endpoints.queue.Stream(), Convert: rejectedBy(name)}
		c.DeadLetters.Failover = targets(b.endpoints.standbys)
	}
	return failover.Declare(name, c)
}

func targets(chain []*spec.Output) (all []failover.Target) {
	for _, out := range chain {
		all = append(all, failover.Target{Name: out.Sink.Name, Sink: out.Stream()})
	}
	return all
}

// rejectedBy returns the function that makes dead letters of the rows that a sink rejected.
func rejectedBy(sink string) func(rows []Row, whys []error) []Row {
	return func(rows []Row, whys []error) []Row {
		all := column.NewBatch(DeadLetterSchema)
		for i, r := range rows {
			letter := deadLetter(sink, "", reason(whys[min(i, len(whys)-1)]), text(r), noTime, r.From)
			all.Gather(letter.Batch, []int32{0})
		}
		return record.All(all)
	}
}

func (b *calcBuilder) onlyDeclared(n *plan.Node, op plan.OnlyDeclared, rows Rows) Rows {
	rest := n.Inputs[0].Schema.Index(plan.Rest)
	return b.computeChanges(n, rows, func(run record.Run, deleted bool) (*column.Batch, error) {
		in := run.Pick(nil)
		for i := 0; i < in.Len && !deleted; i++ {
			members, err := jsoncodec.Members(in.Columns[rest], i)
			if err == nil && len(members) > 0 {
				err = undeclared(members, op.Ignore)
			}
			if err != nil {
				return nil, err
			}
		}
		return in.Project(n.Schema), nil
	})
}

// undeclared returns an error unless all members of an object are to be ignored.
func undeclared(members []byte, ignore []string) error {
	var names []string
	_, err := jsoncodec.KeepMembers(nil, members, func(name string) bool {
		if !slices.Contains(ignore, name) {
			names = append(names, name)
		}
		return false
	})
	if err != nil || names == nil {
		return err
	}
	return fmt.Errorf("the record has fields that the source does not declare (%.200s), and a table needs a type for each column: declare them under fields, or remove them with drop", strings.Join(names, ", "))
}
