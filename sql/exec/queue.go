package exec

import (
	"strings"

	"github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// Rejected is the name of the operator that gets the dead letters of a job without a dead-letter queue, or of a test.
const Rejected = "refused"

// QueueSink is the name of the sink that writes the dead-letter queue.
const QueueSink = model.QueueSink

// These follow the name of a source in the step of a dead letter whose record is not a row.
const (
	PollSuffix  = " readings" // a poll that the server did not answer; the record is its address
	LinesSuffix = " lines"    // a line that means nothing without the header of its file
)

// writeDeadLetters adds the sink of all rejected rows.
func (b *sinkBuilder) writeDeadLetters() {
	switch {
	case len(b.rejected) == 0:
	case b.Test:
		stream.Discard(stream.Map(union(b.rejected), Rejected, func(r Row) Row { return r }), "no more")
	case b.endpoints.queue == nil:
		stream.Discard(union(b.rejected), Rejected)
	default:
		chain := targets(append([]*spec.Output{b.endpoints.queue}, b.endpoints.standbys...))
		to := failover.Declare(QueueSink, failover.Config{Targets: chain, Connectors: b.endpoints.Connectors, Continues: true})
		stream.Write(union(b.rejected), QueueSink, to)
	}
}

// collectRejects makes dead letters of the records that a connector rejected. source is "" for a sink.
func (b *opBuilder) collectRejects(all stream.Stream[stream.Rejected], step, source, suffix string) {
	b.claim(purpose{node: b.current})
	defer b.claim(purpose{deadLetters: true})
	b.rejected = append(b.rejected, stream.Process(all, step+suffix+" refused", func(out stream.Emitter[Row], x stream.Rejected) {
		r := DeadLetter{Step: step, Reason: x.Error, Record: string(x.Value), Time: out.Time(), ID: newID() + b.LetterTags[step]}
		if source != "" {
			r.locate(source, x)
		}
		if b.action == plan.Drop {
			b.dropped.add(1, r.Step, r.Reason)
		}
		out.Emit(r.row())
	}))
}

// locate notes where a source read the record that it rejected.
func (r *DeadLetter) locate(source string, x stream.Rejected) {
	r.Source, r.Split, r.Offset = source, x.Split, x.Offset
	if strings.Contains(x.Source, "://") {
		r.Split = x.Source + scan.TickMark + x.Split
	}
	if len(x.Key) > 0 && string(x.Key) == x.Source {
		r.Step += PollSuffix
	}
}
