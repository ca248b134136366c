package jobs

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
)

var errHalfBuilt = errors.New("a reader has seen it empty or half-built")

// The markers of one edit.
const (
	poisonMarker = iota // before the apply, after a query that fails at it
	midMarker           // during the apply
	freshMarker         // after the apply, in a record and in the row of a new shop
	lastMarker          // closes the window; the second partition gets the next one

	markersPerEdit = lastMarker + 2
)

// marker returns the value of w in a marker of an edit. The records before the first apply belong to the edit -1.
func marker(edit, which int) int64 { return 1 << ((edit+1)*markersPerEdit + which) }

// A tableReader polls a table, and reads every version of it.
type tableReader struct {
	name    string
	table   *deltalake.Table // nil until it exists
	latest  *deltalake.Snapshot
	rows    []string
	markers []int64 // of each version since the last check
	emptied bool    // a version had no rows, after one with markers
}

// follow is poll for a table that may be getting another name. While the old name can be read, the new one has the same
// rows or no table. After that, the new one must have all versions.
func (r *tableReader) follow(l *lake, name string) error {
	if r.name != name && r.latest != nil {
		early := tableReader{name: name}
		if err := early.poll(l); err != nil {
			return err
		}
		if r.poll(l) == nil {
			if early.latest != nil && !slices.Equal(early.rows, r.rows) {
				return fmt.Errorf("%w: it has other rows than %s", errHalfBuilt, r.name)
			}
			return nil
		}
	}
	if r.name != name {
		r.name, r.table = name, nil
	}
	return r.poll(l)
}

// poll reads the new versions. A table that was not seen yet may be missing.
func (r *tableReader) poll(l *lake) (err error) {
	ctx, path := l.t.Context(), strings.ReplaceAll(r.name, ".", "/")
	has := func(version int64) bool {
		_, err := os.Stat(fmt.Sprintf("%s/lake/%s/_delta_log/%020d.json", l.dir, path, version))
		return err == nil
	}
	if r.table != nil && has(r.latest.Version()) && !has(r.latest.Version()+1) { // much cheaper than Refresh
		return nil
	}
	if r.table == nil {
		r.table, err = deltalake.Open(ctx, l.store(path), deltalake.TableOptions{})
		if errors.Is(err, deltalake.ErrNotFound) && r.latest == nil {
			return nil
		} else if err != nil {
			return err
		}
	}
	newest, err := r.table.Refresh(ctx)
	for err == nil && (r.latest == nil || r.latest.Version() < newest.Version()) {
		next := newest
		if r.latest != nil && r.latest.Version()+1 < newest.Version() {
			next, err = r.table.At(ctx, r.latest.Version()+1)
		}
		if err == nil {
			err = r.read(l, next)
		}
	}
	return err
}

func (r *tableReader) read(l *lake, version *deltalake.Snapshot) error {
	var rows []string
	var markers int64
	for batch, err := range version.Scan(l.t.Context(), deltalake.ScanOptions{}) {
		if err != nil {
			return err
		}
		for i := range batch.Len {
			row := map[string]string{}
			for column, value := range strings.Split(lineAt(batch, i), ",") {
				row[version.Schema().Fields[column].Name] = value
			}
			w, _ := strconv.ParseInt(row["w"], 10, 64) // it is null in the total of no rows
			rows, markers = append(rows, namedLine(row)), markers+w
		}
	}
	slices.Sort(rows)
	r.emptied = r.emptied || rows == nil && slices.ContainsFunc(r.markers, func(has int64) bool { return has != 0 })
	r.latest, r.rows, r.markers = version, rows, append(r.markers, markers)
	return nil
}

// check reports a version that is empty, or lacks a marker which an earlier one had and the table is to keep.
// A new table is empty until its first result.
func (r *tableReader) check(kept int64) error {
	if r.emptied {
		return fmt.Errorf("%s: %w: a version has no rows", r.name, errHalfBuilt)
	}
	var had int64
	for i, has := range r.markers {
		if had&kept&^has != 0 {
			return fmt.Errorf("%s: %w: of the markers %x, those at %d are too few", r.name, errHalfBuilt, r.markers, i)
		}
		had |= has
	}
	r.markers = r.markers[len(r.markers)-1:]
	return nil
}

// checkColumns compares the names of a view's columns, and the types that its query names.
func (r *tableReader) checkColumns(d *dataset) error {
	if d.kind != viewDataset {
		return nil
	}
	var got []string
	for _, f := range r.latest.Schema().Fields {
		got = append(got, f.Name)
	}
	if !slices.Equal(got, d.columns()) {
		return fmt.Errorf("%s has the columns %v, and should have %v", d.name, got, d.columns())
	}
	names := strings.NewReplacer("bigint", "long", "int", "integer", " ", "")
	for i, f := range r.latest.Schema().Fields {
		cast, ok := d.tree.Items[i].X.(*syntax.Cast)
		if ok && f.Type.String() != names.Replace(strings.ToLower(sqlOf(cast.Type))) {
			return fmt.Errorf("%s: the column %s has the type %s, and is %s", d.name, f.Name, f.Type, sqlOf(cast))
		}
	}
	return nil
}
