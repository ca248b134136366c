package faults

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

const stepsFlow = `flow: %s
source: {postgres: {table: items, fields: {id: long, amount: long, note: "string?"}}}
steps:
  - where: amount < 70
  - set: {twice: amount * 2}
  - {name: pace, limit: {rows: 100000}}
sinks:
  lake: {delta: {table: bronze.items, key: id}}
  copy: {postgres: {table: copy, key: id, batch: 3, changes: %s}}
errors: drop
`

// Through steps, the keyed sinks end with what the same query gives in the database.
func TestPostgresChangesThroughSteps(t *testing.T) {
	testenv.QuickPart(t, "databases")
	for seed := range testenv.Seeds(2) {
		if lake, copied := changesThroughSteps(t, seed, "apply"); lake+copied != "" {
			t.Errorf("seed %d:\nDelta: %s\nPostgreSQL: %s", seed, lake, copied)
		}
	}
}

// This is the negative control: a sink that takes changes as events keeps deleted rows.
func TestPostgresChangesAsEvents(t *testing.T) {
	testenv.QuickPart(t, "databases")
	if lake, copied := changesThroughSteps(t, 100, "events"); lake != "" || copied == "" {
		t.Errorf("want a difference only in PostgreSQL:\nDelta: %s\nPostgreSQL: %s", lake, copied)
	}
}

// changesThroughSteps plays a random history with a kill, and returns how each sink differs from the query.
func changesThroughSteps(t *testing.T, seed uint64, changes string) (lake, copied string) {
	r, name, server := rand.New(rand.NewPCG(seed, 3)), fmt.Sprint("steps_", seed), newPostgresServer(t)
	db := server.create(t, name, r).(*postgresDatabase)
	query := func(sql string) *contents {
		results, err := db.application.Exec(t.Context(), sql).ReadAll()
		if err != nil {
			t.Fatalf("%s: %v", sql, err)
		}
		out := &contents{columns: []string{"id", "amount", "note", "twice"}}
		for _, row := range results[0].Rows {
			cells := make([]string, len(row))
			for i, value := range row {
				if cells[i] = string(value); value == nil {
					cells[i] = null
				}
			}
			out.rows = append(out.rows, cells)
		}
		return out
	}
	play := func(transactions int) {
		for range transactions {
			sql := ""
			for range 1 + r.IntN(4) {
				sql += randomItemChange(r) + ";"
			}
			query(sql)
		}
	}
	query(`CREATE TABLE items (id int PRIMARY KEY, amount int NOT NULL, note text);
		CREATE TABLE copy (id int PRIMARY KEY, amount int, note text, twice int)`)
	if seed%2 == 1 {
		query("ALTER TABLE items REPLICA IDENTITY FULL")
	}
	f := flowOf(t, newSuite(t, server).program, fmt.Sprintf(stepsFlow, name, changes), 2, db)
	mark := 1000
	settle := func() { // until both sinks have a row that was written after all others
		mark++
		query(fmt.Sprintf("INSERT INTO items VALUES (%d, 0, NULL)", mark))
		testenv.Within(t, cdcPatience, "the sinks to catch up", func() error {
			got, err := readDelta(t.Context(), f.tablePath("items"))
			if err != nil {
				t.Fatal(err)
			}
			want := query("SELECT id, amount, note, amount * 2 FROM items WHERE amount < 70")
			lake, copied = difference(want, got), difference(want, query("SELECT * FROM copy"))
			if lake == "" && len(query(fmt.Sprint("SELECT 1 FROM copy WHERE id = ", mark)).rows) == 1 {
				copied = difference(want, query("SELECT * FROM copy"))
				return nil
			}
			err = fmt.Errorf("seed %d:\nDelta: %s\nPostgreSQL: %s\n%s", seed, lake, copied, f.diagnostics())
			if f.stopReason() != "" {
				t.Fatalf("the flow has stopped: %v", err)
			}
			return err
		})
	}
	play(30)
	f.start()
	for round := 0; round < 4; round++ {
		if settle(); changes == "apply" && copied != "" {
			break
		}
		if play(40); round == 1 {
			f.kill()
			play(20)
			f.start()
		}
	}
	settle()
	f.kill()
	return lake, copied
}

// randomItemChange returns a statement on one or a few of 20 keys. Long notes are TOAST values, which updates leave out.
func randomItemChange(r *rand.Rand) string {
	id, other, amount := r.IntN(20), r.IntN(20), r.IntN(100)
	note := pick(r, "NULL", "'short'", fmt.Sprintf("(SELECT string_agg(md5((i + %d)::text), '') FROM generate_series(1, 300) i)", r.IntN(1000)))
	insert := fmt.Sprintf("INSERT INTO items VALUES (%d, %d, %s) ON CONFLICT DO NOTHING", id, amount, note)
	return pick(r, insert, insert, insert,
		fmt.Sprintf("UPDATE items SET amount = %d WHERE id BETWEEN %d AND %[2]d + 2", amount, id),
		fmt.Sprintf("UPDATE items SET note = %s WHERE id = %d", note, id),
		fmt.Sprintf("UPDATE items SET id = %d WHERE id = %d AND NOT EXISTS (SELECT FROM items WHERE id = %[1]d)", other, id),
		fmt.Sprintf("DELETE FROM items WHERE id = %d", id))
}
