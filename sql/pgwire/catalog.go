package pgwire

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
)

// catalogSQL defines the tables and functions of PostgreSQL's catalog that its clients ask for.
//
//go:embed catalog.sql
var catalogSQL string

// serverVersion is what clients go by: what they may ask for.
const serverVersion = "16.0"

// A definition is one statement of catalogSQL.
type definition struct {
	kind, text string   // TABLE, VIEW or MACRO
	uses       []string // other definitions
}

// definitions returns those of catalogSQL by their names, such as pgc.pg_class.
var definitions = sync.OnceValue(func() map[string]definition {
	all := map[string]definition{}
	for _, text := range sql.Split(catalogSQL) {
		names := mentioned(text)
		all[names[0]] = definition{strings.Fields(text)[1], text, names[1:]}
	}
	return all
})

// mentioned returns the names in a text that are in the schemas of catalogSQL.
func mentioned(text string) (names []string) {
	toks := syntax.Lex(text, syntax.DuckDB)
	for i, t := range toks {
		if (t.Is("pgc") || t.Is("pgi")) && toks[i+1].Is(".") {
			names = append(names, t.Text+"."+toks[i+2].Text)
		}
	}
	return names
}

// A systemCatalog is PostgreSQL's catalog in a session's DuckDB. Each object is created when a statement first needs it.
type systemCatalog struct {
	sql     *sql.Session
	created map[string]bool
	rows    map[string]string // what the tables were last filled with

	// canceller is set while a statement runs that itself names pg_cancel_backend, so a stored view cancels nothing with
	// its reader's rights. DuckDB's threads read it.
	canceller atomic.Pointer[observer]
}

// prepare creates the objects that a statement uses. With fill it also brings their rows up to date.
func (c *systemCatalog) prepare(ctx context.Context, text string, of *conn, fill bool) error {
	if c.created == nil {
		if err := c.sql.Declare(ctx, "CREATE SCHEMA IF NOT EXISTS pgc; CREATE SCHEMA IF NOT EXISTS pgi"); err != nil {
			return err
		}
		if err := c.sql.DeclareAction(ctx, "weir: cancel", c.cancel); err != nil {
			return err
		}
		c.created, c.rows = map[string]bool{}, map[string]string{}
	}
	used := map[string]bool{}
	if err := c.create(ctx, mentioned(text), used); err != nil || !fill {
		return err
	}
	rows := map[string][]string{}
	for _, name := range of.settings.names() {
		value, _ := of.settings.get(name)
		rows["pgc.settings"] = append(rows["pgc.settings"], "("+quote(name)+", "+quote(value)+")")
	}
	if used["pgc.spaces"] || used["pgc.classes"] || used["pgc.columns"] {
		if err := c.addContents(ctx, rows); err != nil {
			return err
		}
	}
	if used["pgc.pg_indexes"] {
		if err := c.addIndexes(ctx, rows); err != nil {
			return err
		}
	}
	user, err := of.newObserver(ctx)
	if err != nil {
		return err
	}
	if used["pgc.activity"] {
		rows["pgc.activity"] = user.rows()
	}
	if used["pgc.pg_cancel_backend"] {
		c.canceller.Store(user)
		of.batch.once = true
	}
	filled := []string{"pgc.activity", "pgc.settings", "pgc.spaces", "pgc.classes", "pgc.columns", "pgc.pg_indexes"}
	for _, table := range filled {
		text := "DELETE FROM " + table
		if table == "pgc.activity" { // monitors poll it for days, and DuckDB keeps the space of deleted rows
			text = "CREATE OR REPLACE" + strings.TrimPrefix(definitions()[table].text, "CREATE")
		}
		if len(rows[table]) > 0 {
			text += "; INSERT INTO " + table + " VALUES " + strings.Join(rows[table], ", ")
		}
		if !used[table] || c.rows[table] == text {
			continue
		}
		delete(c.rows, table)
		if err := c.sql.Declare(ctx, text); err != nil {
			return err
		}
		c.rows[table] = text
	}
	return nil
}

func (c *systemCatalog) cancel(pid int64) (bool, error) {
	if user := c.canceller.Load(); user != nil {
		return user.cancel(pid)
	}
	return false, errors.New("pg_cancel_backend has no effect in a view or macro: call it in the statement itself")
}

// finish ends what prepare has begun, and returns the statement's error. DuckDB keeps only the text of a function's.
func (c *systemCatalog) finish(err error) error {
	if user := c.canceller.Swap(nil); user != nil && user.denied.Load() {
		return errMayNotCancel
	}
	return err
}

// create makes some objects and those that they depend on, and adds all of them to used.
func (c *systemCatalog) create(ctx context.Context, names []string, used map[string]bool) error {
	for _, name := range names {
		d, ok := definitions()[name]
		if !ok || used[name] {
			continue
		}
		used[name] = true
		if err := c.create(ctx, d.uses, used); err != nil {
			return err
		}
		if c.created[name] {
			continue
		}
		if err := c.sql.Declare(context.WithoutCancel(ctx), d.text); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		c.created[name] = true
	}
	return nil
}

// addContents adds the rows that describe the lake.
func (c *systemCatalog) addContents(ctx context.Context, rows map[string][]string) error {
	schemas, tables, err := c.sql.Contents(ctx)
	if err != nil {
		return err
	}
	add := func(table, format string, values ...any) {
		rows[table] = append(rows[table], fmt.Sprintf(format, values...))
	}
	schemas = append(slices.DeleteFunc(schemas, func(s string) bool { return s == catalog.Default }), "main")
	taken := map[uint32]bool{}
	for _, t := range tables {
		schemas = append(schemas, t.Schema)
		id := number(t.Schema + "\x00" + t.Name)
		for taken[id] {
			id++
		}
		taken[id] = true
		add("pgc.classes", "(%d, %s, %d, %s, %d, %d, %s, %s, %t, %t, %t)", id, quote(t.Name), number(t.Schema), quote(t.Schema), len(t.Columns), t.Bytes,
			quote(t.View), quote(t.Comment), strings.EqualFold(t.Schema, c.sql.Within()), t.MaySelect, t.MayModify)
		for i, col := range t.Columns {
			add("pgc.columns", "(%d, %s, %d, %d, %d, %t, %s, %t)", id, quote(col.Name), i+1, oidOf(col.Type),
				modifierOf(col.Type), !col.Null, quote(col.Comment), col.MaySelect)
		}
	}
	slices.Sort(schemas)
	for _, name := range slices.Compact(schemas) {
		add("pgc.spaces", "(%d, %s, %t)", number(name), quote(name), c.sql.MayCreateIn(ctx, name))
	}
	return nil
}

func (c *systemCatalog) addIndexes(ctx context.Context, rows map[string][]string) error {
	all, err := c.sql.Indexes(ctx)
	for _, x := range all {
		if x.Database == catalog.Default {
			x.Database = "main"
		}
		text := syntax.Print(&syntax.CreateIndex{
			Name: syntax.NewName(x.Name)[0], Table: syntax.NewName(x.Database, x.Table), Columns: syntax.NewName(x.Columns...),
		}, syntax.DuckDB)
		if x.MaxLag > 0 {
			text += fmt.Sprintf(" WITH (max_lag = '%v')", x.MaxLag)
		}
		row := fmt.Sprintf("(%s, %s, %s, %s)", quote(x.Database), quote(x.Table), quote(x.Name), quote(text))
		rows["pgc.pg_indexes"] = append(rows["pgc.pg_indexes"], row)
	}
	return err
}

// number is the id of a name, the same on every connection.
func number(name string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(name))
	return h.Sum32()>>2 + 20_000
}

func quote(s string) string { return syntax.QuoteString(s, syntax.DuckDB) }
