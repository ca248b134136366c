package faults

import (
	"math/rand/v2"
	"testing"
)

// A server is a running database server of one dialect.
type server interface {
	// create returns an empty database for one history, and removes it when the test ends. The database draws all its
	// random choices from r, so that a seed repeats the history.
	create(t *testing.T, name string, r *rand.Rand) database

	// crash kills the server and returns when it is back. No statement of any history runs meanwhile.
	crash(t *testing.T)
}

// A database belongs to one history, which calls it from one goroutine. The methods that return steps only draw them.
// Each step is executed before the next one is drawn, so they may read the catalog.
type database interface {
	// source returns the flow's source as YAML. It reads tables and progressTable.
	source() string
	// settings returns the KEY=VALUE settings of the source's connection.
	settings() []string
	// tables returns the names of the mirrored tables, without progressTable.
	tables() []string

	// schema creates and fills the tables. progressTable exists already.
	schema() step
	// dml changes rows.
	dml() step
	// ddl changes the schema in a way that the flow must follow.
	ddl() step
	// session changes settings of the application's session, the database or the server.
	session() step
	// unsupported does something that may stop the flow. It sets step.mayStop.
	unsupported() step

	// exec runs a statement in the application's session. It returns nil for errors that random statements must
	// expect, such as a duplicate key.
	exec(sql string) error
	// reconnect replaces the connections after a crash.
	reconnect() error
	// disconnect kills weir's connections to this database.
	disconnect() error
	// read returns a table in canonical form, or nil if it does not exist.
	read(table string) (*contents, error)
}

// progressTable is mirrored with the other tables. The history inserts a row into it before each comparison.
const progressTable = "progress"

// A step is a list of statements that leaves no transaction open. weir may be killed between any two.
type step struct {
	kind    string // counted in the summary
	sql     []string
	mayStop string // from now on the flow may stop, with a reason that names this table
}

// contents is a table in canonical form. The order of rows does not matter. A cell depends on the column's Delta type:
//
//	null                      the constant null
//	boolean                   true, false
//	integers, decimals        digits, with as many decimal places as the scale: -7.50
//	float, double             the result of canonicalFloat
//	date                      2026-12-24
//	timestamp, timestamp_ntz  2026-12-24 01:02:03.000000, in UTC
//	binary                    lower-case hexadecimal digits
//	string                    the text
type contents struct {
	columns []string
	rows    [][]string
}

const null = "\x00null"

// pick returns one of the choices.
func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }
