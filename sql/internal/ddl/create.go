package ddl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/localpath"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// A destination is where CREATE TABLE puts its table.
type destination struct {
	x        *Executor
	path     []string
	store    deltalake.Store
	table    *deltalake.Table    // that the store has already, or nil
	location string              // under which the catalog must enter the name; "" if it need not
	replaced *deltalake.Snapshot // the version before CREATE OR REPLACE, or nil
	reserved string              // the location under which the name was registered before its table; or ""
	stays    bool                // the statement leaves the table as it is
}

func (to *destination) name() string { return strings.Join(to.path, ".") }

func (to *destination) exists() error { return tableExistsError(to.name()) }

type tableExistsError string

func (tableExistsError) Unwrap() error { return deltalake.ErrExists }

func (name tableExistsError) Error() string {
	return "table " + string(name) + " exists: CREATE OR REPLACE TABLE replaces it, IF NOT EXISTS leaves it"
}

func (x *Executor) newDestination(ctx context.Context, f *stmt.Fragment, n *syntax.CreateTable) (*destination, error) {
	to := &destination{x: x, path: f.Table(n.Table)}
	at, err := x.lake.Location(ctx, to.path)
	if err == nil {
		err = x.lake.May(ctx, to.path, catalog.Create)
	}
	if err != nil {
		return nil, err
	}
	to.table, err = x.lake.Open(ctx, to.path)
	switch {
	case err == nil && n.Location != nil && !n.Replace: // Spark may have written the folder of that name, and left the entry to us
		to.stays = n.IfNotExists || x.session.AlreadyWrote(to.table)
	case err == nil && !n.Replace && !n.IfNotExists && !x.session.AlreadyWrote(to.table):
		return nil, to.exists()
	case err == nil:
		to.store, to.stays = to.table.Store(), !n.Replace
	case !errors.Is(err, deltalake.ErrNotFound):
		return nil, err
	case n.MustExist:
		return nil, fmt.Errorf("there is no table %s to replace: CREATE OR REPLACE TABLE also creates one", to.name())
	case n.External && n.Location == nil:
		return nil, errors.New("an EXTERNAL table needs a LOCATION")
	default:
		if !lake.IsLocation(to.path) && !x.db.Confined {
			to.reserved, err = x.lake.ExternalLocation(ctx, to.path)
			if err != nil || to.reserved != "" {
				return to, cmp.Or(err, to.locateReserved(ctx, f, *n))
			}
		}
		if err := x.lake.ResetGrants(ctx, to.path); err != nil {
			return nil, err
		}
		if to.store, err = x.lake.StoreAt(ctx, at); err != nil {
			return nil, err
		}
	}
	if n.Location == nil {
		return to, nil
	}
	return to, to.locate(ctx, f, n)
}

// locateReserved puts the table where its name points. One in another place would be hidden, or would hide that one.
func (to *destination) locateReserved(ctx context.Context, f *stmt.Fragment, n syntax.CreateTable) error {
	n.Location = cmp.Or(n.Location, sqltext.StringNode(to.reserved))
	err := to.locate(ctx, f, &n)
	if err == nil && !to.stays && catalog.Canonical(to.location) != catalog.Canonical(to.reserved) {
		return fmt.Errorf("table %s is registered with another location: leave out LOCATION, or drop it first", to.name())
	}
	return err
}

// locate applies LOCATION.
func (to *destination) locate(ctx context.Context, f *stmt.Fragment, n *syntax.CreateTable) error {
	l, at := to.x.lake, n.Location.Value
	switch {
	case at == "":
		return f.Expected("a folder or URL", n.Location)
	case to.x.db.Confined:
		return fmt.Errorf("this server keeps to the lake, and makes no table at %s", at)
	case strings.HasPrefix(at, "dbfs:"):
		return f.ErrorAt(n.Location.Span, "dbfs: exists only on Databricks: name a folder, or the URL of the object store")
	case !strings.Contains(at, "://"):
		at = localpath.Absolute(strings.TrimPrefix(at, "file:"))
	}
	if _, err := l.CatalogToChange(ctx, to.path); err != nil {
		return err
	}
	// The new name has grants of its own, so it would open the folder for reading and writing.
	if err := l.MayUseFiles(ctx, at, catalog.Select, catalog.Modify); err != nil {
		return err
	}
	there, err := l.OpenAt(ctx, at)
	switch {
	case err != nil && !errors.Is(err, deltalake.ErrNotFound):
		return err
	case to.stays && to.table != there:
		return nil
	case to.table != nil && to.table != there && !n.Replace:
		return to.exists()
	case to.table != nil && to.table != there:
		return fmt.Errorf("table %s has another location, which it keeps: leave out LOCATION, or drop the table first", to.name())
	case to.table != nil && n.Replace:
		return nil
	case there != nil && n.Replace:
		if err := l.May(ctx, []string{"delta", at}, catalog.Create); err != nil {
			return err
		}
	}
	to.table, to.location, to.stays = there, at, to.stays || there != nil && n.IfNotExists
	to.store, err = urlstore.Open(ctx, at)
	return err
}

// done gives the table its name, and reports it.
func (to *destination) done(ctx context.Context, t *deltalake.Table, out result.Output) error {
	text := fmt.Sprintf("%s is at version %d", to.name(), t.Latest().Version())
	if to.replaced != nil {
		// The table is replaced in any case. Without the mark, a later CREATE INDEX asks for a DROP INDEX.
		_ = to.x.inheritIndexes(ctx, to.path)
	}
	if to.location == "" {
		return out.Done(result.WithWarnings(text, to.dropped(t)), 0)
	}
	if err := to.x.lake.Register(ctx, to.path, catalog.Entry{Location: to.location}); err != nil &&
		(!to.stays && to.reserved == "" || !errors.Is(err, catalog.ErrExists)) {
		return err
	}
	return out.Done(result.WithWarnings(text+" of "+to.location, to.dropped(t)), 0)
}

// reserve gives a name to a location without a table. Delta on Spark creates a table without columns there, which can
// neither be read nor be written without a new schema. So the first write creates the table here too.
func (to *destination) reserve(ctx context.Context, n *syntax.CreateTable, out result.Output) error {
	if n.PartitionBy != nil || n.ClusterBy != nil || n.Properties != nil || n.Comment != nil {
		return fmt.Errorf("there is no Delta table at %s: declare its columns, or leave out the other clauses", to.location)
	}
	err := to.x.lake.Register(ctx, to.path, catalog.Entry{Location: to.location})
	if err != nil && (!n.IfNotExists || !errors.Is(err, catalog.ErrExists)) {
		return err
	}
	warning := "there is no Delta table at " + to.location + " yet: the first write creates it"
	return out.Done(result.WithWarnings(to.name()+" is registered", []string{warning}), 0)
}

// dropped returns a warning for each constraint and safeguard that the table has lost by being replaced.
func (to *destination) dropped(t *deltalake.Table) (warnings []string) {
	if to.replaced == nil {
		return nil
	}
	now := t.Latest()
	note := func(what, cure string) {
		warnings = append(warnings, fmt.Sprintf("replacing %s has dropped %s: %s", to.name(), what, cure))
	}
	for _, p := range lake.Properties(to.replaced) {
		key, value := p[0], p[1]
		constraint, isConstraint := strings.CutPrefix(key, "delta.constraints.")
		repeat := fmt.Sprintf("repeat TBLPROPERTIES ('%s' = 'true') to keep it", key)
		switch {
		case now.Metadata().Configuration[key] != "":
		case isConstraint:
			note("the constraint "+constraint,
				fmt.Sprintf("ALTER TABLE %s ADD CONSTRAINT %s CHECK (%s) adds it again", to.name(), constraint, value))
		case key == "delta.enableChangeDataFeed" && strings.EqualFold(value, "true"):
			note("the change feed", repeat)
		case key == "delta.appendOnly" && strings.EqualFold(value, "true"):
			note("the append-only rule", repeat)
		}
	}
	for _, c := range to.replaced.Schema().Fields {
		if i := now.Schema().Index(c.Name); i >= 0 && !c.Nullable && now.Schema().Fields[i].Nullable {
			note("NOT NULL of column "+c.Name, "INSERT OVERWRITE replaces only the rows")
		}
	}
	return warnings
}

// CreateTable is CREATE [OR REPLACE] TABLE.
func (x *Executor) CreateTable(ctx context.Context, f *stmt.Fragment, n *syntax.CreateTable, out result.Output) error {
	if external.IsWritable(n.Using.Name) {
		query := func() (*duck.Rows, error) { return x.writer.TableRows(ctx, f, nil, n.Query) }
		return x.external.CreateTable(ctx, f, n, query, out)
	}
	o, err := x.createOptions(ctx, f, n)
	if err != nil {
		return err
	}
	to, err := x.newDestination(ctx, f, n)
	if err != nil {
		return err
	}
	t := to.table
	switch undefined := n.Query == nil && o.Schema == nil; {
	case to.stays && n.Like != nil && to.location == "":
		return out.Done(to.name()+" is a table already", 0)
	case to.stays, t != nil && undefined, t != nil && f.Spark && !n.Replace && isDefinedBy(t.Latest(), o):
		return to.done(ctx, t, out)
	case undefined && f.Spark && to.location != "":
		return to.reserve(ctx, n, out)
	case undefined:
		return fmt.Errorf("there is no Delta table at %s: say its columns, or AS and a query", to.location)
	case t != nil && !n.Replace:
		return sqltext.Mistakef("",
			"there is a Delta table at %s already: leave out its columns or query to name it", to.location)
	}
	source := deltalake.Batches()
	if n.Query != nil {
		r, err := x.writer.TableRows(ctx, f, nil, n.Query)
		if err != nil {
			return err
		}
		defer r.Drop()
		o.Schema, source = r.Schema, r.All
	}
	switch {
	case t != nil:
		const mapping = "delta.columnMapping.mode"
		// Spark does not keep it
		if f.Spark && o.Properties[mapping] == "" && t.Latest().Metadata().Configuration[mapping] != "" {
			o.Properties[mapping] = "none"
		}
		to.replaced = t.Latest()
		err = x.lake.Replace(ctx, t, o, source)
	case n.Query == nil:
		t, err = deltalake.Create(ctx, to.store, o)
	default:
		t, err = deltalake.CreateFrom(ctx, to.store, o, source, deltalake.WriteOptions{TimeZone: time.UTC})
	}
	if errors.Is(err, deltalake.ErrExists) {
		return to.exists()
	}
	if err != nil {
		return fmt.Errorf("table %s: %w", to.name(), err)
	}
	return to.done(ctx, t, out)
}

// isDefinedBy reports whether a table has the columns, partitions and properties that a statement declares.
func isDefinedBy(snap *deltalake.Snapshot, o deltalake.CreateOptions) bool {
	m := snap.Metadata()
	for key, value := range o.Properties {
		if m.Configuration[key] != value && !slices.Contains(snap.Protocol().Features(), strings.TrimPrefix(key, "delta.feature.")) {
			return false
		}
	}
	same := func(a, b deltalake.Field) bool {
		return coldef.Definition(a, syntax.Spark) == coldef.Definition(b,
			syntax.Spark)
	}
	return o.Schema != nil && slices.EqualFunc(snap.Schema().Fields, o.Schema.Fields, same) &&
		slices.EqualFunc(m.PartitionColumns, o.PartitionColumns, strings.EqualFold) && slices.EqualFunc(snap.ClusteringColumns(), o.ClusterBy, strings.EqualFold)
}

// createOptions returns what the clauses of CREATE TABLE say, apart from its location and its query.
func (x *Executor) createOptions(
	ctx context.Context, f *stmt.Fragment, n *syntax.CreateTable,
) (o deltalake.CreateOptions, err error) {
	switch {
	case n.Using.Name != "" && !strings.EqualFold(n.Using.Name, "delta"):
		return o, f.ErrorAt(n.Using.Span, "this format is not supported: write USING DELTA, PARQUET, CSV or JSON")
	case n.Options != nil:
		return o, fmt.Errorf("a Delta table has no option %s: put its properties into TBLPROPERTIES", n.Options[0].Key)
	case n.Query != nil && n.Columns != nil:
		return o, errors.New("a table is made from columns or from a query: leave out one of them")
	}
	o = deltalake.CreateOptions{IfNotExists: n.IfNotExists, Table: lake.TableOptions, Properties: x.settings.Properties(),
		PartitionColumns: syntax.Names(n.PartitionBy), ClusterBy: syntax.Names(n.ClusterBy)}
	if n.Like != nil {
		return x.likeOptions(ctx, f, n, o)
	}
	if n.Comment != nil {
		o.Description = n.Comment.Value
	}
	for _, p := range n.Properties {
		o.Properties[p.Key] = p.Value
	}
	fields, err := f.DeclaredFields(n.Columns)
	if fields == nil {
		return o, err
	}
	o.Schema = deltalake.NewSchema(fields...)
	for _, c := range fields {
		if !f.Spark || !coldef.HasDefault(c) {
			continue
		}
		if o.Properties["delta.feature."+coldef.DefaultsFeature] == "" {
			return o, coldef.ErrNoDefaults
		}
		if err := x.printer.CheckDefault(ctx, c); err != nil {
			return o, err
		}
	}
	return o, nil
}

// likeOptions is createOptions for CREATE TABLE name LIKE other: its columns, partitions and properties, and no rows.
func (x *Executor) likeOptions(
	ctx context.Context, f *stmt.Fragment, n *syntax.CreateTable, o deltalake.CreateOptions,
) (deltalake.CreateOptions, error) {
	if n.Replace {
		return o, errors.New("CREATE TABLE … LIKE makes a new table: DROP TABLE takes the old one away first")
	}
	_, t, err := x.session.Target(ctx, f, n.Like, catalog.Select)
	if err != nil {
		return o, err
	}
	if n.PartitionBy != nil || n.ClusterBy != nil || n.Comment != nil || n.Properties != nil {
		return o, errors.New("a table that is LIKE another has its partitions, comment and properties: ALTER TABLE changes them then")
	}
	like := t.Latest()
	o.Schema, o.Description, o.PartitionColumns = deltalake.NewSchema(), like.Metadata().Description, like.Metadata().PartitionColumns
	o.ClusterBy = append(o.ClusterBy, like.ClusteringColumns()...)
	for _, c := range like.Schema().Fields {
		c.Metadata = maps.Clone(c.Metadata)
		delete(c.Metadata, "delta.identity.highWaterMark")
		delete(c.Metadata, "delta.typeChanges")
		o.Schema.Fields = append(o.Schema.Fields, c)
	}
	for _, p := range lake.Properties(like) {
		o.Properties[p[0]] = p[1]
	}
	return o, nil
}
