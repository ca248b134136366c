package project

import (
	"fmt"
	"strings"
	"testing"
)

// A reader in another file that takes only appends keeps a time filter frozen, also through a further view.
func TestReadersOfAppendsFreezeTimeFilters(t *testing.T) {
	const recent = `CREATE TABLE t (id BIGINT, ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 'orders');
		CREATE MATERIALIZED VIEW g.recent AS SELECT id FROM t WHERE ts > now() - INTERVAL 1 DAY;`
	const insert = `CREATE TABLE k (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'ids');
		INSERT INTO k SELECT id FROM g.copy;`
	all := func(setting, file, reader string) files {
		return files{
			"weir.yaml":  "project: shop\ntopics: {orders: , ids: }\n",
			"recent.sql": setting + recent, "copy.sql": viewOf("g.copy", "g.recent"), file: reader,
		}
	}
	for _, tt := range []struct {
		file, text string
		frozen     bool
	}{
		{"a.sql", viewOf("g.a", "g.copy"), false},
		{"a.sql", viewOf("g.a", "STREAM g.copy"), true},
		{"a.sql", insert, true},
		{"a.yaml", "flow: a\nsource: {delta: g.recent}\nsink: {kafka: ids}\n", true},
	} {
		p, err := load(t, "", all("", tt.file, tt.text))
		if err != nil {
			t.Fatalf("%s: %v", tt.text, err)
		}
		if got := fmt.Sprint(p.Warnings); strings.Contains(got, tt.file+" needs the rows of g.recent") != tt.frozen {
			t.Errorf("%s\nhas the warnings %s", tt.text, got)
		}
	}
	const continuous = "SET 'sql.time-filters' = 'continuous';"
	p, err := load(t, "", all(continuous, "a.sql", viewOf("g.a", "STREAM g.recent")))
	if err != nil || !strings.Contains(fmt.Sprint(p.Warnings), "g.a takes only the rows that are added to g.recent") {
		t.Errorf("STREAM of a view that follows the clock gets no warning: %v", err)
	}
	if _, err := load(t, "", all(continuous, "a.sql", insert)); err == nil {
		t.Error("an appending INSERT reads a view that follows the clock")
	}
}
