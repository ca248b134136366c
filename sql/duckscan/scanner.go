// Package duckscan writes the queries by which DuckDB reads the files of a table, without copying them.
//
// DuckDB gets a local file by its own path if that names the file's partition as Hive does. It gets any other file
// through a link in a temporary folder, whose path carries the partition values and the number of the deletion vector.
// The link to an object of a store is a lazy file, so only the ranges that DuckDB reads are fetched. Where lazy
// files do not work, the link is a copy of the object.
//
// Concurrency: a Scanner belongs to one session, and DuckDB calls back from its own threads. Durability: none.
package duckscan

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"os"
	"strings"
	"sync/atomic"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/lazyfile"
	"github.com/weirstream/weir/sql/rangecache"
)

// ErrUnsupported reports files that DuckDB would misread. The caller must read them in another way.
var ErrUnsupported = errors.New("the files cannot be scanned directly")

// A Table is a set of files with a schema.
type Table struct {
	ID        string            // with a file's path, size, time and ETag, it identifies the file's bytes
	Fields    []deltalake.Field // all columns
	Partition []deltalake.Field // those that are constant in each file
	Mapping   string            // Delta's column mapping: "", "name" or "id"
	Untyped   bool              // the files may have wider types than Fields, as no writer was checked
	Files     []File
}

// A File is a data file.
type File struct {
	Store          deltalake.Store
	Path           string
	Size, Modified int64
	ETag           string    // of a file that can be overwritten, if the store has one
	Partition      []*string // as in a Delta log, in the order of Table.Partition

	Vector  string // identifies the deletion vector; "" if there is none
	Deleted func(context.Context) (deltalake.RowBitmap, error)
}

// ListedFile returns the File for an object that a store has listed.
func ListedFile(store deltalake.Store, o deltalake.ObjectInfo, partition []*string) File {
	return File{
		Store: store, Path: o.Path, Size: o.Size, Modified: o.Modified.UnixNano(), ETag: o.ETag, Partition: partition,
	}
}

// Options configures a Scanner.
type Options struct {
	Dir     string                 // for links; DuckDB may open it
	Reaches func(path string) bool // whether DuckDB may open a local file
	Cache   *rangecache.Cache
	Warn    func(text string) // is told before the first whole download; may be nil

	// LazyWorks, if not nil, is shared by the scanners of one file system. It is set when one of them has found that
	// lazy files work, so that later ones need not check.
	LazyWorks *atomic.Bool
}

// A Scanner serves one DuckDB database.
type Scanner struct {
	opts    Options
	conn    *sql.Conn
	links   map[string]target // by path
	vectors *vectors
	notLazy error // why lazy files do not work; nil if they do
	warned  bool  // of notLazy

	statement atomic.Pointer[context.Context]
	failure   atomic.Pointer[error] // the first of a fetch
}

// A target is what a link stands for.
type target struct {
	lazy *lazyfile.File // nil for a symbolic link or a copy
	name string
}

// New returns the scanner of a database, which is not in a transaction.
func New(ctx context.Context, conn *sql.Conn, o Options) (s *Scanner, err error) {
	s = &Scanner{opts: o, conn: conn, links: map[string]target{}}
	s.Begin(ctx)
	// Otherwise DuckDB also reads the columns between those that it needs, the more the slower a store answers.
	if _, err := conn.ExecContext(ctx, "SET parquet_prefetch_column_gap = 1024"); err != nil {
		return nil, err
	}
	if works := cmp.Or(o.LazyWorks, new(atomic.Bool)); !works.Load() {
		s.notLazy = s.checkLazyFiles(ctx)
		works.Store(s.notLazy == nil)
	}
	s.vectors, err = newVectors(conn, s.context)
	return s, err
}

// Begin names the context of the reads that follow. Each statement calls it before it runs a text from Query.
func (s *Scanner) Begin(ctx context.Context) {
	s.statement.Store(&ctx)
	s.failure.Store(nil)
}

func (s *Scanner) context() context.Context { return *s.statement.Load() }

// Failure returns why a fetch has failed, once. DuckDB reports that only as an I/O error.
func (s *Scanner) Failure() error {
	if err := s.failure.Swap(nil); err != nil {
		return *err
	}
	return nil
}

// WithFileNames replaces the links in a message of DuckDB's by the files that they stand for.
func (s *Scanner) WithFileNames(message string) string {
	for link, to := range s.links {
		if !strings.Contains(message, s.opts.Dir) {
			break
		}
		message = strings.ReplaceAll(message, link, to.name)
	}
	return message
}

// Reset removes all links. The texts from Query no longer run afterwards.
func (s *Scanner) Reset() (err error) {
	for _, f := range s.links {
		if f.lazy != nil {
			err = errors.Join(err, f.lazy.Close())
		}
	}
	clear(s.links)
	s.vectors.reset()
	return errors.Join(err, os.RemoveAll(s.opts.Dir))
}

// Close frees the scanner after its database has been closed.
func (s *Scanner) Close() error {
	s.vectors.close()
	return s.Reset()
}
