package flow

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/codec"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// Row is a row of a flow.
type Row = record.Row

var rowType = reflect.TypeFor[Row]()

// UserSetting is the setting that names the user of the machine as whom the processes of jobs run.
const UserSetting = "node.task_user"

// Refused is the name of the operator that gets all refused rows of a flow that was built
// for tests.
const Refused = "refused"

// Job returns what opens a pack of a flow: it makes a job of its text. Tables that steps look into are
// in the lake of a process's settings, which also say whether rows wait on its disk, and as which user of the machine
// programs run that steps ask.
func Job(settings map[string]string) func(file string, text []byte) (func(params map[string]string) (spi.Job, error), error) {
	return func(file string, text []byte) (func(params map[string]string) (spi.Job, error), error) {
		f, err := Parse(file, text)
		if err != nil {
			return nil, err
		}
		f.lake, f.user = settings["lake.root"], settings[UserSetting]
		most, err := strconv.ParseInt(cmp.Or(settings[BufferSetting], "0"), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", BufferSetting, err)
		}
		f.Buffer(most)
		return func(params map[string]string) (spi.Job, error) { return f.Build(params) }, nil
	}
}

// Tables returns those that steps of the flow look into. Its sources and sinks are in the job's graph.
func (f *Flow) Tables(params map[string]string) ([]string, error) {
	p, err := f.compile(params)
	if err != nil {
		return nil, err
	}
	return p.tables, nil
}

// Build makes the job with the parameters of its command line.
func (f *Flow) Build(params map[string]string) (spi.Job, error) {
	return stream.Build(params, f.Graph)
}

// Graph adds the flow to a job.
func (f *Flow) Graph(g *stream.Graph) error { return f.graph(g, false) }

func (f *Flow) graph(g *stream.Graph, test bool) error {
	params := map[string]string{}
	var errs []error
	for key, value := range yamlfile.Pairs(f.params) {
		text := stream.Param(g, key.Value, value.Value)
		params[key.Value] = text
		errs = append(errs, checkParam(key.Value, value.Tag, text))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	p, err := f.compile(params)
	if err != nil {
		return err
	}
	if p.mirror {
		return f.keep(g, p)
	}
	b := &builder{g: g, connectors: f.connectors, policy: p.refused.word, test: test, lake: f.lake, user: f.user, buffer: f.buffer, json: jsonOf(), places: p.places, retry: p.refused.retry, errors: &p.refused.sink, dropped: &teller{flow: f.Name, clock: clock.Wall()}}
	if test {
		b.policy, b.retry.within = "", 0
	}
	b.trial, b.late = newTrial(p, b.policy), &teller{flow: f.Name, clock: clock.Wall(), message: lateMessage}
	if f.again != nil {
		b.putBack(f.again)
	} else if f.samples && !test {
		b.places, b.sample = true, &sampler{clock: clock.Wall()}
	}
	var rows []stream.Stream[Row] // of a replay there may be none yet
	for i := range p.sources {
		if f.again == nil {
			rows = append(rows, b.sampled(b.read(&p.sources[i]), p.sources[i].name))
		} else {
			rows = append(rows, b.readAgain(&p.sources[i], f.again)...)
		}
	}
	for _, s := range p.steps {
		if rows = append(rows, b.rowsAgain(s.name, s.in)...); len(rows) > 0 {
			b.step = s.name
			if s.calls {
				b.trial.stop(b.refused)
			}
			rows = []stream.Stream[Row]{s.add(b, stream.Union(rows[0], rows[1:]...))}
			if b.routes == nil {
				rows[0] = b.sampled(rows[0], s.name)
			}
		}
	}
	for _, w := range p.sinks {
		to := rows
		if b.routes != nil {
			to = []stream.Stream[Row]{b.routes[w.name]}
		}
		if to = slices.Concat(to, b.rowsAgain(w.name, w.set.in)); len(to) > 0 {
			b.write(stream.Union(to[0], to[1:]...), w)
		}
	}
	if b.sample != nil {
		stream.Write(stream.Union(b.shown[0], b.shown[1:]...), "sampled rows", sampleSink(f.SampleTable(), f.secrets(params)))
	}
	if len(b.refused) == 0 {
		return nil
	}
	refused := stream.Union(b.refused[0], b.refused[1:]...)
	switch {
	case test:
		stream.Discard(stream.Map(refused, Refused, func(r Row) Row { return r }), "no more")
	case b.policy == "drop":
		stream.Discard(refused, Refused)
	default:
		stream.Write(refused, "errors", p.refused.sink.to)
	}
	return nil
}

// A builder makes the graph of a plan.
type builder struct {
	g          *stream.Graph
	connectors *spec.Registry
	policy     string // as of a plan
	test       bool
	places     bool                 // rows know where they come from
	sample     *sampler             // nil: nobody is shown what steps make
	shown      []stream.Stream[Row] // what they make of the sample
	retry      retry
	errors     *writing // the sink of refused records, if policy is ""
	dropped    *teller  // if policy is drop
	late       *teller  // of late rows, unless policy is ""
	trial      *trial   // nil: rejected rows have no bearing on event time
	lake       string   // where tables are that steps look into
	user       string   // as whom programs run that steps ask
	buffer     int64    // bytes that may wait on the disk for each sink; 0: none do
	json       spi.Codec
	step       string                            // that is being added
	again      map[string]stream.Stream[Refusal] // what enters a step of a replay
	refused    []stream.Stream[Row]
	routes     map[string]stream.Stream[Row] // by sink; nil: each gets all rows
}

var refusedRows = stream.NewTag[Row]("refused")

// uses are the tags of an operator that may refuse rows.
func (b *builder) uses() []stream.Use {
	if b.policy == "fail" {
		return nil
	}
	return []stream.Use{refusedRows}
}

// added notes an operator that may refuse rows.
func (b *builder) added(rows stream.Stream[Row]) stream.Stream[Row] {
	if b.policy != "fail" {
		b.refused = append(b.refused, stream.Side(rows, refusedRows))
	}
	return rows
}

// write adds a sink.
func (b *builder) write(rows stream.Stream[Row], w writing) {
	to := b.behind(&w)
	drops := b.policy == "drop" && w.standby == nil
	rejects := to.Driver == nil || b.keepsRejects(&w)
	if w.sink.BadRecords && drops && (w.sink.Rejects != spec.RejectsNothing || to.Driver != nil) {
		to.Hooks = append(slices.Clone(to.Hooks), stream.Hook{Name: "dropped", Elem: rowType, Dropped: func(n int, why error) { b.dropped.add(n, w.name, plain(why)) }})
		if b.keepsRejects(&w) {
			to.Options[spec.DropRejectedOption] = "true"
		} else {
			to.Options[spi.BadRecordsOption], drops = string(stream.DropBad), false
		}
	}
	written := stream.Write(rows, w.name, to)
	if w.sink.BadRecords && (b.policy == "" || drops) && rejects {
		b.refused = append(b.refused, b.rejects(written.Rejects(), w.name, "", ""))
	}
}

// each calls use for every run of rows. Where that fails the rows at fault are found by halves
// and refused; use must not have emitted anything then.
func (b *builder) each(out stream.Emitter[Row], step string, rows []Row, use func(from int, run record.Run) error) error {
	for from, run := range record.Runs(rows) {
		if err := b.halves(out, step, rows, from, run, use); err != nil {
			return err
		}
	}
	return nil
}

func (b *builder) halves(out stream.Emitter[Row], step string, rows []Row, from int, run record.Run, use func(from int, run record.Run) error) error {
	err := use(from, run)
	if err == nil {
		return nil
	}
	n := len(run.At)
	if n > 1 {
		if err := b.halves(out, step, rows, from, record.Run{Batch: run.Batch, At: run.At[:n/2]}, use); err != nil {
			return err
		}
		return b.halves(out, step, rows, from+n/2, record.Run{Batch: run.Batch, At: run.At[n/2:]}, use)
	}
	out.For(from)
	return b.refuse(out, step, b.text(rows[from]), rows[from].From, err)
}

// text is a row as people read it.
func (b *builder) text(r Row) string {
	r = unmarked(r)
	text, err := b.json.Append(nil, spi.Pointer(&r))
	if err != nil {
		return r.String()
	}
	return string(text)
}

// filter keeps the rows whose places in a run keep returns.
func (b *builder) filter(rows stream.Stream[Row], name string, keep func(run record.Run) ([]int32, error)) stream.Stream[Row] {
	b.trial.add(func(r Row) ([]Row, error) {
		kept, err := keep(alone(r))
		return []Row{r}[:len(kept)], err
	})
	step := b.step
	return b.added(stream.ProcessMany(rows, name, func(out stream.Emitter[Row], rows []Row) error {
		return b.each(out, step, rows, func(from int, run record.Run) error {
			kept, err := keep(run)
			for _, i := range kept {
				out.For(from + int(i))
				out.Emit(rows[from+int(i)])
			}
			return err
		})
	}, b.uses()...))
}

// compute makes a row of each, a run at a time.
func (b *builder) compute(rows stream.Stream[Row], name string, made func(run record.Run) (*column.Batch, error)) stream.Stream[Row] {
	b.trial.add(func(r Row) ([]Row, error) {
		batch, err := made(alone(r))
		return rowsOf(r, batch, err)
	})
	step := b.step
	return b.added(stream.ProcessMany(rows, name, func(out stream.Emitter[Row], rows []Row) error {
		return b.each(out, step, rows, func(from int, run record.Run) error {
			batch, err := made(run)
			if err != nil {
				return err
			}
			for i := range batch.Len {
				out.For(from + i)
				out.Emit(Row{Batch: batch, At: int32(i), From: rows[from+i].From})
			}
			return nil
		})
	}, b.uses()...))
}

// expand makes several rows of each.
func (b *builder) expand(rows stream.Stream[Row], name string, made func(Row) (*column.Batch, error)) stream.Stream[Row] {
	b.trial.add(func(r Row) ([]Row, error) {
		batch, err := made(r)
		return rowsOf(r, batch, err)
	})
	step := b.step
	return b.added(stream.Process(rows, name, func(out stream.Emitter[Row], r Row) {
		batch, err := made(r)
		if err != nil {
			if err = b.refuse(out, step, b.text(r), r.From, err); err != nil {
				panic(err)
			}
			return
		}
		for _, made := range record.All(batch) {
			made.From = r.From
			out.Emit(made)
		}
	}, b.uses()...))
}

func jsonOf() spi.Codec {
	c, err := codec.ForFormat("json", rowType)
	if err != nil {
		panic(err) // it is a format of these rows
	}
	return c
}

func missing(name string) error { return fmt.Errorf("there is no %s", name) }

// plain drops the names of packages, which mean nothing to the reader.
func plain(err error) string {
	return strings.NewReplacer("deltalake: ", "", "there is no "+record.Rest+".", "there is no ").Replace(err.Error())
}

func noArray(name string) error { return fmt.Errorf("%s is no array", cmp.Or(name, "the record")) }
