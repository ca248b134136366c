package source

import (
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// Entries are the places where dead letters re-enter a running job, by the names of their nodes.
type Entries map[string]entry

// An entry makes rows of the dead letters of a node.
type entry struct {
	reader *scan.Scan
	// isScan says that the rows leave the operator that decodes the records. Others go into the node's operator.
	isScan bool
	tag    string // as in Options.LetterTags
}

// addEntry lets dead letters re-enter at the current node.
func (b *Builder) addEntry(reader *scan.Scan, isScan bool) {
	if b.Entries != nil {
		b.Entries[b.Current.Name] = entry{reader, isScan, b.LetterTags[b.Step]}
	}
}

// AddRowEntry lets the rows that a filter or a projection has rejected re-enter at its node.
func (b *Builder) AddRowEntry(n *plan.Node) { b.addEntry(b.rowReader(n.Inputs[0]), false) }

// Attach returns the job that was built with the entries as an spi.Replayer.
func (e Entries) Attach(job spi.Job) spi.Job { return replayer{job, job.(spi.OwnConnectors), e} }

type replayer struct {
	spi.Job
	own     spi.OwnConnectors
	entries Entries
}

// OwnConnectors implements spi.OwnConnectors.
func (j replayer) OwnConnectors() (map[string]spi.SourceDriver, map[string]spi.SinkDriver) {
	return j.own.OwnConnectors()
}

// Replay implements spi.Replayer. No entry has keyed state, so subtask 0 takes all letters.
func (j replayer) Replay(op dataflow.OperatorID, letters []dataflow.Letter, index, _, _ int) (all []spi.Replayed) {
	edges := j.Graph().Edges
	toQueue := slices.IndexFunc(edges, func(e dataflow.Edge) bool { return e.From == op && e.To == operator.QueueSink })
	if index != 0 || toQueue < 0 {
		return nil
	}
	router, err := j.NewRouter(toQueue)
	operator.Must(err) // the edge is one of the job
	add := func(b spi.Batch, r Row, at time.Time) spi.Batch {
		*(*Row)(b.Extend(1)) = r
		b.Head().Times[b.Len()-1] = max(operator.NoTime.UnixMicro(), at.UnixMicro())
		return b
	}
	for _, l := range letters {
		e, ok := j.entries[string(l.Operator)]
		if !ok || e.isScan && op != l.Operator+" fields" || !e.isScan && op != l.Operator {
			continue
		}
		mark := operator.DeadLetter{
			ID: l.ID, Step: string(l.Operator), Reason: dataflow.LetterReplayed, Record: l.Record,
			Time: time.UnixMicro(l.Time), Source: string(l.From.Source), Split: l.From.Split, Offset: l.From.Offset,
		}
		r := spi.Replayed{Port: edges[toQueue].Port, Marks: add(router.NewBatch(1), mark.Row(), mark.Time)}
		from := record.Origin{Source: mark.Source, Split: mark.Split, Offset: mark.Offset}
		row, at, err := e.reader.DecodeLetter(l.Record, from, mark.Time)
		switch {
		case l.Done:
		case err != nil:
			mark.ID, mark.Reason = operator.NewLetterID()+e.tag, operator.ErrorReason(err)
			add(r.Marks, mark.Row(), mark.Time)
		case e.isScan:
			all = append(all, spi.Replayed{Marks: add(router.NewBatch(1), row, at)})
		default:
			r.Row = add(router.NewBatch(1), row, at)
		}
		all = append(all, r)
	}
	return all
}
