package main_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/pgwire"
)

// stateOf returns the SQLSTATE of an error, or else its text.
func stateOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return fmt.Sprint(err)
}

// outcome returns the sorted rows of a statement, or its SQLSTATE.
func outcome(t *testing.T, c *pgx.Conn, text string) (string, error) {
	r := c.PgConn().ExecParams(t.Context(), text, nil, nil, nil, nil).Read()
	if r.Err != nil {
		return stateOf(r.Err), r.Err
	}
	var rows []string
	for _, row := range r.Rows {
		rows = append(rows, fmt.Sprintf("%q", row))
	}
	slices.Sort(rows)
	return fmt.Sprint(rows), nil
}

// grantGrammar has the choices for each placeholder. Those of one choice come later in the list.
var grantGrammar = [][]string{
	{"CHANGE", "grant PRIVILEGE to WHO", "grant PRIVILEGE to WHO", "revoke PRIVILEGE from WHO"},
	{"PRIVILEGE", "select on FROM", "select on g.v", "select (id, n, s) on TABLE", "select (id, d, p) on TABLE",
		"select (COL) on TABLE"},
	{"WHO", "g_anna", "g_ben", "g_anna", "g_ben", "public"},
	{"QUERY", "select COL from FROM where IF", "select COL, COL from FROM where IF", "select * from FROM where IF",
		"select count(*) from FROM", "select count(*) from FROM where IF", "select count(COL) from FROM group by COL",
		"select id from FROM order by COL, id", "select x.COL, y.COL from FROM x join FROM y on x.id = y.n",
		"select x.COL, y.id from FROM x left join FROM y on x.n = y.id where y.COL is null",
		"select x.id from FROM x join FROM y using (COL)", "select id from FROM where id in (select n from FROM where IF)",
		"select id from FROM x where exists (select 1 from FROM y where y.id = x.n)",
		"with w as (select id, COL as c from FROM where IF) select id from w",
		"select id from FROM where IF union all select id from FROM where IF",
		"select id, count(*) over (partition by COL) from FROM where IF"},
	{"IF", "TEST", "TEST", "TEST and TEST", "(TEST or TEST)", "not (TEST)", "not (TEST and TEST)"},
	{"TEST", "id OP NUM", "n OP NUM", "id in (NUM, NUM, null)", "n between NUM and NUM", "COL is null", "id + n OP NUM",
		"s OP 'g_anna'", "s = 'x'", "d OP date '2026-01-0NUM'", "p OP NUM.5", "id OP NUM.5"},
	{"FROM", "TABLE", "TABLE", "g.v"}, {"TABLE", "g.t", "g.u"}, {"COL", "id", "n", "s", "d", "p"},
	{"OP", "=", "<>", "<", ">="}, {"NUM", "1", "2", "3", "5", "9"},
}

func expand(r *rand.Rand, text string) string {
	for _, rule := range grantGrammar {
		for strings.Contains(text, rule[0]) {
			text = strings.Replace(text, rule[0], rule[1+r.IntN(len(rule)-1)], 1)
		}
	}
	return text
}

// After random grants on tables, columns and a masking view, queries give PostgreSQL's rows or its refusal.
func TestGrantsEqualPostgres(t *testing.T) {
	testenv.QuickPart(t, "databases")
	postgres := testenv.Server(t, "postgres", "WEIR_POSTGRES")
	const table = `create table g.%[1]s (id int, n int, s text, d date, p decimal(4, 1)); insert into g.%[1]s values
		(1, 2, 'g_anna', '2026-01-01', 1.5), (2, null, 'g_ben', '2026-01-03', 2.0), (3, 3, null, null, 5.5),
		(4, 1, 'x', '2026-01-05', null), (5, 5, 'g_anna', '2026-01-02', 3.5);`
	setup := "create schema g;" + fmt.Sprintf(table, "t") + fmt.Sprintf(table, "u") + `create view g.v as
		select id, case when s = current_user then n end as n, s, d, p from g.t where s = current_user or id in (3, 4)`
	answered, refused := 0, 0
	for seed := range testenv.Seeds(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			address := start(t, &pgwire.Server{SQL: sql.Options{Threads: 1}, Who: tokenIsName})
			ours, theirs := connectAs(t, address, "root"), connect(t, postgres)
			expectEach(t, ours, setup+"; grant select on g.t to view g.v")
			expectEach(t, theirs, setup+"; create role g_anna; create role g_ben; grant usage on schema g to public")
			defer expect(t, theirs, "drop schema g cascade; drop role g_anna, g_ben")
			var users [][2]*pgx.Conn
			for i, name := range []string{"g_anna", "g_ben"} {
				users = append(users, [2]*pgx.Conn{connectAs(t, address, name), connect(t, postgres)})
				expect(t, users[i][0], "set dialect = "+sql.Dialects[i])
				expect(t, users[i][1], "set role "+name)
			}
			for range 30 {
				change := expand(r, "CHANGE")
				if r.IntN(8) == 0 {
					change = "begin; drop table g.u;" + fmt.Sprintf(table, "u") + "commit"
				}
				expect(t, ours, change)
				expect(t, theirs, change)
				for i := range 8 {
					query := expand(r, "QUERY")
					got, err := outcome(t, users[i%2][0], query)
					want, _ := outcome(t, users[i%2][1], query)
					switch {
					case got != want:
						t.Errorf("%s: %s\n got %s, %v\nwant %s", sql.Dialects[i%2], query, got, err, want)
					case got == "42501":
						refused++
					case err == nil:
						answered++
					}
				}
			}
		})
	}
	if t.Logf("%d answers and %d refusals agree", answered, refused); answered == 0 || refused == 0 {
		t.Error("one of the outcomes was never compared")
	}
}

// The functions that tell privileges answer for the connection's user, and fail for anyone else.
func TestPrivilegeFunctions(t *testing.T) {
	address := start(t, &pgwire.Server{SQL: sql.Options{Threads: 1}, Who: tokenIsName})
	expectEach(t, connectAs(t, address, "root"), "create table g.t (id int, card text); grant select (id) on g.t to anna; create table g.hidden (id int)")
	anna := connectAs(t, address, "anna")
	for call, want := range map[string]string{
		"has_table_privilege('g.t', 'select')":                    "f",
		"has_table_privilege('g.hidden', 'select')":               "f",
		"has_any_column_privilege('g.t', 'select')":               "t",
		"has_any_column_privilege(current_user, 'g.t', 'SELECT')": "t",
		"has_any_column_privilege('g.t', 'insert')":               "f",
		"has_column_privilege('g.t', 'id', 'select, update')":     "t",
		"has_column_privilege('anna', 'g.t', 2, 'select')":        "f",
		"has_schema_privilege('g', 'usage')":                      "t",
		"has_schema_privilege('g', 'create')":                     "f",
		"has_schema_privilege('main', 'create')":                  "t",
		"has_database_privilege('lake', 'CONNECT')":               "t",
		"has_database_privilege('lake', 'create')":                "error 0A000",
		"has_table_privilege('root', 'g.t', 'select')":            "error 0A000",
		"has_table_privilege('g.t', 'select with grant option')":  "error 0A000",
	} {
		expect(t, anna, "select "+call, want)
	}
	for _, text := range []string{
		"select pg_has_role('pay', 'member')", "create view v as select has_table_privilege('g.t', 'select') as may",
	} {
		if _, err := anna.Exec(t.Context(), text); err == nil || !strings.Contains(err.Error(), "true for every user") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
