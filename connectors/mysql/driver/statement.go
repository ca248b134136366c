package driver

import (
	"encoding/binary"
	"regexp"
	"strings"

	"github.com/pingcap/tidb/pkg/parser"
	"github.com/pingcap/tidb/pkg/parser/ast"
	tidb "github.com/pingcap/tidb/pkg/parser/mysql"
	_ "github.com/pingcap/tidb/pkg/parser/test_driver" // despite its name, the parser's implementation of literals for use outside TiDB
)

// A tableName is a table with its database. An empty table stands for all tables of the database.
type tableName struct{ database, table string }

func (n tableName) String() string { return n.database + "." + n.table }

// An action is what a statement does to a table.
type action int

const (
	truncated       action = iota
	dropped                // or renamed to something else
	created                // or given this name
	createdIfAbsent        // CREATE TABLE IF NOT EXISTS
	altered                // the effect's clauses say how
	rewritten              // its rows may have changed in any way
	written                // by DML that was logged as a statement
	called                 // the name is that of a function, which may be a stored one
	mentioned              // by a statement that could not be parsed
)

// An effect is what a statement does to one table.
type effect struct {
	name    tableName
	action  action
	clauses []*ast.AlterTableSpec
}

// A statement is SQL text from the binary log, with the settings of the session that ran it.
type statement struct {
	sql      string // in UTF-8
	database string // the session's default
	mode     tidb.SQLMode
	mariaDB  bool
}

// sessionOf reads the SQL mode and the client's collation from the status variables of a query event. Servers write
// these before all variables that are not listed here.
func sessionOf(status []byte) (mode tidb.SQLMode, collation uint64) {
	const flags, sqlMode, autoIncrement, charset, catalog = 0, 1, 3, 4, 6
	const relevant = tidb.ModeANSIQuotes | tidb.ModeNoBackslashEscapes | tidb.ModeRealAsFloat | tidb.ModeStrictAllTables | tidb.ModeStrictTransTables
	for len(status) > 2 {
		code, value := status[0], status[1:]
		size := 0
		switch {
		case code == flags || code == autoIncrement:
			size = 4
		case code == sqlMode && len(value) >= 8:
			mode, size = tidb.SQLMode(binary.LittleEndian.Uint32(value))&relevant, 8
		case code == catalog:
			size = 1 + int(value[0])
		case code == charset:
			return mode, uint64(binary.LittleEndian.Uint16(value))
		default:
			return mode, 0
		}
		status = value[min(size, len(value)):]
	}
	return mode, 0
}

// commentMarks matches the start of an executable comment and the end of a comment. It also matches quoted text and
// ordinary comments as a whole, so that marks inside them are passed over. The key tells whether a backslash escapes.
var commentMarks = map[bool]*regexp.Regexp{
	true:  regexp.MustCompile(`(?s)'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|` + unquotedMarks),
	false: regexp.MustCompile(`(?s)'[^']*'|"[^"]*"|` + unquotedMarks),
}

const unquotedMarks = "`[^`]*`" + `|(?:--\s|#)[^\n]*|/\*[MT]?!(?:\d{5,6})?|/\*.*?\*/|\*/`

// text returns the statement with the contents of its executable comments in their place. The parser knows only some
// kinds of them, and loses track of their end when it looks ahead. A server that skips such a comment logs it without the
// exclamation mark, so the version number no longer matters.
func (s statement) text() string {
	executable := false
	return commentMarks[!s.mode.HasNoBackslashEscapesMode()].ReplaceAllStringFunc(s.sql, func(mark string) string {
		switch {
		case strings.HasPrefix(mark, "/*!"), strings.HasPrefix(mark, "/*M!") && s.mariaDB:
			executable = true
			return " "
		case strings.HasPrefix(mark, "/*T!"): // only TiDB executes these
			return "/* "
		case mark == "*/" && executable:
			executable = false
			return " "
		}
		return mark
	})
}

func (s statement) name(t *ast.TableName) tableName {
	if t.Schema.O == "" {
		return tableName{s.database, t.Name.O}
	}
	return tableName{t.Schema.O, t.Name.O}
}

// effects returns what the statement does to tables, in order.
func (s statement) effects() (all []effect) {
	p := parser.New()
	p.SetSQLMode(s.mode)
	node, err := p.ParseOneStmt(s.text(), "", "")
	if err != nil {
		return s.unparsed()
	}
	add := func(t *ast.TableName, a action, clauses ...*ast.AlterTableSpec) {
		all = append(all, effect{s.name(t), a, clauses})
	}
	switch n := node.(type) {
	case *ast.TruncateTableStmt:
		add(n.Table, truncated)
	case *ast.DropTableStmt:
		if !n.IsView && n.TemporaryKeyword == ast.TemporaryNone {
			for _, t := range n.Tables {
				add(t, dropped)
			}
		}
	case *ast.DropDatabaseStmt:
		all = append(all, effect{name: tableName{database: n.Name.O}, action: dropped})
	case *ast.CreateTableStmt:
		switch {
		case n.TemporaryKeyword != ast.TemporaryNone:
		case n.IfNotExists:
			add(n.Table, createdIfAbsent)
		default:
			add(n.Table, created)
		}
	case *ast.RenameTableStmt:
		for _, pair := range n.TableToTables {
			add(pair.OldTable, dropped)
			add(pair.NewTable, created)
		}
	case *ast.AlterTableStmt:
		add(n.Table, altered, n.Specs...)
		if s.tokens().has(1, "IGNORE") { // MariaDB deletes the rows that violate a constraint, and the syntax tree omits the word
			add(n.Table, rewritten)
		}
		for _, clause := range n.Specs {
			if clause.Tp == ast.AlterTableExchangePartition {
				add(clause.NewTable, rewritten)
			}
			if clause.Tp == ast.AlterTableRenameTable && s.name(clause.NewTable) != s.name(n.Table) {
				add(n.Table, dropped)
				add(clause.NewTable, created)
			}
		}
	case *ast.DropIndexStmt:
		add(n.Table, altered, &ast.AlterTableSpec{Tp: ast.AlterTableDropIndex, Name: n.IndexName})
	case *ast.InsertStmt, *ast.UpdateStmt, *ast.DeleteStmt, *ast.LoadDataStmt, *ast.SelectStmt, *ast.DoStmt:
		return s.writes(node)
	default:
		return s.unparsed() // which knows the kinds of statements that change no rows
	}
	return all
}

// writes returns the tables that DML may change, and the functions that it calls.
func (s statement) writes(node ast.StmtNode) []effect {
	targets, calls := &collector{statement: s, action: written}, &collector{statement: s, action: called}
	switch n := node.(type) {
	case *ast.InsertStmt:
		n.Table.Accept(targets)
	case *ast.UpdateStmt:
		n.TableRefs.Accept(targets)
	case *ast.DeleteStmt:
		n.TableRefs.Accept(targets)
	case *ast.LoadDataStmt:
		n.Table.Accept(targets)
	}
	node.Accept(calls)
	return append(targets.found, calls.found...)
}

// A collector is an ast.Visitor that finds the tables (written) or the functions (called) of a syntax tree.
type collector struct {
	statement
	action action
	found  []effect
}

// Enter implements ast.Visitor.
func (c *collector) Enter(node ast.Node) (ast.Node, bool) {
	switch n := node.(type) {
	case *ast.TableName:
		if c.action == written {
			c.found = append(c.found, effect{name: c.name(n), action: written})
		}
	case *ast.FuncCallExpr:
		if c.action == called {
			c.found = append(c.found, effect{name: c.name(&ast.TableName{Schema: n.Schema, Name: n.FnName}), action: called})
		}
	}
	return node, false
}

// Leave implements ast.Visitor.
func (*collector) Leave(node ast.Node) (ast.Node, bool) { return node, true }
