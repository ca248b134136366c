package changes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/cron"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outside"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

// A Server is what a Reader asks of a kind of database.
type Server interface {
	Connect(ctx context.Context) (Session, error)
	// Find returns a table by the name that people give it.
	Find(ctx context.Context, s Session, name string) (*Relation, error)
	// Freeze lets a session see one moment from now on. With logged it names the transactions that the moment
	// has, and a place in the log behind all of them.
	Freeze(ctx context.Context, s Session, logged bool) (seen, end string, err error)
	// Has tells whether such a moment has the transaction that is being read.
	Has(seen string) (bool, error)
	// Reached tells whether a place in the log is not before another.
	Reached(at, until string) bool
	// Settle makes sure that no transaction adds rows any more before the newest that there is: it waits for those
	// that may, or returns what lets a statement wait for them. It is asked after the newest row was.
	Settle(ctx context.Context, s Session) (clause string, err error)
	// Lasting tells whether no other try cures an error.
	Lasting(err error) bool
	Quote(name string) string
}

// A Session is a connection for queries.
type Session interface {
	// Query hands on the rows of a statement, whose values are text that is valid until the next. fields, which
	// may be nil, is told their columns first.
	Query(ctx context.Context, sql string, fields func([]Column), row func(values [][]byte) error) error
	Closed() bool
	Close()
}

// A Relation is a table with what statements need to know of it.
type Relation struct {
	*Table
	ID         uint32 // another one when it is made anew; 0: nobody knows
	SQL        string // its name in statements
	Attributes []Attribute
	Key        []int // columns that tell rows from each other, as their index has them
}

// An Attribute is what statements need to know of a column.
type Attribute struct {
	SQL     string
	Literal func(text string) string
}

// Options are those that all databases have.
type Options struct {
	Connection, Query, Growing string
	Tables                     []string
	Every, Repeat              time.Duration
	Schedule                   *cron.Schedule // in place of those; nil: none
	FromNow, Once              bool
}

// ReadOptions checks a declaration.
func ReadOptions(who string, c dataflow.Connector, own []spec.Option) (o Options, set option.Set, err error) {
	set, err = option.Read(who, slices.Concat(sourceOptions, own), c.Options, nil)
	if err != nil {
		return o, set, err
	}
	o = Options{
		Connection: set.Text("connection"), Tables: set.List("tables"), Query: strings.TrimRight(set.Text("query"), "; \n"), Growing: set.Text("growing"),
		Every: set.Span("every"), Repeat: set.Span("repeat"), FromNow: set.Text("start") == "now", Once: set.Switch("once"),
	}
	o.Schedule, err = readSchedule(c.Options)
	switch {
	case err != nil:
	case (len(o.Tables) == 0) == (o.Query == ""):
		err = errors.New("it reads tables or a query: name either")
	case len(o.Tables) > 1 && o.Growing != "":
		err = fmt.Errorf("by the growing column %s one table is read: give each a source, or leave growing out, and their log is read", o.Growing)
	case o.Repeat > 0 && (o.Query == "" || o.Growing != ""):
		err = errors.New(repeatNeedsQuery)
	case o.FromNow && (o.Once || o.Query != "" && o.Growing == ""):
		err = errors.New("it would end before it begins: leave start out")
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", who, err)
	}
	return o, set, err
}

// Logged tells whether the database's log is read.
func (o *Options) Logged() bool { return o.Query == "" && o.Growing == "" && !o.Once }

// A Place is where reading goes on.
type Place struct {
	System string            `json:"system,omitempty"` // identifies the server
	At     string            `json:"at,omitempty"`     // all transactions before it in the log were read
	Tables map[string]uint32 `json:"tables,omitempty"` // by Relation.ID, whose complement says that the table was not copied whole
	Parts  []Part            `json:"parts,omitempty"`  // of copies that the log has not come behind
	Until  string            `json:"until,omitempty"`  // before the log is here, what was copied is no state of the database
	After  *string           `json:"after,omitempty"`  // the growing column's value in the last row
	Ties   *Ties             `json:"ties,omitempty"`   // the rows with that value; nil if they are not known
	Nulls  *int64            `json:"nulls,omitempty"`  // rows that are known to have null in that column; nil before the first poll
	Ran    *int64            `json:"ran,omitempty"`    // when the last run of a repeated query began, in microseconds

	// Snapshot is the last spec.SnapshotOption that the source has acted on.
	Snapshot string `json:"snapshot,omitempty"`

	// History lets the driver check that a server still has everything that was read from it.
	History History `json:"history,omitzero"`

	// Catalog is what the driver remembers of the tables' definitions. It is replaced, never changed in place.
	Catalog json.RawMessage `json:"catalog,omitempty"`
}

// A Part is what was copied of a table at one time.
type Part struct {
	Table string   `json:"table"`
	To    []string `json:"to,omitempty"` // key of the last row; the last part goes to the end
	Seen  string   `json:"seen"`         // the transactions that it has
}

// A Reader reads tables of a database: it copies them, and hands on what their log tells, or finds rows by a column.
type Reader struct {
	*Feed
	Options
	Who       string // for people
	Server    Server
	Env       spi.Env
	Clock     clock.Clock
	Relations []*Relation // as they were at the start
	At        Place
	Rows      Rows
	Keeps     bool // rows are for a sink that keeps tables as they are

	capture spec.Capture
	// replacing says that a new snapshot is replacing the rows of a query. No checkpoint comes until it is a state that
	// the database had, so the query's readers never see a part of it.
	replacing bool

	left   map[*Relation]string // tables that cannot be followed now, and why
	leaves outside.State        // the same, for people
	aside  Session              // for what the log does not tell; nil: not needed yet
	read   int                  // changes of the transaction
	handed int                  // changes of it that were handed on
	torn   bool                 // rows were handed on that belong together with others, and nothing tells them from these
}

// NewReader returns one of a subtask. It reads nothing if the feed is not Owned.
func NewReader(who string, server Server, o Options, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner, clk clock.Clock) (*Reader, error) {
	r := &Reader{Options: o, Who: who, Server: server, Env: env, Clock: clk, Keeps: codec.IsRow(env.Elem)}
	r.Rows.Plain = !o.Logged() && !r.Keeps
	r.Rows.Many = r.Keeps || len(o.Tables) > 1
	var err error
	if r.At, err = PlaceOf(restored); err != nil {
		return nil, err
	}
	if r.capture, err = spec.CaptureOf(env); err != nil {
		return nil, err
	}
	if id := env.Connector.Options[spec.SnapshotOption]; id != "" && id != r.At.Snapshot {
		r.At = r.At.restart(id)
	}
	r.Feed, err = New(env, gen, "tables")
	if err == nil && r.Owned() {
		for _, w := range ignoredOptions(env.Connector.Options) { // a Go job has no earlier place for warnings
			env.Log.Warn(who + ": " + w.Text)
		}
	}
	return r, err
}

// Look finds the tables.
func (r *Reader) Look(ctx context.Context, s Session) error {
	for _, name := range r.Tables {
		rel, err := r.Server.Find(ctx, s, name)
		if id, known := r.At.Tables[name]; known && errors.As(err, new(MissingError)) {
			r.missing(name, id)
			continue
		}
		if err == nil {
			err = r.CheckColumns(rel.Table)
		}
		if err != nil {
			return err
		}
		r.Relations = append(r.Relations, rel)
	}
	return nil
}

// Begin starts the goroutine. log reads the log behind the copies.
func (r *Reader) Begin(steps ...func(ctx context.Context) error) error {
	// A table that is not read now is copied again when it comes back.
	gone := func(name string) bool {
		return !slices.ContainsFunc(r.Relations, func(rel *Relation) bool { return rel.Name == name })
	}
	maps.DeleteFunc(r.At.Tables, func(name string, _ uint32) bool { return gone(name) })
	r.At.Parts = slices.DeleteFunc(r.At.Parts, func(p Part) bool { return gone(p.Table) })
	at, err := json.Marshal(r.At)
	if err != nil {
		return err
	}
	r.Run(at, func(ctx context.Context) (err error) {
		defer func() {
			if r.aside != nil {
				r.aside.Close()
			}
		}()
		switch {
		case r.Growing != "":
			err = r.grow(ctx)
		case (r.Repeat > 0 || r.Schedule != nil) && !r.Once:
			err = r.repeat(ctx)
		case !r.Logged():
			err = r.once(ctx)
		default:
			for err = ErrReplaced; errors.Is(err, ErrReplaced); {
				for _, step := range steps {
					if err = r.again(ctx, step); err != nil {
						break
					}
				}
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w", r.Who, err)
		}
		return nil
	})
	return nil
}

// again tries until it succeeds, as long as another try may. The job has to go back to its checkpoint where rows are torn.
func (r *Reader) again(ctx context.Context, try func(ctx context.Context) error) error {
	loop := retry.Policy{First: 100 * time.Millisecond, Max: 10 * time.Second}.Start(r.Clock)
	for {
		before := r.At.At
		err := try(ctx)
		ends := errors.Is(err, ErrReplaced) || errors.Is(err, spi.ErrStop) || errors.As(err, new(missingColumn))
		if err == nil || ctx.Err() != nil || r.torn || ends || r.Server.Lasting(err) {
			r.Here() // an earlier outage is no longer the cause
			return err
		}
		if before != r.At.At {
			loop.Reset()
		}
		r.Rows.Take() // they come again
		if r.aside != nil {
			r.aside.Close() // it may not know yet that the server is another one
		}
		r.Away("the database", err)
		r.Env.Log.Warn(r.Who+": the database is asked again", "connection", r.Connection,
			"error", err, "pause", loop.Pause())
		if err := loop.Wait(ctx); err != nil {
			return err
		}
	}
}

// Aside returns a session for what the log does not tell.
func (r *Reader) Aside(ctx context.Context) (Session, error) {
	if r.aside == nil || r.aside.Closed() {
		s, err := r.Server.Connect(ctx)
		if err != nil {
			return nil, err
		}
		r.aside = s
	}
	return r.aside, nil
}

// Hand hands on what was gathered. more tells that what follows belongs to it; else reading goes on at r.At.
func (r *Reader) Hand(micros int64, where string, more bool) error {
	kinds, more := r.Rows.kinds, more || r.replacing
	all, next := r.Rows.Take(), r.At
	next.Catalog = nil
	for i, b := range all {
		if err := r.Put(Piece{Rows: b, Kinds: kinds[:b.Len], Time: micros, More: more || i < len(all)-1, Next: next, Catalog: r.At.Catalog, Where: where}); err != nil {
			return err
		}
		kinds = kinds[b.Len:]
	}
	if len(all) == 0 && !more {
		return r.Put(Piece{Next: next, Catalog: r.At.Catalog})
	}
	return nil
}

// Relation returns a table that is read, nil for others.
func (r *Reader) Relation(is func(rel *Relation) bool) *Relation {
	if i := slices.IndexFunc(r.Relations, is); i >= 0 {
		return r.Relations[i]
	}
	return nil
}

// Stop makes an error that no other try cures.
func Stop(format string, args ...any) error {
	return fmt.Errorf("%w: %w", fmt.Errorf(format, args...), spi.ErrStop)
}

// one returns the first value of a statement's first row, "" without any.
func one(ctx context.Context, s Session, sql string) (text string, err error) {
	first := true
	err = s.Query(ctx, sql, nil, func(values [][]byte) error {
		if first {
			text, first = string(values[0]), false
		}
		return nil
	})
	return text, err
}
