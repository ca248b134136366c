package udf

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
)

// Jobs store these two forms, and their plans the ID. None of them may change.
const (
	pySparkBody = `{"name":"Twice","eval_type":101,"python":"3.11","pickle":"gAVOLg==","unsafe":true,` +
		`"script":{"folder":"/a","path":["/a"],"modules":{"m":{"file":"/a/m.py","folders":[],"source":"x = 1"}}},` +
		`"files":"/a/b"}`
	pySparkStatement = "CREATE FUNCTION f() RETURNS int LANGUAGE PYSPARK DETERMINISTIC AS $$" + pySparkBody + "$$"
	pySparkBundle    = `{"functions":[{"name":"f","returns":"int","deterministic":true,"pyspark":` + pySparkBody +
		`,"requirements":"pyspark-client==4.2.0","file":"job.sql","line":1,"local":true}]}`
	pySparkID = "pyspark.twice#c525b108cc3ea27f"
)

func declarePySpark(t *testing.T, l *Library, text string) (*Function, *syntax.Error) {
	t.Helper()
	s, err := syntax.Parse(text, syntax.Spark)
	if err != nil {
		t.Fatal(err)
	}
	if printed := syntax.Print(s, syntax.Spark); printed != text {
		t.Errorf("%s is printed as %s", text, printed)
	}
	return NewScope(l).Declare(s.(*syntax.CreateFunction), Source{Text: text})
}

func TestStoredPySparkFunction(t *testing.T) {
	var b Bundle
	if err := json.Unmarshal([]byte(pySparkBundle), &b); err != nil {
		t.Fatal(err)
	}
	f, invalid := declarePySpark(t, b.Library(), pySparkStatement)
	if invalid != nil || f.ID() != pySparkID {
		t.Fatalf("got %+v and %v, want the function %s", f, invalid, pySparkID)
	}
	x, err := syntax.ParseExpr("f(1, Scale => 'a')", syntax.Spark)
	if err != nil {
		t.Fatal(err)
	}
	s := dialect.Scope{Settings: dialect.Settings{Zone: "Europe/Oslo"}, Functions: b.Bind(nil, nil)}
	if got, want := s.ColumnName(x, nil), "Twice(1, Scale => a)"; got != want {
		t.Errorf("the column is named %s, want %s", got, want)
	}
	e, err := s.Expr(x, new(column.Schema))
	if err != nil {
		t.Fatal(err)
	}
	if len(e.Args) != 1 || !strings.Contains(e.Format(), "Europe/Oslo,Scale") {
		t.Errorf("the call is %s, want one struct with the zone and the keyword", e.Format())
	}
}

func TestPySparkFunctionsAreChecked(t *testing.T) {
	for from, to := range map[string]string{"101": "300", "unsafe": "newer", "f()": "f(a int)", "}$$": "}{}$$"} {
		if _, invalid := declarePySpark(t, nil, strings.Replace(pySparkStatement, from, to, 1)); invalid == nil {
			t.Errorf("a function with %s in place of %s is accepted", to, from)
		}
	}
}
