package health

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// This file makes one finding of the signals that have one cause. A producer that renames a field causes all of these:
//
//	topic:orders   field_vanished/net_cents   the root, which the finding is named after
//	topic:orders   field_appeared/amount      it began at the same time in the same input
//	silver.orders  nulls/net_cents            its column comes from the field
//	silver.orders  expectation_broken/paid    it reads that column

// causesFirst has the kinds, each before those that it may cause.
var causesFirst = []Kind{
	FieldVanished, PartitionSilent, FieldAppeared, RescuedRecords, Nulls, DeadRecords, Expectation, Volume, LateRecords,
}

// alsoCauses has what a kind causes in its own dataset and downstream, whatever the columns are.
var alsoCauses = map[Kind][]Kind{
	FieldVanished:   {FieldVanished, FieldAppeared, DeadRecords, RescuedRecords, Volume},
	FieldAppeared:   {FieldAppeared, RescuedRecords},
	PartitionSilent: {PartitionSilent, Volume, LateRecords},
	Nulls:           {DeadRecords, Volume},
	DeadRecords:     {DeadRecords, Volume},
	RescuedRecords:  {RescuedRecords, Nulls, Expectation},
	Expectation:     {Volume},
	Volume:          {Volume},
	LateRecords:     {LateRecords},
}

// sameTime is how far apart signals may begin and still have one cause. That of the volume is known only to the hour.
const sameTime = time.Hour

// sameWindows replaces sameTime within one job, where cause and effect on a share are counted from the same records.
const sameWindows, minGap = 4, 5 * time.Second

// A Column is one of a dataset. Without a name it is the whole dataset.
type Column struct{ Dataset, Name string }

// Merge groups signals into findings, each with its root first. upstream returns the columns that one is computed from,
// directly or not, or the datasets for a whole dataset.
func Merge(signals []Signal, upstream func(Column) []Column) (findings [][]Signal) {
	type traced struct {
		Signal
		kind              Kind
		datasets, origins map[Column]bool
	}
	closure := func(dataset string, names ...string) map[Column]bool {
		all := map[Column]bool{}
		for _, name := range names {
			for _, c := range append(upstream(Column{dataset, name}), Column{dataset, name}) {
				all[Column{c.Dataset, strings.ToLower(c.Name)}] = true
			}
		}
		return all
	}
	var all, roots []traced
	for _, s := range signals {
		kind, _ := s.Check.Split()
		all = append(all, traced{s, kind, closure(s.Dataset, ""), closure(s.Dataset, s.Columns...)})
	}
	slices.SortStableFunc(all, func(a, b traced) int {
		return cmp.Or(slices.Index(causesFirst, a.kind)-slices.Index(causesFirst, b.kind),
			len(a.datasets)-len(b.datasets), cmp.Compare(a.Dataset, b.Dataset), a.Since.Compare(b.Since))
	})
	for _, s := range all {
		i := slices.IndexFunc(roots, func(root traced) bool {
			// An effect on a column may show much later, as in the result of a daily window.
			delay := s.Since.Sub(root.Since)
			for c := range root.origins {
				if s.origins[c] && delay > -sameTime {
					return true
				}
			}
			same := root.Dataset == s.Dataset && root.Check == s.Check // two jobs read the dataset
			downstream := s.datasets[Column{root.Dataset, ""}] && slices.Contains(alsoCauses[root.kind], s.kind)
			within := sameTime
			if s.Job == root.Job && s.kind != Volume && root.kind != PartitionSilent {
				within = sameWindows * max(s.Gap, root.Gap, minGap)
			}
			return same || downstream && delay.Abs() < within
		})
		if i < 0 {
			i, roots, findings = len(roots), append(roots, s), append(findings, nil)
		}
		findings[i] = append(findings[i], s.Signal)
	}
	return findings
}
