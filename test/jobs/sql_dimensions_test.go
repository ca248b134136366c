package jobs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig"
)

// A customerChange is a record of the table changes. An empty string is null.
type customerChange struct {
	ID      int       `json:"id"`
	N       int       `json:"n"`
	Time    time.Time `json:"ts"` // N as seconds
	Op      string    `json:"op"`
	Name    string    `json:"name,omitempty"`
	City    string    `json:"city,omitempty"`
	Contact struct {
		Mail  string `json:"mail,omitempty"`
		Phone string `json:"phone,omitempty"`
	} `json:"contact,omitzero"`
	Updated []string `json:"updated"`
}

// columnOfValue names the column of each of a change's values.
var columnOfValue = [4]string{"name", "city", "contact", "contact"}

func (c customerChange) values() [4]string {
	return [4]string{c.Name, c.City, c.Contact.Mail, c.Contact.Phone}
}

// A dimensionCase is one combination of the clauses of AUTO CDC.
type dimensionCase struct {
	history, truncates, listed bool
	ignoresNulls, tracked      []string
	sequence, asNumber         string // SEQUENCE BY, and the format of an expression that gives N for its value
}

func randomDimension(rng *rand.Rand, history bool) dimensionCase {
	some := func() []string {
		return [][]string{{"name"}, {"city", "contact"}, {"name", "city", "contact"}}[rng.IntN(3)]
	}
	order := [][2]string{{"n", "%s"}, {"ts", "unix_seconds(%s)"}, {"struct(n DIV 4 AS d, n)", "%s.n"}}[rng.IntN(3)]
	d := dimensionCase{history: history, tracked: some(), sequence: order[0], asNumber: order[1]}
	d.truncates = !history && rng.IntN(2) == 0
	switch rng.IntN(3) {
	case 0:
		d.listed = true
	case 1:
		d.ignoresNulls = some()
	}
	return d
}

// script ends with a view that has each row of the dimension as text. Most changes arrive behind the watermark.
func (d dimensionCase) script() string {
	clauses, validity := "SEQUENCE BY "+d.sequence, ""
	if d.ignoresNulls != nil {
		clauses += " IGNORE NULL UPDATES ON " + strings.Join(d.ignoresNulls, ", ")
	}
	if d.listed {
		clauses += " COLUMNS TO UPDATE updated"
	}
	if d.truncates {
		clauses += " APPLY AS TRUNCATE WHEN op = 'truncate'"
	}
	if d.history {
		clauses += " STORED AS SCD TYPE 2 TRACK HISTORY ON " + strings.Join(d.tracked, ", ")
		validity = fmt.Sprintf(", string("+d.asNumber+"), string("+d.asNumber+")", "__START_AT", "__END_AT")
	}
	return `SET 'sql.dialect' = 'spark';
		CREATE TABLE changes (id INT, n INT, ts TIMESTAMP, op STRING, name STRING, city STRING,
			contact STRUCT<mail: STRING, phone: STRING>, updated ARRAY<STRING>, WATERMARK FOR ts AS ts)
		WITH ('connector' = 'kafka', 'topic' = 'changes');
		CREATE OR REFRESH STREAMING TABLE customers;
		CREATE FLOW f AS AUTO CDC INTO customers FROM STREAM(changes) KEYS (id) APPLY AS DELETE WHEN op = 'delete'
		COLUMNS * EXCEPT (n, ts, op, updated) ` + clauses + `;
		CREATE MATERIALIZED VIEW shown AS
		SELECT array_join(array(string(id), name, city, contact.mail, contact.phone` + validity + `), ',', '') AS line
		FROM customers`
}

// shuffledChanges returns a history in random order. Some changes are repeated, and some tie with a delete.
func (d dimensionCase) shuffledChanges(rng *rand.Rand) (all []customerChange) {
	value := func() string { return []string{"", "a", "a", "a", "b"}[rng.IntN(5)] }
	for id := range 4 {
		for _, n := range rng.Perm(30)[:5+rng.IntN(12)] {
			c := customerChange{ID: id, N: n, Time: time.Unix(int64(n), 0).UTC(), Name: value(), City: value()}
			c.Contact.Mail, c.Contact.Phone = value(), value()
			c.Updated = [][]string{nil, {}, {"name"}, {"city", "contact"}}[rng.IntN(4)]
			ops := []string{"upsert"}
			switch kind := rng.IntN(24); {
			case kind < 6:
				ops = [][]string{{"delete"}, {"upsert", "delete"}, {"upsert", "upsert"}}[kind%3]
			case kind == 6 && d.truncates:
				ops = []string{"truncate"}
			}
			for _, c.Op = range ops {
				all = append(all, c)
			}
		}
	}
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// inSequence sorts changes. Of those that tie, a truncation comes first and a delete last.
func inSequence(changes []customerChange) []customerChange {
	rank := map[string]int{"truncate": 0, "upsert": 1, "delete": 2}
	return slices.SortedFunc(slices.Values(changes), func(a, b customerChange) int {
		return cmp.Or(a.N-b.N, rank[a.Op]-rank[b.Op])
	})
}

// apply is the batch computation. It applies changes one after the other, and counts the rows that result.
func (d dimensionCase) apply(changes []customerChange) map[string]int {
	type version struct {
		values [4]string
		start  int
	}
	rows, current := map[string]int{}, map[int]version{}
	emit := func(id int, v version, end any) {
		line := fmt.Sprint(id, ",", strings.Join(v.values[:], ","))
		if d.history {
			rows[fmt.Sprintf("%s,%d,%v", line, v.start, end)]++
		} else if end == "" {
			rows[line]++
		}
	}
	for _, c := range changes {
		deletes := func(other customerChange) bool { return other.Op == "delete" && other.ID == c.ID && other.N == c.N }
		old, exists := current[c.ID]
		switch {
		case c.Op == "truncate":
			clear(current)
		case slices.ContainsFunc(changes, deletes):
			if exists {
				emit(c.ID, old, c.N)
			}
			delete(current, c.ID)
		default:
			now, differs := old, false
			for i, value := range c.values() {
				name := columnOfValue[i]
				if value == "" && slices.Contains(d.ignoresNulls, name) ||
					d.listed && c.Updated != nil && !slices.Contains(c.Updated, name) {
					continue
				}
				now.values[i], differs = value, differs || value != old.values[i] && slices.Contains(d.tracked, name)
			}
			if exists && differs {
				emit(c.ID, old, c.N)
			}
			if !exists || differs {
				now.start = c.N
			}
			current[c.ID] = now
		}
	}
	for id, v := range current {
		emit(id, v, "")
	}
	return rows
}

// checkDimension feeds a random history to a job, with restarts and rescales. It compares each checkpoint with the
// changes so far, applied in some order.
func checkDimension(t *testing.T, seed uint64, history bool, order func([]customerChange) []customerChange) error {
	rng := rand.New(rand.NewPCG(seed, 5))
	d := randomDimension(rng, history)
	job, err := compile(d.script())
	rig.Check(t, err)
	h := streamtest.New(t, func(g *stream.Graph) error {
		rows, err := exec.Build(g, job.Plan, exec.Options{Connectors: builtin.Connectors(), Test: true})
		if err != nil {
			return err
		}
		stream.Discard(stream.Map(rows[job.Views[1].Node.Inputs[0]], "result", func(r exec.Row) stream.Change[string] {
			return stream.Change[string]{Kind: r.Change, Row: strings.Clone(r.Value(0).Str)}
		}), "end")
		return nil
	}, nil, streamtest.Parallelism(2), streamtest.Shuffle(seed))
	for _, n := range job.Plan.Nodes {
		if _, ok := n.Op.(plan.Values); ok {
			h.Generate(n.Name, 1) // the row that an aggregate has without input
		}
	}
	changes := d.shuffledChanges(rng)
	for i, c := range changes {
		record, err := json.Marshal(c)
		rig.Check(t, err)
		h.Push("changes", record)
		if rng.IntN(8) > 0 && i < len(changes)-1 {
			continue
		}
		if rng.IntN(4) == 0 {
			h.Restart()
		}
		h.Checkpoint()
		got := map[string]int{}
		for _, change := range streamtest.Rows[stream.Change[string]](h, "result") {
			got[change.Row] += int(change.Sign())
		}
		maps.DeleteFunc(got, func(_ string, n int) bool { return n == 0 })
		if want := d.apply(order(changes[:i+1])); !maps.Equal(got, want) {
			return fmt.Errorf("seed %d: %+v after the changes\n%v\n got %v\nwant %v", seed, d, changes[:i+1], got, want)
		}
		if rng.IntN(4) == 0 {
			h.Rescale(1 + rng.IntN(3))
		}
	}
	return nil
}

func TestDimensionsEqualBatch(t *testing.T) {
	t.Parallel()
	for seed := range testenv.Seeds(32) {
		rig.Check(t, checkDimension(t, seed, true, inSequence))
		rig.Check(t, checkDimension(t, seed, false, inSequence))
	}
}

// The negative control: the histories tell the order of the sequence from the order of arrival.
func TestDimensionsIgnoreTheOrderOfArrival(t *testing.T) {
	t.Parallel()
	for _, history := range []bool{true, false} {
		if checkDimension(t, 0, history, slices.Clone) == nil {
			t.Errorf("with history %t, the order of arrival gives the same rows", history)
		}
	}
}
