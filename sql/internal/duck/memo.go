package duck

import (
	"context"
	"encoding/json"
	"strings"
	"sync/atomic"
)

// maxTreeBytes bounds the syntax trees that a DB keeps, with their texts.
const maxTreeBytes = 1 << 20

// A memo keeps DuckDB's answers to the questions that nearly every statement asks. Each takes milliseconds.
type memo struct {
	temporary map[string]bool   // the names of temporary tables and views, in lower case; nil: unknown
	trees     map[string][]byte // JSON, by the text of the query
	treeBytes int
}

// Invalidate must follow each statement that may have changed a setting, or the user's temporary tables and views.
func (db *DB) Invalidate() { db.memo = memo{trees: map[string][]byte{}} }

// builtinViews has the names of DuckDB's own views, which it calls temporary, once a DB has listed them. They are the
// same in each database, and listing them makes DuckDB create them all. The map is not changed afterwards.
var builtinViews atomic.Pointer[map[string]bool]

// newMemo returns what is known of a new database.
func newMemo() memo {
	m := memo{trees: map[string][]byte{}}
	if names := builtinViews.Load(); names != nil {
		m.temporary = *names
	}
	return m
}

// HasTemporary reports whether a temporary table or view has a name.
func (db *DB) HasTemporary(ctx context.Context, name string) (_ bool, err error) {
	if db.memo.temporary == nil {
		db.memo.temporary, err = db.listTemporary(ctx)
	}
	return db.memo.temporary[strings.ToLower(name)], err
}

func (db *DB) listTemporary(ctx context.Context) (map[string]bool, error) {
	rows, err := db.Conn.QueryContext(ctx, `SELECT view_name, internal FROM duckdb_views() WHERE temporary
		UNION ALL SELECT table_name, internal FROM duckdb_tables() WHERE temporary`)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	all, builtin := map[string]bool{}, map[string]bool{}
	for rows.Next() {
		var name string
		var internal bool
		if err := rows.Scan(&name, &internal); err != nil {
			return nil, err
		}
		all[strings.ToLower(name)] = true
		if internal {
			builtin[strings.ToLower(name)] = true
		}
	}
	if err := rows.Err(); err != nil {
		return nil, err
	}
	builtinViews.Store(&builtin)
	return all, nil
}

// SyntaxTree returns what json_serialize_sql says of a text. The caller may change it.
func (db *DB) SyntaxTree(ctx context.Context, text string) (tree map[string]any, err error) {
	if db.parser == nil {
		if db.parser, err = db.Conn.PrepareContext(ctx, "SELECT json_serialize_sql($1::VARCHAR)::VARCHAR"); err != nil {
			return nil, err
		}
	}
	encoded := db.memo.trees[text]
	if encoded == nil {
		if err := db.parser.QueryRowContext(ctx, text).Scan(&encoded); err != nil {
			return nil, err
		}
		db.memo.keepTree(text, encoded)
	}
	err = json.Unmarshal(encoded, &tree)
	return tree, err
}

func (m *memo) keepTree(text string, encoded []byte) {
	m.trees[text] = encoded
	m.treeBytes += len(text) + len(encoded)
	if m.treeBytes > maxTreeBytes {
		clear(m.trees)
		m.treeBytes = 0
	}
}
