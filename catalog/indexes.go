package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
)

const indexesDir = entries + ".indexes/"

// An Index asks servers to keep a copy of a table, in which rows are found by some columns.
type Index struct {
	Database string        `json:"database"`
	Table    string        `json:"table"`
	Name     string        `json:"name"` // unique among those of the table, in any letter case
	Columns  []string      `json:"columns"`
	MaxLag   time.Duration `json:"max_lag_ns,omitempty"` // 0: it serves only lookups that bring their own bound
	// Project owns the index. Its files name the table, so the index stays if that is dropped or renamed.
	Project string `json:"project,omitempty"`
	// Inherited says that the table was replaced after the index was declared, so its name may be declared again.
	Inherited bool `json:"inherited,omitempty"`
}

// On reports whether the index is one of a table. A project does not know the letter case of its tables' folders.
func (x Index) On(database, table string) bool {
	return x.Database == database && x.Table == table ||
		x.Project != "" && strings.EqualFold(x.Database, database) && strings.EqualFold(x.Table, table)
}

// Is reports whether two declarations have the same table and name.
func (x Index) Is(y Index) bool {
	return strings.EqualFold(x.Name, y.Name) && (x.On(y.Database, y.Table) || y.On(x.Database, x.Table))
}

func (x Index) equal(y Index) bool {
	return x.Is(y) && slices.Equal(x.Columns, y.Columns) && x.MaxLag == y.MaxLag && x.Project == y.Project &&
		x.Inherited == y.Inherited
}

// An IndexChange returns what becomes of all declarations. It may change the list, but not the Columns in it.
type IndexChange func([]Index) []Index

// Put is an IndexChange that adds or replaces the index.
func (x Index) Put(all []Index) []Index { return append(x.Drop(all), x) }

// Drop is an IndexChange that removes the index.
func (x Index) Drop(all []Index) []Index { return slices.DeleteFunc(all, x.Is) }

type indexesFile struct {
	Indexes []Index `json:"indexes"`
	Erased  int64   `json:"erased,omitempty"` // the version that AnnounceErasure wrote last
	version int64
}

func indexesPath(version int64) string { return fmt.Sprintf("%s%020d.json", indexesDir, version) }

// Indexes returns all indexes of the lake. Their tables need not exist.
func (c *Catalog) Indexes(ctx context.Context) ([]Index, error) {
	f, err := c.readIndexes(ctx)
	return f.Indexes, err
}

// IndexesAndErasure is Indexes that also returns a number which changes with each AnnounceErasure. It is 0 at first.
func (c *Catalog) IndexesAndErasure(ctx context.Context) ([]Index, int64, error) {
	f, err := c.readIndexes(ctx)
	return f.Indexes, f.Erased, err
}

// AnnounceErasure tells servers that their copies of tables may have erased rows. They poll the indexes anyway.
func (c *Catalog) AnnounceErasure(ctx context.Context) error { return c.changeIndexes(ctx, true, nil) }

func (c *Catalog) readIndexes(ctx context.Context) (f indexesFile, err error) {
	for info, err := range c.store.List(ctx, indexesDir, "") {
		if err != nil {
			return f, err
		}
		if n, err := strconv.ParseInt(strings.TrimSuffix(path.Base(info.Path), ".json"), 10, 64); err == nil {
			f.version = max(f.version, n)
		}
	}
	if f.version == 0 {
		return f, nil
	}
	text, err := c.store.Get(ctx, indexesPath(f.version))
	if err != nil {
		return f, err
	}
	if err := json.Unmarshal(text, &f); err != nil {
		return f, fmt.Errorf("catalog: %s is damaged; delete it to return to the previous indexes: %w",
			indexesPath(f.version), err)
	}
	return f, nil
}

// ChangeIndexes makes some changes atomically. They see the newest declarations, and may be called again.
func (c *Catalog) ChangeIndexes(ctx context.Context, changes ...IndexChange) error {
	return c.changeIndexes(ctx, false, changes)
}

func (c *Catalog) changeIndexes(ctx context.Context, erased bool, changes []IndexChange) error {
	for {
		f, err := c.readIndexes(ctx)
		if err != nil {
			return err
		}
		before := slices.Clone(f.Indexes)
		for _, change := range changes {
			f.Indexes = change(f.Indexes)
		}
		if erased {
			f.Erased = f.version + 1
		} else if slices.EqualFunc(before, f.Indexes, Index.equal) {
			return nil
		}
		text, err := json.Marshal(f)
		if err == nil {
			err = c.store.PutIfAbsent(ctx, indexesPath(f.version+1), text)
		}
		if errors.Is(err, deltalake.ErrExists) {
			continue
		} else if err != nil {
			return err
		}
		if old := f.version - keptRights; old > 0 {
			_ = c.store.Delete(ctx, indexesPath(old)) // one that stays does no harm
		}
		if newest, err := c.readIndexes(ctx); err != nil || isKept(f.version+1, newest.version) {
			return err
		}
	}
}

// copyIndexes declares the indexes of a table for another name too. A move begins with that and ends with dropIndexes,
// so the table has its indexes wherever a crash leaves it.
func (c *Catalog) copyIndexes(ctx context.Context, from, to Folder) error {
	return c.ChangeIndexes(ctx, func(all []Index) []Index {
		for _, x := range all {
			moves := x.followsTable(from.path())
			x.Database, x.Table = to.Database, to.Name
			if moves && !slices.ContainsFunc(all, x.Is) {
				all = append(all, x)
			}
		}
		return all
	})
}

// dropIndexes drops the indexes of the tables with some folders.
func (c *Catalog) dropIndexes(ctx context.Context, paths ...string) error {
	return c.ChangeIndexes(ctx, func(all []Index) []Index {
		return slices.DeleteFunc(all, func(x Index) bool { return slices.ContainsFunc(paths, x.followsTable) })
	})
}

func (x Index) followsTable(path string) bool {
	return x.Project == "" && where(x.Database, x.Table) == path
}
