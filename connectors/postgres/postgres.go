// Package postgres declares tables of PostgreSQL as sources and sinks of jobs. The implementation is
// linked into the worker (package driver); where the databases are comes from the worker's
// configuration, under connections.postgres.NAME.
//
// Concurrency: declarations are values. Durability: none here.
package postgres

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/declared"
	"github.com/weirstream/weir/stream"
)

// Kind is the name under which the implementation is linked.
const Kind = "postgres"

// An Option changes a source. Its name in the declaration is said with each.
type Option func(d *declared.Declaration)

func set(name, value string) Option { return func(d *declared.Declaration) { d.Options[name] = value } }

func source[T any](name, value string, rows stream.Codec[T], options []Option) stream.Source[T] {
	d := declared.New(name, value, options)
	if strings.Trim(value, " ,") == "" {
		d.Errs = append(d.Errs, fmt.Errorf("postgres: no %s is named", strings.TrimSuffix(name, "s")))
	}
	return declared.Source(d, Kind, rows)
}

// Table declares a source of the rows that a table has and then of all that becomes of them, from the
// database's log. A row tells that in the fields _change_type (insert, update_preimage,
// update_postimage or delete), _commit_version and _commit_timestamp, as delta.Changes does; what a
// table has at the start comes as inserted. The codec is stream.JSON or stream.Raw. Option tables.
func Table[T any](table string, rows stream.Codec[T], options ...Option) stream.Source[T] {
	return Tables([]string{table}, rows, options...)
}

// Tables is Table for several, which are read together: between two checkpoints lie whole
// transactions. With more than one the field _table has its name. Option tables.
func Tables[T any](tables []string, rows stream.Codec[T], options ...Option) stream.Source[T] {
	tables = slices.Clone(tables)
	return source("tables", strings.Join(tables, ","), rows, options)
}

// Query declares a source of the rows of a query, which ends with them; with Growing it goes on.
// Option query.
func Query[T any](query string, rows stream.Codec[T], options ...Option) stream.Source[T] {
	return source("query", query, rows, options)
}

// Connection names the connection of the worker's configuration to use; "default" by default.
// Option connection.
func Connection(name string) Option { return set("connection", name) }

// Growing names a column that is greater in each new or changed row than in all before, such as a
// serial number or the time of the change. Rows are then found by it, without the log: deleted ones are
// not seen. Option growing.
func Growing(column string) Option { return set("growing", column) }

// Every sets how often rows are looked for with Growing; 5 s by default. Option every.
func Every(interval time.Duration) Option { return set("every", interval.String()) }

// FromNow leaves out what the tables have when the job starts. Option start.
func FromNow() Option { return set("start", "now") }

// Once ends the source with the rows that there are when the job starts. Option once.
func Once() Option { return set("once", "true") }

// Slot names the replication slot that keeps the log for the job. By default it is weir_PIPELINE_SOURCE,
// and made anew when a job starts without a checkpoint, unless it belongs to another pipeline. Option slot.
func Slot(name string) Option { return set("slot", name) }

// ResumeSlot makes a source with FromNow read the changes that its slot holds already, in place of recreating the
// slot. Option resume_slot.
func ResumeSlot() Option { return set("resume_slot", "true") }

// Publication names one that has the tables already, for a user who may not make one. Option publication.
func Publication(name string) Option { return set("publication", name) }

// To declares a sink that writes rows to a table, exactly once: the rows of a checkpoint come in one transaction,
// which notes the checkpoint in the table weir_epochs. They are added, or with Key changed where they are. Of the options
// of sources it takes Connection. Option table.
func To(table string, options ...Option) stream.Sink {
	d := declared.New("table", table, options)
	if table == "" {
		d.Errs = append(d.Errs, errors.New("postgres: no table is named"))
	}
	return d.Sink(Kind)
}

// Key names the columns of a primary or unique key of a sink's table: a row changes the one that has its key. Option key.
func Key(columns ...string) Option { return set("key", strings.Join(columns, ",")) }

// Repeat runs a Query again at an interval, and emits all its rows each time. Option repeat.
func Repeat(interval time.Duration) Option { return set("repeat", interval.String()) }

// MatchColumns makes a sink match fields to columns without regard to case and underscores. Columns without a field get
// their defaults. It excludes Key. Option match_columns.
func MatchColumns() Option { return set("match_columns", "true") }

// IgnoreExtraFields lets a sink with MatchColumns skip fields that match no column. Option extra_fields.
func IgnoreExtraFields() Option { return set("extra_fields", "ignore") }

// Cron runs a Query, or polls with Growing, at the times of a cron expression. An empty zone means UTC. Options cron
// and time_zone.
func Cron(expression, zone string) Option {
	return func(d *declared.Declaration) {
		d.Options["cron"], d.Options["time_zone"] = expression, cmp.Or(zone, "UTC")
	}
}

// Statement chooses how a sink with MatchColumns writes: "insert", "upsert", "insert_ignore" or "update". Option
// statement.
func Statement(kind string) Option { return set("statement", kind) }

// MatchKey names the columns by which Statement finds a row, in place of the primary key. Option match_key.
func MatchKey(columns ...string) Option { return set("match_key", strings.Join(columns, ",")) }
