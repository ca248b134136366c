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
	m := matcherOf(l, r, s)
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
	left, err := table.Latest().CountRows(ctx, l.Matcher(r, r.ColumnsOf(s.Dataset)))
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

func matcherOf(l *erasure.Ledger, r *erasure.Record, s *api.ErasureStep) deltalake.RowMatcher {
	switch s.Way {
	case model.ByLetters:
		return letters{l.Letters(r, s)}
	case model.BySamples:
		return samples{l.Letters(r, s), map[string]bool{}}
	default:
		return l.Matcher(r, r.ColumnsOf(s.Dataset))
	}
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

// samples matches what any step of a flow has made of a person's record, once it has seen that record.
type samples struct {
	people  erasure.Matcher
	origins map[string]bool
}

func (samples) Columns() []string { return []string{"source", "split", "offset", "row"} }

func (m samples) Rows(b *column.Batch) ([]int32, error) {
	return rowsWhere(b, func(value func(string) []byte) bool {
		origin := string(slices.Concat(value("source"), []byte{0}, value("split"), []byte{0}, value("offset")))
		if m.people.Letter(value("row")) {
			m.origins[origin] = true
		}
		return m.origins[origin]
	}), nil
}
