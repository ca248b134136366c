package flow

import (
	"iter"

	"go.yaml.in/yaml/v3"

	failoversink "github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// StandbyKind begins the kind of a sink that has a failover, a dead-letter output or a disk buffer.
const StandbyKind = failoversink.KindPrefix

// BufferSetting is the setting of a process that gives each remote sink a disk buffer of that many bytes.
const BufferSetting = "buffer.bytes"

// Buffer gives each remote sink a disk buffer of that many bytes. With 0 there is none.
func (f *Flow) Buffer(bytes int64) { f.buffer = bytes }

const failover = "failover"

// behind takes the second sink from {kafka: ..., failover: {files: ...}}; nil: there is none.
func behind(n *yaml.Node) (first, second *yaml.Node) {
	second, ok := find(n, failover)
	if !ok {
		return n, nil
	}
	one := *n
	one.Content = nil
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value != failover {
			one.Content = append(one.Content, n.Content[i:i+2]...)
		}
	}
	return &one, second
}

// standby reads the sink behind another one, which may have one behind it, too.
func (c *compiler) standby(name string, first *writing, n *yaml.Node, in *shape) *writing {
	var to []writing
	c.sink(new(plan), &to, name, n, in)
	if len(to) == 0 {
		return nil
	}
	for _, w := range []*writing{first, &to[0]} {
		if by := w.out.HeldBy; by != "" {
			w.set.Fault(by, "a failover decides where the rows of each checkpoint go, and %s holds them back over several: leave one of the two out", by)
		} else if !w.keeps() {
			c.at(n, "failover is between sinks that keep rows, and %s does not, or moves whole files", w.sink.Name)
		}
	}
	return &to[0]
}

// keeps tells whether a sink can be one of several of which one has a row.
func (w *writing) keeps() bool { return w.sink.BadRecords && !w.out.WholeFiles && w.out.HeldBy == "" }

// chain yields a sink and those behind it.
func (w *writing) chain() iter.Seq[*writing] {
	return func(yield func(*writing) bool) {
		for ; w != nil && yield(w); w = w.standby {
		}
	}
}

// target describes a sink and its abilities to package failover.
func (w *writing) target() failoversink.Target {
	return failoversink.Target{Name: w.sink.Name, Sink: w.to, Remote: w.sink.Remote, Rejects: failoversink.Rejects(w.sink.Rejects)}
}

// behind declares a sink together with its failover, retries, dead-letter output and disk buffer.
func (b *builder) behind(w *writing) stream.Sink {
	if b.test || !w.keeps() {
		return w.to
	}
	c := failoversink.Config{Retry: b.retry.policy(), Buffer: b.buffer}
	c.Drivers = failoversink.Drivers{Sink: func(kind string) spi.SinkDriver { return b.connectors.SinkDrivers()[kind] }, Codec: b.connectors.ValueCodec}
	for x := range w.chain() {
		c.Targets = append(c.Targets, x.target())
	}
	switch {
	case b.policy == "drop":
		c.Dropped = func(n int, why error) { b.dropped.add(n, w.name, plain(why)) }
	case b.policy == "" && b.errors.keeps():
		c.DeadLetters = &failoversink.DeadLetters{Sink: b.errors.to, Convert: b.refusedBy(w.name)}
	}
	return failoversink.Declare(w.name, c)
}

// keepsRejects tells whether a sink has an operator for the rows that its writer refuses, although it needs none. That is
// so for an http sink without retries, failover or buffer. Earlier versions planned it that way, and a stored plan only
// runs if the flow still has the same operators and edges.
func (b *builder) keepsRejects(w *writing) bool {
	return w.sink.Stores(spec.DropRejectedOption) && w.standby == nil && b.buffer == 0 && (b.retry.times == 0 || b.policy != "")
}

// refusedBy makes of rows that a sink refused what the errors get.
func (b *builder) refusedBy(sink string) func(rows []Row, whys []error) []Row {
	return func(rows []Row, whys []error) []Row {
		all := column.NewBatch(refusedSchema)
		for i, r := range rows {
			x := Refusal{Step: sink, Reason: plain(whys[min(i, len(whys)-1)]), Record: b.text(r), ID: newID()}
			if r.From != nil {
				x.Source, x.Split, x.Offset = r.From.Source, r.From.Split, r.From.Offset
			}
			all.Gather(x.row().Batch, []int32{0})
		}
		return record.All(all)
	}
}
