package duck

import (
	"context"
	"fmt"
	"iter"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// Limit restricts DuckDB to the folders and files that a user's statements name.
func (db *DB) Limit(ctx context.Context, folders, paths []string) error {
	db.Limited = true
	return db.restrict(ctx, folders, paths)
}

// Confine restricts DuckDB to the folders and files that a server offers, and locks its configuration.
func (db *DB) Confine(ctx context.Context, folders, paths []string) error {
	db.Confined = true
	if err := db.restrict(ctx, folders, paths); err != nil {
		return err
	}
	return db.SetAll(ctx, "SET allowed_configs = ['TimeZone']", "SET lock_configuration = true")
}

// LockOutputs keeps statements from changing the settings that make DuckDB write a file, such as profiling_output.
func (db *DB) LockOutputs(ctx context.Context) error {
	var others string
	err := db.Conn.QueryRowContext(ctx, `SELECT to_json(list(name))::VARCHAR FROM duckdb_settings()
		WHERE NOT regexp_matches(name, 'output$|log.*(path|storage)|director|^allowed_configs|^lock_config')`).Scan(&others)
	if err != nil {
		return err
	}
	return db.SetAll(ctx, "SET allowed_configs = "+strings.ReplaceAll(others, `"`, "'"), "SET lock_configuration = true")
}

// restrict lets DuckDB open the session's files and folders, its own among them, and nothing else.
func (db *DB) restrict(ctx context.Context, folders, paths []string) error {
	db.Folders, db.paths = folders, paths
	return db.SetAll(ctx, "SET allowed_directories = "+sqltext.Literals(append(slices.Clone(db.Folders), db.Temp)),
		"SET allowed_paths = "+sqltext.Literals(db.paths), "SET enable_external_access = false")
}

// Allowed returns the folders and files that Limit or Confine was given.
func (db *DB) Allowed() []string { return slices.Concat(db.Folders, db.paths) }

// Reaches tells whether the session's DuckDB may open a file, or those below a folder. Of a database that was
// made since a connection to a server began it may not, and gets them in the session's own folder.
func (db *DB) Reaches(path string) bool {
	if !db.Confined && !db.Limited {
		return true
	}
	path = localpath.Absolute(path)
	return localpath.Below(path, db.Temp) || slices.Contains(db.paths, path) ||
		slices.ContainsFunc(db.Folders, func(f string) bool { return localpath.Below(path, f) })
}

// NotAllowed is the error for a file that the session may not open.
func NotAllowed(path string) error {
	if to, err := filepath.EvalSymlinks(localpath.Absolute(path)); err == nil && to != localpath.Absolute(path) {
		return result.Refused("%s is a link to %s, which these statements do not name themselves: --allow %[2]s opens it to them", path, to)
	}
	allow := path
	if i := strings.IndexAny(path, localpath.Wildcards); i >= 0 {
		allow = filepath.Dir(path[:i] + "x")
	}
	return &duckdb.Error{Type: duckdb.ErrorTypePermission, Msg: fmt.Sprintf("these statements do not name the file %s themselves: --allow %s opens it to them", path, allow)}
}

// CheckOwned refuses files of a table's log that are no table's: a clone has those of another.
func (db *DB) CheckOwned(adds iter.Seq[*deltalake.AddFile]) error {
	known := map[string]bool{}
	for a := range adds {
		path, err := url.PathUnescape(a.Path)
		if err != nil || !db.Limited || path[0] != '/' && !strings.HasPrefix(path, "file:") {
			continue
		}
		path = "/" + strings.TrimLeft(strings.TrimPrefix(path, "file:"), "/")
		dir := filepath.Dir(path)
		for up := dir; !known[dir] && up != "/"; up = filepath.Dir(up) {
			known[dir] = localpath.Exists(filepath.Join(up, "_delta_log"))
		}
		if !known[dir] && !db.Reaches(path) {
			return NotAllowed(path)
		}
	}
	return nil
}
