package deltalake

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/weirstream/weir/deltalake/internal/plainjson"
)

// sparkFeatures are writer features that both sides write, in one Spark session.
var sparkFeatures = []struct {
	name string
	run  func(t *testing.T, o *others)
}{
	{"identity", sparkIdentity}, {"rowTracking", sparkRowTracking}, {"suspendedRows", sparkSuspendedRows}, {"clustering", sparkClustering},
	{"schemas", sparkSchemas}, {"variant", sparkVariant}, {"erasure", sparkErasure},
}

// sparkRows runs a query and decodes its rows into []T.
func sparkRows[T any](t *testing.T, o *others, sql string) []T {
	t.Helper()
	var out []T
	for _, h := range o.ask(t, map[string]any{"cmd": "rows", "sql": sql}).H {
		var r T
		if err := json.Unmarshal([]byte(h), &r); err != nil {
			t.Fatalf("%s: %v", h, err)
		}
		out = append(out, r)
	}
	return out
}

func openFolder(t *testing.T, dir string) *Table {
	t.Helper()
	tbl, err := Open(context.Background(), NewFolderStore(dir), TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return tbl
}

// Spark goes on with the values that we gave, and we with Spark's.
func sparkIdentity(t *testing.T, o *others) {
	ctx := context.Background()
	for _, id := range []Field{Identity("id", 5, 3), IdentityByDefault("id", 100, -7)} {
		for _, props := range []map[string]string{{"delta.columnMapping.mode": "name", "delta.enableDeletionVectors": "true", "delta.enableRowTracking": "true"}} {
			if id.Metadata[identityExplicit][0] == 'f' {
				props = nil
			}
			dir := filepath.Join(t.TempDir(), "t")
			tbl := identityTable(t, NewFolderStore(dir), id, props)
			table := "delta.`" + dir + "`"
			step := int64(3)
			if string(id.Metadata[identityExplicit]) == "true" {
				step = -7
			}
			total := 0
			agree := func(what string, added int) {
				t.Helper()
				total += added
				tbl = openFolder(t, dir)
				ours := longs(t, tbl, "id")
				var theirs []int64
				for _, r := range sparkRows[struct{ ID int64 }](t, o, "SELECT id FROM "+table) {
					theirs = append(theirs, r.ID)
				}
				slices.Sort(theirs)
				if len(ours) != total || !slices.Equal(ours, theirs) || len(slices.Compact(slices.Clone(ours))) != total {
					t.Fatalf("%s: we read %v, Spark %v, want %d different ones", what, ours, theirs, total)
				}
				mark := markOf(t, tbl, "id")
				for _, x := range ours {
					if step > 0 && x > mark || step < 0 && x < mark || (x-mark)%step != 0 {
						t.Fatalf("%s: value %d against mark %d", what, x, mark)
					}
				}
			}
			appendWords(t, tbl, "a", "b", "c")
			agree("our append", 3)
			o.ask(t, map[string]any{"cmd": "sql", "sql": "INSERT INTO " + table + " (word) VALUES ('d'), ('e')"})
			agree("Spark's insert", 2)
			appendWords(t, tbl, "f")
			agree("our append after it", 1)
			o.ask(t, map[string]any{"cmd": "sql", "sql": "MERGE INTO " + table + " t USING (SELECT 'a' w UNION ALL SELECT 'z') s ON t.word = s.w WHEN MATCHED THEN UPDATE SET word = 'A' WHEN NOT MATCHED THEN INSERT (word) VALUES (s.w)"})
			agree("Spark's merge", 1)
			if _, err := tbl.Merge(ctx, Merge{Source: Batches(words([]string{"y", "z"})), On: mustExpr(t, "target.word = source.word"),
				Clauses: []MergeClause{{Action: MatchedUpdate}, {Action: NotMatchedInsert}}}); err != nil {
				t.Fatal(err)
			}
			agree("our merge", 1)
			add, err := apart(tbl, tbl.IdentityValues(), nil, words([]string{"1", "2"}).Columns[0])
			if err != nil {
				t.Fatal(err)
			}
			// Its values are reserved: Spark passes over them.
			o.ask(t, map[string]any{"cmd": "sql", "sql": "INSERT INTO " + table + " (word) VALUES ('g')"})
			o.ask(t, map[string]any{"cmd": "sql", "sql": "ALTER TABLE " + table + " ALTER COLUMN id SYNC IDENTITY"})
			if _, err := tbl.Commit(ctx, Commit{Adds: []*AddFile{add}}); err != nil {
				t.Fatal(err)
			}
			agree("our file", 3)
		}
	}
}

// Spark reads the row ids and commit versions that we keep, and we those that it
// keeps, through changes by both.
func sparkRowTracking(t *testing.T, o *others) {
	ctx := context.Background()
	for name, props := range map[string]map[string]string{
		"vectors": {"delta.enableDeletionVectors": "true", "delta.columnMapping.mode": "name"}, "byID": {"delta.columnMapping.mode": "id"}, "late": nil,
	} {
		dir := filepath.Join(t.TempDir(), "t")
		conf := map[string]string{}
		if props != nil {
			conf["delta.enableRowTracking"] = "true"
		}
		maps.Copy(conf, props)
		tbl, err := Create(ctx, NewFolderStore(dir), CreateOptions{Schema: trackedBatch(nil).Schema, Properties: conf})
		if err != nil {
			t.Fatal(err)
		}
		table := "delta.`" + dir + "`"
		rows := func(from, to int64) map[int64]int64 {
			out := map[int64]int64{}
			for k := from; k < to; k++ {
				out[k] = k * 10
			}
			return out
		}
		add := func(from, to int64) {
			t.Helper()
			if _, err := tbl.Append(ctx, Batches(trackedBatch(rows(from, to))), WriteOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		add(0, 10)
		add(10, 20)
		if props == nil {
			on := "true"
			if _, err := tbl.SetProperties(ctx, map[string]*string{rowTrackingProperty: &on}); err != nil {
				t.Fatal(err)
			}
		}
		var before trackedModel
		agree := func(what string) {
			t.Helper()
			tbl = openFolder(t, dir)
			ours, theirs := readTracked(t, tbl.Latest()), trackedModel{}
			for _, r := range sparkRows[struct{ Key, Val, ID, Version int64 }](t, o, "SELECT key, val, _metadata.row_id AS id, _metadata.row_commit_version AS version FROM "+table) {
				theirs[r.Key] = trackedRow{r.Val, r.ID, r.Version}
			}
			if !maps.Equal(ours, theirs) {
				t.Fatalf("%s, %s:\nwe read %v\nSpark   %v", name, what, ours, theirs)
			}
			for k, r := range before {
				if now, ok := ours[k]; ok && (now.id != r.id || now.version < r.version) {
					t.Fatalf("%s, %s: row %d was %+v and is %+v", name, what, k, r, now)
				}
			}
			before = ours
		}
		agree("our appends")
		for i, step := range []any{
			"UPDATE " + table + " SET val = val + 1 WHERE key % 4 = 1",
			func() error {
				_, err := tbl.Update(ctx, map[string]*Expr{"val": mustExpr(t, "val + 1")}, mustExpr(t, "key % 3 = 1"))
				return err
			},
			"DELETE FROM " + table + " WHERE key = 7",
			func() error {
				_, err := tbl.Merge(ctx, Merge{Source: Batches(trackedBatch(rows(15, 25))), On: mustExpr(t, "target.key = source.key"),
					Clauses: []MergeClause{{Action: MatchedUpdate, If: mustExpr(t, "target.key > 17")}, {Action: NotMatchedInsert}}})
				return err
			},
			"MERGE INTO " + table + " t USING (SELECT explode(sequence(22, 30)) k) s ON t.key = s.k WHEN MATCHED THEN UPDATE SET val = 1 WHEN NOT MATCHED THEN INSERT (key, val, part) VALUES (s.k, 2, 0)",
			func() error { _, err := tbl.Delete(ctx, mustExpr(t, "key = 12 OR key = 28")); return err },
			func() error { _, err := tbl.Optimize(ctx, OptimizeOptions{}); return err },
			"UPDATE " + table + " SET val = -val WHERE key % 5 = 2",
			"OPTIMIZE " + table,
			func() error { _, err := tbl.Optimize(ctx, OptimizeOptions{ZOrder: []string{"val"}}); return err },
			"INSERT INTO " + table + " VALUES (90, 1, 1), (91, 2, 1)",
			func() error { add(60, 64); return nil },
		} {
			what := fmt.Sprintf("step %d", i)
			if sql, ok := step.(string); ok {
				what = sql[:8]
				o.ask(t, map[string]any{"cmd": "sql", "sql": sql})
			} else if err := step.(func() error)(); err != nil {
				t.Fatal(err)
			}
			agree(what)
		}
	}
}

// While row tracking is suspended neither side gives out row ids; when either turns
// it on again, both read the same ids, none of them twice.
func sparkSuspendedRows(t *testing.T, o *others) {
	ctx := context.Background()
	for _, by := range []string{"Spark's", "ours"} {
		dir := filepath.Join(t.TempDir(), "t")
		table := "delta.`" + dir + "`"
		if _, err := Create(ctx, NewFolderStore(dir), CreateOptions{Schema: trackedBatch(nil).Schema, Properties: map[string]string{rowTrackingProperty: "true"}}); err != nil {
			t.Fatal(err)
		}
		add := func(keys ...int64) {
			t.Helper()
			rows := map[int64]int64{}
			for _, k := range keys {
				rows[k] = k
			}
			if _, err := openFolder(t, dir).Append(ctx, Batches(trackedBatch(rows)), WriteOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		sql := func(text string) { o.ask(t, map[string]any{"cmd": "sql", "sql": text}) }
		turn := func(who, tracks, suspended string) {
			t.Helper()
			if who == "Spark's" { // it takes them one by one only, first what ends
				steps := []string{fmt.Sprintf("'%s' = '%s'", rowTrackingProperty, tracks), fmt.Sprintf("'%s' = '%s'", suspendedProperty, suspended)}
				if tracks == "true" {
					slices.Reverse(steps)
				}
				for _, set := range steps {
					sql("ALTER TABLE " + table + " SET TBLPROPERTIES (" + set + ")")
				}
			} else if _, err := openFolder(t, dir).SetProperties(ctx, map[string]*string{rowTrackingProperty: &tracks, suspendedProperty: &suspended}); err != nil {
				t.Fatal(err)
			}
		}
		add(1, 2, 3)
		turn(by, "false", "true")
		add(4, 5)
		sql("INSERT INTO " + table + " VALUES (6, 6, 0), (7, 7, 0)")
		sql("UPDATE " + table + " SET val = 0 WHERE key = 4")
		tbl := openFolder(t, dir)
		if mark, err := tbl.Latest().rowMark(); err != nil || mark != 2 {
			t.Errorf("%s: mark %d, %v, want 2", by, mark, err)
		}
		for _, a := range tbl.Latest().Files() {
			if rows, _ := a.NumRecords(); (a.BaseRowID != nil) != (rows == 3) {
				t.Errorf("%s: file %s", by, plainjson.Text(a))
			}
		}
		turn(by, "true", "false")
		add(8)
		sql("INSERT INTO " + table + " VALUES (9, 9, 0)")
		ours, theirs, ids := readTracked(t, openFolder(t, dir).Latest()), trackedModel{}, map[int64]bool{}
		for _, r := range sparkRows[struct{ Key, Val, ID, Version int64 }](t, o, "SELECT key, val, _metadata.row_id AS id, _metadata.row_commit_version AS version FROM "+table) {
			theirs[r.Key] = trackedRow{r.Val, r.ID, r.Version}
			ids[r.ID] = true
		}
		if !maps.Equal(ours, theirs) || len(ids) != 9 {
			t.Errorf("%s: we read %v\nSpark %v", by, ours, theirs)
		}
	}
}

// Spark sees our clustering columns, optimizes after us, and we after it; a table
// that Spark clusters goes on with us.
func sparkClustering(t *testing.T, o *others) {
	ctx := context.Background()
	rng := rand.New(rand.NewPCG(3, 4))
	type detail struct{ ClusteringColumns []string }
	for _, mode := range []string{"none", "name"} {
		dir := filepath.Join(t.TempDir(), "t")
		table := "delta.`" + dir + "`"
		tbl, err := Create(ctx, NewFolderStore(dir), CreateOptions{Schema: pointSchema(), ClusterBy: []string{"x", "y"}, Properties: map[string]string{"delta.columnMapping.mode": mode}})
		if err != nil {
			t.Fatal(err)
		}
		add := func(from int) {
			t.Helper()
			if _, err := tbl.Append(ctx, Batches(points(rng, from, 50)), WriteOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		agree := func(what string, columns ...string) {
			t.Helper()
			tbl = openFolder(t, dir)
			if got := sparkRows[detail](t, o, "DESCRIBE DETAIL "+table); len(got) != 1 || !slices.Equal(got[0].ClusteringColumns, columns) {
				t.Fatalf("%s: Spark says %+v, want %v", what, got, columns)
			}
			if got := tbl.Latest().ClusteringColumns(); !slices.Equal(got, columns) {
				t.Fatalf("%s: clustering columns %v, want %v", what, got, columns)
			}
			a := sparkRows[struct{ N, S int64 }](t, o, "SELECT count(*) n, sum(key) s FROM "+table)
			n, sum := 0, int64(0)
			for _, k := range longs(t, tbl, "key") {
				n, sum = n+1, sum+k
			}
			if a[0].N != int64(n) || a[0].S != sum {
				t.Fatalf("%s: Spark counts %+v, we %d with sum %d", what, a, n, sum)
			}
		}
		liquid := func(what string) {
			t.Helper()
			for _, a := range tbl.Latest().Files() {
				if _, same := a.cube([]string{"x", "y"}); a.ClusteringProvider != clusterProvider || !same {
					t.Fatalf("%s: file %s", what, plainjson.Text(a))
				}
			}
		}
		add(0)
		add(50)
		if _, err := tbl.Optimize(ctx, OptimizeOptions{}); err != nil {
			t.Fatal(err)
		}
		agree("our optimize", "x", "y")
		add(100)
		o.ask(t, map[string]any{"cmd": "sql", "sql": "INSERT INTO " + table + " VALUES (1, 2, 1000), (3, 4, 1001)"})
		o.ask(t, map[string]any{"cmd": "sql", "sql": "OPTIMIZE " + table})
		agree("Spark's optimize", "x", "y")
		liquid("Spark's optimize")
		add(150)
		if m, err := tbl.Optimize(ctx, OptimizeOptions{}); err != nil || !m.Committed {
			t.Fatal(m, err)
		}
		agree("ours after it", "x", "y")
		liquid("ours after it")
		o.ask(t, map[string]any{"cmd": "sql", "sql": "ALTER TABLE " + table + " CLUSTER BY (y)"})
		agree("Spark's change", "y")
		if _, err := tbl.ClusterBy(ctx, "key", "x"); err != nil {
			t.Fatal(err)
		}
		agree("our change", "key", "x")
		if _, err := tbl.ClusterBy(ctx); err != nil {
			t.Fatal(err)
		}
		agree("none")
	}
}

// We and Spark overwrite the schema of the same mapped table: the same columns keep their
// ids and names in files, and as many ids are given out.
func sparkSchemas(t *testing.T, o *others) {
	ctx := context.Background()
	str, long := Of(KindString), Of(KindLong)
	before := NewSchema(Col("id", long), Col("a", Of(KindInteger)), Col("s", StructOf(Col("x", long), Col("y", str))), Col("u", StructOf(Col("x", long))), Col("l", ListOf(StructOf(Col("z", str)))), Col("gone", str))
	after := NewSchema(Col("new", str), Col("ID", long), Col("a", str), Col("s", StructOf(Col("x", long), Col("y", long))), Col("u", StructOf(Col("x", long))), Col("l", ListOf(StructOf(Col("z", str)))))
	for _, mode := range []string{"name", "id"} {
		dirs := []string{filepath.Join(t.TempDir(), "ours"), filepath.Join(t.TempDir(), "sparks")}
		tbl, err := Create(ctx, NewFolderStore(dirs[0]), CreateOptions{Schema: before, Properties: map[string]string{"delta.columnMapping.mode": mode}})
		if err == nil {
			_, err = tbl.Append(ctx, Batches(modelBatch(t, before, [][]any{{int64(1), int64(2)}})), WriteOptions{})
		}
		if err == nil {
			err = os.CopyFS(dirs[1], os.DirFS(dirs[0]))
		}
		was := places(tbl.Latest().Schema().Fields, "", map[string]string{})
		if err == nil {
			_, err = tbl.Overwrite(ctx, Batches(modelBatch(t, after, [][]any{{"n", int64(1), "a"}})), OverwriteOptions{Schema: after})
		}
		if err != nil {
			t.Fatal(err)
		}
		o.ask(t, (&step{op: "overwrite schema", schema: after, rows: [][]any{{"n", int64(1), "a"}}}).command(dirs[1]))
		var kept [2]string
		for i, dir := range dirs {
			s := openFolder(t, dir).Latest()
			is := places(s.Schema().Fields, "", map[string]string{})
			for _, k := range slices.Sorted(maps.Keys(is)) {
				old := was[k]
				if k == "ID" {
					old = was["id"]
				}
				kept[i] += fmt.Sprintf("%s %v\n", k, is[k] == old)
			}
			kept[i] += s.Metadata().Configuration[lastIDProperty]
		}
		if kept[0] != kept[1] {
			t.Errorf("mode %s: columns that keep their place in files are by us\n%s\nand by Spark\n%s", mode, kept[0], kept[1])
		}
		if got := sparkRows[struct{ New, A string }](t, o, "SELECT new, a FROM delta.`"+dirs[0]+"`"); len(got) != 1 || got[0].New != "n" || got[0].A != "a" {
			t.Errorf("mode %s: Spark reads %v", mode, got)
		}
	}
	// The feed of a version that drops a column, which Spark does not write, but reads.
	dir, after := filepath.Join(t.TempDir(), "fed"), NewSchema(Col("new", str), Col("id", long))
	tbl, err := Create(ctx, NewFolderStore(dir), CreateOptions{Schema: before, Properties: map[string]string{"delta.columnMapping.mode": "name", "delta.enableChangeDataFeed": "true"}})
	if err == nil {
		_, err = tbl.Append(ctx, Batches(modelBatch(t, before, [][]any{{int64(1), int64(2)}})), WriteOptions{})
	}
	if err == nil {
		_, err = tbl.Overwrite(ctx, Batches(modelBatch(t, after, [][]any{{"n", int64(3)}})), OverwriteOptions{Schema: after})
	}
	if err != nil {
		t.Fatal(err)
	}
	type change struct {
		New  *string
		ID   int64
		Kind string
	}
	got := sparkRows[change](t, o, "SELECT new, id, _change_type AS kind FROM table_changes_by_path('"+dir+"', 2, 2) ORDER BY id")
	if len(got) != 2 || got[0].New != nil || got[0].ID != 1 || got[0].Kind != "delete" || got[1].ID != 3 || got[1].Kind != "insert" {
		t.Errorf("Spark reads the changes %s", plainjson.Text(got))
	}
}
