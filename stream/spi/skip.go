package spi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
)

// A Skipper is a SourceDriver whose records have stable offsets, so that a user can name one to be skipped. Its
// readers ask Env.Skip before they decode a record. The job manager calls its methods.
type Skipper interface {
	// ListSplits returns the ids of the splits that the source would read now. env has no row type. It may block.
	ListSplits(ctx context.Context, env Env) ([]string, error)
	// Passed reports whether a reader that is restored at a position starts after an offset. It returns an error
	// if the split cannot have that offset. at.Position is nil for a split that no checkpoint has.
	Passed(at dataflow.SplitState, offset int64) (bool, error)
}

// SkippedRecords counts the records that a source has skipped on request.
const SkippedRecords = "skipped_records_total"

// loggedBytes is how much of a skipped record is logged.
const loggedBytes = 4 << 10

// Skip reports whether a reader must drop the record that covers the offsets first to last of a split. It logs
// and counts such a record. Each of Skips applies once. It is called on the subtask's turn.
func (e *Env) Skip(split string, first, last int64, record []byte) bool {
	names := func(o dataflow.Override) bool {
		return first <= o.Offset && o.Offset <= last && o.Split == split && o.Record == ""
	}
	i := slices.IndexFunc(e.Skips.left, names)
	if i < 0 {
		return false
	}
	e.Count(SkippedRecords, 1)
	e.Log.Warn("a record is skipped, as requested with weir errors skip", "split", split, "offset", e.Skips.left[i].Offset,
		"bytes", len(record), "record", string(record[:min(len(record), loggedBytes)]))
	e.Skips.left = slices.DeleteFunc(e.Skips.left, names)
	return true
}

// Skips are the records that one reader has yet to skip or correct. A nil *Skips has none.
type Skips struct{ left []dataflow.Override }

// SkipsOf returns the skips that name a source, or nil.
func SkipsOf(source dataflow.OperatorID, all []dataflow.Skip) (own *Skips) {
	for _, s := range all {
		if s.Source == source {
			own = own.With([]dataflow.Override{{Skip: s}})
		}
	}
	return own
}

// With returns s with more records.
func (s *Skips) With(more []dataflow.Override) *Skips {
	if len(more) == 0 {
		return s
	}
	return &Skips{slices.Concat(cmp.Or(s, new(Skips)).left, more)}
}

// Corrected returns the record at an offset as a user has corrected it, or else unchanged. It may be called only if
// Any is true.
func (s *Skips) Corrected(split string, offset int64, record []byte) []byte {
	names := func(o dataflow.Override) bool { return o.Offset == offset && o.Split == split && o.Record != "" }
	for i := slices.IndexFunc(s.left, names); i >= 0; i = slices.IndexFunc(s.left, names) {
		if o := s.left[i]; o.Patch {
			record = patched(record, o.Record)
		} else {
			record = []byte(o.Record)
		}
		s.left = slices.Delete(s.left, i, i+1)
	}
	return record
}

// patched returns a JSON object with the fields of another. It leaves any other record for its decoder to reject.
func patched(record []byte, patch string) []byte {
	var fields, changed map[string]json.RawMessage
	if json.Unmarshal(record, &fields) != nil || fields == nil || json.Unmarshal([]byte(patch), &changed) != nil {
		return record
	}
	for name, value := range changed {
		maps.DeleteFunc(fields, func(other string, _ json.RawMessage) bool { return strings.EqualFold(other, name) })
		fields[name] = value
	}
	text, _ := json.Marshal(fields) // all values were read as JSON
	return text
}

// Any reports whether a record is left to skip. Env.Skip may be called only then.
func (s *Skips) Any() bool { return s != nil && len(s.left) > 0 }

// SkipHint returns what follows the position of a record in a failure message: the command that skips it.
func (e *Env) SkipHint(split string, offset int64) string {
	return fmt.Sprintf(" (to skip this record: %s)", dataflow.Skip{Source: e.Operator, Split: split, Offset: offset}.Command(e.Pipeline))
}
