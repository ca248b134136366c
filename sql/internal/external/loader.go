package external

import (
	"cmp"
	"context"
	"database/sql/driver"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/ducksql/callback"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/replay"
	"github.com/weirstream/weir/sql/streaming"
)

// Systems is how a session reaches other systems than its lake. With the zero value it reaches none.
type Systems struct {
	Connectors *spec.Registry
	// Settings returns the named connections, as a task manager has them, with their secrets resolved. A Confined
	// session reaches only these.
	Settings func(context.Context) (map[string]string, error)
	// Reveal resolves the references to secrets in the options of a table. A Confined session does not call it.
	Reveal func(map[string]string) (map[string]string, error)
	// Warn, if set, is told of the files and folders that a query of a table skips, and when data files
	// must be downloaded whole.
	Warn func(text string)
}

// The columns that the rows of a source have in DuckDB, beside ducksql.SequenceColumn and ducksql.DeletedColumn.
const (
	TimeColumn      = "weir: time"
	WatermarkColumn = "weir: watermark"
)

// A Loader copies the rows of topics and files into temporary tables, which last until the next statement.
type Loader struct {
	lake     *lake.Lake
	db       *duck.DB
	systems  Systems
	sequence int64 // of the last row, in any table
}

// NewLoader returns the loader of a session.
func NewLoader(l *lake.Lake, db *duck.DB, systems Systems) *Loader {
	return &Loader{lake: l, db: db, systems: systems}
}

// settings returns the connections for reading a source, if the session may.
func (l *Loader) settings(ctx context.Context, c plan.Connector) (settings map[string]string, err error) {
	if l.db.Confined {
		who, err := l.lake.Who(ctx)
		if err != nil {
			return nil, err
		}
		if who.Viewer {
			return nil, result.Refused("reading a topic needs the role operator")
		}
		if c.Name != "kafka" {
			return nil, result.Refused("this server reads only its lake and the topics of its connections: weir sql on your own machine reads files")
		}
		if err := replay.CheckNamedConnection(c); err != nil {
			return nil, result.Refused("%v", err)
		}
	}
	if err := cmp.Or(l.mayReadTopics(ctx, c), l.mayReadFiles(ctx, c)); err != nil {
		return nil, err
	}
	if l.systems.Settings != nil && c.Name != "files" && c.Options["properties.bootstrap.servers"] == nil &&
		c.Options["url"] == nil {
		settings, err = l.systems.Settings(ctx)
	}
	if l.db.Confined && len(settings) == 0 && err == nil {
		return nil, result.Refused("this server has no Kafka connection: start it with --kafka, or run weir sql on your own machine")
	}
	return settings, err
}

// mayReadFiles checks the grants on all that the path of a source can match.
func (l *Loader) mayReadFiles(ctx context.Context, c plan.Connector) error {
	for _, pattern := range c.Options["path"] {
		if i := strings.IndexAny(pattern, "*[{"); i >= 0 {
			pattern = pattern[:strings.LastIndexByte(pattern[:i], '/')+1]
		}
		if before, _, ok := strings.Cut(pattern, "?"); ok && !strings.Contains(pattern, "://") {
			pattern = before[:strings.LastIndexByte(before, '/')+1]
		}
		if err := l.lake.MayUseFiles(ctx, pattern, catalog.Select); err != nil {
			return err
		}
	}
	return nil
}

// mayReadTopics checks the grants on the topics of a source. A pattern may come to match any topic.
func (l *Loader) mayReadTopics(ctx context.Context, c plan.Connector) error {
	if c.Name != "kafka" {
		return nil
	}
	topics := strings.FieldsFunc(strings.Join(c.Options["topic"], ","), func(r rune) bool {
		return r == ',' || r == ';' || unicode.IsSpace(r)
	})
	if len(topics) == 0 || len(c.Options["topic_pattern"]) > 0 {
		topics = []string{"*"}
	}
	for _, topic := range topics {
		if err := l.lake.MayUse(ctx, catalog.OnTopic(topic), catalog.Select); err != nil {
			return err
		}
	}
	return nil
}

// Topic loads the records of a topic as they are.
func (l *Loader) Topic(ctx context.Context, connection, topic string) (*ducksql.Table, error) {
	settings, err := l.settings(ctx, plan.Connector{Name: "kafka", Options: map[string][]string{"topic": {topic}}})
	if err != nil {
		return nil, err
	}
	orNull := func(b []byte) any {
		if b == nil {
			return nil
		}
		return b
	}
	name, err := l.db.FillTemporary(ctx, replay.TopicSchema.Fields, func(add func(...driver.Value) error) error {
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

// An Input is a table of a job whose rows DuckDB can read.
type Input struct {
	Table   *streaming.Table
	From    string         // the item of FROM with the rows of its scan
	Schema  *column.Schema // the columns of from that the table declares
	Loaded  bool           // from has the columns of a loader too
	Skipped int            // bad records
	Deletes int

	WithErased string // From with the rows of erased people; "" if there are none
}

// Erasures loads the erasures of the lake.
func (l *Loader) Erasures(ctx context.Context) (*erasure.Ledger, error) {
	store, err := urlstore.Open(ctx, l.lake.URI())
	if err != nil {
		return nil, err
	}
	return erasure.Load(ctx, store)
}

// Scan loads the rows of a table, by a scan that may read only some of its columns. Bad records are skipped or fail.
func (l *Loader) Scan(
	ctx context.Context, t *streaming.Table, scan *plan.Node, until []dataflow.SplitState, skip bool,
	overrides ...dataflow.Override,
) (*Input, error) {
	return l.Read(ctx, t, replay.Source{Scan: scan, Until: until, Overrides: overrides}, skip)
}

// ScanRemains is Scan for an input that may have lost some of its records. It skips bad ones.
func (l *Loader) ScanRemains(
	ctx context.Context, t *streaming.Table, scan *plan.Node, until []dataflow.SplitState,
	overrides ...dataflow.Override,
) (*Input, error) {
	return l.Read(ctx, t, replay.Source{Scan: scan, Until: until, AllowGaps: true, Overrides: overrides}, true)
}

// Read is Scan for any source.
func (l *Loader) Read(ctx context.Context, t *streaming.Table, source replay.Source, skip bool) (*Input, error) {
	scan := source.Scan
	connector := scan.Op.(plan.Scan).Source
	if !replay.Readable(connector.Name) && source.Snapshot == nil {
		return nil, fmt.Errorf("the connector %s cannot be read again from its start: batch queries read kafka, files and Delta tables", connector.Name)
	}
	settings, err := l.settings(ctx, connector)
	if err != nil {
		return nil, err
	}
	source.Connectors, source.Reveal = l.systems.Connectors, l.systems.Reveal
	source.Settings = map[string]string{"lake.root": l.lake.URI()} // which has the archives of topics
	maps.Copy(source.Settings, settings)
	source.Warn, source.Erasures, source.Key = l.systems.Warn, l.Erasures, t.Key
	if l.db.Confined || source.Reveal == nil {
		source.Reveal = func(options map[string]string) (map[string]string, error) { return options, nil }
	}
	long := column.Of(column.KindLong)
	fields := append(slices.Clip(scan.Schema.Fields), column.Col(ducksql.SequenceColumn, long),
		column.Col(ducksql.DeletedColumn, column.Of(column.KindBoolean)), column.Col(TimeColumn, long),
		column.Col(WatermarkColumn, long))
	in := &Input{Table: t, Schema: scan.Schema, Loaded: true}
	var erased []int64 // sequence numbers
	in.From, err = l.db.FillTemporary(ctx, fields, func(add func(...driver.Value) error) error {
		var values []driver.Value
		return source.Read(ctx, func(r replay.Row) error {
			if r.Erased && source.Until == nil { // only the result of a job can depend on it
				return nil
			}
			values = values[:0]
			for _, v := range r.Batch.Columns {
				values = append(values, callback.Value(v, int(r.At)))
			}
			if l.sequence++; r.Gone() {
				in.Deletes++
			}
			sequence := l.sequence
			if r.Superseded { // it sorts before the newer changes, and remains a version for temporal joins
				sequence = -sequence
			}
			if r.Erased {
				erased = append(erased, sequence)
			}
			return add(append(values, sequence, r.Gone(), r.Time, r.Watermark)...)
		}, func(reason string) error {
			if in.Skipped++; skip {
				return nil
			}
			return fmt.Errorf("%s: the format's option ignore-parse-errors skips such records, as in "+
				"'json.ignore-parse-errors' = 'true' or 'csv.ignore-parse-errors' = 'true'", reason)
		})
	})
	if err == nil && erased != nil {
		err = l.hideErased(ctx, in, erased)
	}
	return in, err
}

// hideErased leaves the rows with some sequence numbers only in Input.WithErased.
func (l *Loader) hideErased(ctx context.Context, in *Input, sequences []int64) error {
	fields := []column.Field{column.Col("sequence", column.Of(column.KindLong))}
	erased, err := l.db.FillTemporary(ctx, fields, func(add func(...driver.Value) error) error {
		for _, n := range sequences {
			if err := add(n); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	in.WithErased = in.From
	in.From, err = l.db.CreateTemporary(ctx,
		fmt.Sprintf("AS FROM %s WHERE %s NOT IN (FROM %s)", in.From, sqltext.Ident(ducksql.SequenceColumn), erased))
	return err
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

// WholeScan returns the scan of all columns that the input's table declares.
func (in *Input) WholeScan() *plan.Node {
	scan, _ := scanOf(in.Table)
	return scan
}

// DeltaName returns the name of the Delta table whose versions a scan follows, or nil for another scan.
func DeltaName(scan *plan.Node) syntax.Name {
	op := scan.Op.(plan.Scan)
	if op.Follow == 0 {
		return nil
	}
	return TableName(op.Source.Options["table"][0])
}

// TableName returns the name by which a query reads a table of the lake, or the Delta table at a path or a URL.
func TableName(name string) syntax.Name {
	if strings.Contains(name, "/") {
		return syntax.NewName("delta", name)
	}
	return syntax.NewName(strings.Split(name, ".")...)
}

// Delta returns a version of the Delta table that a table of a job reads. A negative version is the newest.
func (l *Loader) Delta(
	ctx context.Context, t *streaming.Table, name syntax.Name, version int64,
) (*Input, string, error) {
	r, from := stmt.Ref{Path: stmt.InLake(name.Parts())}, syntax.Print(&syntax.TableName{Name: name}, syntax.DuckDB)
	if version >= 0 {
		r.Version, from = fmt.Sprint("v", version), fmt.Sprint(from, " VERSION AS OF ", version)
	}
	if err := l.lake.May(ctx, r.Path, catalog.Select); err != nil {
		return nil, "", err
	}
	_, snap, err := l.lake.Snapshot(ctx, r)
	if err != nil {
		return nil, "", err
	}
	return &Input{Table: t, From: from, Schema: snap.Schema()}, snap.Metadata().ID, nil
}

// Current loads all that a declared table has now.
func (l *Loader) Current(ctx context.Context, t *streaming.Table, skip bool) (*ducksql.Table, error) {
	if t.Rows == nil {
		return nil, fmt.Errorf("%s cannot be read: its connector or its options are only for writing", t.Name)
	}
	var in *Input
	var err error
	if scan, _ := scanOf(t); DeltaName(scan) != nil {
		in, _, err = l.Delta(ctx, t, DeltaName(scan), -1)
	} else {
		in, err = l.Scan(ctx, t, scan, nil, skip)
	}
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", t.Name, err)
	}
	return in.Rows("true"), nil
}

// Rows describes the table to the printer. Of a loaded one, only the records count that meet a condition.
func (in *Input) Rows(condition string) *ducksql.Table {
	scan, projections := scanOf(in.Table)
	op := scan.Op.(plan.Scan)
	out := &ducksql.Table{Columns: scan.Schema.Fields, Projections: projections, Key: in.Table.Key}
	if !in.Loaded && op.Time != nil && op.Time.Value != nil {
		out.Columns = op.Columns.Fields
		timed := plan.Pick(scan.Names()[:len(out.Columns)], plan.Column{Name: op.Time.Field, Value: op.Time.Value})
		out.Projections = slices.Insert(out.Projections, 0, timed)
	}
	items := make([]string, len(out.Columns))
	for i, f := range out.Columns {
		value := "NULL"
		if in.Schema.Index(f.Name) >= 0 {
			value = sqltext.Ident(f.Name)
		}
		items[i] = fmt.Sprintf("CAST(%s AS %s) AS %s", value, ducksql.TypeName(f.Type), sqltext.Ident(f.Name))
	}
	list, deleted, sequence := "SELECT "+strings.Join(items, ", "), sqltext.Ident(ducksql.DeletedColumn),
		sqltext.Ident(ducksql.SequenceColumn)
	records := " FROM " + in.From + " WHERE " + condition
	switch {
	case !in.Loaded:
		out.From = "(" + list + " FROM " + in.From + ")"
	case op.Changes:
		key := make([]string, len(out.Key))
		for i, name := range out.Key {
			key[i] = sqltext.Ident(name)
		}
		out.Versions = fmt.Sprintf("(%s, %s, %s%s)", list, sequence, deleted, records)
		out.From = fmt.Sprintf("(FROM %s QUALIFY row_number() OVER (PARTITION BY %s ORDER BY %s DESC) = 1 AND NOT %s)", out.Versions, strings.Join(key, ", "), sequence, deleted)
		if w := in.Table.Syntax.Watermark; w != nil {
			out.Time = w.Column.Name
		}
	case op.Retracts:
		out.From = fmt.Sprintf("(%[1]s AND NOT %[2]s EXCEPT ALL %[1]s AND %[2]s)", list+records, deleted)
	default:
		out.From = "(" + list + records + " AND NOT " + deleted + ")"
	}
	return out
}
