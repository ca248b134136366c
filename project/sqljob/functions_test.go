package sqljob

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/catalog/functionfile"
	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

func libraryOf(t *testing.T, texts map[string]string) *udf.Library {
	t.Helper()
	routines, err := udf.ParseRoutines(texts)
	if err != nil {
		t.Fatal(err)
	}
	return new(udf.Library).WithRoutines(routines)
}

// checkDefinition checks that the definition of a job's view has the same plan without the job's surroundings.
func checkDefinition(t *testing.T, j *Job) {
	t.Helper()
	definition := viewscript.Redact(j.Compiled.Views[0].Definition)
	again, err := streaming.Compile("v", definition, streaming.Options{Connectors: j.connectors})
	if err != nil {
		t.Fatalf("%v in\n%s", err, definition)
	}
	if got, want := again.Plan.Explain(), j.Compiled.Plan.Explain(); got != want || again.Views[0].Definition != definition {
		t.Errorf("%s\nhas the plan\n%s\nwant\n%s", definition, got, want)
	}
}

func TestAJobKeepsItsValuesAndFunctions(t *testing.T) {
	const text = `
		CREATE FUNCTION above(n BIGINT) RETURNS TABLE RETURN SELECT id FROM orders WHERE id > n;
		CREATE MATERIALIZED VIEW v AS SELECT link(id) AS link, :label AS label FROM above(:least);`
	texts := map[string]string{
		"link":   "CREATE FUNCTION link(x BIGINT) RETURN concat('https://example.com/?token=${t}', scaled(x))",
		"scaled": "CREATE FUNCTION scaled(x BIGINT, factor INT DEFAULT 2) RETURNS BIGINT RETURN x * factor",
		"unused": "CREATE FUNCTION unused() RETURN 1",
	}
	params := map[string]string{"least": "3", "label": `it's \'; -- ${least}`}
	compile := func() *Job { return compileSpark(t, text, Options{Params: params, Library: libraryOf(t, texts)}) }
	first := compile()
	checkDefinition(t, first)
	if !maps.Equal(first.Params, params) || len(first.Routines) != 2 {
		t.Errorf("the job has %v and %v", first.Params, first.Routines)
	}
	otherValue, err := reopened(t, first).With(t.Context(), map[string]string{"least": "4"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	texts["scaled"] = strings.Replace(texts["scaled"], "*", "+", 1)
	for _, next := range []*Job{otherValue, compile()} {
		if u, err := next.After(reopened(t, first), false); err != nil || len(u.Replaced) != 1 {
			t.Errorf("the view is not rebuilt: %v", err)
		}
	}
}

func TestMistakesWithParametersAndFunctions(t *testing.T) {
	const view = "CREATE MATERIALIZED VIEW v AS SELECT id, "
	for text, want := range map[string]string{
		view + ":shop AS x FROM orders":                                     "the parameter shop has no value",
		"SET 'parameter.shop' = 'a';" + view + "'${shop}' AS x FROM orders": "write :shop outside of quotes",
		"CREATE FUNCTION f() RETURN f();" + view + "f() AS x FROM orders":   "or one reads itself",
		"CREATE FUNCTION f() RETURN 1; CREATE FUNCTION F() RETURN 2":        "declared twice",
		"CREATE FUNCTION upper(s STRING) RETURN s":                          "is a built-in function",
	} {
		o := Options{Connectors: registry.WithoutMySQLDrivers(nil), Dialect: "spark"}
		if _, err := Compile(t.Context(), "a.sql", []byte(tables+text), o); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
	j := compileSpark(t, view+"'${shop} ${other}' AS x FROM orders", Options{Params: map[string]string{"shop": "a"}})
	if got := j.Warnings().Error(); !strings.Contains(got, "write :shop") || strings.Contains(got, ":other") {
		t.Errorf("the warnings are %s", got)
	}
}

func TestFunctionsOfTheLake(t *testing.T) {
	dir := t.TempDir()
	tokyo := dialect.Settings{Zone: "Asia/Tokyo"}.Values()
	for name, f := range map[string]functionfile.Function{
		"local_hour": {
			SQL: "RETURN hour(timestamp_seconds(x))", Dialect: functionfile.SparkDialect(tokyo), Settings: tokyo,
		},
		"late": {SQL: "RETURN local_hour(x) > 20", Dialect: "spark", Within: "gold"},
		"half": {SQL: "RETURN x // 2", Dialect: "duckdb"},
	} {
		f.SQL = "CREATE FUNCTION gold." + name + "(x BIGINT) " + f.SQL
		file := filepath.Join(dir, functionfile.Path("gold", name))
		text, err := json.Marshal(f)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, text, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	const view = "CREATE FUNCTION local_hour(x BIGINT) RETURN 0; CREATE MATERIALIZED VIEW v AS SELECT "
	o := Options{Lake: func(context.Context) (string, error) { return dir, nil }}
	j := compileSpark(t, view+"gold.late(id) AS x FROM orders", o)
	checkDefinition(t, j)
	if plan := j.Compiled.Plan.Explain(); !strings.Contains(plan, "Tokyo") {
		t.Errorf("the function has lost its time zone:\n%s", plan)
	}
	o.Connectors = j.connectors
	_, err := Compile(t.Context(), "a.sql", []byte(tables+view+"gold.half(id) AS x FROM orders"), o)
	if !strings.Contains(fmt.Sprint(err), "it has the dialect duckdb") {
		t.Error(err)
	}
}
