package jobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// joinQuery returns a join of the shapes that randomQuery makes too seldom: by ranges, by the unique key of things, and
// below a reader that needs only its best rows.
func (g *generator) joinQuery() string {
	var fields [2][]field
	var from, keys [2]string
	for side, alias := range []string{"a", "b"} {
		t := pick(g.r, tables[0], tables[0], tables[1], tables[1], tables[2])
		for _, f := range t.fields {
			fields[side] = append(fields[side], field{alias + "." + f.name, f.kind})
		}
		from[side], keys[side] = t.name+" AS "+alias, fields[side][0].name
	}
	k := g.kindIn(fields[0])
	if len(ofKind(fields[1], k)) == 0 {
		k = integer
	}
	a := func() string { return g.value(scope{fields: fields[0]}, k, g.r.IntN(2)) }
	b := func() string { return g.leaf(scope{fields: fields[1]}, g.comparable(k)) }
	equal := keys[0] + " = " + keys[1]
	ranged := pick(g.r, fmt.Sprintf("(%s) BETWEEN (%s) AND (%s)", a(), b(), b()),
		fmt.Sprintf("(%s) < (%s) AND (%s) >= (%s)", a(), b(), a(), b()), fmt.Sprintf("(%s) > (%s)", a(), b()))
	how := pick(g.r, "INNER", "INNER", "INNER", "LEFT", "RIGHT", "FULL")
	on := pick(g.r, equal, equal, ranged, equal+" AND "+ranged)
	join := fmt.Sprintf(" FROM %s %s JOIN %s ON %s", from[0], how, from[1], on)
	side := g.r.IntN(2)
	group, value := pick(g.r, names(fields[side])...), pick(g.r, names(fields[1-side])...)
	return fmt.Sprintf(pick(g.r,
		"SELECT %[1]s AS c0, %[2]s AS c1%[3]s",
		"SELECT %[1]s AS c0, min(%[2]s) AS c1, max(%[2]s) AS c2%[3]s GROUP BY %[1]s",
		"SELECT %[1]s AS c0, %[2]s AS c1%[3]s QUALIFY row_number() OVER (PARTITION BY %[1]s ORDER BY %[2]s%[4]s) <= 2",
	), group, value, join, g.direction())
}

// withUniqueThings keeps only the first insertion of each key of things.
func withUniqueThings(steps []step) []step {
	var rows []row
	for _, s := range steps {
		var first []change
		for _, c := range s.changes[1] {
			if c.after != nil && !slices.ContainsFunc(rows, func(r row) bool { return r[0] == c.after[0] }) {
				first, rows = append(first, c), append(rows, c.after)
			}
		}
		s.changes[1], s.rows[1] = first, slices.Clone(rows)
	}
	return steps
}

func TestRandomJoins(t *testing.T) {
	testenv.QuickPart(t, "sql")
	t.Parallel()
	o := newOracle(t)
	for seed := range seeds(t, 30) {
		steps := withUniqueThings(history(seed, 4))
		o.load(steps)
		g, text := &generator{r: rand.New(rand.NewPCG(seed, 3))}, topics(true)
		var queries []string
		for i := range 3 {
			queries = append(queries, g.joinQuery())
			text += fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s;\n", i, queries[i])
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			for _, difference := range simulateFile(t, o, seed, text, queries, steps, slices.Clone) {
				t.Error(difference)
			}
		})
	}
}
