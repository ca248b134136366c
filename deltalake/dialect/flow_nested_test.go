package dialect_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
)

func compile(t testing.TB, known expr.Functions, text string, s *column.Schema) *expr.Program {
	t.Helper()
	e, err := known.Parse(text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	p, err := e.Compile(s, expr.ANSI)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return p
}

// nestedBatch has four rows of lists, maps and structs, and the variant that they were cast from.
func nestedBatch(t testing.TB) *column.Batch {
	t.Helper()
	b := column.NewBatch(column.NewSchema(column.Col("v", column.VariantType())))
	for _, text := range []string{
		`{"items":[{"sku":"a","price":1.5},{"sku":"b","price":"2","tags":["x"]}],"nums":[3,1,3],"attrs":{"k":1,"j":null},"who":{"name":"é","age":7},"i":1}`,
		`{"items":[],"nums":[null,2],"attrs":{},"who":{"age":null},"i":0}`,
		`{"items":null,"nums":null,"attrs":null,"who":null,"i":null}`,
		`{"items":[null,{"sku":"c"}],"nums":[],"attrs":{"k":5},"who":{"name":"n","other":1},"i":-1}`,
	} {
		var v column.Variant
		if err := v.UnmarshalJSON([]byte(text)); err != nil {
			t.Fatal(err)
		}
		b.Columns[0].AppendVariant(v)
		b.Len++
	}
	for name, typ := range map[string]string{
		"items": "array<struct<sku:string,price:decimal(5,2),tags:array<string>>>", "nums": "array<int>",
		"attrs": "map<string,long>", "who": "struct<name:string,age:int>", "i": "int",
	} {
		p := compile(t, dialect.FlowKernels(), "cast(v."+name+" as "+typ+")", b.Schema)
		v, err := p.Column(b, p.Type(), name)
		if err == nil {
			err = v.Check(name)
		}
		if err != nil {
			t.Fatal(err)
		}
		b.Schema.Fields, b.Columns = append(b.Schema.Fields, column.Col(name, v.Type)), append(b.Columns, v)
	}
	return b
}

func TestNestedColumns(t *testing.T) {
	b := nestedBatch(t)
	for _, tt := range []struct{ text, typ, want string }{
		{"nums", "array<integer>", "[3,1,3]|[null,2]|~|[]"},
		{"items[1].sku", "string", `"b"|!|~|"c"`},
		{"items[0].price * 2", "decimal(38,2)", "3.00|!|~|~"},
		{"items[1].tags", "array<string>", `["x"]|!|~|~`},
		{"items[1].tags[0]", "string", `"x"|!|~|~`},
		{"nums[i]", "integer", "1|~|~|!"},
		{"if(size(items) > 0, items[0].sku, 'none')", "string", `"a"|"none"|"none"|~`},
		{"attrs['k'] + attrs.k", "long", "2|~|~|10"},
		{"who.name", "string", `"é"|~|~|"n"`},
		{"coalesce(who, who).age", "integer", "7|~|~|~"},
		{"coalesce(nums, cast(array(9) as array<long>))", "array<long>", "[3,1,3]|[null,2]|[9]|[]"},
		{"case when i > 0 then attrs end", "map<string,long>", `{"j":null,"k":1}|~|~|~`},
		{"case when i >= 0 then null else who end", "struct<name:string,age:integer>", `~|~|~|{"age":null,"name":"n"}`},
		{"who is null", "boolean", "false|false|true|false"},
		{"size(nums) + size(attrs)", "long", "5|2|~|1"},
		{"element_at(nums, -1)", "integer", "3|2|~|!"},
		{"try_element_at(items, 2).sku", "string", `"b"|~|~|"c"`},
		{"element_at(attrs, 'k')", "long", "1|~|~|5"},
		{"array_contains(nums, 1)", "boolean", "true|~|~|false"},
		{"array_position(nums, 2.0)", "long", "0|2|~|0"},
		{"map_contains_key(attrs, 'j')", "boolean", "true|false|~|false"},
		{"sort_array(array_distinct(nums))", "array<integer>", "[1,3]|[null,2]|~|[]"},
		{"array_append(nums, 7)", "array<long>", "[3,1,3,7]|[null,2,7]|~|[7]"},
		{"array_max(nums) + 1", "long", "4|3|~|~"},
		{"array_join(map_keys(attrs), '+')", "string", `"j+k"|""|~|"k"`},
		{"map_values(attrs)", "array<long>", "[null,1]|[]|~|[5]"},
		{"concat_ws('-', nums, i)", "string", `"3-1-3-1"|"2-0"|""|"-1"`},
		{"to_json(who)", "string", `"{\"name\":\"é\",\"age\":7}"|"{}"|~|"{\"name\":\"n\"}"`},
		{"to_json(nums)", "string", `"[3,1,3]"|"[null,2]"|~|"[]"`},
		{"cast(who as variant)", "variant", `{"age":7,"name":"é"}|{"age":null,"name":null}|~|{"age":null,"name":"n"}`},
		{"cast(items as variant)[1].sku", "variant", `"b"|!|~|"c"`},
		{"cast(nums as array<string>)", "array<string>", `["3","1","3"]|[null,"2"]|~|[]`},
		{"cast(v.items as array<int>)", "array<integer>", "!|[]|~|!"},
		{"cast(v.nums as struct<a:int>)", "struct<a:integer>", "!|!|~|!"},
		{"split('a,b', ',')[i]", "variant", `"b"|"a"|~|!`},
		{"upper(nums)", "string", "!|!|~|!"},
	} {
		e, err := dialect.FlowKernels().Parse(tt.text)
		if err != nil {
			t.Fatalf("%s: %v", tt.text, err)
		}
		if typ, got := outcome(t, e, b, expr.ANSI); typ != tt.typ || got != tt.want {
			t.Errorf("%s is %s: %s, want %s: %s", tt.text, typ, got, tt.typ, tt.want)
		}
	}
}

func TestNestedMistakes(t *testing.T) {
	b := nestedBatch(t)
	for text, want := range map[string]string{
		"items[0].nope":                   `has no field "nope"`,
		"items.sku":                       "must be an integer, as in [0]",
		"nums[0][0]":                      "integer has no such element or field",
		"cast(who as struct<a:string>)":   `which has no field "name"`,
		"nums[2]":                         "there is no element [2] in an array of 2",
		"cast(v.items as array<boolean>)": "is no array<boolean>",
	} {
		e, err := dialect.FlowKernels().Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		p, err := e.Compile(b.Schema, expr.ANSI)
		if err == nil {
			_, err = cells(p, b)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
