package verify

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/plan"
)

// A TableVersion names a version of a table. A negative version is the newest.
type TableVersion struct {
	Name    string
	Version int64

	id string // of the table, if it is known
}

// versionOf returns the version of a Delta table that an input reflects. It returns false for another kind of input,
// and for a position within a commit.
func versionOf(in view.Input) (TableVersion, bool) {
	var at struct {
		deltalake.Cursor
		Row int64 `json:"row"`
	}
	if len(in.Splits) != 1 || json.Unmarshal(in.Splits[0].Position, &at) != nil {
		return TableVersion{}, false
	}
	version := TableVersion{Name: tableOfScan(in.Name), Version: at.Version - 1, id: at.Table}
	if len(in.Datasets) > 0 {
		version.Name = in.Datasets[0]
	}
	return version, !at.Initial && at.File == 0 && at.Row == 0 && at.Version > 0
}

func atSameVersion(a, b view.Input) bool {
	first, firstIsWhole := versionOf(a)
	second, secondIsWhole := versionOf(b)
	return firstIsWhole && secondIsWhole && first == second
}

// A storedVersion is a version of a table, with what it records about its inputs.
type storedVersion struct {
	TableVersion
	store    deltalake.Store
	snapshot *deltalake.Snapshot
	newest   int64 // the table's newest version

	record    *view.Record // nil unless a job has committed the version as one of a view
	positions []view.Input
	tables    []TableVersion // those of positions that are in Delta tables
}

func pathOf(name string) []string { return stmt.InLake(external.TableName(name).Parts()) }

func (checker *Checker) readVersion(ctx context.Context, at TableVersion) (*storedVersion, error) {
	if err := checker.lake.May(ctx, pathOf(at.Name), catalog.Select); err != nil {
		return nil, err
	}
	t, err := checker.lake.Existing(ctx, pathOf(at.Name))
	if err != nil {
		if _, cause := checker.lake.Open(ctx, pathOf(at.Name)); at.id != "" && isNoTable(cause) {
			err = obstacle{err}
		}
		return nil, err
	}
	snap := t.Latest()
	s := &storedVersion{store: t.Store(), newest: snap.Version()}
	if at.id != "" && at.id != snap.Metadata().ID {
		return nil, cannot("it was replaced by another table")
	}
	if at.Version >= 0 {
		snap, err = t.At(ctx, at.Version)
	}
	if gone, ok := errors.AsType[*deltalake.VersionError](err); ok && gone.Gone {
		return nil, obstacle{err}
	} else if err != nil {
		return nil, err
	}
	s.snapshot, s.TableVersion = snap, TableVersion{at.Name, snap.Version(), snap.Metadata().ID}
	if s.record, err = view.RecordOf(snap); s.record == nil {
		return s, err
	}
	if s.positions, err = s.record.ReadInputs(ctx, t.Store()); err != nil {
		return nil, obstacle{err}
	}
	for _, in := range s.positions {
		if version, ok := versionOf(in); ok && version.id != "" {
			s.tables = append(s.tables, version)
		}
	}
	return s, nil
}

// isNoTable reports whether an error says that the lake has no Delta table with a name.
func isNoTable(err error) bool {
	return errors.Is(err, deltalake.ErrNotFound) ||
		errors.As(err, new(*lake.ViewError)) || errors.As(err, new(*lake.NotDeltaError))
}

// movingInputs counts the inputs of a view that have not ended. The clock is one of them.
func (s *storedVersion) movingInputs() (n int) {
	for _, in := range s.positions {
		if !in.Ended {
			n++
		}
	}
	if s.record.Clock != 0 {
		n++
	}
	return n
}

// isConsistent reports whether the version is one of a view that promises to reflect one version of each table.
func (s *storedVersion) isConsistent() bool {
	return s.record != nil && !view.Eventual(s.snapshot.Metadata().Configuration)
}

// positionsOf returns the recorded inputs that a scan of the view's definition stands for. The job knows a table that
// was renamed under its first name.
func (s *storedVersion) positionsOf(scan *plan.Node) []view.Input {
	op := scan.Op.(plan.Scan)
	var named, reading []view.Input
	both := false
	for _, in := range s.positions {
		sameName := tableOfScan(in.Name) == tableOfScan(scan.Name)
		if sameName {
			named = append(named, in)
		}
		if in.Connector == op.Source.Name && slices.Equal(in.Datasets, op.Datasets) {
			reading, both = append(reading, in), both || sameName
		}
	}
	if !both && reading != nil {
		return reading
	}
	return named
}
