package aggregate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/formats/record"
)

// RowsMark stands in the origin of a window's result between the number of its rows and where they were read.
const RowsMark = " rows: "

const (
	maxSplits  = 8  // that a result names; the rows of others are counted together
	maxSamples = 20 // rows of the provenance sample that a result names
)

// origins says where the rows of a window were read.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type origins struct {
	Splits  []splitRange
	Samples []sampledRow
}

// A splitRange counts the rows of a split. The one without a source stands for all splits that are not named.
//
// Stored: schemas have the name splitRange and its exported fields. Never rename them.
type splitRange struct {
	Source, Split string
	Rows          int64
	First, Last   int64 // offsets
}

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
	var sample *record.Origin
	for _, r := range o.Samples {
		sample = &record.Origin{Source: r.Source, Split: r.Split, Offset: r.Offset, Of: sample}
	}
	return &record.Origin{Source: step, Split: fmt.Sprint(rows, RowsMark, strings.Join(parts, ", ")), Offset: -1, Sampled: sample != nil, Of: sample}
}
