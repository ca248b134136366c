// Package erased drops the records of erased people in the drivers of sources.
//
// Concurrency: a Source and its Filters belong to the turn of one reader. Durability: none.
package erased

import (
	"context"

	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/stream/spi"
)

// Metric counts the dropped records.
const Metric = "erased_records_total"

// A Source has the erasures that there were when a reader was opened.
type Source struct {
	ledger *erasure.Ledger
	hook   spi.Hook // zero in a Go job
	mark   func(erasure.Position)
	count  func(metric string, n int64)
}

// Open returns nil if there are no erasures. After an error, the source must not be read.
func Open(ctx context.Context, env spi.Env) (*Source, error) {
	reading := erasure.FromContext(ctx)
	if reading.Load == nil {
		return nil, nil
	}
	ledger, err := reading.Load(ctx)
	if err != nil || len(ledger.Records) == 0 {
		return nil, err
	}
	s := &Source{ledger: ledger, mark: reading.Mark, count: env.Count}
	for _, h := range env.Hooks {
		if h.IsInteger != nil {
			s.hook = h
		}
	}
	return s, nil
}

// A Filter decides on the records of one topic or folder. The nil Filter drops none.
type Filter struct {
	source *Source
	people *erasure.Filter
}

// Filter returns the filter of the cuts that apply, or nil. s may be nil.
func (s *Source) Filter(applies func(dataset string, cut erasure.Cut) bool) *Filter {
	if s == nil {
		return nil
	}
	if people := s.ledger.FilterOf(applies); people != nil {
		return &Filter{s, people}
	}
	return nil
}

// Covers reports whether a record is from before an erasure.
func (f *Filter) Covers(at erasure.Position) bool {
	if f == nil {
		return false
	}
	_, ok := f.people.At(at)
	return ok
}

func (f *Filter) matcher(at erasure.Position) erasure.Matcher {
	m, _ := f.people.At(at)
	m.IsInteger = f.source.hook.IsInteger
	return m
}

// Drops reports whether a decoded row is not to be handed out. text is its record, which should be a JSON object.
func (f *Filter) Drops(at erasure.Position, row spi.Pointer, text []byte) (erased bool) {
	if !f.Covers(at) {
		return false
	}
	s := f.source
	m := f.matcher(at)
	if s.hook.Erase != nil {
		erased = s.hook.Erase(row, m)
	} else {
		erased, _ = m.JSON(text)
	}
	if erased && s.mark != nil {
		s.mark(at)
		return false
	}
	if erased {
		s.count(Metric, 1)
	}
	return erased
}

// DropsRejected reports whether a bad record is to become neither a dead letter nor a failure.
func (f *Filter) DropsRejected(at erasure.Position, key, value []byte) bool {
	if !f.Covers(at) {
		return false
	}
	m := f.matcher(at)
	erased := m.Letter(value)
	if _, known := m.JSON(value); !known {
		erased = erased || m.Mentions(key)
	}
	if erased {
		f.source.count(Metric, 1)
	}
	return erased
}

// Loggable returns the text of a record, or nil if it names an erased person.
func (f *Filter) Loggable(at erasure.Position, text []byte) []byte {
	if f == nil {
		return text
	}
	if m, ok := f.people.At(at); ok && m.Mentions(text) {
		return nil
	}
	return text
}
