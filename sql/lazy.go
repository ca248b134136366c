package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/journal"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Started reports whether the session has a DuckDB. See Options.Lazy.
func (s *Session) Started() bool { return s.db.Conn != nil }

// start opens DuckDB and the history, unless they are open. After an error it can be called again.
func (s *Session) start(ctx context.Context) (err error) {
	if s.journal != nil {
		return nil
	}
	if s.opts.Spark == "" {
		err = s.connect(context.WithoutCancel(ctx)) // it outlasts the statement
	}
	if err == nil {
		s.journal, err = journal.Open(ctx, s.lake, cmp.Or(s.opts.Who, whoami()), clock.Wall())
	}
	if err != nil {
		err = errors.Join(fmt.Errorf("sql: %w", err), s.db.Close())
		*s.db = duck.DB{}
	}
	return err
}

// Releasable reports whether the session is lazy and has a DuckDB, but no transaction, cursor or temporary object.
func (s *Session) Releasable() bool {
	return s.opts.Lazy && s.Started() && !s.pinned && !s.tx.Open() && s.openCursors == 0 && len(s.declared.tables) == 0
}

// Release closes the DuckDB of a Releasable session, and forgets the tables that it has read and all that Declare and
// DeclareAction have made. The settings stay.
func (s *Session) Release() error {
	if !s.Releasable() {
		return nil
	}
	modes := s.tx.Modes
	closed := s.Close()
	old := *s
	*s = Session{opts: old.opts, settings: old.settings, timeout: old.timeout, within: old.within}
	if err := s.initialize(); err != nil {
		return err
	}
	s.routines.temporary = old.routines.temporary // those of the project
	s.tx.Modes, s.semantics.current, s.semantics.zone = modes, old.semantics.current, old.semantics.zone
	dialect := Dialects[0]
	if old.translator != nil {
		dialect = old.translator.name
	}
	_, err := s.SetDialect(dialect)
	return errors.Join(closed, err)
}

// Trim frees what a session has gathered about each table, version and file that it has ever read. Temporary objects
// of Spark's and Flink's dialects stay. It does nothing while there is a transaction, a cursor or a view of DuckDB's.
func (s *Session) Trim(ctx context.Context) error {
	if !s.Started() || s.tx.Open() || s.openCursors > 0 || len(s.kept) > 0 {
		return nil
	}
	for view := range s.views {
		drop := "DROP VIEW IF EXISTS " + view
		if schema, _, _ := strings.Cut(view, `".`); strings.Contains(schema, "@") { // Each version has its own.
			drop = "DROP SCHEMA IF EXISTS " + schema + `" CASCADE`
		}
		delete(s.views, view)
		if err := s.db.Exec(context.WithoutCancel(ctx), duck.Query{Text: drop}); err != nil {
			return err
		}
	}
	clear(s.places)
	clear(s.lake.Tables)
	return s.db.ForgetFiles()
}

// DropSnapshot frees what read_files keeps for a value of its option snapshot.
func (s *Session) DropSnapshot(name string) { s.external.DropSnapshot(name) }

// statelessVerbs begin the statements, beside queries, that leave nothing in the session which Release would lose.
var statelessVerbs = []string{
	"(", "SHOW", "DESCRIBE", "DESC", "INSERT", "UPDATE", "DELETE", "MERGE", "TRUNCATE", "COPY", "ALTER", "DROP",
	"COMMENT", "GRANT", "REVOKE", "USE", "OPTIMIZE", "VACUUM", "RESTORE", "REFRESH", "CANCEL",
}

// mayLeaveState reports whether a statement may create a temporary object, or change DuckDB in another lasting way.
func mayLeaveState(toks []syntax.Token) bool {
	is := func(i int, words ...string) bool { return i < len(toks) && slices.ContainsFunc(words, toks[i].Is) }
	switch {
	case is(0, "explain", "analyze"):
		return mayLeaveState(toks[1:])
	case is(0, "set", "reset"):
		return !is(1, "spark", "hive")
	case is(0, "create"):
		kind := 1
		if is(1, "or") {
			kind = 3
		}
		return !is(kind, "table", "view", "schema", "database", "index")
	}
	seeds := slices.ContainsFunc(toks, func(t syntax.Token) bool { return t.Is("setseed") })
	return seeds || !is(0, stmt.QueryVerbs...) && !is(0, statelessVerbs...)
}
