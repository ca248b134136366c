package project

import (
	"fmt"
	"strings"
	"testing"
)

// A reader in another file that takes only appends cannot follow a time filter, also through a further view.
func TestReadersOfAppendsAndTimeFilters(t *testing.T) {
	const recent = `CREATE TABLE t (id BIGINT, ts TIMESTAMP) WITH ('connector' = 'kafka', 'topic' = 'orders');
		CREATE MATERIALIZED VIEW g.recent AS SELECT id FROM t WHERE ts > now() - INTERVAL 1 DAY;`
	const insert = `CREATE TABLE k (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'ids');
		INSERT INTO k SELECT id FROM g.copy;`
	const arrival = "SET 'sql.time-filters' = 'arrival'"
	all := func(setting, file, reader string) files {
		return files{
			"weir.yaml":  "project: shop\ntopics: {orders: , ids: }\n",
			"recent.sql": setting + recent, "copy.sql": viewOf("g.copy", "g.recent"), file: reader,
		}
	}
	for _, tt := range []struct {
		file, text, cure string
	}{
		{"a.sql", viewOf("g.a", "g.copy"), ""},
		{"a.sql", viewOf("g.a", "STREAM g.copy"), arrival},
		{"a.sql", insert, "PRIMARY KEY"},
		{"a.yaml", "flow: a\nsource: {delta: g.recent}\nsink: {kafka: ids}\n", arrival},
	} {
		_, err := load(t, "", all("", tt.file, tt.text))
		if (err != nil) != (tt.cure != "") || !strings.Contains(fmt.Sprint(err), tt.cure) {
			t.Errorf("%s: %v", tt.text, err)
		}
		if _, err := load(t, "", all(arrival+";", tt.file, tt.text)); err != nil {
			t.Errorf("%s, with the setting: %v", tt.text, err)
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
