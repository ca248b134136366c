package main

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
)

// The verbs of weir catalog say what SQL has for them.
func TestCatalogSays(t *testing.T) {
	fakeSQL(t, printArguments)
	lake := t.TempDir()
	t.Setenv("WEIR_TOKEN", "weir_secret")
	t.Setenv("WEIR_LAKE", lake)
	names, err := catalog.Open(t.Context(), lake, clock.Wall())
	if err == nil {
		err = names.Create(t.Context(), catalog.Entry{Database: "gold"})
	}
	if err == nil {
		err = names.Create(t.Context(), catalog.Entry{Database: "gold", Name: "days", View: &catalog.View{SQL: "select 1"}})
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		args []string
		want string // of what weir-sql is told
	}{
		{[]string{"create", "silver", "--if-not-exists"}, "CREATE DATABASE IF NOT EXISTS silver"},
		{[]string{"create", "silver.my orders", "id bigint", "--partitioned-by", "a,b c", "--comment", "it's", "--property", "b=2", "--property", "a=1"},
			"CREATE TABLE silver.`my orders` (id bigint\n) PARTITIONED BY (a, `b c`) COMMENT 'it''s' TBLPROPERTIES ('a' = '1', 'b' = '2')"},
		{[]string{"create", "gold.d", "--view", "select 1", "--replace"}, "CREATE OR REPLACE VIEW gold.d AS select 1"},
		{[]string{"create", "gold.d", "--as", "select 1"}, "CREATE TABLE gold.d AS select 1"},
		{[]string{"create", "gold.d", "--location", "s3://b/d"}, "CREATE TABLE gold.d LOCATION 's3://b/d'"},
		{[]string{"show"}, "SHOW DATABASES"},
		{[]string{"show", "gold", "-o", "json"}, "SHOW TABLES IN gold"},
		{[]string{"show", "gold.days"}, "SHOW CREATE TABLE gold.days"},
		{[]string{"describe", "gold"}, "DESCRIBE DATABASE gold"},
		{[]string{"describe", "gold.days"}, "DESCRIBE TABLE EXTENDED gold.days"},
		{[]string{"alter", "gold", "owner", "to", "anna"}, "ALTER DATABASE gold owner to anna"},
		{[]string{"alter", "gold.days", "rename", "to", "gold.old"}, "ALTER VIEW gold.days rename to gold.old"},
		{[]string{"alter", "gold.sums", "add columns (a int)"}, "ALTER TABLE gold.sums add columns (a int)"},
		{[]string{"drop", "gold.days"}, "DROP VIEW gold.days"},
		{[]string{"drop", "gold.sums", "--if-exists"}, "DROP TABLE IF EXISTS gold.sums"},
		{[]string{"drop", "gold", "--cascade"}, "DROP DATABASE gold CASCADE"},
		{[]string{"history", "gold.sums", "--limit", "5"}, "DESCRIBE HISTORY gold.sums LIMIT 5"},
	} {
		out, _, err := weir(t, append([]string{"catalog"}, tt.args...)...)
		if _, said, ok := strings.Cut(out, "--\n"); !ok || strings.TrimSpace(said) != tt.want || err != nil || strings.Contains(out, "secret") {
			t.Errorf("%q says\n%s(%v), want %s", tt.args, out, err, tt.want)
		}
		if strings.Contains(strings.Join(tt.args, " "), "json") != strings.Contains(out, "--output=json") {
			t.Errorf("%q passes %s", tt.args, out)
		}
	}
	for _, tt := range []struct{ args, want string }{
		{"create glod.days --as x", "there is no database glod: did you mean gold? weir catalog create glod makes it"},
		{"create silver id", "silver is the name of a database"},
		{"drop gold.days --cascade", "--cascade is for databases"},
		{"create gold.x --property a", `--property "a": want KEY=VALUE`},
		{"describe", "an argument is missing: write weir catalog describe"},
	} {
		if _, _, err := weir(t, append([]string{"catalog"}, strings.Fields(tt.args)...)...); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %s", tt.args, err, tt.want)
		}
	}
}
