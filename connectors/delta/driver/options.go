package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
)

const who = "delta sink"

// config is a checked declaration.
type config struct {
	path        tablePath
	location    string // a folder or a URL
	partitionBy []string
	columns     string   // schema of rows that have no Go type
	version     string   // of two rows with one key the one with the greater value stays; "": all stay
	key         []string // columns
	deleted     string   // column by which a row deletes that of its key; "": none does
	inOrder     bool     // without a version, the last row of a key stays
	merge       bool
	fileSize    int64 // 0 until the table's own is known
	interval    time.Duration
	name        string
	description string
	compression deltalake.Compression
	openFiles   int
	buffer      int64 // bytes of rows that wait in memory for the files of partitions
	compact     bool
	compactSet  bool // compact was declared: the table's property does not matter
	minFiles    int
	properties  map[string]string
	expansion   *expansion // nil unless undeclared fields are stored

	replaces     bool  // the sink's rows replace the table's; see replacer
	replaceAfter int64 // the last epoch of the jobs that wrote the old rows
}

// changes tells whether rows come and go: those that remain are the table's.
func (c *config) changes() bool { return len(c.key) > 0 && c.version == "" && !c.inOrder }

// knownPrefixes begin the names of table properties; whether Delta knows the
// property is for the table to say.
var knownPrefixes = []string{"delta.", "weir.", "spark."}

// read checks a declaration and reports all faults at once.
func read(c dataflow.Connector, settings map[string]string) (*config, error) {
	properties := map[string]string{}
	o, err := option.Read(who, sinkOptions, c.Options, func(name, v string) (bool, error) {
		if !strings.Contains(name, ".") {
			return false, nil
		}
		properties[name] = v
		if !slices.ContainsFunc(knownPrefixes, func(p string) bool { return strings.HasPrefix(name, p) }) {
			return true, fmt.Errorf("%q is not a table property: they begin with delta., such as delta.appendOnly", name)
		}
		return true, nil
	})
	errs := []error{err}
	cfg := &config{
		path:        tablePath(o.Text("path")),
		partitionBy: o.List("partition_by"),
		columns:     o.Text("columns"),
		version:     o.Text("upsert_version"),
		key:         o.List("upsert_key"),
		deleted:     o.Text("upsert_deleted"),
		inOrder:     o.Switch("in_order"),
		merge:       o.Switch("merge_schema"),
		fileSize:    o.Size("target_file_size"),
		interval:    o.Span("commit_interval"),
		name:        o.Text("table_name"),
		description: o.Text("table_description"),
		openFiles:   int(o.Whole("max_open_files")),
		buffer:      o.Size("write_buffer"),
		compact:     o.Text("auto_compact") != "false",
		compactSet:  o.Has("auto_compact"),
		minFiles:    int(o.Whole("compact_min_files")),
		properties:  properties,

		replaces:     o.Has(replaceOption),
		replaceAfter: o.Whole(replaceOption),
	}
	switch o.Text("compression") {
	case "zstd":
		cfg.compression = deltalake.Zstd
	case "none":
		cfg.compression = deltalake.Uncompressed
	}
	if cfg.version != "" && len(cfg.key) == 0 {
		errs = append(errs, fmt.Errorf("%s: upsert_version and upsert_key belong together: the column that tells which row is newer, and those of the key", who))
	}
	if cfg.changes() && cfg.interval > 0 {
		errs = append(errs, fmt.Errorf("%s: changes of rows cannot wait for commit_interval, for some could take back what others have yet to bring: leave it out, and take checkpoints less often", who))
	}
	if cfg.deleted != "" && cfg.version == "" && !cfg.inOrder {
		errs = append(errs, fmt.Errorf("%s: upsert_deleted deletes rows by their key, and there is none: give upsert_key and upsert_version, too", who))
	}
	if mode := o.Text("new_fields"); mode == rescueFields || mode == addFields {
		cfg.merge, cfg.expansion = true, &expansion{object: o.Text("expand")}
		if mode == addFields {
			cfg.expansion.limit = int(o.Whole("max_columns"))
		}
		if o.Has("expansion") {
			errs = append(errs, json.Unmarshal([]byte(o.Text("expansion")), cfg.expansion))
		}
		if cfg.changes() || cfg.replaces {
			errs = append(errs, fmt.Errorf("%s: new_fields works with appends and upserts, not with retractions or a rebuild: declare the columns, or write to a new table", who))
		}
	}
	if cfg.path != "" {
		if cfg.location, err = Locate(string(cfg.path), settings["lake.root"]); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", who, err))
		}
	}
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return cfg, nil
}

// A tablePath is the path or URL of a declaration. People read it without its options, which may be keys.
type tablePath string

func (p tablePath) String() string {
	if at, _, ok := strings.Cut(string(p), "?"); ok && strings.Contains(at, "://") {
		return at
	}
	return string(p)
}

// Locate resolves a table's path against the lake's root.
func Locate(path, root string) (string, error) {
	switch {
	case strings.Contains(path, "://"), filepath.IsAbs(path):
		return path, nil
	case root == "":
		return "", fmt.Errorf("path %q is relative but lake.root is not set: set lake.root, or give an absolute path or URL", path)
	case !filepath.IsLocal(filepath.FromSlash(path)):
		return "", fmt.Errorf("path %q leaves the lake: give a path below lake.root %s", path, tablePath(root))
	case strings.Contains(root, "://"):
		at, query, ok := strings.Cut(root, "?")
		if ok {
			query = "?" + query
		}
		return strings.TrimSuffix(at, "/") + "/" + strings.Trim(path, "/") + query, nil
	}
	return filepath.Join(root, filepath.FromSlash(path)), nil
}

// sqlName is the name of a table in a database.
var sqlName = regexp.MustCompile(`^[^./\\:]+(\.[^./\\:]+)+$`)

// IsName reports whether a path has the form of a name in SQL, such as bronze.orders.
func IsName(path string) bool { return sqlName.MatchString(path) }

// Find is Locate for paths that may be names as in SQL, where bronze.orders is the folder bronze/orders. A table
// whose own folder is called bronze.orders stays that one.
func Find(ctx context.Context, open tablestore.Opener, path, root string) (string, error) {
	at, err := Locate(path, root)
	if err != nil || !IsName(path) {
		return at, err
	}
	store, err := open.Open(ctx, at)
	if err != nil {
		return "", err
	}
	if _, err = deltalake.Open(ctx, store, deltalake.TableOptions{}); !errors.Is(err, deltalake.ErrNotFound) {
		return at, err
	}
	return Locate(folderOf(path), root)
}

// OpenToRead opens the table that Find finds, for a reader that does not need the removed files in memory.
func OpenToRead(ctx context.Context, open tablestore.Opener, path, root string) (*deltalake.Table, error) {
	uri, err := Find(ctx, open, path, root)
	if err != nil {
		return nil, err
	}
	store, err := open(context.WithoutCancel(ctx), uri) // the store outlives this call
	if err != nil {
		return nil, err
	}
	return deltalake.Open(ctx, store, deltalake.TableOptions{ForgetRemoved: true})
}

// folderOf returns the path below the lake of a name as in SQL.
func folderOf(name string) string {
	database, table, _ := strings.Cut(name, ".")
	if (strings.EqualFold(database, "default") || strings.EqualFold(database, "main")) && !strings.Contains(table, ".") {
		return table // the lake itself
	}
	return strings.ReplaceAll(name, ".", "/")
}

// Candidates returns the places among which Find chooses, without I/O.
func Candidates(path, root string) (places []string) {
	paths := []string{path}
	if IsName(path) {
		paths = append(paths, folderOf(path))
	}
	for _, p := range paths {
		if at, err := Locate(p, root); err == nil {
			places = append(places, at)
		}
	}
	return places
}

// settle takes from the table what the job does not say.
func (c *config) settle(snap *deltalake.Snapshot) {
	if c.fileSize == 0 {
		c.fileSize = snap.TargetFileSize()
	}
	if !c.compactSet {
		c.compact = snap.Metadata().Configuration["delta.autoOptimize.autoCompact"] != "false"
	}
}

// differing lists the declared properties that an existing table has otherwise.
func (c *config) differing(have map[string]string) (out []string) {
	for _, k := range slices.Sorted(maps.Keys(c.properties)) {
		if have[k] != c.properties[k] {
			out = append(out, k)
		}
	}
	return out
}
