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

// This file lets dead letters re-enter a job while it runs, so that they reach its existing state, such as joins and
// aggregates. replay.go builds a separate job instead.
//
// A letter can re-enter at a scan, a filter or a projection. Lowering registers a decoder for each such node in
// Entries, and adds no operator for it. At run time the engine calls Replay, which returns the decoded rows together
// with marks for the dead-letter queue. A mark is a copy of the letter with the reason LetterReplayed. Every letter
// that is handled gets one, and a letter that still cannot be decoded also yields a new dead letter.

// Entries are the points where dead letters can re-enter a running job, by the names of their nodes.
type Entries map[string]entry

// An entry decodes the dead letters of a node.
type entry struct {
	reader *scan.Scan
	// isScan means that the rows are injected as output of the scan's decoding operator, and not as a node's input.
	isScan bool
	tag    string // the suffix of the ids of new dead letters, from exec.Options.LetterTags
}

// addEntry lets dead letters re-enter at the current node.
func (b *Builder) addEntry(reader *scan.Scan, isScan bool) {
	if b.Entries != nil {
		b.Entries[b.Current.Name] = entry{reader, isScan, b.LetterTags[b.Step]}
	}
}

// AddRowEntry lets the rows that a filter or a projection has rejected re-enter at its node.
func (b *Builder) AddRowEntry(n *plan.Node) { b.addEntry(b.rowReader(n.Inputs[0]), false) }

// Attach wraps the job that was built with these entries, so that it implements spi.Replayer.
func (e Entries) Attach(job spi.Job) spi.Job { return replayer{job, job.(spi.OwnConnectors), e} }

// A replayer adds Replay to a job. Embedding spi.Job would hide the job's OwnConnectors, so that is forwarded.
type replayer struct {
	spi.Job
	own     spi.OwnConnectors
	entries Entries
}

// OwnConnectors implements spi.OwnConnectors.
func (j replayer) OwnConnectors() (map[string]spi.SourceDriver, map[string]spi.SinkDriver) {
	return j.own.OwnConnectors()
}

// Replay implements spi.Replayer. It handles the letters that re-enter at the operator op. No such operator has keyed
// state, so subtask 0 takes all letters.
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
		from := record.Origin{Source: mark.Source, Split: mark.Split, Offset: mark.Offset, Replayed: true}
		row, at, err := e.reader.DecodeLetter(l.Record, from, mark.Time)
		switch {
		case l.Done: // the user has dismissed the letter, so it is only marked
		case err != nil:
			mark.ID, mark.Reason = operator.NewLetterID()+e.tag, operator.ErrorReason(err)
			add(r.Marks, mark.Row(), mark.Time)
		case e.isScan: // Marks without a Port go to the operator's main output
			all = append(all, spi.Replayed{Marks: add(router.NewBatch(1), row, at)})
		default:
			r.Row = add(router.NewBatch(1), row, at)
		}
		all = append(all, r)
	}
	return all
}
