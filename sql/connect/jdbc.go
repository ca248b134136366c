package connect

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/jdbc"
	"github.com/weirstream/weir/sql/connect/options"
	"github.com/weirstream/weir/sql/connect/wire"
)

// The rows of a database pass through the server, so that no password is in SQL text or in the history.

// jdbcOptions are the options that are not properties of the driver. Scripts give the same ones to readers and writers.
const jdbcOptions = "url dbtable query queryTimeout sessionInitStatement customSchema " +
	"preferTimestampNTZ truncate createTableOptions createTableColumnTypes"

// withJDBC calls use with a new connection.
func (r *request) withJDBC(o ioOptions, use func(context.Context, *jdbc.Database) error) error {
	if !r.server.private() {
		return needsPrivate("JDBC reaches another system")
	}
	ctx := r.ctx
	seconds, err := strconv.ParseUint(cmp.Or(o["querytimeout"], "0"), 10, 31)
	if err != nil {
		return wire.Errorf(wire.IllegalArgumentException, "", "queryTimeout is in seconds, not %q", o["querytimeout"])
	} else if seconds > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, time.Duration(seconds)*time.Second)
		defer cancel()
	}
	zone, err := spark.LocalTimeOf(r.config.defaults[dialect.ZoneKey]) // Drivers use the JVM's, and not the session's.
	if err != nil {
		return err
	}
	_, query, _ := strings.Cut(o["url"], "?")
	parameters, _ := url.ParseQuery(query) // jdbc.Open reports a malformed URL, and refuses unknown parameters.
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		if rule := options.Find("read", "jdbc", name, parameters.Get(name)); rule.Effect == options.Warned {
			r.warnOnce("the parameter " + name + " of the JDBC URL has no effect: " + rule.Reason)
		}
	}
	properties := newIOOptions(o)
	properties.discard(jdbcOptions)
	db, err := jdbc.Open(ctx, o["url"], properties, zone)
	if err != nil {
		return err
	}
	defer db.Close()
	return use(ctx, db)
}

func (r *request) readJDBC(m *wire.DataSource, o ioOptions) (*frames.Source, error) {
	if (o["dbtable"] == "") == (o["query"] == "") || m.Schema != "" || m.Paths != nil {
		return nil, wire.Errorf(wire.IllegalArgumentException, "",
			"JDBC needs either the option dbtable or query, and takes no path, and customSchema in place of a schema")
	}
	from := cmp.Or(o["dbtable"], "("+o["query"]+"\n) q")
	var fields []column.Field
	err := r.withJDBC(o, func(ctx context.Context, db *jdbc.Database) (err error) {
		fields, err = db.Columns(ctx, from)
		return err
	})
	if err := cmp.Or(err, retypeJDBC(fields, o)); err != nil {
		return nil, err
	}
	return r.fetchedSource(wire.Marshal(m), fields, func(r *request, yield func(*column.Batch) bool) error {
		return r.withJDBC(o, func(ctx context.Context, db *jdbc.Database) error {
			if first := o["sessioninitstatement"]; first != "" {
				if err := db.Run(ctx, first); err != nil {
					return err
				}
			}
			return db.Read(ctx, from, fields, m.Predicates, yield)
		})
	})
}

// retypeJDBC applies preferTimestampNTZ and customSchema.
func retypeJDBC(fields []column.Field, o ioOptions) error {
	local, err := o.flag("preferTimestampNTZ")
	var custom []column.Field
	if text := o["customschema"]; text != "" && err == nil {
		custom, err = readerSchema(frames.ParseType(text))
	}
	for i, f := range fields {
		switch at := column.FieldIndex(custom, f.Name); {
		case at >= 0:
			fields[i].Type = custom[at].Type
		case local || cmp.Or(f.Type.Elem, f.Type).Kind != column.KindTimestampNTZ:
		case f.Type.Elem != nil:
			fields[i].Type = column.ListOf(column.Of(column.KindTimestamp))
		default:
			fields[i].Type = column.Of(column.KindTimestamp)
		}
	}
	return err
}

func (r *request) writeJDBC(rows *frames.Frame, m *wire.Write, o ioOptions) (err error) {
	if o["dbtable"] == "" || o["query"] != "" || m.Path != "" || m.PartitioningColumns != nil {
		return wire.Errorf(wire.IllegalArgumentException, "",
			"a JDBC write needs the option dbtable, and takes no query, path or partitionBy")
	}
	w := jdbc.Write{
		Table: o["dbtable"], Overwrite: m.Mode == wire.SaveOverwrite, Fields: rows.Fields,
		TableOptions: o["createtableoptions"],
	}
	if w.Truncate, err = o.flag("truncate"); err != nil {
		return err
	}
	if w.Types, err = jdbcColumnTypes(o["createtablecolumntypes"], rows.Fields); err != nil {
		return err
	}
	out, err := r.runFrame(rows.Query, rows.Fields) // to its end, because it may read the same table
	if err != nil {
		return err
	}
	defer out.Close()
	return r.withJDBC(o, func(ctx context.Context, db *jdbc.Database) (err error) {
		w.Existing, err = db.Find(ctx, w.Table)
		switch {
		case err != nil || w.Existing != nil && m.Mode == wire.SaveIgnore:
			return err
		case w.Existing != nil && !w.Overwrite && m.Mode != wire.SaveAppend:
			return wire.Analysisf("TABLE_OR_VIEW_ALREADY_EXISTS", "%s already exists: use the mode append or overwrite", w.Table)
		}
		w.Rows = out.Batches(ctx)
		return db.Write(ctx, w)
	})
}

// jdbcColumnTypes reads the option createTableColumnTypes.
func jdbcColumnTypes(text string, fields []column.Field) (map[string]string, error) {
	types := map[string]string{}
	if text == "" {
		return types, nil
	}
	columns, err := syntax.ParseColumns(text, syntax.Spark)
	for _, c := range columns {
		at := column.FieldIndex(fields, c.Name.Name)
		if at < 0 || c.Type == nil {
			return nil, wire.Analysisf("", "createTableColumnTypes names %s, which is not among the columns", c.Name.Name)
		}
		if c.Type.Name != fields[at].Type.String() { // Spark's own name, such as string, means the usual type.
			types[strings.ToLower(c.Name.Name)] = c.Type.Span.Of(text)
		}
	}
	return types, err
}
