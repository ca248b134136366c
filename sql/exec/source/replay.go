package source

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file builds the input of a replay job, which sends dead letters through a pipeline again after the user has
// corrected it. The job reads a fixed list of dead letters instead of its sources, and each one re-enters at the step
// that rejected it:
//
//	dead letters -+-> side output of step A -> decode -> step A -> ...
//	              +-> side output of step B -> decode -> step B -> ...
//	              +-> marks -> dead-letter queue
//
// The queue is append-only, so a letter is resolved by writing a mark: a copy with the reason LetterReplayed. A letter
// with the reason LetterDone is only marked and not processed. A record that fails again becomes a new dead letter.
//
// The job has none of the original job's state, so a replay through a join is refused. replay_running.go replays into
// the running job instead.

// replayLag keeps all windows of a replay open until its end, because dead letters come in any order.
const replayLag = 200 * 365 * 24 * time.Hour

// StartReplay adds the source of a replay. It writes a mark for each dead letter, and passes the letter to its step.
func (b *Builder) StartReplay() {
	all, tags := b.Replay, map[string]*stream.Tag[operator.DeadLetter]{}
	for _, r := range all {
		if tags[r.Step] == nil && r.Reason != dataflow.LetterDone && !strings.HasSuffix(r.Step, operator.PollSuffix) {
			tags[r.Step] = stream.NewTag[operator.DeadLetter](r.Step)
		}
	}
	var uses []stream.Use
	// The steps are sorted so that the graph is the same each time it is built.
	steps := slices.Sorted(maps.Keys(tags))
	for _, step := range steps {
		uses = append(uses, tags[step])
	}
	letters := gen.Sequence(int64(len(all)), func(i int64) operator.DeadLetter { return all[i] })
	read := stream.Read(b.Graph, "refused records", letters,
		stream.EventTime(func(r operator.DeadLetter) time.Time {
			return time.UnixMicro(max(operator.NoTime.UnixMicro(), r.Time.UnixMicro()))
		}, replayLag))
	marks := stream.Process(read, dataflow.LetterReplayed, func(out stream.Emitter[Row], r operator.DeadLetter) {
		if r.Reason != dataflow.LetterDone {
			tag := tags[r.Step]
			if tag != nil {
				tag.Emit(out, r)
			}
			r.Reason = dataflow.LetterReplayed
		}
		out.Emit(r.Row())
	}, uses...)
	b.Rejected, b.replayed = append(b.Rejected, marks), map[string]stream.Stream[operator.DeadLetter]{}
	for _, step := range steps {
		b.replayed[step] = stream.Side(marks, tags[step])
	}
}

// letterRecord returns the text and the provenance of a dead letter's record. It is a scan.Letter.
func letterRecord(r *operator.DeadLetter) (string, record.Origin) {
	return r.Record, record.Origin{Source: r.Source, Split: r.Split, Offset: r.Offset}
}

// replaySource returns the streams that replace a source in a replay: the records that it had rejected, and the results
// of repeating each poll that had failed.
func (b *Builder) replaySource(s source) (rows []Rows) {
	name := s.node.Name
	if letters, ok := b.replayed[name]; ok {
		reader := b.sourceReader(s, s.input)
		reader.Time = s.rule
		// Compute the event time again, because an unreadable time may be why the record was rejected.
		if s.Time != nil && s.Time.Field != "" {
			letters = stream.AssignTime(letters, name+" time",
				stream.EventTime(scan.ReplayTime(reader, s.rule, letterRecord), replayLag))
		}
		decoded := b.Rejecting(scan.Replay(reader, letters, name+" fields", letterRecord))
		rows = append(rows, s.reorderColumns(b.finishRows(s, decoded, name), b.Infallible()))
	}
	polled := map[string]bool{}
	for _, r := range b.Replay {
		if r.Step == name+operator.PollSuffix && r.Reason != dataflow.LetterDone && !polled[r.Record] {
			polled[r.Record] = true
			rows = append(rows, b.addReader(s, s.input.Reread(r.Record), fmt.Sprint(" ", len(polled))))
		}
	}
	return rows
}

// rowReader returns the reader that decodes dead letters as rows of the node in.
func (b *Builder) rowReader(in *plan.Node) *scan.Scan {
	schema := &column.Schema{Fields: slices.Clone(in.Schema.Fields)}
	for i := range schema.Fields {
		schema.Fields[i].Nullable = true // the source has already checked for nulls
	}
	reader := b.newReader(new(spec.Input), schema, nil)
	reader.Changes = in.Mode != plan.Append
	return reader
}

// WithReplayed returns the input of a node in a replay: the streams that reach it, and the dead letters of its step.
func (b *Builder) WithReplayed(n *plan.Node, in []Rows) ([]Rows, error) {
	_, merges := n.Op.(plan.Union)
	if merges || len(n.Inputs) == 0 {
		return in, nil
	}
	letters, rejected := b.replayed[n.Step]
	if len(n.Inputs) > 1 && (rejected || in != nil) {
		return nil, errors.New("dead letters cannot be replayed through a join")
	}
	// A step may have several nodes, and its dead letters enter only at the first.
	if rejected && n.Inputs[0].Step != n.Step {
		rows := b.Rejecting(scan.Replay(b.rowReader(n.Inputs[0]), letters, b.Step+" again", letterRecord))
		in = []Rows{operator.Union(append(in, rows))}
	}
	return in, nil
}
