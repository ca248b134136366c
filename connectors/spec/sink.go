package spec

import (
	"cmp"
	"errors"
	"maps"
	"regexp"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A Sink describes the writing half of a connector. Its driver must take rows of the type record.Row, which
// spi.Env.Value encodes.
type Sink struct {
	Endpoint
	Driver spi.SinkDriver
	InJob  bool // the driver comes with the job, as stream.Sink.Driver, and workers do not list it

	Typed   bool // every column needs a type
	Deletes bool // it can delete the row of a key
	// Retractions says that it takes the rows that are added to a result and those that are taken back, without a key.
	Retractions bool
	Remote      bool // a machine can lose its connection to it, so an agent buffers its rows on disk
	Rejects     Rejection

	// BindsTable says that the writer's state is a JSON object whose member "table" identifies what it has written to.
	BindsTable bool
	// WhenBuffered are stored options that replace the defaults while rows wait in a buffer on disk.
	WhenBuffered map[string]string

	TypedWith func(Values) bool // reports whether these values make a sink Typed that is not otherwise; may be nil

	KeyOption        string // the option with which a row replaces the earlier row of its key, if there is one
	AddColumnsOption string // the Boolean option that adds missing columns to the target, if there is one

	// TakesUntyped reports whether a Typed sink finds the types of undeclared fields itself with these values. It may be nil.
	TakesUntyped func(Values) bool

	// Log says that it keeps the earlier rows of a key too, as a topic does.
	Log bool
	// Inherits reports whether the sink writes the key and the headers that a row's record had. It may be nil.
	Inherits func(Values) (key, headers bool)

	// Mirror is the sink that reproduces the tables of Input.Captured in place of this one, if there is one.
	Mirror *Sink

	// Declare applies the rules between options, and interprets the options that are not stored. It runs after all
	// values have passed their own checks, and the columns that they name exist. It may be nil.
	Declare func(out *Output)
}

// A Rejection says how the other system can reject rows after their checkpoint is complete.
type Rejection uint8

// The kinds of rejection.
const (
	RejectsNothing       Rejection = iota // the writer finds all bad rows
	RejectsBatches                        // the system judges each batch, or each row of it
	RejectsInTransaction                  // all rows of a checkpoint are one transaction
)

// ErrNeedsChange marks an error of a sink that lasts until a user changes its destination. An agent keeps the rows
// meanwhile. If its input has ended, it stops instead of waiting.
var ErrNeedsChange = errors.New("no row is lost, and the job can continue after that")

// DropRejectedOption is the stored option by which a sink drops the batches that its server rejects, whatever its
// policy for bad records is.
const DropRejectedOption = "drop_rejected"

// Rows describe what a sink gets.
type Rows struct {
	Schema  *column.Schema
	Sources []NamedInput // from which the rows come

	Changes   bool // the sink applies deletes, and gets the rows of each key in order
	Ordered   bool // with Changes: whatever the sources are, the last row of a key is the one that counts
	Envelopes bool // rows have the key and the headers of their records
}

// A NamedInput is a source with its name in the job.
type NamedInput struct {
	Name string
	*Input
}

// An Output is a sink with its options.
type Output struct {
	Declaration
	Rows
	Sink  *Sink
	Hooks []spi.Hook // over rows of the type record.Row

	// These are the Sink's, unless an option changes them.
	ExactlyOnce bool
	Guarantee   string

	// WholeFiles says that each row stands for a file, which the sink copies.
	WholeFiles bool
	// HeldBy names the option because of which the writer keeps rows in its state over checkpoints, if there is one.
	// Such a sink cannot be part of a failover sink, whose writers have no state.
	HeldBy string
	// TimedBy names the option that reads the event time of each row, and WatermarkBy the one that waits for the
	// watermark. Each may be empty.
	TimedBy, WatermarkBy string
}

// A ColumnRef is a column that an option names.
type ColumnRef struct{ Option, Column string }

var placeholder = regexp.MustCompile(`\{([^{}]+)\}`)

// Columns returns the columns that values name. A front end can make sure that the rows have them before it calls Open.
func (s *Sink) Columns(values Values) (refs []ColumnRef) {
	for _, o := range s.Options {
		switch o.Type {
		case Column, Columns:
			for _, name := range values[o.Name] {
				refs = append(refs, ColumnRef{o.Name, name})
			}
		case ColumnMap:
			for key, name := range values.Entries(o.Name) {
				refs = append(refs, ColumnRef{o.Name + "." + key, name})
			}
		case Template:
			for _, m := range placeholder.FindAllStringSubmatch(values.Text(o.Name), -1) {
				refs = append(refs, ColumnRef{o.Name, m[1]})
			}
		}
	}
	return refs
}

// NeedsTypes reports whether every column needs a type with these values.
func (s *Sink) NeedsTypes(values Values) bool {
	return !s.Infers(values) && (s.Typed || s.TypedWith != nil && s.TypedWith(values))
}

// WritesTable reports whether the target has columns with types of its own.
func (s *Sink) WritesTable() bool { return (s.Typed || s.TypedWith != nil) && !s.Log }

// Infers reports whether the sink finds the types of undeclared fields, for which it uses record.Envelope.Types.
func (s *Sink) Infers(values Values) bool { return s.TakesUntyped != nil && s.TakesUntyped(values) }

// Open checks values and returns the sink that they describe. The error is Faults. The Output is not nil even then,
// but nothing can be written to it.
func (s *Sink) Open(values Values, rows Rows) (*Output, error) {
	out := &Output{Declaration: declare(s.Name, s.Offered(), values), Rows: rows, Sink: s}
	out.Format, out.ExactlyOnce, out.Guarantee = "json", s.ExactlyOnce, s.Guarantee
	for _, ref := range s.Columns(values) {
		if rows.Schema.Index(ref.Column) < 0 {
			out.Fail(ref.Option, "%s names the column %q, which the rows do not have", ref.Option, ref.Column)
		}
	}
	for _, f := range cmp.Or(rows.Schema, &column.Schema{}).Fields { // a mirror has no columns of its own
		if f.Type != nil && f.Type.IsInterval() {
			out.Fail("", "column %q is an %s, which no sink can store: cast it to string", f.Name, f.Type)
		}
	}
	if len(out.faults) == 0 && s.Declare != nil {
		s.Declare(out)
	}
	return out, out.err()
}

// Column returns the index of the column that an option names.
func (out *Output) Column(option string) int { return out.Schema.Index(out.Values.Text(option)) }

// Keyed reports whether a row replaces the earlier row of its key.
func (out *Output) Keyed() bool {
	return !out.Sink.Log && out.Sink.KeyOption != "" && out.Values.Has(out.Sink.KeyOption)
}

// Datasets returns what the sink writes.
func (out *Output) Datasets() []Dataset { return out.Sink.Datasets(out.Options) }

// Stream returns the declaration for stream.Write. Its options belong to the caller.
func (out *Output) Stream() stream.Sink {
	to := stream.Sink{Kind: out.Sink.Kind, Options: maps.Clone(out.Options), Format: out.Format, Hooks: out.Hooks, Err: out.err()}
	if out.Sink.InJob {
		to.Driver = out.Sink.Driver
	}
	return to
}
