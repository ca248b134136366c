package hms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/internal/clock"
)

const (
	byLake     = "weir.lake" // parameter of a table that a Follower registered: its lake
	atOnce     = 1000        // tables asked for in one call
	askTimeout = 2 * time.Minute
)

// A Follower keeps the names of a lake and of another metastore in step: each Delta table of the
// lake is registered there, and each of theirs has its name here. Both keep what is their own, so
// that a name that both have stays as it is on either side.
type Follower struct {
	Catalog *catalog.Catalog
	Address string // thrift://HOST:PORT
	Clock   clock.Clock
	Log     *slog.Logger

	said map[string]bool // names that both have, of which the log knows
}

// Run follows until ctx ends, and looks anew every so often. While the metastore is away it tries again.
func (f *Follower) Run(ctx context.Context, every time.Duration) {
	for ctx.Err() == nil {
		if err := f.Once(ctx); err != nil && ctx.Err() == nil {
			f.Log.Warn("names are not in step with the metastore", "metastore", f.Address, "reason", err)
		}
		t := f.Clock.NewTimer(every)
		select {
		case <-ctx.Done():
			t.Stop()
		case <-t.C():
		}
	}
}

// A name is a table's with its database.
type name struct{ database, table string }

func (n name) String() string { return n.database + "." + n.table }

// Once brings both in step.
func (f *Follower) Once(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	c, err := dial(ctx, f.Address)
	if err != nil {
		return err
	}
	defer c.close()
	databases, theirs, err := c.deltaTables(ctx)
	if err != nil {
		return err
	}
	ours, err := f.tables(ctx)
	if err != nil {
		return err
	}
	lake := f.Catalog.Location(catalog.Default, "")
	for _, n := range inOrder(ours) {
		e, t := ours[n], theirs[n]
		switch {
		case e.Metastore == f.Address && t == nil:
			err = f.Catalog.Drop(ctx, n.database, n.table, false)
		case e.Metastore != "":
		case t == nil && e.View == nil && delta(ctx, e):
			// theirs has only Delta tables, so the name may still be taken.
			const alreadyExists = 1
			err = c.register(ctx, databases, e, lake)
			if no, ok := errors.AsType[*refusal](err); ok && no.method == "create_table" && no.field == alreadyExists {
				f.both(n)
				err = nil
			}
		case t != nil && !same(locationOf(t), e.Location):
			f.both(n)
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", n, err)
		}
	}
	for _, n := range inOrder(theirs) {
		t := theirs[n]
		if ours[n] != nil {
			continue
		}
		if t.StringMap(hive.TableParameters)[byLake] == lake {
			_, err = c.call(ctx, "drop_table", Struct{1: n.database, 2: n.table, 3: false})
		} else {
			err = f.adopt(ctx, n, locationOf(t))
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", n, err)
		}
	}
	return nil
}

func inOrder[V any](all map[name]V) []name {
	return slices.SortedFunc(maps.Keys(all), func(a, b name) int {
		return cmp.Or(cmp.Compare(a.database, b.database), cmp.Compare(a.table, b.table))
	})
}

// both tells once of a name that stands for two tables.
func (f *Follower) both(n name) {
	if !f.said[n.String()] {
		f.Log.Warn("the metastore has another table of this name: both stay as they are", "metastore", f.Address, "table", n)
		if f.said == nil {
			f.said = map[string]bool{}
		}
		f.said[n.String()] = true
	}
}

// tables returns the lake's names.
func (f *Follower) tables(ctx context.Context) (map[name]*catalog.Entry, error) {
	out := map[name]*catalog.Entry{}
	databases, err := f.Catalog.Databases(ctx)
	for _, d := range databases {
		names, err := f.Catalog.Tables(ctx, d)
		if err != nil {
			return nil, err
		}
		for _, t := range names {
			e, err := f.Catalog.Table(ctx, d, t)
			if errors.Is(err, catalog.ErrNotFound) {
				continue // dropped in between
			}
			if err != nil {
				return nil, err
			}
			out[name{strings.ToLower(d), strings.ToLower(t)}] = e
		}
	}
	return out, err
}

// adopt gives a table of theirs a name in the lake.
func (f *Follower) adopt(ctx context.Context, n name, location string) error {
	err := f.Catalog.Create(ctx, catalog.Entry{Database: n.database})
	if err == nil || errors.Is(err, catalog.ErrExists) {
		err = f.Catalog.Create(ctx, catalog.Entry{Database: n.database, Name: n.table, Location: location, Metastore: f.Address})
	}
	if errors.Is(err, catalog.ErrExists) { // since a moment
		return nil
	}
	return err
}

// delta tells whether a table is one of Delta's, whoever named it.
func delta(ctx context.Context, e *catalog.Entry) bool {
	if e.Hive == nil {
		return true
	}
	t, err := hive.Decode(ctx, e.Hive)
	return err == nil && hive.IsDelta(t)
}

// locationOf returns the folder of a table. Spark's SerDe parameter path overrides the location.
func locationOf(t Struct) string {
	storage := t.Child(hive.TableStorage)
	return cmp.Or(storage.Child(hive.StorageSerde).StringMap(hive.SerdeParameters)["path"],
		storage.Str(hive.StorageLocation))
}

// deltaTables returns the databases of a metastore and its Delta tables.
func (c *asker) deltaTables(ctx context.Context) (databases map[string]bool, tables map[name]Struct, err error) {
	databases, tables = map[string]bool{}, map[name]Struct{}
	all, err := c.call(ctx, "get_all_databases", Struct{})
	if err != nil {
		return nil, nil, err
	}
	for _, d := range (Struct{0: all}).Strings(0) {
		databases[d] = true
		names, err := c.call(ctx, "get_all_tables", Struct{1: d})
		if err != nil {
			return nil, nil, err
		}
		for some := range slices.Chunk(Struct{0: names}.Strings(0), atOnce) {
			answer, err := c.objects(ctx, d, some)
			if err != nil {
				return nil, nil, err
			}
			for _, x := range answer.Items {
				if t, _ := x.(Struct); hive.IsDelta(t) {
					tables[name{d, t.Str(hive.TableName)}] = t
				}
			}
		}
	}
	return databases, tables, nil
}

// objects returns tables; metastores before 3 know the older of the two methods.
func (c *asker) objects(ctx context.Context, database string, names []string) (hive.List, error) {
	answer, err := c.call(ctx, "get_table_objects_by_name_req",
		Struct{1: Struct{1: database, 2: hive.StringList(names)}})
	if no, ok := errors.AsType[*refusal](err); ok && no.field < 0 {
		answer, err = c.call(ctx, "get_table_objects_by_name", Struct{1: database, 2: hive.StringList(names)})
		l, _ := answer.(hive.List)
		return l, err
	}
	result, _ := answer.(Struct)
	l, _ := result[1].(hive.List)
	return l, err
}

// register makes a table of the lake one of the metastore, whose files stay when it is dropped there.
func (c *asker) register(ctx context.Context, databases map[string]bool, e *catalog.Entry, lake string) error {
	database := strings.ToLower(e.Database)
	if !databases[database] {
		_, err := c.call(ctx, "create_database", Struct{1: Struct{1: database, 4: hive.StringMap(nil)}})
		if err != nil {
			return err
		}
		databases[database] = true
	}
	t := hive.DeltaTable(e)
	t[hive.TableDatabase], t[hive.TableType] = database, "EXTERNAL_TABLE"
	params := t.StringMap(hive.TableParameters)
	params["EXTERNAL"], params[byLake] = "TRUE", lake
	t[hive.TableParameters] = hive.StringMap(params)
	_, err := c.call(ctx, "create_table", Struct{1: t})
	return err
}
