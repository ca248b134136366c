package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/flow"
)

// addSamples finds what the sample of a flow has of rows: by where they were read, or, where they do not say that, by
// what the last step made.
func addSamples(ctx context.Context, c *client.Conn, path string, rows []origin, steps []flow.Part) error {
	t, err := tableOf(ctx, c, path)
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil // no checkpoint has any yet
	}
	if err != nil {
		return err
	}
	all, last, results := map[string][]flow.Sample{}, map[string]string{}, map[flow.Sample]string{} // by place; places by row, and of results
	for b, err := range t.Latest().Scan(ctx, deltalake.ScanOptions{}) {
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		for i := range b.Len {
			value := func(name string) column.Scalar { return column.ScalarAt(b.Column(name), i) }
			at, s := flow.Place{Source: value("source").Str, Split: value("split").Str, Offset: value("offset").Int}, flow.Sample{Step: value("step").Str, Row: value("row").Str}
			place := at.String()
			all[place] = append(all[place], s)
			if last[s.Row] == "" || at.Offset < 0 {
				last[s.Row] = place
			}
			if at.Offset < 0 && at.Source == s.Step {
				results[s] = place
			}
		}
	}
	for i := range rows {
		o := &rows[i]
		if o.From == nil {
			p, ok := flow.PlaceOf(last[o.Row])
			if !ok {
				continue
			}
			o.From = &p
		}
		o.Sample = ways(o.From.String(), all, results)
		order := func(s flow.Sample) int {
			return slices.IndexFunc(steps, func(p flow.Part) bool { return p.Name == s.Step })
		}
		slices.SortStableFunc(o.Sample, func(a, b flow.Sample) int { return cmp.Compare(order(a), order(b)) })
		o.Sample = slices.Compact(o.Sample)
	}
	return nil
}

// ways returns what the sample has of a row, and of the results of windows that it is part of. They come in
// the order of the table's files, which is arbitrary.
func ways(place string, all map[string][]flow.Sample, results map[flow.Sample]string) (of []flow.Sample) {
	for _, s := range all[place] {
		if result := results[s]; result != "" && result != place {
			of = append(of, ways(result, all, results)...) // which include s
		} else {
			of = append(of, s)
		}
	}
	return of
}

// printSample shows a row after each step.
func (o *origin) printSample(w io.Writer, steps []flow.Part) {
	if len(o.Sample) == 0 {
		fmt.Fprintln(w, "sample:\tthe row is not in the sample that origin: full keeps")
		return
	}
	for i, s := range o.Sample {
		fmt.Fprintf(w, "%s\tafter %s: %s\n", map[bool]string{true: "sample:"}[i == 0], s.Step, s.Row)
	}
	last := slices.IndexFunc(steps, func(p flow.Part) bool { return p.Name == o.Sample[len(o.Sample)-1].Step })
	for _, p := range steps[last+1:] { // -1 is the source
		if len(p.To) > 0 && p.Kind != "route" {
			fmt.Fprintf(w, "\tit went no further than that: %s (%s) let nothing of it pass, or has no result yet\n", p.Name, p.Kind)
			return
		}
	}
}
