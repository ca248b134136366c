package jobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A kind is the type of a generated expression. Numbers are small, and doubles are halves, so that sums are exact in
// any order.
type kind int

const (
	integer kind = iota
	text
	decimal
	double
	date
	boolean
	kinds
	list // of integers; it is only unnested
)

var typeNames = map[kind]string{integer: "BIGINT", text: "STRING", decimal: "DECIMAL(8,2)", double: "DOUBLE", date: "DATE", boolean: "BOOLEAN", list: "ARRAY<BIGINT>"}

type field struct {
	name string
	kind kind
}

// A table is an input. One with a key has updates and deletes by it, and one that is a bag has them by whole rows.
type table struct {
	name       string
	fields     []field
	keyed, bag bool
}

var tables = []table{
	{name: "events", fields: []field{{"k", integer}, {"n", integer}, {"s", text}, {"d", decimal}, {"f", double}, {"ns", list}}},
	{name: "things", fields: []field{{"id", integer}, {"k", integer}, {"s", text}, {"b", boolean}, {"dt", date}}, keyed: true},
	{name: "copies", fields: []field{{"k", integer}, {"n", integer}, {"d", decimal}, {"dt", date}}, bag: true},
}

func (t table) columns() string {
	var all []string
	for _, f := range t.fields {
		name := typeNames[f.kind]
		if f.name == "n" {
			name = "INT"
		}
		all = append(all, f.name+" "+name)
	}
	return strings.Join(all, ", ")
}

// A row has its values in JSON.
type row []string

func (t table) json(r row) string {
	var members []string
	for i, f := range t.fields {
		members = append(members, fmt.Sprintf("%q:%s", f.name, r[i]))
	}
	return "{" + strings.Join(members, ",") + "}"
}

// A change is an insert, a delete, or with both rows an update.
type change struct{ before, after row }

// A step is the changes between two commits, and what the tables hold after them. Both are by table.
type step struct {
	changes [][]change
	rows    [][]row
}

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func randomValue(r *rand.Rand, k kind) string {
	if r.IntN(7) == 0 {
		return "null"
	}
	return pick(r, map[kind][]string{
		integer: {"0", "1", "1", "2", "2", "3", "-1"},
		text:    {`"a"`, `"a"`, `"b"`, `"ab"`, `"B"`, `""`, `"é"`},
		decimal: {"0", "1.00", "1.5", "2", "-0.25"},
		double:  {"0", "1", "1.5", "2", "-0.5"},
		date:    {`"2026-01-31"`, `"2026-02-01"`, `"2025-12-31"`},
		boolean: {"true", "false"},
		list:    {"[]", "[1]", "[1,1,2]", "[3,null]"},
	}[k]...)
}

// history returns the steps of a seed. Some tables stay empty, and some are emptied on the way.
func history(seed uint64, steps int) []step {
	r := rand.New(rand.NewPCG(seed, 1))
	all, now := make([]step, steps), make([][]row, len(tables))
	silent := r.IntN(4 * len(tables))
	for s := range all {
		for i, t := range tables {
			var changes []change
			for n := r.IntN(6) + 4*max(1-s, 0); n > 0 && i != silent; n-- {
				changes = append(changes, t.randomChange(r, &now[i]))
			}
			for emptied := (t.keyed || t.bag) && r.IntN(10) == 0; emptied && len(now[i]) > 0; now[i] = now[i][1:] {
				changes = append(changes, change{before: now[i][0]})
			}
			all[s].changes, all[s].rows = append(all[s].changes, changes), append(all[s].rows, slices.Clone(now[i]))
		}
	}
	return all
}

func (t table) randomChange(r *rand.Rand, rows *[]row) (c change) {
	for _, f := range t.fields {
		c.after = append(c.after, randomValue(r, f.kind))
	}
	at := -1
	switch {
	case t.keyed:
		c.after[0] = fmt.Sprint(r.IntN(7))
		at = slices.IndexFunc(*rows, func(old row) bool { return old[0] == c.after[0] })
	case len(*rows) > 0 && r.IntN(5) == 0:
		c.after = pick(r, *rows...)
	case len(*rows) > 0 && t.bag && r.IntN(3) == 0:
		at = r.IntN(len(*rows))
	}
	if at >= 0 {
		c.before = (*rows)[at]
		if *rows = slices.Delete(*rows, at, at+1); r.IntN(2) == 0 {
			return change{before: c.before}
		}
	}
	*rows = append(*rows, c.after)
	return c
}
