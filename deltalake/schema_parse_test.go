package deltalake

import (
	"encoding/json"
	"strings"
	"testing"
)

// Columns are declared as in SQL, nested types and quoted names too.
func TestParseColumns(t *testing.T) {
	s, err := ParseColumns("Id BIGINT NOT NULL, `a b` STRING comment 'it''s, ok', d DECIMAL(10, 2) null, tags array<struct<x:int, `y z`: map<string, array<real>>>>,"+
		" m map<struct<a:smallint not null>,numeric(5,1)>, \"q\"\"q\" timestamp_ntz, e decimal, n int default 5 not null, day date generated always as (cast(at as date)) comment 'day', at timestamp", "z text")
	if err != nil {
		t.Fatal(err)
	}
	got, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	field := func(name, typ, nullable, meta string) string {
		return `{"name":"` + name + `","type":` + typ + `,"nullable":` + nullable + `,"metadata":{` + meta + `}}`
	}
	list := func(elem string) string { return `{"type":"array","elementType":` + elem + `,"containsNull":true}` }
	mapping := func(k, v string) string {
		return `{"type":"map","keyType":` + k + `,"valueType":` + v + `,"valueContainsNull":true}`
	}
	record := func(fields ...string) string { return `{"type":"struct","fields":[` + strings.Join(fields, ",") + `]}` }
	want := record(
		field("Id", `"long"`, "false", ""), field("a b", `"string"`, "true", `"comment":"it's, ok"`), field("d", `"decimal(10,2)"`, "true", ""),
		field("tags", list(record(field("x", `"integer"`, "true", ""), field("y z", mapping(`"string"`, list(`"float"`)), "true", ""))), "true", ""),
		field("m", mapping(record(field("a", `"short"`, "false", "")), `"decimal(5,1)"`), "true", ""), field(`q\"q`, `"timestamp_ntz"`, "true", ""),
		field("e", `"decimal(10,0)"`, "true", ""), field("n", `"integer"`, "false", `"CURRENT_DEFAULT":"5"`),
		field("day", `"date"`, "true", `"comment":"day","delta.generationExpression":"cast(at as date)"`), field("at", `"timestamp"`, "true", ""), field("z", `"string"`, "true", ""))
	if string(got) != want {
		t.Errorf("columns\n%s, want\n%s", got, want)
	}
	for spec, words := range map[string]string{
		"": "the name of a column is missing", "id": "needs a type", "id long,": "the name of a column is missing", "id long name string": `column 9: expected NOT NULL, COMMENT`, "id array<int": `">" is missing`,
		"id map<int>": `expected ",", found ">"`, "id struct<>": `"<>" is not expected`, "id varchar(x)": "expected a whole number", "id array<char(3)>": "within other types", "id decimal(40,2)": "decimal(40,2) is not supported",
		"`id long": "not closed", "id long default": "a value is missing", "id long generated always as (nope())": "nope", "id lon": "type lon is not supported", "id long not": `found "not"`,
		"id " + strings.Repeat("array<", 1001) + "int": "too deep", `{"type":"struct"`: "Delta's JSON",
	} {
		if _, err := ParseColumns(spec); err == nil || !strings.Contains(err.Error(), words) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want one sentence with %q", spec, err, words)
		}
	}
}
