package flow

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream"
)

// againMark stands between the text of a flow and the refused records that it puts back, a JSON
// object a line (docs/format/flow.md).
const againMark = "\n--- # put back\n"

// cutAgain takes the records to put back from the text of a flow, and returns the rest.
func (f *Flow) cutAgain() ([]byte, error) {
	text, records, ok := bytes.Cut(f.text, []byte(againMark))
	if !ok {
		return text, nil
	}
	for line := range bytes.Lines(records) {
		var r Refusal
		if err := json.Unmarshal(line, &r); err != nil {
			return nil, fmt.Errorf("%s: a record to replay is damaged: %w", f.file, err)
		}
		f.again = append(f.again, r)
	}
	return text, nil
}

// Code tells versions of the flow, which may take over from one another, from all others.
func (f *Flow) Code() string {
	if f.again == nil {
		return f.Name
	}
	sum := sha256.Sum256(f.text)
	return f.Name + ".replay." + hex.EncodeToString(sum[:8])
}

// Errors returns the sink that gets the refused records, with the parameters of a command line.
func (f *Flow) Errors(params map[string]string) (stream.Sink, error) {
	p, err := f.compile(params)
	if err == nil && p.refused.word != "" {
		err = fmt.Errorf("%s has no dead-letter queue: name a sink for it, such as errors: {files: {path: refused}}", f.file)
	}
	if err != nil {
		return stream.Sink{}, err
	}
	return p.refused.sink.to, nil
}

// Back returns those of some refused records that can go back to the step that refused them, and a
// sentence for each kind that stays. apart lets them pass steps that keep what they saw, though these
// know nothing of what the flow itself has seen.
func (f *Flow) Back(params map[string]string, all []Refusal, apart bool) (can []Refusal, stay []string, err error) {
	p, err := f.compile(params)
	if err != nil {
		return nil, nil, err
	}
	known, lines := p.entries(), map[string]string{} // lines: what a source reads
	for _, r := range p.sources {
		if r.source.Polls() {
			known[r.name+unread] = 0
		}
		lines[r.name+" lines"] = r.input.Tabular
	}
	by := map[string][]Refusal{}
	for _, r := range all {
		by[r.Step] = append(by[r.Step], r)
	}
	for _, step := range slices.Sorted(maps.Keys(by)) {
		at, ok := known[step]
		n := len(by[step])
		if lines[step] != "" {
			stay = append(stay, fmt.Sprintf("%s that %q rejected stay pending (%d), because they cannot be read without their file: put the corrected rows into a new file for that source, then use weir errors done", lines[step], strings.TrimSuffix(step, " lines"), n))
			continue
		}
		if !ok {
			stay = append(stay, fmt.Sprintf("records that %q rejected stay pending (%d), because the flow no longer has that step: choose another with --at", step, n))
			continue
		}
		if i, sink := slices.IndexFunc(p.steps[at:], func(s passage) bool { return s.sums }), p.upsertSink(); i >= 0 && sink != "" {
			stay = append(stay, fmt.Sprintf("records that %q rejected stay pending (%d), because the window %q would aggregate only them, and the sink %q keeps one row per key, so it would discard that partial result or overwrite the full one: correct the stored results yourself or recompute them from the source, then use weir errors done", step, n, p.steps[at+i].name, sink))
			continue
		}
		if i := slices.IndexFunc(p.steps[at:], func(s passage) bool { return s.counts }); i >= 0 && !apart {
			stay = append(stay, fmt.Sprintf("records that %q rejected stay pending (%d), because they would pass the stateful step %q without the state of the running flow: --apart allows that", step, n, p.steps[at+i].name))
			continue
		}
		can = append(can, by[step]...)
	}
	return can, stay, nil
}

// entries returns the number of steps before each source, step and sink.
func (p *plan) entries() map[string]int {
	before := map[string]int{}
	for _, r := range p.sources {
		before[r.name] = 0
	}
	for i, s := range p.steps {
		before[s.name] = i
	}
	for _, s := range p.sinks {
		before[s.name] = len(p.steps)
	}
	return before
}

// upsertSink returns the name of a sink that keeps one row per key, itself or in its failover, or "".
func (p *plan) upsertSink() string {
	for _, first := range p.sinks {
		for w := &first; w != nil; w = w.standby {
			if w.out.Keyed() {
				return first.name
			}
		}
	}
	return ""
}

// Again returns the text of a flow that reads nothing but refused records, and puts each back at
// the step that refused it. Those whose reason is Done only leave the list.
func (f *Flow) Again(all []Refusal) ([]byte, error) {
	text, _, _ := bytes.Cut(f.text, []byte(againMark))
	out := bytes.NewBuffer(append(bytes.Clone(text), againMark...))
	for _, r := range all {
		if err := json.NewEncoder(out).Encode(r); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), nil
}

// putBack reads refused records in place of all sources.
func (b *builder) putBack(all []Refusal) {
	tags := map[string]*stream.Tag[Refusal]{}
	for _, r := range all {
		if tags[r.Step] == nil && r.Reason != Done && !strings.HasSuffix(r.Step, unread) {
			tags[r.Step] = stream.NewTag[Refusal](r.Step)
		}
	}
	var uses []stream.Use
	steps := slices.Sorted(maps.Keys(tags))
	for _, step := range steps {
		uses = append(uses, tags[step])
	}
	read := stream.Read(b.g, "refused records", gen.Sequence(int64(len(all)), func(i int64) Refusal { return all[i] }),
		stream.EventTime(func(r Refusal) time.Time { return time.UnixMicro(max(noTime.UnixMicro(), r.Time.UnixMicro())) }, replayLag))
	marks := stream.Process(read, PutBack, func(out stream.Emitter[Row], r Refusal) {
		if r.Reason != Done {
			if tag := tags[r.Step]; tag != nil {
				tag.Emit(out, r)
			}
			r.Reason = PutBack
		}
		out.Emit(r.row())
	}, uses...)
	b.refused, b.again = append(b.refused, marks), map[string]stream.Stream[Refusal]{}
	for _, step := range steps {
		b.again[step] = stream.Side(marks, tags[step])
	}
}

// letter is the scan.Letter of refused records.
func letter(r *Refusal) (string, record.Origin) {
	return r.Record, record.Origin{Source: r.Source, Split: r.Split, Offset: r.Offset}
}

// readAgain returns the records that a source had refused, and what its server answers now where it gave no
// answer.
func (b *builder) readAgain(r *reading, all []Refusal) (rows []stream.Stream[Row]) {
	if raw, ok := b.again[r.name]; ok {
		s := b.scan(r, r.input)
		if r.time != "" { // the time may be what the flow could not read before it was corrected
			raw = stream.AssignTime(raw, r.name+" time", stream.EventTime(scan.ReplayTime(s, r.time, letter), replayLag))
		}
		rows = append(rows, b.conformed(r, scan.Replay(s, raw, r.name+" fields", letter)))
	}
	asked := map[string]bool{}
	for _, x := range all {
		if x.Step != r.name+unread || x.Reason == Done || asked[x.Record] {
			continue
		}
		asked[x.Record] = true
		once := *r
		once.again = fmt.Sprint(" ", len(asked))
		rows = append(rows, b.open(&once, r.input.Reread(x.Record)))
	}
	return rows
}

// rowsAgain returns the rows that a step or a sink had refused, if there are any.
func (b *builder) rowsAgain(name string, in *shape) []stream.Stream[Row] {
	raw, ok := b.again[name]
	if !ok {
		return nil
	}
	all := &column.Schema{Fields: slices.Clone(in.schema.Fields)}
	for i := range all.Fields {
		all.Fields[i].Nullable = true // whoever checks that has done so
	}
	s := b.scan(&reading{name: name, schema: all}, new(spec.Input))
	return []stream.Stream[Row]{b.added(scan.Replay(s, raw, name+" again", letter))}
}
