package review

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/sql/viewdiff"
)

// rows writes the results of --diff.
func (p *Page) rows(all []viewdiff.Result) {
	if all == nil {
		return
	}
	p.section("The rows, at the positions of the live views")
	if len(all) == 0 {
		p.notes("", "no view changes")
	}
	for _, r := range all {
		if r.Unknown != "" {
			p.heading(1, "%s: not computed", r.View)
			p.notes("why", r.Unknown)
			continue
		}
		p.heading(1, "%s: %d added, %d removed and %d changed, from %s to %s",
			r.View, r.Added, r.Removed, r.Changed, count(r.Before, "row"), count(r.After, "row"))
		table := [][]string{{"SAMPLE"}}
		var changed []string
		for _, c := range r.Columns {
			table[0] = append(table[0], c.Name)
			if c.Changed > 0 {
				changed = append(changed, c.Name+" in "+count(c.Changed, "row"))
			}
		}
		p.notes("changed", strings.Join(changed, ", "))
		if r.Changed > 0 || r.Added > 0 && r.Removed > 0 {
			p.notes("paired by", strings.Join(r.Key, ", "))
		}
		if r.Key == nil && r.Added > 0 && r.Removed > 0 {
			p.notes("note", "no key identifies the rows, so a changed one counts as removed and added")
		}
		p.notes("note", r.Notes...)
		for _, s := range r.Samples {
			table = append(table, sampleRow(s))
		}
		if r.Samples != nil {
			p.table(table)
		}
	}
}

func sampleRow(s viewdiff.Sample) []string {
	row := []string{"changed"}
	if s.Before == nil {
		row[0], s.Before = "added", s.After
	} else if s.After == nil {
		row[0], s.After = "removed", s.Before
	}
	for i := range s.After {
		cell := valueText(s.After[i])
		if old := valueText(s.Before[i]); old != cell {
			cell = old + " → " + cell
		}
		row = append(row, cell)
	}
	return row
}

func valueText(v *string) string {
	switch {
	case v == nil:
		return "NULL"
	case *v == "" || *v == "NULL" || strings.TrimSpace(*v) != *v:
		return strconv.Quote(*v)
	}
	return *v
}
