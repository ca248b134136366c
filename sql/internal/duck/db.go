package duck

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/internal/child"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/rangecache"
)

// Options configures a DB.
type Options struct {
	Memory  string            // what queries may take before they use the disk, such as 1GiB
	Threads int               // 0: all that the machine has
	Temp    string            // in which the DB makes its folder; "": the system's
	Cache   *rangecache.Cache // nil: one of the DB's own
	Warn    func(text string) // may be nil
	Explain func(error) error // rewrites an error of DuckDB's for the user, and returns nil for nil
}

// A DB is an in-memory DuckDB database with one connection and a temporary folder. It knows nothing of the lake.
// The zero value is not connected, and can be closed.
type DB struct {
	Conn      *sql.Conn
	Temp      string // the folder, which does not outlive the process
	Scanner   *duckscan.Scanner
	Callbacks *callback.Registry
	Zone      string // the time zone, or "" for UTC; whoever changes DuckDB's setting updates it

	Confined bool     // Confine was called
	Limited  bool     // Limit was called
	Folders  []string // that statements may name; absolute
	paths    []string // of files that they may name

	pool        *sql.DB
	folder      *child.Folder
	cache       *rangecache.Cache // nil if it is shared
	explainer   func(error) error
	temporaries []string  // the quoted names of the statement's tables
	parser      *sql.Stmt // of SyntaxTree; nil until it is needed
	memo        memo
}

// noExtensions keeps DuckDB from fetching or loading code.
const noExtensions = "?autoinstall_known_extensions=false&autoload_known_extensions=false" +
	"&allow_community_extensions=false"

// lazyWorks has a duckscan.Options.LazyWorks for each temporary folder of the process.
var lazyWorks sync.Map

// Connect starts DuckDB. The caller must call Close, also after an error.
func (db *DB) Connect(ctx context.Context, o Options) (err error) {
	if db.folder, err = child.NewFolder(o.Temp, "weir-sql-"); err != nil {
		return err
	}
	db.Temp, db.explainer = db.folder.Path, o.Explain
	if o.Cache == nil {
		if db.cache, err = NewCache(db.Temp, 0); err != nil {
			return err
		}
	}
	db.memo = newMemo()
	connector, err := duckdb.NewConnector(noExtensions, nil)
	if err != nil {
		return err
	}
	db.pool = sql.OpenDB(connector)
	if db.Conn, err = db.pool.Conn(ctx); err != nil {
		return err
	}
	if err := db.configure(ctx, o); err != nil {
		return err
	}
	db.Callbacks = callback.NewRegistry(db.Conn)
	works, _ := lazyWorks.LoadOrStore(filepath.Dir(db.Temp), new(atomic.Bool))
	db.Scanner, err = duckscan.New(ctx, db.Conn, duckscan.Options{
		Dir: filepath.Join(db.Temp, "files"), Reaches: db.Reaches, Cache: cmp.Or(o.Cache, db.cache), Warn: o.Warn,
		LazyWorks: works.(*atomic.Bool),
	})
	return err
}

// Close ends DuckDB, and deletes the folder.
func (db *DB) Close() error {
	var errs []error
	if db.parser != nil {
		errs = append(errs, db.parser.Close())
	}
	if db.Conn != nil {
		errs = append(errs, db.Conn.Close())
	}
	if db.pool != nil {
		errs = append(errs, db.pool.Close())
	}
	if db.Scanner != nil {
		errs = append(errs, db.Scanner.Close())
	}
	if db.cache != nil {
		errs = append(errs, db.cache.Close())
		db.cache = nil
	}
	if db.folder != nil {
		errs = append(errs, db.folder.Close())
	}
	return errors.Join(errs...)
}

// NewConn returns another connection, with variables of its own. The caller closes it.
func (db *DB) NewConn(ctx context.Context) (*sql.Conn, error) { return db.pool.Conn(ctx) }

// Explain rewrites an error of a query on Conn. The methods that run queries do so themselves.
func (db *DB) Explain(err error) error { return db.explainer(err) }

const defaultCacheBytes = 2 << 30

// NewCache returns a cache for Options.Cache in the folder Options.Temp. A size of 0 means 2 GiB, or a quarter of the
// free space if that is less.
func NewCache(temp string, size int64) (*rangecache.Cache, error) {
	temp = cmp.Or(temp, os.TempDir())
	var disk syscall.Statfs_t
	if err := syscall.Statfs(temp, &disk); err != nil {
		return nil, fmt.Errorf("the temporary folder %s: %w", temp, err)
	}
	return rangecache.New(temp, cmp.Or(size, min(defaultCacheBytes, int64(disk.Bavail)*int64(disk.Bsize)/4)))
}

// configure gives DuckDB its limits.
func (db *DB) configure(ctx context.Context, o Options) error {
	settings := []string{
		"SET TimeZone = 'UTC'", "SET parquet_metadata_cache = true", "SET memory_limit = " + sqltext.Literal(o.Memory),
		"SET temp_directory = " + sqltext.Literal(filepath.Join(db.Temp, "spill")),
	}
	if o.Threads > 0 {
		settings = append(settings, fmt.Sprintf("SET threads = %d", o.Threads))
	}
	return db.SetAll(ctx, settings...)
}

// SetAll runs statements that configure DuckDB. Its error names the one that failed.
func (db *DB) SetAll(ctx context.Context, settings ...string) error {
	for _, text := range settings {
		if _, err := db.Conn.ExecContext(ctx, text); err != nil {
			return fmt.Errorf("%s: %w", text, err)
		}
	}
	return nil
}

// CheckUTC fails if the session has another time zone than UTC, in which printed queries compute.
func (db *DB) CheckUTC() error {
	if db.Zone != "" {
		return fmt.Errorf("the time zone of this session is %s, and the query computes in UTC: SET TimeZone = 'UTC' first",
			db.Zone)
	}
	return nil
}
