package plan

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Released versions have stored the texts in testdata/version1.txt, so no case may change. A case is the stored form
// of an operator, its fingerprint, and its signature if it has one. Some cases are whole plans.
func TestVersion1IsFrozen(t *testing.T) {
	text, err := os.ReadFile("testdata/version1.txt")
	if err != nil {
		t.Fatal(err)
	}
	cases := strings.Split(strings.TrimSpace(string(text)), "\n\n")
	covered := coverage{}
	for _, want := range cases {
		var op Op
		value := reflect.ValueOf(&op).Elem()
		isPlan := strings.HasPrefix(want, `{"Version"`)
		if isPlan {
			value = reflect.ValueOf(new(storedPlan)).Elem()
		}
		got := storeAgain(t, want, value)
		if !isPlan {
			got += "\n" + Fingerprint(op)
		}
		if signed, ok := op.(Signed); ok {
			got += "\n" + signed.Signature()
		}
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
		covered.add(value)
	}
	for name, typ := range storedOps {
		if covered[typ] == nil {
			t.Errorf("add a case for the operator %s", name)
		}
	}
	for typ, fields := range covered {
		for i, set := range fields {
			if !set && typ.Field(i).Type != reflect.TypeFor[[]*Node]() {
				t.Errorf("add a case that sets %s.%s", typ, typ.Field(i).Name)
			}
		}
	}
}

// storeAgain decodes the JSON at the start of a text into a value, and returns the value's stored form in one line.
func storeAgain(t *testing.T, text string, value reflect.Value) string {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
	var tree any
	r := json.NewDecoder(strings.NewReader(text))
	r.UseNumber()
	check(r.Decode(&tree))
	check(decoder{expr.Builtin()}.decode(tree, value))
	tree, err := encode(value)
	check(err)
	var out bytes.Buffer
	check(writeJSON(&out, tree, lineDepth))
	return out.String()
}

// coverage records which fields of each struct type have had a value other than zero.
type coverage map[reflect.Type][]bool

func (c coverage) add(v reflect.Value) {
	if !v.IsValid() {
		return
	}
	switch x := v.Interface().(type) {
	case *column.Type, column.Scalar:
		return
	case expr.Expr:
		v = reflect.ValueOf(x.Tree())
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		c.add(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			c.add(v.Index(i))
		}
	case reflect.Struct:
		if c[v.Type()] == nil {
			c[v.Type()] = make([]bool, v.NumField())
		}
		for i := range v.NumField() {
			if !v.Field(i).IsZero() {
				c[v.Type()][i] = true
				c.add(v.Field(i))
			}
		}
	}
}

// Each constant is stored as its position in these lists.
func TestStoredNumbersAreFrozen(t *testing.T) {
	for _, constants := range [][]any{
		{Append, Upsert, Retract},
		{Fail, Drop, DeadLetter},
		{ByValues, FirstArrival, LastArrival},
		{KeepRow, DropRow, FailJob, RejectRow},
		{Follow(0), FollowAppends, FollowChanges},
		{InnerJoin, LeftJoin, RightJoin, FullJoin, SemiJoin, AntiJoin},
		{NoInput, LeftInput, RightInput},
		{SkipToNextRow, SkipPastLastRow, SkipToFirst, SkipToLast},
		{PatternRow, PatternSequence, PatternChoice, PatternRepeat, PatternAbsent},
		{NotTime, EventTimeKind, ProcessingTime, versionTime},
	} {
		for want, c := range constants {
			if got := reflect.ValueOf(c).Uint(); got != uint64(want) {
				t.Errorf("the %T that is stored as %d has the number %d", c, want, got)
			}
		}
	}
}
