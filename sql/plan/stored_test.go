package plan

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Every operator of this package can be stored with all its fields, and says what state it keeps.
func TestEveryOperatorIsRegistered(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	found, registered := 0, map[string]bool{}
	for _, typ := range storedOps {
		registered[typ.Name()] = true
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`(?m)^func \((?:\w+ )?\*?(\w+)\) arity\(`).FindAllStringSubmatch(string(text), -1) {
			if found++; !registered[m[1]] {
				t.Errorf("%s: add %s to storedOps", file, m[1])
			}
		}
	}
	if found != len(storedOps) {
		t.Errorf("%d operators were found, and %d are registered", found, len(storedOps))
	}
	for name, typ := range storedOps {
		checkStorable(t, name, typ, map[reflect.Type]bool{})
		if n := (Node{Op: reflect.Zero(typ).Interface().(Op), Inputs: []*Node{{}, {}}}); n.State().Freed == undescribed {
			t.Errorf("add %s to Node.State", name)
		}
	}
	settings := reflect.TypeFor[Plan]()
	for i := range settings.NumField() {
		if f := settings.Field(i); f.Name != "Nodes" {
			checkStorable(t, "Plan."+f.Name, f.Type, map[reflect.Type]bool{})
		}
	}
}

func checkStorable(t *testing.T, path string, typ reflect.Type, seen map[reflect.Type]bool) {
	if seen[typ] || typ == reflect.TypeFor[*expr.Expr]() || typ == reflect.TypeFor[*column.Type]() || typ == reflect.TypeFor[Op]() {
		return
	}
	switch seen[typ] = true; typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		if typ == reflect.TypeFor[*Node]() || typ.Kind() == reflect.Map && typ.Key().Kind() != reflect.String {
			t.Errorf("%s: a %s cannot be stored", path, typ)
		}
		if typ.Kind() == reflect.Pointer && storedNames[typ.Elem()] == "" {
			t.Errorf("%s: add %s to storedNames", path, typ.Elem())
		}
		checkStorable(t, path, typ.Elem(), seen)
	case reflect.Struct:
		for i := range typ.NumField() {
			f := typ.Field(i)
			if !f.IsExported() || fieldIndex(typ, fieldName(f)) != i {
				t.Errorf("%s.%s must be exported, and have a plan tag with a unique name", path, f.Name)
			}
			checkStorable(t, path+"."+f.Name, f.Type, seen)
		}
	case reflect.Func, reflect.Chan, reflect.Interface, reflect.UnsafePointer:
		t.Errorf("%s: a %s cannot be stored", path, typ)
	}
}

// awkwardPlan has the values that JSON has no form for.
func awkwardPlan(t *testing.T) *Plan {
	long, hours := column.Of(column.KindLong), column.IntervalOf(column.Days, column.Hours)
	nested := column.MapOf(long, column.ListOf(column.StructOf(column.Field{Name: "a b", Type: column.VariantType()})))
	noted := column.Field{Name: "n", Type: long, Metadata: map[string]json.RawMessage{"comment": []byte(`"<x>"`)}}
	condition, err := expr.Parse("n IN (" + strings.Repeat("1, ", 6_000) + "2) OR n - 1 - (2 - n) > abs(n)")
	if err != nil {
		t.Fatal(err)
	}
	var constants []Column
	for i, x := range []column.Scalar{
		column.BoolOf(false), column.TextOf("\xff\x00"), column.TextOf(""), hours.Interval(-3),
		{Kind: column.IntScalar, Int: math.MinInt64}, {Kind: column.FloatScalar, Real: math.Inf(-1)}, {Kind: column.DateScalar},
		{Kind: column.TimeScalar, Int: 1<<53 + 1}, {Kind: column.DecimalScalar, Decimal: column.DecimalFromInt64(-1500), Scale: 3},
	} {
		constants = append(constants, Column{strings.Repeat("c", i+1), Literal(x)})
	}
	p := &Plan{TTL: time.Hour, Errors: Errors{Action: DeadLetter, Queue: Connector{"files", map[string][]string{"path": {"bad"}, "block": nil}}}}
	var n *Node
	for i, op := range []Op{
		Input{Schema: column.NewSchema(noted, column.Col("m", nested))},
		Filter{Condition: Formatted(condition)},
		Pick([]string{"n"}, append(constants, Column{"none", Null(hours)})...),
		Aggregate{Calls: []Call{{Name: "count", Function: "count"}}},
	} {
		inputs := []*Node{n}[:min(i, 1)]
		if n, err = p.Add(strings.Repeat("n", i+1), op, inputs...); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func TestStoredPlanIsTheSame(t *testing.T) {
	p := awkwardPlan(t)
	stored, err := p.Encode()
	if err != nil {
		t.Fatal(err)
	}
	got, err := Decode(stored, expr.Builtin())
	if err != nil {
		t.Fatal(err)
	}
	if got.Explain() != p.Explain() || !reflect.DeepEqual(got.Errors, p.Errors) || got.TTL != p.TTL {
		t.Errorf("got\n%.2000s\nwant\n%.2000s", got.Explain(), p.Explain())
	}
	for i, n := range got.Nodes {
		if was := p.Nodes[i]; !reflect.DeepEqual(n.Schema, was.Schema) || !reflect.DeepEqual(n.Key, was.Key) || Fingerprint(n.Op) != Fingerprint(was.Op) {
			t.Errorf("the node %s has changed", n.Name)
		}
	}
}

func TestStoredPlanWithSomethingUnknownIsRefused(t *testing.T) {
	p := awkwardPlan(t)
	p.Nodes[1].Op = Filter{Condition: Apply("isnull", expr.Binary("-", Col("n"), Long(1)))}
	stored, err := p.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range [][3]string{
		{`"Version": 1`, `"Version": 2`, "has version 2"},
		{`"Filter"`, `"Sieve"`, `the operator "Sieve" is unknown`},
		{`"Function"`, `"Funktion"`, `the field "Funktion" of Call is unknown`},
		{`"Function": "count"`, `"Function": "guess"`, "guess"},
		{`"Op": "isnull"`, `"Op": "fn:guess"`, `the function "guess" is unknown`},
		{`"Op": "isnull"`, `"Op": "xor"`, `the operator "xor" is unknown`},
		{`"Op": "isnull"`, `"Op": "and"`, "does not have the operands"},
		{`"Type": "long"`, `"Type": "uuid"`, `"uuid" is not supported`},
		{`"integer"`, `"complex"`, `the kind of constant "complex" is unknown`},
		{`"Mode": "retract"`, `"Mode": "append"`, "it was planned with append rows"},
		{`"Inputs": ["nn"]`, `"Inputs": ["later"]`, `reads "later"`},
		{`"TTL": "1h0m0s"`, `"TTL": [1]`, "duration"},
	} {
		_, err := Decode([]byte(strings.Replace(string(stored), c[0], c[1], 1)), expr.Builtin())
		if err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s: %v, want %q", c[1], err, c[2])
		}
	}
}
