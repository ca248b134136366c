package erase

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/api"
	viewdriver "github.com/weirstream/weir/connectors/view/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
)

// Tables returns the folder of a Delta table, which need not exist.
type Tables func(ctx context.Context, name string) (deltalake.Store, error)

// open returns nil if there is no such table.
func (t Tables) open(ctx context.Context, name string) (*deltalake.Table, error) {
	store, err := t(ctx, name)
	if err != nil {
		return nil, err
	}
	table, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir"})
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, nil
	}
	return table, err
}

// Schema implements that of Facts.
func (t Tables) Schema(ctx context.Context, name string) (_ *column.Schema, isView bool, _ error) {
	table, err := t.open(ctx, name)
	if table == nil {
		return nil, false, err
	}
	s := table.Latest()
	info, isView := view.Describe(s.Protocol(), s.Metadata())
	return s.Schema(), isView && info.Retired == "", nil
}

// Delete carries out a delete step. The job of a view must be held or gone.
func (t Tables) Delete(ctx context.Context, l *erasure.Ledger, r *erasure.Record, s *api.ErasureStep) error {
	table, err := t.open(ctx, s.Dataset)
	if table == nil {
		return err
	}
	m := matcherOf(l, r, s, table)
	switch s.Way {
	case model.ByIdentity, model.ByLetters:
	case model.BySamples:
		if _, err := table.Latest().CountRows(ctx, m); err != nil { // it learns the people's records
			return err
		}
	default:
		m = noRows{l.People(r)}
	}
	if table.Latest().Protocol().IsView() {
		var build string
		s.Rows, s.Version, build, err = viewdriver.EraseView(ctx, table.Store(), r.ID, m)
		if s.Way == model.Anonymous || s.Way == model.OnlyPurged || s.Build != "" {
			s.Build = build
		}
		return err
	}
	done, err := table.Erase(ctx, r.ID, m)
	if err == nil {
		s.Rows, s.Version = done.RowsDeleted, table.Latest().Version()
	}
	return err
}

// Seal sets the version at which a history step cuts, unless there is no table. It reports rows that still match.
func (t Tables) Seal(ctx context.Context, l *erasure.Ledger, r *erasure.Record, s *api.ErasureStep) error {
	table, err := t.open(ctx, s.Dataset)
	if table == nil {
		return err
	}
	left, err := table.Latest().CountRows(ctx, l.Matcher(r, columnsIn(table.Latest().Schema(), r.Columns, s.Dataset)))
	if err != nil {
		return err
	}
	if left > 0 {
		r.Report(api.Unreached{Kind: api.TableDataset, Name: s.Dataset, Cure: "erase again, unless those rows are new",
			Reason: fmt.Sprintf("it had %d rows of the people after the deletes", left)})
	}
	version := table.Latest().Sealed()
	if !table.Latest().Protocol().IsView() {
		version, err = table.SealHistory(ctx)
	}
	if err != nil || version == 0 { // the view was created after its job had been erased
		return err
	}
	sealed, err := table.At(ctx, version)
	if err == nil {
		s.Version, s.Sealed = version, sealed.Timestamp().UTC()
	}
	return err
}

func matcherOf(l *erasure.Ledger, r *erasure.Record, s *api.ErasureStep, table *deltalake.Table) deltalake.RowMatcher {
	switch s.Way {
	case model.ByLetters:
		return letters{l.Letters(r, s)}
	case model.BySamples:
		return samples{l.Letters(r, s), map[string]bool{}}
	default:
		return l.Matcher(r, columnsIn(table.Latest().Schema(), r.Columns, s.Dataset))
	}
}

// columnsIn returns those of some identity columns that belong to a table. If it has rescued fields, each is also
// looked for among these, and need not have become a column.
func columnsIn(schema *column.Schema, all []api.IdentityColumn, table string) (columns []api.IdentityColumn) {
	for _, c := range all {
		if c.Dataset != table {
			continue
		}
		rescued := rescuedColumns(schema, c)
		if _, found := erasure.FieldAt(schema.Fields, c.Column); found || rescued == nil {
			columns = append(columns, c)
		}
		columns = append(columns, rescued...)
	}
	return columns
}

func rescuedColumns(schema *column.Schema, c api.IdentityColumn) (columns []api.IdentityColumn) {
	for _, name := range erasure.RescuedColumns {
		rescued := c
		rescued.Column = name + model.InJSON + c.Column
		if _, found := erasure.FieldAt(schema.Fields, rescued.Column); found {
			columns = append(columns, rescued)
		}
	}
	return columns
}

// CountRescued returns how many rows of a table have the people only among their rescued fields. The identity column of
// such a row is null, and so is that of its copies in other tables.
func (t Tables) CountRescued(ctx context.Context, l *erasure.Ledger, r *erasure.Record, name string) (int64, error) {
	table, err := t.open(ctx, name)
	if table == nil {
		return 0, err
	}
	s := table.Latest()
	columns := slices.DeleteFunc(columnsIn(s.Schema(), r.Columns, name), func(c api.IdentityColumn) bool { return c.Mask })
	isRescued := func(c api.IdentityColumn) bool { return !slices.Contains(r.Columns, c) }
	plain := slices.DeleteFunc(slices.Clone(columns), isRescued)
	if len(plain) == len(columns) {
		return 0, nil
	}
	all, err := s.CountRows(ctx, l.Matcher(r, columns))
	if err != nil {
		return 0, err
	}
	found, err := s.CountRows(ctx, l.Matcher(r, plain))
	return all - found, err
}

// noRows matches no row, but still recognizes the people in texts.
type noRows struct{ erasure.Matcher }

func (noRows) Columns() []string { return nil }

func rowsWhere(b *column.Batch, matches func(value func(name string) []byte) bool) (rows []int32) {
	for i := range b.Len {
		if matches(func(name string) []byte { return column.ScalarAt(b.Column(name), i).AppendText(nil) }) {
			rows = append(rows, int32(i))
		}
	}
	return rows
}

// letters matches the rows of a dead-letter queue.
type letters struct{ people erasure.Matcher }

func (letters) Columns() []string { return []string{"record"} }

func (m letters) Rows(b *column.Batch) ([]int32, error) {
	return rowsWhere(b, func(value func(string) []byte) bool { return m.people.Letter(value("record")) }), nil
}

func (m letters) Masked(b *column.Batch) (*column.Batch, []int32) {
	return m.people.Below("record" + model.InJSON).Masked(b)
}

// samples matches what any step of a flow has made of a record that names a person, once it has seen that record.
type samples struct {
	people  erasure.Matcher
	origins map[string]bool
}

func (samples) Columns() []string { return []string{"source", "split", "offset", "row"} }

func (m samples) Rows(b *column.Batch) ([]int32, error) {
	return rowsWhere(b, func(value func(string) []byte) bool {
		origin := string(slices.Concat(value("source"), []byte{0}, value("split"), []byte{0}, value("offset")))
		if row := value("row"); m.people.Letter(row) || m.people.Mask(row) != nil {
			m.origins[origin] = true
		}
		return m.origins[origin]
	}), nil
}
