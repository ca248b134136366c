package sql

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// A record is what statements answered, as text.
type record struct {
	lines []string
	cols  []Column
}

func (r *record) Columns(cols []Column) error     { r.cols = cols; return nil }
func (r *record) End() error                      { return nil }
func (r *record) Done(text string, _ int64) error { r.lines = append(r.lines, text); return nil }
func (r *record) Row(values []any) error {
	cells := make([]string, len(values))
	for i, v := range values {
		cells[i] = fmt.Sprint(v)
	}
	r.lines = append(r.lines, strings.Join(cells, "|"))
	return nil
}

// begin opens a session over a lake.
func begin(t *testing.T, o Options) *Session {
	t.Helper()
	s, err := New(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func ask(t *testing.T, s *Session, text string) []string {
	t.Helper()
	r := &record{}
	if err := s.Run(t.Context(), text, r); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return r.lines
}

// differing counts the rows that two relations do not share.
func differing(t *testing.T, s *Session, a, b string) string {
	t.Helper()
	return strings.Join(ask(t, s, fmt.Sprintf("SELECT (SELECT count(*) FROM (SELECT * FROM %[1]s EXCEPT ALL SELECT * FROM %[2]s)) + (SELECT count(*) FROM (SELECT * FROM %[2]s EXCEPT ALL SELECT * FROM %[1]s))", a, b)), " ")
}

// Tables that Spark wrote, with the rows that Spark reads from them.
func TestSparkTables(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	root := testenv.DeltaData(t)
	found := 0
	for _, pattern := range []string{"dat/*/expected/latest/table_content", "golden/*/expected"} {
		all, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, expected := range all {
			folder, _, _ := strings.Cut(expected, "/expected")
			t.Run(filepath.Base(folder), func(t *testing.T) {
				if _, err := os.Stat(filepath.Join(folder, "delta")); err == nil {
					folder = filepath.Join(folder, "delta")
				}
				s, all := begin(t, Options{Lake: t.TempDir()}), "(SELECT * FROM %s)"
				if strings.Contains(folder, "data-reader-partition-values") {
					all = "(SELECT * EXCLUDE (as_timestamp) FROM %s)" // its expected rows are wrong, says who made it
				}
				if n := differing(t, s, fmt.Sprintf(all, "delta.`"+folder+"`"), fmt.Sprintf(all, "'"+expected+"/*.parquet'")); n != "0" {
					t.Errorf("%s rows differ", n)
				}
			})
			found++
		}
	}
	if found < 45 {
		t.Errorf("%d tables, want 45 and more", found)
	}
}

// DuckDB finds in the files of a version what deltalake reads from it, whoever wrote the
// table and whatever features it has.
func TestTablesOfOthers(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../deltalake/testdata/tables/*.zip")
	if err != nil || len(files) < 45 {
		t.Fatalf("%v: %d tables", err, len(files))
	}
	s := begin(t, Options{Lake: t.TempDir()})
	for _, f := range testenv.Sample(files) {
		name := strings.TrimSuffix(filepath.Base(f), ".zip")
		t.Run(name, func(t *testing.T) {
			z, err := zip.OpenReader(f)
			if err != nil {
				t.Fatal(err)
			}
			defer z.Close()
			dir := t.TempDir()
			if err := os.CopyFS(dir, z); err != nil {
				t.Fatal(err)
			}
			settle(t, dir)
			dir = filepath.Join(dir, "table")
			tbl, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(dir), deltalake.TableOptions{})
			if err != nil {
				if errors.As(err, new(*deltalake.UnsupportedError)) {
					return // TestGolden knows which
				}
				t.Fatal(err)
			}
			out := filepath.Join(t.TempDir(), "rows.parquet")
			export(t, tbl.Latest(), out)
			if n := differing(t, s, "delta.`"+dir+"`", "'"+out+"'"); n != "0" {
				t.Errorf("%s rows differ", n)
			}
		})
	}
}

// settle makes the log's paths those of the folder.
func settle(t *testing.T, dir string) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, "*", "_delta_log", "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range logs {
		if text, err := os.ReadFile(name); err == nil && bytes.Contains(text, []byte("@ROOT@")) {
			if err := os.WriteFile(name, bytes.ReplaceAll(text, []byte("@ROOT@"), []byte(dir)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func export(t *testing.T, snap *deltalake.Snapshot, name string) {
	t.Helper()
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := snap.Export(context.Background(), f, deltalake.ScanOptions{}); err != nil {
		t.Fatal(err)
	}
}

// A statement on a server reads the lake alone, however it names a file; at home people read their own.
func TestFilesOfOthers(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	ask(t, begin(t, Options{Lake: lake}), "create table silver.orders as select 1 as id")
	file := filepath.Join(t.TempDir(), "mine.csv")
	if err := os.WriteFile(file, []byte("n\nswordfish\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	server, home := begin(t, Options{Lake: lake, Confined: true}), begin(t, Options{Lake: lake})
	for _, text := range []string{"select n from read_csv('" + file + "')", "select n from '" + file + "'", "select n from read_csv(concat('" + file[:5] + "', '" + file[5:] + "'))", "set variable f = '" + file + "'; select n from read_csv(getvariable('f'))"} {
		if err := server.Run(t.Context(), text, &record{}); err == nil || strings.Contains(err.Error(), "swordfish") {
			t.Errorf("a server reads %s (%v)", text, err)
		}
		if got := ask(t, home, text); got[len(got)-1] != "swordfish" {
			t.Errorf("%s gives %s", text, got)
		}
	}
	if err := server.Run(t.Context(), "select * from read_csv('"+file+"')", &record{}); err == nil || !strings.Contains(err.Error(), file+" is outside of what this server reads") {
		t.Errorf("the error is %v", err)
	}
	if got := ask(t, server, "select id from silver.orders"); got[0] != "1" {
		t.Errorf("a table of the lake has %s", got)
	}
}

// spelled is a type as results name it.
func spelled(of string) string { return strings.ReplaceAll(of, ", ", ",") }
