package jdbc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

const (
	batchRows  = 4096
	batchBytes = 1 << 20 // of a batch or an INSERT, well below MySQL's smallest default for a packet
)

// A connection is what differs between the databases.
type connection interface {
	// query runs one statement, and returns its columns. A value is its text, which is valid during the call, or nil.
	query(ctx context.Context, text string, row func([][]byte) error) ([]column.Field, error)
	// decode appends a value that is not null and is in a notation of the database's own. It leaves others to usual.
	decode(to *column.Vector, text []byte, usual func(*column.Vector, []byte) bool) bool
	// lacksTable reports whether an error is that for an unknown table.
	lacksTable(error) bool
	close()
}

// A Database is one connection.
type Database struct {
	connection
	isMySQL bool
	zone    *spark.LocalTime // of the times that the database keeps without one
}

// properties have their names in lower case.
type properties map[string]string

func (p properties) take(name string) string {
	defer delete(p, name)
	return p[name]
}

// driverTuning matches the properties that change no result, in lower case and with their values.
const driverTuning = `^((driver|useunicode|allowpublickeyretrieval|autoreconnect|rewritebatched\w+|usecursorfetch|` +
	`usecompression|\w*prepstmt\w+|preparethreshold|(connect|login|socket)timeout|tcpkeepalive|default(row)?fetchsize|` +
	`applicationname|stringtype|uselegacydatetimecode|permitmysqlscheme)=.*|characterencoding=utf-?8(mb4)?)$`

func (p properties) refuseRest() error {
	for _, name := range slices.Sorted(maps.Keys(p)) {
		if !regexp.MustCompile(driverTuning).MatchString(name + "=" + strings.ToLower(p[name])) {
			return fmt.Errorf("the JDBC option %s is not supported: remove it", name)
		}
	}
	return nil
}

// Open connects to the database at a JDBC URL, whose parameters override the given properties.
func Open(ctx context.Context, address string, given map[string]string, zone *spark.LocalTime) (*Database, error) {
	u, err := url.Parse(strings.TrimPrefix(address, "jdbc:"))
	var parameters url.Values
	if err == nil {
		parameters, err = url.ParseQuery(u.RawQuery)
	}
	if err != nil || u.Hostname() == "" || u.User != nil ||
		!slices.Contains([]string{"postgresql", "mysql", "mariadb"}, u.Scheme) { // The URL may have a password.
		return nil, errors.New("the option url must be jdbc:postgresql://HOST:PORT/DATABASE, or that with mysql or mariadb")
	}
	p := properties{}
	for name, value := range given {
		p[strings.ToLower(name)] = value
	}
	for name := range parameters {
		p[strings.ToLower(name)] = parameters.Get(name)
	}
	db := &Database{isMySQL: u.Scheme != "postgresql", zone: zone}
	connect := db.connectPostgres
	if db.isMySQL {
		connect = db.connectMySQL
	}
	if err := connect(ctx, u, p); err != nil {
		db.Close()
		return nil, fmt.Errorf("%s at %s: %w", u.Scheme, u.Host, err)
	}
	return db, nil
}

// Close ends the connection, which rolls back an open transaction.
func (db *Database) Close() {
	if db.connection != nil {
		db.close()
	}
}

// Run runs statements up to the first that fails.
func (db *Database) Run(ctx context.Context, statements ...string) error {
	for _, text := range statements {
		if _, err := db.query(ctx, text, func([][]byte) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// Columns returns those of an item of FROM. A time without a zone is a TIMESTAMP_NTZ.
func (db *Database) Columns(ctx context.Context, from string) ([]column.Field, error) {
	return db.query(ctx, "SELECT * FROM "+from+" WHERE 1 = 0", func([][]byte) error { return nil })
}

// Find is Columns, but returns nil if there is no such table.
func (db *Database) Find(ctx context.Context, table string) ([]column.Field, error) {
	fields, err := db.Columns(ctx, table)
	if db.lacksTable(err) {
		return nil, nil
	}
	return fields, err
}

func (db *Database) quote(name string) string {
	if db.isMySQL {
		return "`" + strings.ReplaceAll(name, "`", "``") + "`"
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

func (db *Database) columnList(fields []column.Field) string {
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = db.quote(f.Name)
	}
	return strings.Join(names, ", ")
}

var errEnough = errors.New("no more rows are wanted")

// Read yields some columns of the rows that satisfy each of the conditions in turn, or of all rows. A batch is valid
// until the next.
func (db *Database) Read(
	ctx context.Context, from string, fields []column.Field, conditions []string, yield func(*column.Batch) bool,
) error {
	b, size := column.NewBatch(column.NewSchema(fields...)), 0
	usual := func(to *column.Vector, text []byte) bool {
		isTimestamp := to.Type.Kind == column.KindTimestamp || to.Type.Kind == column.KindTimestampNTZ
		if isTimestamp && len(text) > 2 && text[2] == ':' { // a time of day
			text = append([]byte("1970-01-01 "), text...)
		}
		x, ok := db.zone.ReadText(string(text), to.Type)
		return ok && to.AppendScalar(x)
	}
	add := func(values [][]byte) error {
		if b.Len == batchRows || size >= batchBytes {
			if !yield(b) {
				return errEnough
			}
			b.Reset()
			size = 0
		}
		for i, text := range values {
			size += len(text)
			if text == nil {
				b.Columns[i].AppendNull()
			} else if !db.decode(b.Columns[i], text, usual) {
				return fmt.Errorf("the value %.80q of column %s is no %s: convert it in the option query",
					text, fields[i].Name, fields[i].Type)
			}
		}
		b.Len++
		return nil
	}
	if len(conditions) == 0 {
		conditions = []string{"1 = 1"}
	}
	for _, condition := range conditions {
		_, err := db.query(ctx, "SELECT "+db.columnList(fields)+" FROM "+from+" WHERE "+condition, add)
		if errors.Is(err, errEnough) {
			return nil
		} else if err != nil {
			return err
		}
	}
	if b.Len > 0 {
		yield(b)
	}
	return nil
}

// boundedDecimal gives up digits of the fraction where a decimal has too many.
func boundedDecimal(precision, scale int) *column.Type {
	excess := max(precision-column.MaxPrecision, 0)
	return column.DecimalOf(precision-excess, max(scale-excess, 0))
}
