package sql

import (
	"context"
	"database/sql"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/internal/prune"
)

// duckTree returns DuckDB's own tree of a query without positions, or nil if DuckDB does not parse it.
func duckTree(ctx context.Context, t *testing.T, s *Session, text string) any {
	t.Helper()
	var tree any
	if err := s.db.Conn.QueryRowContext(ctx, "SELECT json_serialize_sql($q)",
		sql.Named("q", text)).Scan(&tree); err != nil {
		t.Fatal(err)
	}
	if top, _ := tree.(map[string]any); top["error"] == true {
		return nil
	}
	var strip func(x any)
	strip = func(x any) {
		node, _ := x.(map[string]any)
		for key, child := range node {
			if strings.Contains(key, "location") {
				delete(node, key)
			}
			strip(child)
		}
		for _, child := range prune.AnyList(x) {
			strip(child)
		}
	}
	strip(tree)
	return tree
}

// grouped puts every operation of a query in parentheses, so that its text shows how the parser grouped it.
func grouped(q *syntax.Query) *syntax.Query {
	return syntax.Rewrite(q, func(n syntax.Node) syntax.Node {
		switch n.(type) {
		case *syntax.Unary, *syntax.Binary, *syntax.Is, *syntax.In, *syntax.Like, *syntax.Between, *syntax.Collate, *syntax.Cast:
			return &syntax.Raw{Text: syntax.Print(n, syntax.DuckDB)}
		}
		return n
	})
}

// agrees checks that DuckDB reads a query, its printed form and its grouped form as the same tree. It reports whether
// both parsers accept the query.
func agrees(t *testing.T, s *Session, text string) bool {
	t.Helper()
	n, err := syntax.Parse(text, syntax.DuckDB)
	q, ok := n.(*syntax.Query)
	if err != nil || !ok {
		return false
	}
	want := duckTree(t.Context(), t, s, text)
	if want == nil {
		return false
	}
	for _, printed := range []string{syntax.Print(q, syntax.DuckDB), syntax.Print(grouped(q), syntax.DuckDB)} {
		if got := duckTree(t.Context(), t, s, printed); !reflect.DeepEqual(got, want) {
			t.Errorf("DuckDB reads these differently:\n%s\n%s", text, printed)
			break
		}
	}
	return true
}

func TestGrammarOnTPCH(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	texts := ask(t, s, "select query from tpch_queries()")
	if len(texts) != 22 {
		t.Fatalf("there are %d queries", len(texts))
	}
	for _, text := range texts {
		if !agrees(t, s, text) {
			t.Fatalf("not parsed: %s", text)
		}
		outline := func(text string) (nodes []any, printed string) {
			q, err := syntax.Parse(text, syntax.DuckDB)
			if err != nil {
				t.Fatal(err)
			}
			syntax.Walk(q, func(n syntax.Node) bool {
				if _, raw := n.(*syntax.Raw); raw {
					t.Errorf("not parsed: %s", n.Pos().Of(text))
				}
				nodes = append(nodes, reflect.TypeOf(n), syntax.Print(n, syntax.DuckDB))
				return true
			})
			return nodes, syntax.Print(q, syntax.DuckDB)
		}
		nodes, printed := outline(text)
		if again, _ := outline(printed); !reflect.DeepEqual(again, nodes) {
			t.Errorf("printing and parsing changes the tree of %s", text)
		}
	}
}

func TestGrammarOnGoldenCorpus(t *testing.T) {
	testenv.Part(t, "random")
	s := begin(t, Options{Lake: t.TempDir()})
	files, err := filepath.Glob("testdata/golden/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	compared := 0
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(string(data), "\n") {
			if agrees(t, s, strings.ReplaceAll(strings.TrimLeft(line, "?@"), "↵", "\n")) {
				compared++
			}
		}
	}
	for _, c := range logicCases(t, "update.logic") {
		if c.Text[0] != '!' && agrees(t, s, "select "+c.Text) { // Only Spark reads ! as NOT.
			compared++
		}
	}
	if compared < 200 {
		t.Errorf("%d queries were compared", compared)
	}
}

func TestGrammarOnClauses(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	for _, text := range []string{
		"from t select distinct on (a) * exclude (b) replace (a + 1 as a), t.*, n: 1 order by all desc nulls last limit all offset 2",
		"select 1 union all by name select 2 intersect select 3 except (select 4 order by 1 limit 1) order by 1",
		"with recursive a(n) as materialized (values (1), (2)), b as (from a) table b",
		"from a natural left outer join b cross join c asof join d using (x) anti join (e positional join f) on true, lateral (select 1) g(h)",
		"from range(3) with ordinality r(a, b), 'x.csv' c, read_csv('y', header = true, sep := ';') group by rollup (a, b), grouping sets ((a), ()) having a",
		"select sum(distinct a order by b) filter (a > 1), first(a ignore nulls) over w, mode() within group (order by a), count(*) over " +
			"(w rows between 1 preceding and unbounded following exclude ties) from t window w as (partition by a order by b) qualify a",
		"select [1, 2][1:], array[1], array(select 1), {'a': 1}.a, map {1: 2}, (a).b, (1, 2), list_transform(l, lambda x, i: x + i), list_filter(l, x -> x > 1)",
		"select interval 1 day, interval '1' hour, interval '2 days', interval (a + 1) months, timestamp with time zone '2026-01-01', x'41', e'\\101\\n', $a$'$a$, 1_000",
		"select extract(year from d), substring(s from 2 for 3), position('a' in s), trim(leading 'x' from s), try_cast(a as decimal(10, 2)[]), a::struct(b int, c map(int, text))",
		"select a = any (select 1), a <> all ([1]), a in l, not exists (select 1), case a when 1 then 2 end, a not similar to b, $1 fetch first 3 rows only",
	} {
		if !agrees(t, s, text) {
			t.Errorf("not parsed by both: %s", text)
		}
	}
}

// The operator -> binds tightly to its left and loosely to its right, unless a path goes on.
func TestGrammarOnArrows(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	for _, text := range []string{
		"a or b -> c", "not a -> c", "a = b -> c or d", "a -> b ->> c = d", "a -> b -> c = d", "a -> b || c -> d",
		"a is null -> c", "(a or b) -> c", "a -> (b ->> c)", "(a -> b = c) -> d", "a -> (b ->> c) = d",
	} {
		if !agrees(t, s, "select "+text) {
			t.Errorf("not parsed by both: %s", text)
		}
	}
}

// Random chains of operators without parentheses are grouped as DuckDB groups them.
func TestGrammarOnPrecedence(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	prefixes := strings.Split("not ,- ,+ ,~ ,,,,,,,,", ",")
	suffixes := strings.Split(" is null, is not true, isnull,::int,[1], in (x), not in (x), collate nocase,,,,,,,,,,,,,,", ",")
	infixes := strings.Split("or,and,=,<>,<,>=,is distinct from,is not distinct from,like,not ilike,between x and,not between x + y and,"+
		"+,-,*,/,//,%,^,**,||,&,|,<<,->,->>,@>,&&,~~,at time zone", ",")
	compared, all := 0, 0
	for seed := range testenv.Seeds(testenv.Size(300, 1000)) {
		r := rand.New(rand.NewPCG(seed, 1))
		text := "select"
		for i := range 2 + r.IntN(3) {
			if i > 0 {
				text += " " + infixes[r.IntN(len(infixes))]
			}
			text += " " + prefixes[r.IntN(len(prefixes))] + string(rune('a'+i)) + suffixes[r.IntN(len(suffixes))]
		}
		if all++; agrees(t, s, text) {
			compared++
		}
	}
	if compared < all/2 {
		t.Errorf("%d of %d expressions were compared", compared, all)
	}
}

// An error names the line and column in the whole script, whichever layer finds it.
func TestErrorPositions(t *testing.T) {
	t.Parallel()
	s := begin(t, Options{Lake: t.TempDir()})
	ask(t, s, "create table t (a int)")
	for text, want := range map[string]string{
		"select 1;\n  alter table t rename column a b":          `statement 2: line 2, column 33: expected TO, found "b"`,
		"select 1; create table u (a int,\n b lon)":             `statement 2: line 2, column 4: column "b": type lon is not supported`,
		"\ninsert into t\nselect * from t version as of 'soon'": `line 3, column 31: expected the number of a version, found "'soon'"`,
		"-- first\ncache table t":                               "line 2, column 1: nothing is kept in memory",
		"delete from t\nwhere a = 1 or":                         "table t: line 2, column 15: a value is missing",
		"delete from t /* where a = 1":                          "line 1, column 15: the comment is not closed",
	} {
		if err := s.Run(t.Context(), text, &record{}); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s\n got %v\nwant %s", text, err, want)
		}
	}
}

// These are the common mistakes that only weir sql reports. The others are in cmd/weir/testdata/mistakes.
func TestCommonMistakes(t *testing.T) {
	t.Parallel()
	play(t, begin(t, Options{Lake: t.TempDir(), Dialect: "spark"}), `
		select * from gold.revenue !! start the job that writes it, or choose another lake with --env or --lake
		create materialized view v as select 1 as n !! needs a job that keeps it up to date: put the statement in`)
}
