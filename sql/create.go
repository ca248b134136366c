package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/syntax"
)

var sqlWriter = deltalake.TableOptions{Engine: "weir-sql"}

// A destination is where CREATE TABLE puts its table.
type destination struct {
	s        *Session
	path     []string
	store    deltalake.Store
	table    *deltalake.Table    // that the store has already, or nil
	location string              // under which the catalog must enter the name; "" if it need not
	replaced *deltalake.Snapshot // the version before CREATE OR REPLACE, or nil
	stays    bool                // the statement leaves the table as it is
}

func (to *destination) name() string { return strings.Join(to.path, ".") }

func (to *destination) exists() error {
	return fmt.Errorf("table %s exists: CREATE OR REPLACE TABLE replaces it, IF NOT EXISTS leaves it", to.name())
}

func (s *Session) newDestination(ctx context.Context, f *fragment, n *syntax.CreateTable) (*destination, error) {
	to := &destination{s: s, path: f.table(n.Table)}
	at, err := s.lake.location(ctx, to.path)
	if err == nil {
		err = s.lake.may(ctx, to.path, catalog.Create)
	}
	if err != nil {
		return nil, err
	}
	to.table, err = s.lake.open(ctx, to.path)
	switch {
	case err == nil && n.Location != nil && !n.Replace: // Spark may have written the folder of that name, and left the entry to us
		to.stays = n.IfNotExists || s.did(to.table)
	case err == nil && !n.Replace && !n.IfNotExists && !s.did(to.table):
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
		if to.store, err = s.lake.storeAt(ctx, at); err != nil {
			return nil, err
		}
	}
	if n.Location == nil {
		return to, nil
	}
	return to, to.locate(ctx, f, n)
}

// locate applies LOCATION.
func (to *destination) locate(ctx context.Context, f *fragment, n *syntax.CreateTable) error {
	l, at := to.s.lake, n.Location.Value
	switch {
	case at == "":
		return f.expected("a folder or URL", n.Location)
	case to.s.opts.Confined:
		return fmt.Errorf("this server keeps to the lake, and makes no table at %s", at)
	case strings.HasPrefix(at, "dbfs:"):
		return f.errorAt(n.Location.Span, "dbfs: exists only on Databricks: name a folder, or the URL of the object store")
	case !strings.Contains(at, "://"):
		at = absolute(strings.TrimPrefix(at, "file:"))
	}
	if _, err := l.naming(ctx, to.path); err != nil {
		return err
	}
	there, err := l.openAt(ctx, at)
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
		if err := l.may(ctx, []string{"delta", at}, catalog.Create); err != nil {
			return err
		}
	}
	to.table, to.location, to.stays = there, at, to.stays || there != nil && n.IfNotExists
	to.store, err = cloud.Open(ctx, at)
	return err
}

// done gives the table its name, and reports it.
func (to *destination) done(ctx context.Context, t *deltalake.Table, out Output) error {
	text := fmt.Sprintf("%s is at version %d", to.name(), t.Latest().Version())
	if to.location == "" {
		return out.Done(withWarnings(text, to.dropped(t)), 0)
	}
	if err := to.s.enter(ctx, to.path, catalog.Entry{Location: to.location}); err != nil && (!to.stays || !errors.Is(err, catalog.ErrExists)) {
		return err
	}
	return out.Done(withWarnings(text+" of "+to.location, to.dropped(t)), 0)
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
	for _, p := range properties(to.replaced) {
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

// create is CREATE [OR REPLACE] TABLE.
func (s *Session) create(ctx context.Context, f *fragment, n *syntax.CreateTable, out Output) error {
	o, err := s.createOptions(ctx, f, n)
	if err != nil {
		return err
	}
	to, err := s.newDestination(ctx, f, n)
	if err != nil {
		return err
	}
	t := to.table
	switch undefined := n.Query == nil && o.Schema == nil; {
	case to.stays && n.Like != nil && to.location == "":
		return out.Done(to.name()+" is a table already", 0)
	case to.stays, t != nil && undefined, t != nil && f.spark && !n.Replace && isDefinedBy(t.Latest(), o):
		return to.done(ctx, t, out)
	case undefined:
		return fmt.Errorf("there is no Delta table at %s: say its columns, or AS and a query", to.location)
	case t != nil && !n.Replace:
		return fmt.Errorf("there is a Delta table at %s already: leave out its columns or query to name it", to.location)
	}
	source := deltalake.Batches()
	if n.Query != nil {
		r, err := s.tableRows(ctx, f, n.Query)
		if err != nil {
			return err
		}
		defer r.drop()
		o.Schema, source = r.schema, r.all
	}
	switch {
	case t != nil:
		const mapping = "delta.columnMapping.mode"
		if f.spark && o.Properties[mapping] == "" && t.Latest().Metadata().Configuration[mapping] != "" { // Spark does not keep it
			o.Properties[mapping] = "none"
		}
		to.replaced = t.Latest()
		err = s.replace(ctx, t, o, source)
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
	same := func(a, b deltalake.Field) bool { return columnText(a, syntax.Spark) == columnText(b, syntax.Spark) }
	return o.Schema != nil && slices.EqualFunc(snap.Schema().Fields, o.Schema.Fields, same) &&
		slices.EqualFunc(m.PartitionColumns, o.PartitionColumns, strings.EqualFold) && slices.EqualFunc(snap.ClusteringColumns(), o.ClusterBy, strings.EqualFold)
}

// tableRows runs the query of a new table.
func (s *Session) tableRows(ctx context.Context, f *fragment, q *syntax.Query) (*rows, error) {
	selected, err := s.language(f).query(ctx, f, nil, q)
	if err == nil {
		err = cmp.Or(storable(selected.columns), s.distinct(ctx, selected.query))
	}
	if err != nil {
		return nil, err
	}
	r, err := s.written(ctx, selected.query)
	if err == nil && f.spark {
		r.retype(selected.columns)
	}
	return r, err
}

// createOptions returns what the clauses of CREATE TABLE say, apart from its location and its query.
func (s *Session) createOptions(ctx context.Context, f *fragment, n *syntax.CreateTable) (o deltalake.CreateOptions, err error) {
	switch {
	case n.Using.Name != "" && !strings.EqualFold(n.Using.Name, "delta"):
		return o, f.errorAt(n.Using.Span, "a table is a Delta table: write USING DELTA, or leave it out")
	case n.Options != nil:
		return o, fmt.Errorf("a Delta table has no option %s: put its properties into TBLPROPERTIES", n.Options[0].Key)
	case n.Query != nil && n.Columns != nil:
		return o, errors.New("a table is made from columns or from a query: leave out one of them")
	}
	o = deltalake.CreateOptions{IfNotExists: n.IfNotExists, Table: sqlWriter, Properties: s.settings.properties(),
		PartitionColumns: syntax.Names(n.PartitionBy), ClusterBy: syntax.Names(n.ClusterBy)}
	if n.Like != nil {
		return s.likeOptions(ctx, f, n, o)
	}
	if n.Comment != nil {
		o.Description = n.Comment.Value
	}
	for _, p := range n.Properties {
		o.Properties[p.Key] = p.Value
	}
	fields, err := f.declaredFields(n.Columns)
	if fields == nil {
		return o, err
	}
	o.Schema = deltalake.NewSchema(fields...)
	for _, c := range fields {
		if !f.spark || !hasDefault(c) {
			continue
		}
		if o.Properties["delta.feature."+defaultsFeature] == "" {
			return o, errNoDefaults
		}
		if err := s.printer.checkDefault(ctx, c); err != nil {
			return o, err
		}
	}
	return o, nil
}

// likeOptions is createOptions for CREATE TABLE name LIKE other: its columns, partitions and properties, and no rows.
func (s *Session) likeOptions(ctx context.Context, f *fragment, n *syntax.CreateTable, o deltalake.CreateOptions) (deltalake.CreateOptions, error) {
	if n.Replace {
		return o, errors.New("CREATE TABLE … LIKE makes a new table: DROP TABLE takes the old one away first")
	}
	_, t, err := s.target(ctx, f, n.Like, catalog.Select)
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
	for _, p := range properties(like) {
		o.Properties[p[0]] = p[1]
	}
	return o, nil
}

// replace gives a table other columns, partitions, properties and rows in one commit.
func (s *Session) replace(ctx context.Context, t *deltalake.Table, o deltalake.CreateOptions, source iter.Seq2[*deltalake.Batch, error]) error {
	def := &deltalake.Definition{Properties: o.Properties, Description: o.Description, ClusterBy: o.ClusterBy, PartitionColumns: append([]string{}, o.PartitionColumns...)}
	_, err := t.Overwrite(ctx, source, deltalake.OverwriteOptions{Schema: o.Schema, Definition: def, WriteOptions: s.writing(t)})
	return err
}
