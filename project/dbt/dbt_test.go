package dbt

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestAsSpark(t *testing.T) {
	for query, want := range map[string]string{
		`SELECT "a b", 'x\y' || lower(c) FROM s.t WHERE c LIKE 'a%' AND d IS DISTINCT FROM 1`: "`a b`, 'x\\\\y' || lower(c)",
		`SELECT row_number() OVER (ORDER BY a) FROM t`:                                        "ORDER BY a NULLS LAST",
		`WITH u AS (SELECT a::date AS d FROM t) SELECT count(DISTINCT d) FROM u`:              "count(DISTINCT d)",
	} {
		if got, err := asSpark(query); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s became %s, %v; want %s in it", query, got, err, want)
		}
	}
	// Each has another value in one of the dialects, for some input.
	for _, part := range []string{"a / b", "avg(a)", "concat(a, b)", "a // 2", "a[1]", `a LIKE '\%'`, "a LIKE b"} {
		if _, err := asSpark("SELECT 1 + (" + part + ") FROM t"); err == nil || !strings.Contains(err.Error(), part[:2]) {
			t.Errorf("%s: got %v, want a refusal that names it", part, err)
		}
	}
	if _, err := asSpark("SELECT a b c FROM t"); err == nil || strings.Contains(err.Error(), "dialect") {
		t.Errorf("got %v, want a syntax error", err)
	}
	if _, err := asSpark("SELECT CAST(a AS int) FROM t"); err == nil {
		t.Error("a cast that rounds in DuckDB and truncates in Spark is accepted")
	}
}

const manifest = `{"metadata": {"adapter_type": "weir", "project_name": "shop",
  "dbt_schema_version": "https://schemas.getdbt.com/dbt/manifest/v12.json"},
"sources": {"source.raw": {"schema": "raw", "identifier": "orders", "relation_name": "\"lake\".\"raw\".\"orders\""}},
"nodes": {
"model.paid": {"resource_type": "model", "name": "paid", "package_name": "shop", "schema": "s", "alias": "paid",
  "original_file_path": "models/paid.sql", "relation_name": "\"lake\".\"s\".\"paid\"", "config": {"materialized": "view"},
  "compiled_code": "select * from \"lake\".\"raw\".\"orders\" where price > 0", "depends_on": {"nodes": ["source.raw"]}},
"model.totals": {"resource_type": "model", "name": "totals", "package_name": "shop", "schema": "s", "alias": "totals",
  "original_file_path": "models/totals.sql", "relation_name": "\"lake\".\"s\".\"totals\"",
  "config": {"materialized": "materialized_view", "partition_by": ["shop", "day"],
    "tblproperties": {"delta.targetFileSize": 134217728}},
  "compiled_code": "select shop, day, sum(paid.price) as n from \"lake\".\"s\".\"paid\" group by shop, day",
  "depends_on": {"nodes": ["model.paid"]}}}}`

func TestJobHasItsViews(t *testing.T) {
	first, err := Parse([]byte(manifest))
	if err != nil {
		t.Fatal(err)
	}
	stored, _ := json.Marshal(first) // as a revision has it
	m, err := Parse(stored)
	if err != nil {
		t.Fatal(err)
	}
	job, err := m.Job(m.Nodes["model.totals"])
	for _, want := range []string{
		"VIEW `s`.`totals` PARTITIONED BY (shop, day) TBLPROPERTIES ('delta.targetFileSize' = '134217728') AS",
		"from `s`.`paid` group",
		"CREATE TEMPORARY VIEW `s`.`paid` AS select * from `raw`.`orders` where",
	} {
		if err != nil || !strings.Contains(job, want) {
			t.Errorf("got %s, %v; want %s in it", job, err, want)
		}
	}
	m.Nodes["model.paid"].Code = "select price / 2 as price from t"
	if _, err = m.Job(m.Nodes["model.totals"]); err == nil || !strings.Contains(err.Error(), `models/paid.sql: "price / 2"`) {
		t.Errorf("got %v, want the file and the part that differs", err)
	}
}

func TestAManifestMustBeWholeAndCurrent(t *testing.T) {
	if _, err := Parse([]byte(strings.Replace(manifest, "compiled_code", "raw_code", 1))); err == nil {
		t.Error("a model that is not compiled is accepted")
	}
	t.Setenv("PATH", "")
	dir := t.TempDir()
	path := filepath.Join(dir, ManifestFile)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	info, _ := os.Stat(path)
	if _, err := Compile(t.Context(), dir, info.ModTime().Add(-time.Second)); err != nil {
		t.Error(err)
	}
	if _, err := Compile(t.Context(), dir, info.ModTime().Add(time.Second)); err == nil {
		t.Error("a manifest that is older than a model is accepted")
	}
}

func TestAManifestOfAnUnknownVersionIsRefused(t *testing.T) {
	t.Setenv("PATH", "")
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "target"), 0o700); err != nil {
		t.Fatal(err)
	}
	for text, known := range map[string]bool{
		manifest: true,
		strings.Replace(manifest, "v12", "v20", 1):                  false,
		strings.Replace(manifest, "dbt_schema_version", "other", 1): false,
	} {
		if err := os.WriteFile(filepath.Join(dir, ManifestFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Compile(t.Context(), dir, time.Time{}); (err == nil) != known {
			t.Errorf("%.150s: got %v", text, err)
		}
	}
}
