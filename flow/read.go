package flow

import (
	"slices"
	"sync"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/stream"
)

// read adds a source.
func (b *builder) read(r *reading) stream.Stream[Row] {
	return b.open(r, r.input.WithRetries(b.retry.times, b.retry.within))
}

// open adds a source as the flow's errors and steps want it.
func (b *builder) open(r *reading, in *spec.Input) stream.Stream[Row] {
	s := b.scan(r, in)
	s.Time = b.eventTime(r)
	if b.policy != "fail" {
		step := r.name
		if in.Tabular != "" {
			step += " lines" // which mean nothing without their header
		}
		s.Undecodable = func(all stream.Stream[stream.Rejected]) {
			b.refused = append(b.refused, b.rejects(all, step, r.name, r.again))
		}
	}
	return b.conformed(r, s.Read(b.g, r.name+r.again))
}

// scan says what the flow wants of the records of a source.
func (b *builder) scan(r *reading, in *spec.Input) *scan.Scan {
	return &scan.Scan{
		Source: r.name, Input: in, Schema: r.schema, Optional: r.spare,
		Provenance: b.places || b.policy == "" && !b.test, // dead letters say where they come from
		Sample:     b.sample.take, Test: b.test, Uses: b.uses(),
		Reject: func(out stream.Emitter[Row], text string, from *record.Origin, why error) error {
			return b.refuse(out, r.name, text, from, why)
		},
	}
}

// conformed notes the operator that has made the rows of a source, and gives them the columns that all sources have.
func (b *builder) conformed(r *reading, rows stream.Stream[Row]) stream.Stream[Row] {
	rows = b.added(rows)
	if r.conform != nil {
		rows = r.conform(&builder{g: b.g, policy: "fail", json: b.json, trial: r.trial}, rows)
	}
	return rows
}

// accepted returns the function that tries a row of a source.
func (b *builder) accepted(r *reading) func(Row) bool {
	own, shared := &trial{untried: -1}, b.trial
	r.trial = own
	steps := sync.OnceValue(func() []trialStep { return slices.Concat(own.steps, shared.steps[:shared.needed]) })
	return func(row Row) bool { return passes(row, steps()) }
}

// Datasets returns what the sources of the flow read and what its sinks write.
func (f *Flow) Datasets(params map[string]string) (all []spec.Dataset, err error) {
	p, err := f.compile(params)
	if err != nil {
		return nil, err
	}
	for _, r := range p.sources {
		all = append(all, r.input.Datasets()...)
	}
	sinks := slices.Clone(p.sinks)
	if p.refused.word == "" {
		sinks = append(sinks, p.refused.sink)
	}
	for i := range sinks {
		for w := range sinks[i].chain() {
			all = append(all, w.out.Datasets()...)
		}
	}
	return all, nil
}
