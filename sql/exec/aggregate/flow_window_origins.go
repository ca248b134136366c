package aggregate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/formats/record"
)

// This file tracks the provenance of a flow's window results. While a window is open, its accumulator counts the rows
// of each source split, with their lowest and highest offset. The result row then gets a summary as its origin:
//
//	12 rows: orders 0:100-140, orders 1:7-9
//
// The state stays bounded however many rows a window has. Only the first maxSplits splits are named, and the rows of
// all further ones are counted together, so the total is always exact.

// RowsMark separates the row count from the list of splits in the origin of a window's result.
const RowsMark = " rows: "

const (
	maxSplits  = 8  // the most splits that a result names
	maxSamples = 20 // the most rows of the provenance sample that a result names
)

// origins says where the rows of a window were read.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type origins struct {
	Splits  []splitRange
	Samples []sampledRow
}

// A splitRange counts the rows of one split. The entry with an empty Source and Split counts all unnamed splits.
//
// Stored: schemas have the name splitRange and its exported fields. Never rename them.
type splitRange struct {
	Source, Split string
	Rows          int64
	First, Last   int64 // the lowest and the highest offset
}

// A sampledRow is the position of an input row that belongs to the provenance sample.
//
// Stored: schemas have the name sampledRow and its exported fields. Never rename them.
type sampledRow struct {
	Source, Split string
	Offset        int64
}

func (o *origins) addOrigin(from *record.Origin) {
	o.addSplit(splitRange{from.Source, from.Split, 1, from.Offset, from.Offset})
	if from.Sampled {
		o.addSample(sampledRow{from.Source, from.Split, from.Offset})
	}
}

func (o *origins) addSplit(r splitRange) {
	same := func(s splitRange) bool { return s.Source == r.Source && s.Split == r.Split }
	i := slices.IndexFunc(o.Splits, same)
	if i < 0 && len(o.Splits) >= maxSplits {
		// The list is full, so the rows go to the entry for unnamed splits.
		r.Source, r.Split = "", ""
		i = slices.IndexFunc(o.Splits, same)
	}
	if i < 0 {
		o.Splits = append(o.Splits, r)
		return
	}
	s := &o.Splits[i]
	s.Rows, s.First, s.Last = s.Rows+r.Rows, min(s.First, r.First), max(s.Last, r.Last)
}

func (o *origins) addSample(r sampledRow) {
	if len(o.Samples) < maxSamples && !slices.Contains(o.Samples, r) {
		o.Samples = append(o.Samples, r)
	}
}

func (o *origins) merge(other origins) {
	for _, r := range other.Splits {
		o.addSplit(r)
	}
	for _, r := range other.Samples {
		o.addSample(r)
	}
}

// origin returns the origin of the window's result, or nil if its rows had none.
func (o *origins) origin(step string) *record.Origin {
	if len(o.Splits) == 0 {
		return nil
	}
	var parts []string
	rows := int64(0)
	for _, r := range slices.SortedFunc(slices.Values(o.Splits), func(a, b splitRange) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Split, b.Split))
	}) {
		rows += r.Rows
		if r.Source == "" && r.Split == "" {
			parts = append(parts, fmt.Sprint(r.Rows, " of others"))
		} else {
			parts = append(parts, fmt.Sprintf("%s %s:%d-%d", r.Source, r.Split, r.First, r.Last))
		}
	}
	// The sampled rows form a linked list through Origin.Of.
	var sample *record.Origin
	for _, r := range o.Samples {
		sample = &record.Origin{Source: r.Source, Split: r.Split, Offset: r.Offset, Of: sample}
	}
	return &record.Origin{Source: step, Split: fmt.Sprint(rows, RowsMark, strings.Join(parts, ", ")), Offset: -1, Sampled: sample != nil, Of: sample}
}
