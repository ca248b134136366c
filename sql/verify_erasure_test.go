package sql

import (
	"math"
	"path/filepath"
	"testing"
	"time"

	viewdriver "github.com/weirstream/weir/connectors/view/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/formats/erasure/erasuretest"
	"github.com/weirstream/weir/internal/model"
)

var coversAllFiles = erasure.Cut{Time: time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)}

// commitSealed makes the view v as an erasure leaves an aggregate that names nobody.
func (o *world) commitSealed(s *Session, tables, rows string, input view.Input) {
	o.t.Helper()
	o.commit(s, tables+"CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS c FROM t GROUP BY n",
		"SELECT n, c::BIGINT AS c FROM (VALUES "+rows+") v(n, c)", false, math.MaxInt64, input)
	_, _, _, err := viewdriver.EraseView(o.t.Context(), o.openView(s, "v").Store(), 1, nil)
	o.must(err)
}

func TestVerifyAfterAnErasureInFiles(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	path := o.file("t.json", `{"k":"ann","n":1}`, `{"k":"bob","n":1}`, `{"k":"bob","n":2}`)
	table := "CREATE TABLE t (k STRING, n INT) WITH ('connector' = 'files', 'path' = '" + path + "');"
	for _, tt := range []struct {
		counting, rows string
		want           Verdict
	}{
		{"an earlier build", "(1, 1), (2, 1)", Equal},
		{"an earlier build", "(1, 2), (2, 1)", Different},
		{"build", "(1, 2), (2, 1)", Equal},
		{"build", "(1, 2), (2, 2)", Different},
	} {
		lake, step := deltalake.NewFolderStore(s.lake.Root), model.ErasureStep{Build: tt.counting}
		erasuretest.Erase(t, lake, "files:"+path, "k", "ann", coversAllFiles, step)
		o.commitSealed(s, table, tt.rows, position("t", path, `{"next": 1, "line": 4}`))
		o.verify(s, tt.want, "")
	}
}

func TestVerifyAfterAnErasureInATable(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	s := begin(t, o.options())
	ask(t, s, "CREATE TABLE t AS FROM (VALUES ('ann', 1), ('bob', 1), ('bob', 2)) v(k, n)")
	lake, table := deltalake.NewFolderStore(s.lake.Root), o.openView(s, "t")
	erasuretest.Erase(t, lake, "t", "k", "ann", erasure.Cut{}, model.ErasureStep{Build: "build"})
	_, err := table.Erase(t.Context(), 1, erasuretest.Equals{Column: "k", Value: "ann"})
	o.must(err)
	seal, err := table.SealHistory(t.Context())
	o.must(err)
	o.must(table.CutHistory(t.Context(), seal, time.Time{}))

	o.commitSealed(s, "", "(1, 2), (2, 1)", o.reflecting(s, "t", 0))
	o.verify(s, Equal, "counts 1 erased rows")
	o.commitSealed(s, "", "(1, 2), (2, 2)", o.reflecting(s, "t", int(seal)))
	o.verify(s, Different, "")
}

func TestVerifyAfterAnErasureInEachFormat(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"csv", "json", "parquet"} {
		o := newWorld(t)
		s, path := begin(t, o.options()), filepath.Join(o.dir, "t."+format)
		o.must(s.db.Conn.QueryRowContext(t.Context(),
			"COPY (FROM (VALUES ('ann', 1), ('bob', 2)) v(k, n)) TO '"+path+"'").Scan(new(int64)))
		script := "CREATE TABLE t (k STRING, n INT) WITH ('connector' = 'files', 'path' = '" + path +
			"', 'format' = '" + format + "'); CREATE MATERIALIZED VIEW v AS SELECT n FROM t"
		end := map[bool]string{false: `{"next": 1, "line": 3}`, true: `{"next": 1, "line": 4}`}[format == "csv"]
		o.commit(s, script, "SELECT 2 AS n", true, math.MaxInt64, position("t", path, end))
		o.verify(s, Different, "missing|1|1")
		erasuretest.Erase(t, deltalake.NewFolderStore(s.lake.Root), "files:"+path, "k", "ann", coversAllFiles)
		o.verify(s, Equal, "")
	}
}
