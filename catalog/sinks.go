package catalog

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// A Sink is an operator of an unfinished job that writes Delta tables.
type Sink struct {
	Job string `json:"job"` // the pipeline's name
	// Location is the table's absolute path, or its URL without options. In that of a sink which mirrors a
	// database, {table} stands for each table's name.
	Location string `json:"location"`
	App      string `json:"app"` // the sink's name in the transactions of its tables
}

// An InUseError refuses to drop or rename a table that a job writes.
type InUseError struct{ Table, Job string }

func (e *InUseError) Error() string {
	return fmt.Sprintf("table %s is being written by the job %[2]s: stop the job first, with weir stop %[2]s", e.Table, e.Job)
}

// Protect makes Drop and Alter refuse to move the folder of a table that one of sinks writes. It must be called
// before the Catalog is shared.
func (c *Catalog) Protect(sinks func(context.Context) []Sink) { c.sinks = sinks }

// unused returns an *InUseError for the first of some tables of a database that a job writes.
func (c *Catalog) unused(ctx context.Context, database string, names ...string) error {
	if c.sinks == nil {
		return nil
	}
	for _, s := range c.sinks(ctx) {
		for _, name := range names {
			if c.writes(ctx, s, database, name) {
				return &InUseError{strings.ReplaceAll(where(database, name), "/", "."), s.Job}
			}
		}
	}
	return nil
}

// writes tells whether a sink writes the lake's own folder for a table.
func (c *Catalog) writes(ctx context.Context, s Sink, database, name string) bool {
	here := Canonical(c.Location(database, name))
	before, after, many := strings.Cut(Canonical(s.Location), "{table}")
	if !many {
		return before == here
	}
	if !strings.HasPrefix(here, before) || !strings.HasSuffix(here, after) {
		return false
	}
	h, err := deltalake.ReadHead(ctx, deltalake.Sub(c.store, where(database, name)), deltalake.TableOptions{})
	if err != nil {
		return false // a table that cannot be read can still be dropped
	}
	_, ok := h.Txns[s.App]
	return ok
}

// Canonical returns one spelling for all paths and URLs of a place, which need not exist. Options of a URL stay.
func Canonical(place string) string {
	if scheme, _, ok := strings.Cut(place, "://"); ok && scheme != "file" {
		at, options, ok := strings.Cut(strings.Replace(place, "s3a://", "s3://", 1), "?")
		if at = strings.TrimSuffix(at, "/"); ok {
			return at + "?" + options
		}
		return at
	}
	if rest, ok := strings.CutPrefix(place, "file:"); ok {
		place = strings.TrimPrefix(rest, "//")
	}
	if abs, err := filepath.Abs(place); err == nil {
		place = abs
	}
	for dir, rest := place, ""; ; dir, rest = filepath.Dir(dir), filepath.Join(filepath.Base(dir), rest) {
		if target, err := filepath.EvalSymlinks(dir); err == nil {
			return filepath.Join(target, rest)
		}
		if dir == filepath.Dir(dir) {
			return place
		}
	}
}
