package provision

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/browse"
)

// tablesAtOnce is how many tables are read or changed at a time.
const tablesAtOnce = 16

var writer = deltalake.TableOptions{Engine: "weir-apply"}

// A lake changes tables on behalf of one person.
type lake struct {
	*browse.Lake
	dryRun bool
	guard  Guard
}

// A Guard calls change while the jobs that cannot follow the rewrite of some tables are suspended.
type Guard func(ctx context.Context, tables []string, change func() error) error

// Tables returns the change of each table of the lake at root, and makes it unless dryRun.
func Tables(
	ctx context.Context, root string, who catalog.Person, all []api.TableDefinition, dryRun bool, guard Guard,
) ([]api.DatasetChange, error) {
	if len(all) == 0 {
		return nil, nil
	}
	opened, err := browse.OpenLake(ctx, root, who)
	if err != nil {
		return nil, err
	}
	l := &lake{Lake: opened, dryRun: dryRun, guard: guard}
	changes, seen := make([]api.DatasetChange, len(all)), map[string]bool{}
	var g errgroup.Group
	g.SetLimit(tablesAtOnce)
	for i, d := range all {
		change := &changes[i]
		change.Dataset = d.Dataset
		database, name, ok := tablename.Split(d.Dataset.Name)
		switch folded := strings.ToLower(database + "." + name); {
		case !ok || d.Dataset.Kind != api.TableDataset || d.Dataset.Connection != "":
			change.Refused = "this is not the name of a table of the lake: write DATABASE.TABLE"
		case seen[folded]:
			change.Refused = "the table is defined twice"
		default:
			seen[folded] = true
			g.Go(func() error {
				if err := l.apply(ctx, database, name, d, change); err != nil {
					change.Refused = err.Error()
				}
				return ctx.Err()
			})
		}
	}
	return changes, g.Wait()
}

func (l *lake) apply(ctx context.Context, database, name string, d api.TableDefinition, change *api.DatasetChange) error {
	schema, err := schemaOf(d.Columns)
	if err != nil {
		return err
	}
	store, err := l.Find(ctx, database, name)
	var head *deltalake.Head
	if err == nil {
		head, err = deltalake.ReadHead(ctx, store, writer)
	}
	switch missing := errors.Is(err, api.NotFound) || errors.Is(err, deltalake.ErrNotFound); {
	case missing && d.Written:
		return nil
	case missing && len(d.Columns) > 0:
		change.Create = true
		return l.create(ctx, database, name, deltalake.CreateOptions{Schema: schema, PartitionColumns: d.PartitionBy, Properties: d.Properties, Table: writer})
	case missing && len(d.PartitionBy)+len(d.Properties) > 0:
		return errors.New("it does not exist, and cannot be created without columns: declare them, or give the partitioning and the properties to the job that creates it")
	case missing:
		return nil // its writer creates it
	case err != nil:
		return err
	}
	if d.Written {
		if head.Protocol.IsView() { // the sink says why it cannot write that
			return nil
		}
		if schema, err = holding(head.Schema, schema.Fields); err != nil {
			change.Alter = []string{"a column gets another type"}
			return err
		}
		if len(d.PartitionBy) == 0 {
			d.PartitionBy = head.Metadata.PartitionColumns
		}
	}
	a, err := compare(head, schema, d)
	if err != nil && d.Rewrite {
		if err := l.MayTable(database, name, catalog.Select, catalog.Modify); err != nil {
			return err
		}
		return l.rewrite(ctx, store, schema, d, change)
	}
	if err != nil {
		return err
	}
	if change.Alter = a.words; a.words == nil {
		return nil
	}
	if err := l.MayTable(database, name, catalog.Modify); err != nil {
		return err
	}
	if l.dryRun { // a copy of the definition in memory refuses what the table would
		store = deltalake.NewMemoryStore(clock.Wall().Now)
		if err := copyDefinition(ctx, head, store); err != nil {
			return err
		}
	}
	return a.commit(ctx, store)
}

func (l *lake) create(ctx context.Context, database, name string, o deltalake.CreateOptions) error {
	store, err := l.NewTable(ctx, database, name)
	if err != nil {
		return err
	}
	if l.dryRun {
		store = deltalake.NewMemoryStore(clock.Wall().Now)
	}
	if _, err = deltalake.Create(ctx, store, o); errors.Is(err, deltalake.ErrExists) {
		return errors.New("its folder has a table that the catalog did not list: run the command again, or register that table with CREATE TABLE .. LOCATION")
	}
	return err
}

func schemaOf(columns []api.Column) (*deltalake.Schema, error) {
	s := &deltalake.Schema{}
	for _, c := range columns {
		parsed, err := syntax.ParseType(c.Type, syntax.DuckDB)
		var t *column.Type
		if err == nil {
			t, err = expr.TypeOf(parsed)
		}
		if err != nil {
			return nil, fmt.Errorf("the type %.200q of column %s: %w", c.Type, c.Name, err)
		}
		s.Fields = append(s.Fields, column.Field{Name: c.Name, Type: t, Nullable: !c.NotNull})
	}
	return s, nil
}

// An alteration is what makes a table match its definition.
type alteration struct {
	columns    []column.Field
	nullable   []string
	properties map[string]*string
	words      []string
}

// compare returns the alteration of a table, or why there can be none. The order of columns does not count, because new
// ones come last.
func compare(has *deltalake.Head, want *deltalake.Schema, d api.TableDefinition) (a alteration, err error) {
	var faults []string
	fault := func(format string, args ...any) { faults = append(faults, fmt.Sprintf(format, args...)) }
	for _, f := range want.Fields {
		i := column.FieldIndex(has.Schema.Fields, f.Name)
		switch {
		case i < 0 && f.Nullable:
			a.columns, a.words = append(a.columns, f), append(a.words, fmt.Sprintf("add column %s %s", f.Name, f.Type))
		case i < 0:
			fault("the new column %s has no value in existing rows: let it be null", f.Name)
		case !strings.EqualFold(has.Schema.Fields[i].Type.String(), f.Type.String()):
			fault("column %s is %s, not %s: declare that type, or change it with ALTER TABLE in weir sql", f.Name, has.Schema.Fields[i].Type, f.Type)
		case has.Schema.Fields[i].Nullable && !f.Nullable:
			fault("column %s may be null: declare it so, or run ALTER TABLE %s ALTER COLUMN %[1]s SET NOT NULL in weir sql", f.Name, d.Dataset)
		case !has.Schema.Fields[i].Nullable && f.Nullable && d.Rewrite:
			a.nullable, a.words = append(a.nullable, f.Name), append(a.words, "allow nulls in column "+f.Name)
		case !has.Schema.Fields[i].Nullable && f.Nullable:
			fault("column %s is NOT NULL: declare it so, or run ALTER TABLE %s ALTER COLUMN %[1]s DROP NOT NULL in weir sql", f.Name, d.Dataset)
		}
	}
	for _, f := range has.Schema.Fields {
		if len(want.Fields) > 0 && column.FieldIndex(want.Fields, f.Name) < 0 {
			fault("the table also has the column %s %s: declare it, or run ALTER TABLE %s DROP COLUMN %[1]s in weir sql", f.Name, f.Type, d.Dataset)
		}
	}
	partitions := has.Metadata.PartitionColumns
	if len(want.Fields)+len(d.PartitionBy) > 0 && !slices.EqualFunc(partitions, d.PartitionBy, strings.EqualFold) {
		fault("it is partitioned by %v, not by %v: declare that, or rewrite it with CREATE OR REPLACE TABLE in weir sql", partitions, d.PartitionBy)
	}
	if faults != nil {
		return alteration{}, errors.New(strings.Join(faults, "; "))
	}
	a.properties = map[string]*string{}
	for _, key := range slices.Sorted(maps.Keys(d.Properties)) {
		if old, set := has.Metadata.Configuration[key]; !set || old != d.Properties[key] {
			a.properties[key], a.words = new(d.Properties[key]), append(a.words, describeSetting(key, old, d.Properties[key]))
		}
	}
	return a, nil
}

// copyDefinition creates a table without rows that has the names and types of another one's columns.
func copyDefinition(ctx context.Context, of *deltalake.Head, in deltalake.Store) error {
	s := &deltalake.Schema{}
	for _, f := range of.Schema.Fields {
		s.Fields = append(s.Fields, column.Col(f.Name, f.Type))
	}
	o := deltalake.CreateOptions{Schema: s, Table: writer}
	if mode := of.Metadata.Configuration[columnMapping]; mode != "" {
		o.Properties = map[string]string{columnMapping: mode}
	}
	_, err := deltalake.Create(ctx, in, o)
	return err
}

const columnMapping = "delta.columnMapping.mode"

func (a alteration) commit(ctx context.Context, store deltalake.Store) error {
	t, err := deltalake.Open(ctx, store, writer)
	if err == nil && len(a.properties) > 0 { // first, because column mapping allows more names
		_, err = t.SetProperties(ctx, a.properties)
	}
	for _, name := range a.nullable {
		if err == nil {
			_, err = t.ChangeColumn(ctx, name, deltalake.ColumnChange{Nullable: true})
		}
	}
	if err == nil && a.columns != nil {
		_, err = t.EvolveSchema(ctx, column.NewSchema(slices.Concat(t.Latest().Schema().Fields, a.columns)...))
	}
	return err
}
