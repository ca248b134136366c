package sql

import (
	"errors"
	"go/ast"
	source "go/parser"
	gotoken "go/token"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// shown returns the statements of the tests and the manual.
func shown(t *testing.T) (out []string) {
	t.Helper()
	files, err := filepath.Glob("*_test.go")
	if err != nil || len(files) < 10 {
		t.Fatal(files, err)
	}
	have := map[string]bool{}
	add := func(text string) {
		for _, one := range Split(text) {
			if word, _, more := strings.Cut(one, " "); more && !have[one] && verbs[strings.ToLower(word)] {
				have[one], out = true, append(out, one)
			}
		}
	}
	for _, name := range files {
		if name == "delta_statements_test.go" { // its scripts have answers between the statements
			continue
		}
		f, err := source.ParseFile(gotoken.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, func(n ast.Node) bool {
			if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == gotoken.STRING {
				text, _ := strconv.Unquote(lit.Value)
				add(text)
			}
			return true
		})
	}
	manual, err := os.ReadFile("../docs/reference/sql.md")
	if err != nil {
		t.Fatal(err)
	}
	statements, err := os.ReadFile("../docs/reference/sql-statements.md")
	if err != nil {
		t.Fatal(err)
	}
	for i, block := range strings.Split(string(manual)+string(statements), "```sql\n") {
		if i > 0 {
			text, _, _ := strings.Cut(block, "```")
			add(strings.ReplaceAll(text, "…", "1"))
		}
	}
	return out
}

// verbs begin the statements that are read here, and not by DuckDB alone.
var verbs = map[string]bool{"create": true, "insert": true, "update": true, "delete": true, "merge": true, "optimize": true, "vacuum": true, "restore": true, "alter": true, "describe": true, "show": true, "use": true,
	"grant": true, "revoke": true, "drop": true, "truncate": true, "explain": true, "with": true, "cancel": true, "refresh": true, "copy": true, "begin": true, "commit": true}

// A statement that ends early or lacks a word is refused, or is another: none breaks what runs it.
func TestUnfinished(t *testing.T) {
	testenv.Part(t, "random")
	s := begin(t, Options{Lake: t.TempDir(), Confined: true, Timeout: 5 * time.Second, Params: map[string]string{"day": "2026-01-31", "sku": "a", "n": "1"}})
	limited := begin(t, Options{Lake: t.TempDir()})
	n := 0
	try := func(text string) {
		n++
		s.within = ""
		for _, err := range []error{
			Unbroken(func() error { _, err := s.Describe(t.Context(), text, nil); return err }),
			Unbroken(func() error { _, err := s.ParamTypes(t.Context(), text); return err }),
			Unbroken(func() error { return limited.Limit(t.Context(), text) }),
			s.Run(t.Context(), text, &record{}),
		} {
			if broken, ok := errors.AsType[*BrokenError](err); ok {
				t.Errorf("%s\n%v\n%s", text, broken, broken.Stack)
			}
		}
	}
	for _, text := range shown(t) {
		toks := sqltext.Lex(text)
		for _, cut := range toks[:len(toks)-1] {
			try(text[:cut.From])
			try(text[:cut.From] + text[cut.To:])
		}
		_ = s.Run(t.Context(), text, &record{}) // so that the next finds its table
		// The statement may have begun a transaction.
		_ = s.Run(t.Context(), "rollback", &record{})
	}
	if n < 5000 {
		t.Errorf("there are %d statements", n)
	}
}

// What is missing is said in a sentence.
func TestMissing(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table t.c as select 1 as id, 2 as hit")
	for text, want := range map[string]string{
		"delete from t.c where":                                                  "a value is missing",
		"update t.c set hit=":                                                    "line 1, column 20: a value is missing",
		"update t.c set hit=, id = 1":                                            `line 1, column 20: expected a value, found ","`,
		"merge into t.c using t.c s on":                                          "a value is missing",
		"merge into t.c using t.c s on when matched then delete":                 `expected a value, found "when"`,
		"merge into t.c using t.c s on c.id = s.id when matched and then delete": `expected a value, found "then"`,
		"merge into t.c using t.c s on c.id = s.id when not matched then insert (id) values ()": `expected a value, found ")"`,
		"insert into t.c replace where select 1":                                                `expected a condition, found "select"`,
		"insert into t.c":                                                                       "a query is missing",
		"create table t.d as":                                                                   "a query is missing",
		"create table t.d (a int) comment":                                                      "a comment in quotes is missing",
		"create table t.d (a int) location":                                                     "a folder or URL in quotes is missing",
		"alter table t.c add constraint x check ()":                                             `expected a value, found ")"`,
		"optimize t.c where":                                                                    "a value is missing",
		"restore table t.c to version as of":                                                    "a value is missing",
	} {
		if err := s.Run(t.Context(), text, &record{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\nsays %v\nwant %s", text, err, want)
		}
	}
}

type panicking struct{ record }

func (*panicking) Row([]any) error { panic("here") }

// A fault of our own ends the statement that meets it, and no other.
func TestBroken(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	breaks := &ducksql.Callback{
		Arguments: column.NewSchema(column.Col("n", column.Of(column.KindInteger))), Result: column.Of(column.KindBoolean),
		Compute: func(*column.Batch) (*column.Vector, error) { panic("here") },
	}
	if err := s.db.Callbacks.Register("breaks", breaks, false); err != nil {
		t.Fatal(err)
	}
	ask(t, s, "create table t.c as select 1 as id")
	for _, text := range []string{"delete from t.c where breaks(id)", "update t.c set id = 2 where breaks(id)", "merge into t.c using t.c s on breaks(s.id) when matched then delete"} {
		err := s.Run(t.Context(), text, &record{})
		if err == nil || !strings.Contains(err.Error(), ": here") {
			t.Errorf("%s says %v", text, err)
		}
		if got := ask(t, s, "select id from t.c"); got[0] != "1" {
			t.Errorf("after %s the table has %s", text, got)
		}
	}
	err := s.Run(t.Context(), "select 1", &panicking{})
	if broken, ok := errors.AsType[*BrokenError](err); !ok || len(broken.Stack) == 0 {
		t.Errorf("a panic on the statement's own goroutine says %v", err)
	}
}
