package streaming

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// A reading is one way in which a query reads a table. Queries that read it in the same way share one scan.
type reading struct {
	hints   []*syntax.Option
	appends bool // a table with versions is expected to get only appends, or changes are read as events
	time    *watermark
}

func (r reading) String() string {
	text := fmt.Sprint(r.appends)
	for _, o := range r.hints {
		text += syntax.Print(o, syntax.Flink)
	}
	if r.time != nil {
		text += fmt.Sprint(strings.ToLower(r.time.column), r.time.lag, r.time.added != nil)
	}
	if r.time != nil && r.time.added != nil {
		text += r.time.added.Format()
	}
	return text
}

// A watermark trails a column.
type watermark struct {
	at     syntax.Node
	column string
	added  *expr.Expr // the value of the column, if the table does not have it
	lag    time.Duration
}

// A scanned is a table as it is read in one way.
type scanned struct {
	input      *spec.Input
	scan, rows *plan.Node
	lookup     lookupOptions
	clock      clockOptions
	unique     []string     // the key of a table with RELY
	timed      []*plan.Node // copies of scan for the watermarks of subqueries and views
}

// clockOptions say how the watermark goes on while a source is silent.
type clockOptions struct{ idle, follow, maxAhead time.Duration }

func (e *endpoint) readClock(idle time.Duration) {
	e.clock = clockOptions{
		idle:     e.duration("scan.watermark.idle-timeout", idle),
		follow:   e.duration("scan.watermark.follow-clock", 0),
		maxAhead: e.duration("scan.watermark.max-ahead", 0),
	}
}

// read returns the rows of a table for its name in a query.
func (c *compiler) read(t *table, name *syntax.TableName) *relation {
	how := reading{hints: c.hintOptions(t, name.Hints)}
	if w := c.watermarks[name.From]; w != nil {
		how.time = c.delay(t, w)
	}
	how.appends = name.Stream && t.connector == "delta" && !t.appendsOnly()
	if name.Stream && t.Key != nil && t.metadataColumn(spec.Operation) != nil {
		how.appends = true
	}
	s := c.scan(t, how)
	c.warnOfKeylessChangelog(t, s.scan.Op.(plan.Scan))
	rows := relationOf(s.rows)
	rows.onRead = func() {
		if s.scan.Name == "" {
			s.scan.Name = c.nodeName(t.Name, "again")
			s.scan.Step = s.scan.Name
		}
		c.checkStream(name, s.rows)
	}
	return rows
}

// TableOfScan returns the name of the table that a scan reads. A table has a scan for each way in which it is read.
func TableOfScan(name string) string {
	name = optimize.BaseName(name)
	for strings.HasSuffix(name, " again") {
		name = strings.TrimSuffix(name, " again")
	}
	return name
}

// appendsOnly reports whether a table with versions is read as appends without STREAM.
func (t *table) appendsOnly() bool {
	return t.Syntax.Watermark != nil || t.lake != nil && t.lake.AppendOnly
}

// scan returns the nodes that read a table in one way.
func (c *compiler) scan(t *table, how reading) *scanned {
	key := how.String()
	if s := t.scans[key]; s != nil {
		return s
	}
	if t.source == nil {
		c.fail(t.at, resolve.Invalid, "%s cannot be read, because the connector %s only writes", t.Name, t.connector)
	}
	if t.Syntax.PartitionBy != nil && t.flavor.connector == "files" {
		c.refuse(&t.Syntax.PartitionBy[0], "the connector %s writes partitioned tables and cannot read them: use 'connector' = 'delta'", t.connector)
	}
	if w := t.Syntax.Watermark; w != nil {
		how.time = c.declaredWatermark(w)
	}
	e := c.endpoint(t, how.hints, false)
	op := plan.Scan{Declared: t.physical, Format: e.value, KeyFormat: e.key, Columns: column.NewSchema(slices.Clone(t.stored.Fields)...)}
	if op.Format == nil {
		op.Zone = c.scope.Zone
	}
	for _, format := range []*plan.Format{op.Format, op.KeyFormat} {
		if format != nil {
			format.Zone = c.scope.Zone
		}
	}
	stored := c.sourceColumns(t, e, op.Columns)
	op.Source = plan.Connector{Name: t.source.Name, Options: e.Values}
	input, err := t.source.Open(e.Values, t.physical)
	if e.faults(err, e.values); e.mistakes != nil {
		c.stop(e.mistakes...)
	}
	for _, w := range input.Warnings {
		if o := e.from[w.Option]; o != nil { // otherwise the user has not written it
			c.job.Warnings = append(c.job.Warnings, errorAt(o.From, Ignored, "%s", strings.Replace(w.Text, w.Option, "'"+o.Key+"'", 1)))
		}
	}
	for _, f := range op.Columns.Fields {
		op.Optional = append(op.Optional, f.Nullable && !e.needsFields)
	}
	for _, d := range input.Datasets() {
		if d.Kind != spec.Address { // the query of another URL has only options and credentials
			d.Name = view.WithoutQuery(d.Name)
		}
		if d.Kind == spec.DatabaseTable && e.Has("url") { // another database has other rows, and another host need not
			d.Name = path.Base(view.WithoutQuery(d.Connection)) + "." + d.Name
		}
		op.Datasets = append(op.Datasets, d.Name)
	}
	c.chooseEvents(t, how, input, &op)
	if !op.Events {
		c.chooseChanges(t, how, input, &op)
		if e.truncates {
			op.TruncateKey = t.Key
		}
	}
	if how.time != nil {
		c.eventTime(t, how.time, stored, &op)
		op.Time.Idle, op.Time.FollowClock, op.Time.MaxAhead = e.clock.idle, e.clock.follow, e.clock.maxAhead
	}
	s := &scanned{input: input, scan: c.add(t.at, op), lookup: e.lookup, clock: e.clock}
	if t.Syntax.Rely && !op.Events { // changes repeat their keys
		s.unique = t.Key
	}
	if s.rows = s.scan; op.Changes {
		s.rows = c.add(t.at, plan.Normalize{Key: t.Key}, s.rows)
	}
	s.rows = c.add(t.at, t.projection(how.time, stored, op), c.add(t.at, withTime(stored, op), s.rows))
	t.scans[key], c.scanOf[s.scan] = s, s
	return s
}

// uniqueKeys returns those of the scans so far.
func (c *compiler) uniqueKeys() optimize.UniqueKeys {
	keys := optimize.UniqueKeys{}
	for _, s := range c.scanOf {
		for _, n := range append([]*plan.Node{s.scan}, s.timed...) {
			if s.unique != nil && n.Name != "" {
				keys[n.Name] = s.unique
			}
		}
	}
	return keys
}

// withTime returns a projection that also keeps the event time that a scan computes.
func withTime(p plan.Project, scan plan.Scan) plan.Project {
	if scan.Time != nil && scan.Time.Value != nil {
		p.Columns = append(slices.Clone(p.Columns), plan.Column{Name: computedTime, Value: plan.Col(computedTime)})
	}
	return p
}

// computedTime is the column of a scan that holds an event time which is not a field of its records.
const computedTime = "*time"

// projection returns the columns of a table, over those of stored and the computed event time.
func (t *table) projection(w *watermark, stored plan.Project, scan plan.Scan) (p plan.Project) {
	for _, f := range t.Schema.Fields {
		value := t.computed[f.Name]
		switch {
		case w != nil && scan.Time.Value != nil && strings.EqualFold(w.column, f.Name):
			value = plan.Col(computedTime)
		case stored.Value(f.Name) != nil:
			value = plan.Col(f.Name)
		}
		p.Columns = append(p.Columns, plan.Column{Name: f.Name, Value: value})
	}
	if w != nil && w.added != nil {
		p.Columns = append(p.Columns, plan.Column{Name: w.column, Value: plan.Col(computedTime)})
	}
	return p
}

// followOptions are the options with which a Delta table is read version by version, with its updates and deletes.
var followOptions = []string{"table", "until_end", "look_interval", spec.NewRowsOption}

// chooseChanges decides whether the rows of a scan are only added, are changes by key, or are retracted.
func (c *compiler) chooseChanges(t *table, how reading, input *spec.Input, op *plan.Scan) {
	follows := t.connector == "delta"
	for name := range input.Values {
		follows = follows && slices.Contains(followOptions, name)
	}
	switch debezium := op.Format != nil && op.Format.Name == record.Debezium; {
	case follows && (how.appends || how.time != nil || t.appendsOnly() || input.Values.Has(spec.NewRowsOption)):
		op.Follow = plan.FollowAppends
	case follows:
		op.Follow = plan.FollowChanges
	case t.connector == "delta" && how.appends && c.settings.outputMode != "": // each change in a feed is a new row
	case t.connector == "jdbc": // it reads its rows once
	case t.flavor.upserts, debezium && t.Key != nil:
		op.Changes = true
	case debezium, input.Deletes && input.Encoding == spec.ColumnBatches: // a change feed has whole rows
		op.Retracts = true
	case input.Deletes && !t.source.Keyed && t.Key == nil:
		c.fail(t.at, resolve.Invalid, "%s follows the changes of a database table, and needs that table's key: add PRIMARY KEY (..) NOT ENFORCED", t.Name)
	case input.Deletes && !t.source.Keyed:
		op.Changes = true
	case t.connector == "kafka" && t.Key != nil && !t.Syntax.Rely:
		c.fail(&t.Syntax.PrimaryKey[0], resolve.Invalid, "the connector kafka reads events, which have no primary key: remove it, or use 'upsert-kafka' for a topic of changes by key")
	}
}

// declaredWatermark reads WATERMARK FOR ts AS ts - INTERVAL ...
func (c *compiler) declaredWatermark(w *syntax.Watermark) *watermark {
	out, value := &watermark{at: &w.Column, column: w.Column.Name}, w.Value
	for {
		minus, ok := value.(*syntax.Binary)
		if !ok || minus.Op != "-" {
			break
		}
		out.lag, value = out.lag+c.lag(minus.Right), minus.Left
	}
	if name, ok := value.(*syntax.Column); !ok || !strings.EqualFold(name.Name.String(), out.column) {
		c.refuse(w.Value, "a watermark is its column, less an interval: write %s - INTERVAL '5' SECOND, and put other expressions into a computed column", out.column)
	}
	return out
}

// delay reads Spark's WATERMARK ts DELAY OF INTERVAL ...
func (c *compiler) delay(t *table, w *syntax.Watermarked) *watermark {
	out := &watermark{at: w.X, column: w.As.Name, lag: c.lag(w.Delay)}
	switch name, isColumn := w.X.(*syntax.Column); {
	case t.Syntax.Watermark != nil:
		c.fail(w.X, syntax.Duplicate, "%s has a watermark in its declaration: remove one of the two", t.Name)
	case out.column != "" && t.Schema.Index(out.column) >= 0:
		c.fail(&w.As, syntax.Duplicate, "%s has a column %s already: choose another name", t.Name, out.column)
	case out.column != "":
		out.added = c.rowValue(w.X, t.stored)
	case isColumn && (len(name.Name) == 1 || t.Schema.Index(name.Name[0].Name) < 0):
		out.column = name.Name[len(name.Name)-1].Name
	default:
		c.fail(w.X, resolve.Invalid, "the expression of a watermark needs a name: add AS event_time")
	}
	return out
}

// lag returns the value of an interval by which a watermark trails.
func (c *compiler) lag(x syntax.Expr) time.Duration {
	d, ok := plan.Duration(c.rowValue(x, new(column.Schema)))
	if !ok || d < 0 {
		c.fail(x, resolve.Invalid, "a watermark trails by an interval of days, hours, minutes or seconds, from 0 to 100 years, such as INTERVAL '5' SECOND")
	}
	return d
}

// eventTime gives a scan the rule of a watermark. stored projects its columns to those that the table declares.
func (c *compiler) eventTime(t *table, w *watermark, stored plan.Project, op *plan.Scan) {
	value := w.added
	if value == nil {
		i := t.Schema.Index(w.column)
		if i < 0 {
			c.fail(w.at, expr.UnknownColumn, "%s has no column %s", t.Name, w.column)
		}
		if value = t.computed[t.Schema.Fields[i].Name]; value == nil {
			value = plan.Col(t.Schema.Fields[i].Name)
		}
	}
	if typ := c.typeOf(w.at, value, t.stored); !isTimestamp(typ) {
		c.fail(w.at, resolve.Invalid, "a watermark needs a timestamp, and %s is a %s: add a computed column, such as event_time AS TO_TIMESTAMP_LTZ(%[1]s, 3)", w.column, typ)
	}
	if value.Op == "fn:proctime" {
		c.fail(w.at, resolve.Invalid, "%s is the processing time, which needs no watermark: remove it", w.column)
	}
	if value = plan.Substitute(value, stored.Value); value == nil {
		c.refuse(w.at, "the event time cannot be a field of a metadata column")
	}
	op.Time = &plan.EventTime{Field: computedTime, Value: value, Lag: w.lag}
	if i := op.Columns.Index(w.column); i >= 0 && value.Op == "col" { // a record without its time is a bad one
		op.Time.Field, op.Time.Value = op.Columns.Fields[i].Name, nil
		if column.FieldIndex(t.physical, w.column) >= 0 {
			op.Columns.Fields[i].Nullable, op.Optional[i] = false, false
		}
	}
}
