package sql

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"strings"

	duckdb "github.com/duckdb/duckdb-go/v2"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/replay"
	"github.com/weirstream/weir/sql/streaming"
)

// External is how a session reaches other systems than its lake. With the zero value it reaches none.
type External struct {
	Connectors *spec.Registry
	// Settings returns the named connections, as a task manager has them, with their secrets resolved. A Confined
	// session reaches only these.
	Settings func(context.Context) (map[string]string, error)
	// Reveal resolves the references to secrets in the options of a table. A Confined session does not call it.
	Reveal func(map[string]string) (map[string]string, error)
	// Warn, if set, is told of the files and folders that a query of a table skips.
	Warn func(text string)
}

// The columns that the rows of a source have in DuckDB, beside ducksql.SequenceColumn and ducksql.DeletedColumn.
const (
	timeColumn      = "weir: time"
	watermarkColumn = "weir: watermark"
)

// A loader copies the rows of topics and files into temporary tables, which last until the next statement.
type loader struct {
	s        *Session
	tables   []string
	sequence int64 // of the last row, in any table
}

// forget drops the tables.
func (l *loader) forget(ctx context.Context) error {
	for _, name := range l.tables {
		if err := l.s.exec(ctx, query{text: "DROP TABLE IF EXISTS " + name}); err != nil {
			return err
		}
	}
	l.tables = nil
	return nil
}

// create makes a temporary table, and returns its quoted name.
func (l *loader) create(ctx context.Context, definition string) (string, error) {
	name := ident(fmt.Sprint("weir: table ", len(l.tables)))
	l.tables = append(l.tables, name)
	return name, l.s.exec(ctx, query{text: "CREATE OR REPLACE TEMP TABLE " + name + " " + definition})
}

// fill makes a temporary table of the rows that read adds.
func (l *loader) fill(ctx context.Context, fields []column.Field, read func(add func(...driver.Value) error) error) (string, error) {
	columns := make([]string, len(fields))
	for i, f := range fields {
		columns[i] = ident(f.Name) + " " + ducksql.TypeName(f.Type)
	}
	name, err := l.create(ctx, "("+strings.Join(columns, ", ")+")")
	if err != nil {
		return "", err
	}
	return name, l.s.conn.Raw(func(conn any) error {
		appender, err := duckdb.NewAppender(conn.(driver.Conn), "temp", "main", strings.Trim(name, `"`))
		if err != nil {
			return err
		}
		return errors.Join(read(appender.AppendRow), appender.Close())
	})
}

func forbidden(format string, args ...any) error {
	return &duckdb.Error{Type: duckdb.ErrorTypePermission, Msg: fmt.Sprintf(format, args...)}
}

// settings returns the connections for reading a source, if the session may.
func (l *loader) settings(ctx context.Context, c plan.Connector) (settings map[string]string, err error) {
	o := l.s.opts
	if o.Confined {
		who, err := l.s.lake.guard.who(ctx)
		if err != nil {
			return nil, err
		}
		if who.Viewer {
			return nil, forbidden("reading a topic needs the role operator")
		}
		if c.Name != "kafka" {
			return nil, forbidden("this server reads only its lake and the topics of its connections: weir sql on your own machine reads files")
		}
		if err := replay.CheckNamedConnection(c); err != nil {
			return nil, forbidden("%v", err)
		}
	}
	if o.External.Settings != nil && c.Name == "kafka" && c.Options["properties.bootstrap.servers"] == nil {
		settings, err = o.External.Settings(ctx)
	}
	if o.Confined && len(settings) == 0 && err == nil {
		return nil, forbidden("this server has no Kafka connection: start it with --kafka, or run weir sql on your own machine")
	}
	return settings, err
}

// topic loads the records of a topic as they are.
func (l *loader) topic(ctx context.Context, connection, topic string) (*ducksql.Table, error) {
	settings, err := l.settings(ctx, plan.Connector{Name: "kafka"})
	if err != nil {
		return nil, err
	}
	orNull := func(b []byte) any {
		if b == nil {
			return nil
		}
		return b
	}
	name, err := l.fill(ctx, replay.TopicSchema.Fields, func(add func(...driver.Value) error) error {
		return replay.ReadTopic(ctx, settings, connection, topic, func(r *kgo.Record) error {
			headers := make([]any, len(r.Headers))
			for i, h := range r.Headers {
				headers[i] = map[string]any{"key": strings.ToValidUTF8(h.Key, "\ufffd"), "value": orNull(h.Value)}
			}
			return add(orNull(r.Key), orNull(r.Value), r.Partition, r.Offset, r.Timestamp.UTC(), headers)
		})
	})
	return &ducksql.Table{From: name, Columns: replay.TopicSchema.Fields}, err
}

// An input is a table of a job whose rows DuckDB can read.
type input struct {
	table   *streaming.Table
	from    string         // the item of FROM with the rows of its scan
	schema  *column.Schema // the columns of from that the table declares
	loaded  bool           // from has the columns of a loader too
	skipped int            // bad records
	deletes int
}

// scan loads the rows of a table, by a scan that may read only some of its columns. Bad records are skipped or fail.
func (l *loader) scan(ctx context.Context, t *streaming.Table, scan *plan.Node, until []dataflow.SplitState, skip bool) (*input, error) {
	connector := scan.Op.(plan.Scan).Source
	if !replay.Readable(connector.Name) {
		return nil, fmt.Errorf("the connector %s cannot be read again from its start: batch queries read kafka, files and Delta tables", connector.Name)
	}
	settings, err := l.settings(ctx, connector)
	if err != nil {
		return nil, err
	}
	source := replay.Source{Scan: scan, Connectors: l.s.opts.External.Connectors, Settings: settings, Reveal: l.s.opts.External.Reveal, Until: until}
	source.Warn = l.s.opts.External.Warn
	if l.s.opts.Confined || source.Reveal == nil {
		source.Reveal = func(options map[string]string) (map[string]string, error) { return options, nil }
	}
	long := column.Of(column.KindLong)
	fields := append(slices.Clip(scan.Schema.Fields), column.Col(ducksql.SequenceColumn, long),
		column.Col(ducksql.DeletedColumn, column.Of(column.KindBoolean)), column.Col(timeColumn, long), column.Col(watermarkColumn, long))
	in := &input{table: t, schema: scan.Schema, loaded: true}
	in.from, err = l.fill(ctx, fields, func(add func(...driver.Value) error) error {
		var values []driver.Value
		return source.Read(ctx, func(r replay.Row) error {
			values = values[:0]
			for _, v := range r.Batch.Columns {
				values = append(values, callback.Value(v, int(r.At)))
			}
			if l.sequence++; r.Gone() {
				in.deletes++
			}
			return add(append(values, l.sequence, r.Gone(), r.Time, r.Watermark)...)
		}, func(reason string) error {
			if in.skipped++; skip {
				return nil
			}
			return fmt.Errorf("%s: the option 'json.ignore-parse-errors' = 'true' skips such records", reason)
		})
	})
	return in, err
}

// scanOf returns the scan below the rows of a table, and the projections between the two, from the scan up.
func scanOf(t *streaming.Table) (scan *plan.Node, projections []plan.Project) {
	for scan = t.Rows; len(scan.Inputs) > 0; scan = scan.Inputs[0] {
		if p, ok := scan.Op.(plan.Project); ok {
			projections = slices.Insert(projections, 0, p)
		}
	}
	return scan, projections
}

// deltaName returns the name of the Delta table whose versions a scan follows, or nil for another scan.
func deltaName(scan *plan.Node) syntax.Name {
	op := scan.Op.(plan.Scan)
	if op.Follow == 0 {
		return nil
	}
	name := op.Source.Options["table"][0]
	if strings.Contains(name, "/") {
		return syntax.NewName("delta", name)
	}
	return syntax.NewName(strings.Split(name, ".")...)
}

// delta returns a version of the Delta table that a table of a job reads. A negative version is the newest.
func (l *loader) delta(ctx context.Context, t *streaming.Table, name syntax.Name, version int64) (*input, string, error) {
	r, from := ref{path: inLake(name.Parts())}, syntax.Print(&syntax.TableName{Name: name}, syntax.DuckDB)
	if version >= 0 {
		r.version, from = fmt.Sprint("v", version), fmt.Sprint(from, " VERSION AS OF ", version)
	}
	if err := l.s.lake.may(ctx, r.path, catalog.Select); err != nil {
		return nil, "", err
	}
	_, snap, err := l.s.lake.snapshot(ctx, r)
	if err != nil {
		return nil, "", err
	}
	return &input{table: t, from: from, schema: snap.Schema()}, snap.Metadata().ID, nil
}

// current loads all that a declared table has now.
func (l *loader) current(ctx context.Context, t *streaming.Table, skip bool) (*ducksql.Table, error) {
	if t.Rows == nil {
		return nil, fmt.Errorf("%s cannot be read: its connector or its options are only for writing", t.Name)
	}
	var in *input
	var err error
	if scan, _ := scanOf(t); deltaName(scan) != nil {
		in, _, err = l.delta(ctx, t, deltaName(scan), -1)
	} else {
		in, err = l.scan(ctx, t, scan, nil, skip)
	}
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", t.Name, err)
	}
	return in.rows("true"), nil
}

// rows describes the table to the printer. Of a loaded one, only the records count that meet a condition.
func (in *input) rows(condition string) *ducksql.Table {
	scan, projections := scanOf(in.table)
	op := scan.Op.(plan.Scan)
	out := &ducksql.Table{Columns: scan.Schema.Fields, Projections: projections, Key: in.table.Key}
	if !in.loaded && op.Time != nil && op.Time.Value != nil {
		out.Columns = op.Columns.Fields
		timed := plan.Pick(scan.Names()[:len(out.Columns)], plan.Column{Name: op.Time.Field, Value: op.Time.Value})
		out.Projections = slices.Insert(out.Projections, 0, timed)
	}
	items := make([]string, len(out.Columns))
	for i, f := range out.Columns {
		value := "NULL"
		if in.schema.Index(f.Name) >= 0 {
			value = ident(f.Name)
		}
		items[i] = fmt.Sprintf("CAST(%s AS %s) AS %s", value, ducksql.TypeName(f.Type), ident(f.Name))
	}
	list, deleted, sequence := "SELECT "+strings.Join(items, ", "), ident(ducksql.DeletedColumn), ident(ducksql.SequenceColumn)
	records := " FROM " + in.from + " WHERE " + condition
	switch {
	case !in.loaded:
		out.From = "(" + list + " FROM " + in.from + ")"
	case op.Changes:
		key := make([]string, len(out.Key))
		for i, name := range out.Key {
			key[i] = ident(name)
		}
		out.Versions = fmt.Sprintf("(%s, %s, %s%s)", list, sequence, deleted, records)
		out.From = fmt.Sprintf("(FROM %s QUALIFY row_number() OVER (PARTITION BY %s ORDER BY %s DESC) = 1 AND NOT %s)", out.Versions, strings.Join(key, ", "), sequence, deleted)
		if w := in.table.Syntax.Watermark; w != nil {
			out.Time = w.Column.Name
		}
	case op.Retracts:
		out.From = fmt.Sprintf("(%[1]s AND NOT %[2]s EXCEPT ALL %[1]s AND %[2]s)", list+records, deleted)
	default:
		out.From = "(" + list + records + " AND NOT " + deleted + ")"
	}
	return out
}
