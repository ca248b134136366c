package flow

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/stream"
)

// Columns that rows get for a select that asks where they come from.
const (
	originColumn = "*origin"
	tickColumn   = "*tick"
)

// marks finds the functions that ask for them.
var marks = regexp.MustCompile(`\b(origin|tick)\s*\(\s*\)`)

// originText is what origin() says: the source, its split and the offset there.
func originText(o *record.Origin) string {
	if o.Offset < 0 { // of several rows
		return o.Source + " " + o.Split
	}
	return fmt.Sprintf("%s %s:%d", o.Source, o.Split, o.Offset)
}

// rowsMark stands in the origin of a window's result between the number of its rows and where they were read.
const rowsMark = " rows: "

// marked adds the columns of origin() and tick() to the rows that a select gets, if it has these functions.
func (x *step) marked() stage {
	asks := false
	for _, n := range x.at.Content {
		found := marks.FindString(n.Value)
		asks = asks || found != ""
		if strings.HasPrefix(found, "tick") && !slices.ContainsFunc(x.p.sources, func(r reading) bool { return r.source.Ticks }) {
			x.c.at(n, "tick() is the time of a poll or of a record's arrival, and no source of this flow has one: use a field of the records")
		}
	}
	if !asks || x.in.lost {
		return nil
	}
	x.p.places = true
	in := *x.in
	in.schema = &column.Schema{Fields: append(slices.Clone(x.in.schema.Fields), column.Col(originColumn, column.Of(column.KindString)), column.Col(tickColumn, column.Of(column.KindTimestamp)))}
	x.in = &in
	return func(b *builder, rows stream.Stream[Row]) stream.Stream[Row] {
		b.trial.add(func(r Row) ([]Row, error) { return rowsOf(r, withOrigins(in.schema, alone(r), []Row{r}), nil) })
		return stream.ProcessMany(rows, x.name+" origins", func(out stream.Emitter[Row], rows []Row) error {
			for from, run := range record.Runs(rows) {
				made := withOrigins(in.schema, run, rows[from:from+len(run.At)])
				for i := range made.Len {
					out.For(from + i)
					out.Emit(Row{Batch: made, At: int32(i), From: rows[from+i].From})
				}
			}
			return nil
		})
	}
}

// withOrigins returns the rows of a run with those columns.
func withOrigins(schema *column.Schema, run record.Run, rows []Row) *column.Batch {
	had := run.Pick(nil)
	origin, tick := column.NewVector(column.Of(column.KindString)), column.NewVector(column.Of(column.KindTimestamp))
	split, at, ok := "", time.Time{}, false
	for _, r := range rows {
		if r.From == nil {
			origin.AppendNull()
			tick.AppendNull()
			continue
		}
		origin.AppendString(originText(r.From))
		if r.From.Split != split {
			split = r.From.Split
			_, at, ok = scan.CutTick(split)
		}
		if ok {
			tick.AppendLong(at.UnixMicro())
		} else {
			tick.AppendNull()
		}
	}
	return &column.Batch{Schema: schema, Len: had.Len, Columns: append(slices.Clone(had.Columns), origin, tick)}
}

// unmarked returns a row without the columns that marked adds.
func unmarked(r Row) Row {
	fields := r.Batch.Schema.Fields
	if n := len(fields) - 2; n >= 0 && fields[n].Name == originColumn {
		r.Batch = &column.Batch{Schema: &column.Schema{Fields: fields[:n]}, Len: r.Batch.Len, Columns: r.Batch.Columns[:n]}
	}
	return r
}

// Marks returns the names of columns that tell where rows come from. Tests need not name them.
func (f *Flow) Marks() (names []string) {
	if f.steps == nil {
		return nil
	}
	for _, n := range f.steps.Content {
		made, _ := find(n, "select")
		for key, value := range yamlfile.Pairs(made) {
			if text := strings.TrimSpace(value.Value); value.Kind == yaml.ScalarNode && marks.FindString(text) == text && text != "" {
				names = append(names, key.Value)
			}
		}
	}
	return names
}

// A Place is where a row was read, as origin() tells it.
type Place struct {
	Source string    `json:"source"`
	Split  string    `json:"split"`  // partition of a topic, file, address
	Offset int64     `json:"offset"` // there; of a file the line; -1: Split tells of several rows
	Tick   time.Time `json:"tick"`   // the time for which an address was read; zero: it is none
}

// String is what origin() says.
func (p Place) String() string {
	o := record.Origin{Source: p.Source, Split: p.Split, Offset: p.Offset}
	if !p.Tick.IsZero() {
		o.Split = scan.WithTick(o.Split, p.Tick)
	}
	return originText(&o)
}

// PlaceOf reads what origin() said of a row; ok is false for any other text.
func PlaceOf(text string) (p Place, ok bool) {
	source, rest, ok := strings.Cut(text, " ")
	if ok && flowNames.MatchString(source) && strings.Contains(rest, rowsMark) {
		return Place{Source: source, Split: rest, Offset: -1}, true
	}
	i := strings.LastIndex(rest, ":")
	if !ok || i < 1 || !flowNames.MatchString(source) {
		return p, false
	}
	p = Place{Source: source, Split: rest[:i]}
	var err error
	if p.Offset, err = strconv.ParseInt(rest[i+1:], 10, 64); err != nil {
		return p, false
	}
	p.Split, p.Tick, _ = scan.CutTick(p.Split)
	return p, true
}

// Table returns the name and the path of the first table that the flow writes, or of the one of a sink.
func (f *Flow) Table(params map[string]string, sink string) (name, path string, err error) {
	p, err := f.compile(params)
	if err != nil {
		return "", "", err
	}
	for _, w := range p.sinks {
		for _, d := range w.out.Datasets() {
			if d.Kind == spec.LakeTable && (sink == "" || sink == w.name) {
				return w.name, d.Name, nil
			}
		}
	}
	return "", "", fmt.Errorf("%s writes no table where a row could be looked up: give what its origin column says, in quotes", f.file)
}
