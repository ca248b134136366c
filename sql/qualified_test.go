package sql

import (
	"os"
	"path/filepath"
	"testing"
)

func TestThreePartNames(t *testing.T) {
	t.Parallel()
	lake := t.TempDir()
	s := begin(t, Options{Lake: lake})
	for _, tt := range []struct{ text, last string }{
		{`create table "lake"."s"."t" as select 1 as a; update lake.s.t set a = lake.s.t.a + 1; select a from s.t`, "2"},
		{"create view lake.s.v as select lake.s.t.a || ' lake.s.t' as b from lake.s.t; select b from LAKE.s.v", "2 lake.s.t"},
		{"select lake.depth.most from (select {'depth': {'most': 3}} as lake)", "3"},
	} {
		if got := ask(t, s, tt.text); got[len(got)-1] != tt.last {
			t.Errorf("%s: %q, want %s", tt.text, got, tt.last)
		}
	}
	if err := os.CopyFS(filepath.Join(lake, "lake", "s", "nested"), os.DirFS(filepath.Join(lake, "s", "t"))); err != nil {
		t.Fatal(err)
	}
	if got := ask(t, s, "select a from lake.s.nested"); got[0] != "2" {
		t.Errorf("a table below a folder called lake has %q", got)
	}
}
