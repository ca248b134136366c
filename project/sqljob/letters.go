package sqljob

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

// Dead letters reach views through the running job. Each generation of a scan has read its input once, and has either
// accepted a record or written a letter for it. So a record is replayed only into the generations that have a letter.
// That is the generation in the letter's step, unless its id lists several: k3v5xq2m7pda-0-2.
//
// A job that starts from scratch has those generations again, but may accept the records. So its ids also have the
// epoch after which it started, as in k3v5xq2m7pda.17-0-2, and other letters say nothing about its state.

const (
	startMark = "."
	tagMark   = "-"
	resend    = "send the corrected records to the source"
	oldChange = "an old change would undo later updates and deletes of its row: update the rows at the source"
)

// LetterRoutes finds the nodes of a job at which its dead letters enter again.
type LetterRoutes struct {
	*header
	// written is the stored plan, running the one with the names of the job's operators, and target is as in Job.
	written, running, target *plan.Plan
	connectors               *spec.Registry
}

// LetterRoutes returns those of the job.
func (j *Job) LetterRoutes() *LetterRoutes {
	return &LetterRoutes{&j.header, j.plan, j.running(), j.target, j.connectors}
}

// MarksStarts reports whether the pipeline of a job, which may be nil, may have letters that lead to views.
func (j *Job) MarksStarts() bool {
	isView := func(o change.Output) bool { return o.View }
	return j != nil &&
		(j.StartedAfter > 0 || j.plan.Errors.Action == plan.DeadLetter && slices.ContainsFunc(change.OutputsOf(j.plan), isView))
}

// StartingAfter returns the job for a start without state, in a pipeline that has reached an epoch.
func (j *Job) StartingAfter(epoch dataflow.Epoch) (*Job, error) {
	if j.StartedAfter == epoch {
		return j, nil
	}
	h := j.header
	h.StartedAfter = epoch
	return store(j.connectors, h, j.plan, j.target)
}

// startOf returns header.StartedAfter of the job that wrote a letter.
func startOf(letter flowjob.Refusal) dataflow.Epoch {
	id, _, _ := strings.Cut(letter.ID, tagMark)
	_, number, _ := strings.Cut(id, startMark)
	epoch, _ := strconv.ParseUint(number, 10, 64) // 0 if it has none
	return dataflow.Epoch(epoch)
}

// generationsByReader returns the generations of the scans that each source serves.
func (route *LetterRoutes) generationsByReader() map[string][]string {
	all := map[string][]string{}
	for _, n := range route.written.Nodes {
		if change.IsScan(n) {
			reader := route.ReaderOf(n.Name)
			all[reader] = append(all[reader], strconv.Itoa(optimize.GenerationOf(n.Name)))
		}
	}
	return all
}

// letterTags returns exec.Options.LetterTags.
func (route *LetterRoutes) letterTags() map[string]string {
	tags := map[string]string{}
	if route.StartedAfter > 0 {
		for _, n := range route.running.Nodes {
			tags[n.Name] = fmt.Sprintf("%s%d", startMark, route.StartedAfter)
		}
	}
	for reader, generations := range route.generationsByReader() {
		if !slices.Equal(generations, generationsOf(flowjob.Refusal{Step: reader})) {
			tags[reader] += tagMark + strings.Join(generations, tagMark)
		}
	}
	return tags
}

func generationsOf(letter flowjob.Refusal) []string {
	if _, tag, ok := strings.Cut(letter.ID, tagMark); ok {
		return strings.Split(tag, tagMark)
	}
	return []string{strconv.Itoa(optimize.GenerationOf(letter.Step))}
}

// FeedsViews reports whether some generation of a step leads to a view.
func (route *LetterRoutes) FeedsViews(step string) bool {
	return slices.ContainsFunc(change.OutputsOf(route.running), func(o change.Output) bool {
		return o.View && slices.ContainsFunc(change.Only(route.running, o.Node).Nodes, func(n *plan.Node) bool {
			return optimize.BaseName(n.Name) == optimize.BaseName(step)
		})
	})
}

// Reenter returns what replays one record in the running job, which has the graph g. copies are the pending letters
// that generations of one step have written for it, and text is the record, which may be corrected. An error says why
// they stay pending.
func (route *LetterRoutes) Reenter(
	g *dataflow.Graph, copies []flowjob.Refusal, text string,
) (letters []dataflow.Letter, overrides []dataflow.Override, err error) {
	first := copies[0]
	nodes, entries, err := route.entriesFor(copies)
	if err != nil {
		return nil, nil, err
	}
	scan := nodes[0]
	for isRowByRow(scan) {
		scan = scan.Inputs[0]
	}
	op, ok := scan.Op.(plan.Scan)
	if !ok {
		return nil, nil, errors.New("they are late, or were rejected after a step that combines rows: " + resend)
	}
	if scan.Mode != plan.Append {
		return nil, nil, errors.New(oldChange)
	}
	in, err := route.connectors.Source(op.Source.Name).Open(op.Source.Options, op.Declared)
	if err != nil {
		return nil, nil, err
	}
	readsMetadata := slices.ContainsFunc(in.Metadata, func(m spec.MetadataColumn) bool {
		return op.Columns.Index(m.Column) >= 0
	})
	if scan == nodes[0] && (readsMetadata || op.KeyFormat != nil || op.Events) {
		return nil, nil, errors.New("the job reads keys or metadata, which a dead letter does not keep: " + resend)
	}
	source := g.Operator(dataflow.OperatorID(route.ReaderOf(scan.Name)))
	if source == nil {
		return nil, nil, errors.New("the job has just been upgraded: replay them again, or " + resend)
	}
	from := dataflow.Skip{Source: source.Name, Split: first.Split, Offset: first.Offset}
	for i, c := range copies {
		l := dataflow.Letter{ID: c.ID, Record: text, Time: c.Time.UnixMicro(), From: from, Done: i >= len(entries)}
		l.Operator = entries[min(i, len(entries)-1)]
		letters = append(letters, l)
	}
	again, ok := in.Source.Driver.(spi.Rereadable)
	if text == first.Record || !ok || !again.Rereadable(*source.Connector) {
		return letters, nil, nil
	}
	if first.Split == "" || !holdsJSON(op, in) {
		return nil, nil, errors.New("a rebuild would lose the correction, which is kept only for JSON in Kafka " +
			"and in files: " + resend)
	}
	o := dataflow.Override{Skip: from, Input: source.InputID(), Record: text, Letter: first.ID, Patch: scan != nodes[0]}
	if o.Patch {
		o.Record, err = patchOf(nodes[0].Inputs[0], first.Record, text)
	}
	reached := g.SinksAfter(entries...)
	o.Except = slices.DeleteFunc(g.SinksAfter(g.Overridden(o)...), func(sink dataflow.OperatorID) bool {
		return slices.Contains(reached, sink)
	})
	return letters, []dataflow.Override{o}, err
}

// entriesFor returns the nodes that lack the record of some letters, and the operators at which it re-enters.
func (route *LetterRoutes) entriesFor(copies []flowjob.Refusal) (nodes []*plan.Node, entries []dataflow.OperatorID, err error) {
	var lacking []string
	for _, c := range copies {
		if startOf(c) == route.StartedAfter {
			lacking = append(lacking, generationsOf(c)...)
		}
	}
	has := func(generation string) bool { return !slices.Contains(lacking, generation) }
	mixed := false
	for _, n := range route.written.Nodes {
		if optimize.BaseName(n.Name) != optimize.BaseName(copies[0].Step) ||
			has(strconv.Itoa(optimize.GenerationOf(n.Name))) {
			continue
		}
		at := route.ReaderOf(n.Name)
		mixed = mixed || slices.ContainsFunc(route.generationsByReader()[at], has)
		if !slices.Contains(entries, dataflow.OperatorID(at)) {
			nodes, entries = append(nodes, n), append(entries, dataflow.OperatorID(at))
		}
	}
	switch {
	case nodes == nil:
		err = errors.New("the views were rebuilt since, and could count the records twice: check the views")
	case mixed || len(entries) > len(copies):
		err = errors.New("some views were rebuilt since, and could count the records twice: rebuild the others")
	}
	return nodes, entries, err
}

func isRowByRow(n *plan.Node) bool {
	switch n.Op.(type) {
	case plan.Project, plan.Filter:
		return true
	}
	return false
}

// holdsJSON reports whether each record of a scan is a JSON object at an offset that never changes.
func holdsJSON(op plan.Scan, in *spec.Input) bool {
	_, hasOffsets := in.Source.Driver.(spi.Skipper)
	plain := in.Encoding == spec.JSONObjects && in.Pattern == "" && in.Tabular == "" && !in.Avro && !in.WholeFiles
	format := cmp.Or(op.Format, &plan.Format{Name: record.JSON})
	return hasOffsets && plain && !in.Debezium && format.Name == record.JSON
}

// patchOf returns the fields of the source's record that a correction of a row of a node changes.
func patchOf(n *plan.Node, original, corrected string) (string, error) {
	var before, after map[string]json.RawMessage
	if json.Unmarshal([]byte(original), &before) != nil || json.Unmarshal([]byte(corrected), &after) != nil {
		return "", errors.New("the corrected record is not a JSON object: correct it, or " + resend)
	}
	patch := map[string]json.RawMessage{}
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if !slices.Contains(n.Names(), name) {
			return "", fmt.Errorf("the rejected row has no column %s: leave it out, or %s", name, resend)
		}
	}
	for _, name := range n.Names() {
		was, _ := json.Marshal(before[name]) // without spaces, and null if it is missing
		now, _ := json.Marshal(after[name])
		if bytes.Equal(was, now) {
			continue
		}
		field := fieldOf(n, name)
		if field == "" {
			return "", fmt.Errorf("a rebuild would lose the correction of the computed column %s: %s", name, resend)
		}
		patch[field] = now
	}
	text, err := json.Marshal(patch)
	return string(text), err
}

// fieldOf returns the field of the source's records that a column of a node passes on unchanged, or "".
func fieldOf(n *plan.Node, name string) string {
	for ; !change.IsScan(n); n = n.Inputs[0] {
		if op, ok := n.Op.(plan.Project); ok {
			value := op.Columns[n.Schema.Index(name)].Value
			if value.Op != "col" || len(value.Name) != 1 {
				return ""
			}
			name = value.Name[0]
		}
	}
	if op := n.Op.(plan.Scan); op.Columns.Index(name) < 0 || op.Source.Options["metadata."+name] != nil {
		return ""
	}
	return name
}
